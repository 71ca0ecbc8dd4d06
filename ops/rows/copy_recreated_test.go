package rows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
)

const orderLinesSQL = `
	CREATE TABLE orders (id int PRIMARY KEY);
	CREATE TABLE lines (
		id int PRIMARY KEY, "order" int REFERENCES orders, product text,
		"createdAt" timestamptz DEFAULT now(), updated_at timestamptz DEFAULT now(),
		public_id uuid UNIQUE DEFAULT gen_random_uuid());
	CREATE TABLE steps ("order" int REFERENCES orders, place int, name text, PRIMARY KEY ("order", place));
	CREATE TABLE events (id int PRIMARY KEY, kind text);
	CREATE TABLE shifts (id int PRIMARY KEY, person int, starts timestamptz);
	INSERT INTO orders SELECT generate_series(1, 4);
	INSERT INTO lines SELECT n, 1 + n / 3, 'product ' || n % 3, '2026-01-01', '2026-01-01', md5(n::text)::uuid
		FROM generate_series(0, 8) n;
	INSERT INTO steps VALUES (1, 1, 'pack');
	INSERT INTO events SELECT n, 'login' FROM generate_series(1, 5) n;
	INSERT INTO shifts VALUES (1, 7, '2026-01-01')`

// saveOrderSQL deletes the three lines of an order, and creates two of them again. Their keys sort before and after
// those of the copy.
const saveOrderSQL = `DELETE FROM lines WHERE "order" = 1;
	INSERT INTO lines VALUES (-1, 1, 'product 0'), (99, 1, 'product 1')`

func formatNewRows(differences []relation.TableDifference) string {
	lacking := ops.Filter(differences, func(d relation.TableDifference) bool { return d.MissingRows > 0 })
	return strings.Join(ops.Map(lacking, func(d relation.TableDifference) string {
		return fmt.Sprintf("%s -%d +%d =%d", withoutPublic(d.Table), d.MissingRows, d.NewRows, d.RecreatedRows)
	}), "; ")
}

func TestComparisonsCountNewAndRecreatedRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	for _, tt := range []struct{ name, change, want string }{
		{"an order was saved", saveOrderSQL, "lines -3 +2 =2"},
		{
			"another order has the same product",
			"DELETE FROM lines WHERE id = 0; INSERT INTO lines VALUES (20, 4, 'product 0')",
			"lines -1 +1 =0",
		},
		{
			"a unique index prevents doubles",
			saveOrderSQL + `; CREATE UNIQUE INDEX ON lines ("order", product)`,
			"lines -3 +2 =0",
		},
		{"a reference in the key", "UPDATE steps SET place = 2", "steps -1 +1 =1"},
		{"another reference in the key", `UPDATE steps SET "order" = 2`, "steps -1 +1 =0"},
		{"common values", "UPDATE events SET id = 9 WHERE id = 1", "events -1 +1 =0"},
		{"another time", "UPDATE shifts SET id = 2, starts = '2026-01-02'", "shifts -1 +1 =0"},
		{"a new column", "UPDATE shifts SET id = 2; ALTER TABLE shifts ADD note text DEFAULT ''", "shifts -1 +1 =1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			from := fromcopy.Connection{Conn: newOwnedDatabase(t, orderLinesSQL).conn}
			live := newOwnedDatabase(t, orderLinesSQL, tt.change)

			var losses fromcopy.Losses
			findLosses := from.FindLosses(fromcopy.Scope{WithValues: true})
			live.failOnError("compare", live.read(relation.StoreResult(&losses, findLosses)))
			if got := formatNewRows([]relation.TableDifference{losses.Differing[0].TableDifference}); got != tt.want {
				t.Errorf("differences = %s, want %s", got, tt.want)
			}

			for _, selection := range []fromcopy.Selection{{}, {IncludeChanged: true}} {
				var preview fromcopy.Preview
				live.failOnError("preview", live.read(relation.StoreResult(&preview, from.PreviewRestore(selection))))
				if got := formatNewRows(preview.Differences); got != tt.want {
					t.Errorf("preview of %+v = %s, want %s", selection, got, tt.want)
				}
			}
		})
	}
}

func TestRestoreCountsOnlyTheRecreatedRowsThatItSelects(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	copied := newOwnedDatabase(t, orderLinesSQL)
	live := newOwnedDatabase(t, orderLinesSQL, saveOrderSQL)

	for condition, want := range map[string]string{"": "lines -3 +2 =2", "product = 'product 2'": "lines -1 +2 =0"} {
		_, done := live.restore(copied, fromcopy.Selection{Table: "lines", Condition: condition})
		if got := formatNewRows(done.Differences); got != want {
			t.Errorf("where %q: got %s, want %s", condition, got, want)
		}
		live.undoLast()
	}
}

func TestFindLossesListsTablesWithOnlyNewRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	from := fromcopy.Connection{Conn: newOwnedDatabase(t, orderLinesSQL).conn}
	live := newOwnedDatabase(t, orderLinesSQL, saveOrderSQL,
		"INSERT INTO events VALUES (6); INSERT INTO orders VALUES (0), (5)")

	var losses fromcopy.Losses
	live.failOnError("compare", live.read(relation.StoreResult(&losses, from.FindLosses(fromcopy.Scope{}))))
	if got := fmt.Sprint(losses.Grown, losses.Tables[0].NewRows); got != "[{public.orders 2} {public.events 1}] 2" {
		t.Errorf("got %s, want 2 new orders and 1 new event, and 2 new lines beside the missing ones", got)
	}
}

func TestRestoreCountsRowsThatReferToAnotherRowNow(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE people (id int PRIMARY KEY);
		CREATE TABLE tickets (id int PRIMARY KEY, assignee int REFERENCES people ON DELETE %s);
		INSERT INTO people VALUES (1), (2);
		INSERT INTO tickets VALUES (1, 1), (2, 1), (3, 1), (4, 2)`
	const mergeSQL = "UPDATE tickets SET assignee = 2 WHERE id < 4; DELETE FROM people WHERE id = 1"

	for _, action := range []string{"SET NULL", "CASCADE", "RESTRICT"} {
		copied := newOwnedDatabase(t, fmt.Sprintf(schema, action))
		live := newOwnedDatabase(t, fmt.Sprintf(schema, action), mergeSQL)

		for _, tt := range []struct {
			selection fromcopy.Selection
			want      string
		}{
			{fromcopy.Selection{Table: "people"}, "3 [assignee]"},
			{fromcopy.Selection{}, "3 [assignee]"},
			{fromcopy.Selection{IncludeChanged: true}, "0 []"},
		} {
			preview, done := live.restore(copied, tt.selection)
			for _, differences := range [][]relation.TableDifference{preview.Differences, done.Differences} {
				isTickets := func(d relation.TableDifference) bool { return d.Table == "public.tickets" }
				tickets, _ := ops.Find(differences, isTickets)
				if got := fmt.Sprint(tickets.ReassignedRows, tickets.ReassignedColumns); got != tt.want {
					t.Errorf("%s, %+v: got %s, want %s", action, tt.selection, got, tt.want)
				}
			}
			live.undoLast()
		}
	}
}

func TestTimesOfActivityComeAfterOtherChanges(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE alerts (id int PRIMARY KEY, "readAt" timestamptz, last_login timestamp);
		CREATE TABLE tasks (
			id int PRIMARY KEY, "updatedAt" timestamp, modified_at bigint,
			"deletedAt" timestamp, last_name text, read bool);
		INSERT INTO alerts SELECT generate_series(1, 50);
		INSERT INTO tasks SELECT generate_series(1, 9)`
	from := fromcopy.Connection{Conn: newOwnedDatabase(t, schema).conn}
	live := newOwnedDatabase(t, schema,
		`UPDATE alerts SET "readAt" = now(), last_login = now()`,
		`UPDATE tasks SET "updatedAt" = now(), modified_at = 1`,
		`UPDATE tasks SET "deletedAt" = now() WHERE id < 4`,
		`UPDATE tasks SET last_name = '', read = true WHERE id = 1`)

	live.expectDifferences(from, fromcopy.Scope{WithValues: true},
		"tasks -0 ~9 deletedAt:3 last_name:1 read:1 modified_at:9 updatedAt:9; alerts -0 ~50 readAt:50 last_login:50")
}

func TestRestoreFromALargeTableSaysThatItMayMissRecreatedRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	from := fromcopy.Connection{Conn: newOwnedDatabase(t, orderLinesSQL).conn}
	live := newOwnedDatabase(t, orderLinesSQL, saveOrderSQL)

	for pageRows, want := range map[int]string{5: "0 true", 50: "1 false"} {
		var preview fromcopy.Preview
		from.PageRows = pageRows
		compare := from.PreviewRestore(fromcopy.Selection{Table: "lines", Condition: "id = 0"})
		live.failOnError("preview", live.read(relation.StoreResult(&preview, compare)))

		lines := preview.Differences[0]
		if got := fmt.Sprint(lines.RecreatedRows, lines.MayMissRecreatedRows); got != want {
			t.Errorf("pages of %d rows: got %s, want %s", pageRows, got, want)
		}
	}
}
