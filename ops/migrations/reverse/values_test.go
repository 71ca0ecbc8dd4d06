package reverse_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func describeSince(since reverse.LaterWrites) string {
	var parts []string
	add := func(label string, counts []saved.Count) {
		for _, c := range counts {
			rows := fmt.Sprint(c.Rows)
			if c.IsUnknown {
				rows = "unknown"
			}
			parts = append(parts,
				strings.TrimSpace(fmt.Sprint(label, " ", rows, " ", c.Table.Describe(), " ", c.Column)))
		}
	}
	add("destroyed", since.Destroyed)
	add("removed", since.Removed)
	add("kept", mergeCounts(since.Rows.ListNamed(saved.Edited, saved.DeletedSince, saved.Referenced)))
	add("taken", since.Rows.ListNamed(saved.Taken))
	add("new", ops.Map(since.NewRows, func(rows reverse.NewRows) saved.Count { return rows.Count }))
	add("orphans", since.Rows.ListNamed(saved.Orphaned, saved.LosesReference, saved.Dangling))
	add("unjudged", since.Rows.ListNamed(saved.Unjudged))
	return strings.Join(parts, ", ")
}

// mergeCounts adds up the rows of each table.
func mergeCounts(counts []saved.Count) []saved.Count {
	byTable := ops.GroupBy(counts, func(c saved.Count) saved.TableName { return c.Table })
	return ops.Map(byTable, func(group []saved.Count) saved.Count {
		return saved.Count{Table: group[0].Table, Rows: saved.SumRows(group)}
	})
}

func TestLaterWritesStayAndAreCounted(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for _, c := range []struct {
		name, sql        string
		both, live, twin string // the later writes
		values           map[string]string
		want             string
	}{
		{
			name: "edited values",
			sql:  "UPDATE orders SET total = 0 WHERE id <= 10",
			both: `UPDATE orders SET total = 7 WHERE id IN (1, 2, 30); UPDATE orders SET weight = 1 WHERE id = 3;
				DELETE FROM orders WHERE id = 4`,
			want: "kept 3 orders",
		},
		{
			name: "rows in new tables and columns",
			sql: `CREATE TABLE refunds (id int); INSERT INTO refunds VALUES (0); CREATE TABLE unused (id int);
				ALTER TABLE orders ADD is_gift boolean DEFAULT false, ADD note text, ADD codes int[] DEFAULT '{}'`,
			both: "INSERT INTO orders (customer_id, total) VALUES (1, 1)",
			live: "INSERT INTO refunds VALUES (1), (2); UPDATE orders SET is_gift = true WHERE id < 4",
			want: "destroyed 3 orders is_gift, destroyed 2 refunds",
		},
		{
			name: "newer rows get the default of a dropped column",
			sql:  `ALTER TABLE customers DROP is_blocked, DROP "Nick Name"`,
			live: "INSERT INTO customers (email) VALUES ('new')",
			twin: "INSERT INTO customers (email, edited) VALUES ('new', 0)",
			want: "new 1 customers Nick Name, new 1 customers is_blocked",
		},
		{
			name:   "newer rows get a chosen value",
			sql:    "ALTER TABLE customers DROP email",
			live:   "INSERT INTO customers DEFAULT VALUES",
			twin:   "INSERT INTO customers (email) VALUES ('it''s unknown')",
			values: map[string]string{"customers.email": "it's unknown"},
			want:   "new 1 customers email",
		},
		{
			name: "an inserted row that is in use stays",
			sql:  "INSERT INTO customers (id, email) VALUES (50, 'a'), (51, 'b')",
			live: "INSERT INTO orders (customer_id, total) VALUES (50, 1)",
			twin: `INSERT INTO customers (id, email) VALUES (50, 'a');
				INSERT INTO orders (customer_id, total) VALUES (50, 1)`,
			want: "kept 1 customers",
		},
		{
			name: "a key that is in use again keeps its new row",
			sql:  "DELETE FROM notes WHERE id >= 4",
			live: "INSERT INTO notes VALUES (5, 1, 'other')",
			twin: "UPDATE notes SET customer_id = 1, body = 'other', reply_to = NULL WHERE id = 5",
			want: "kept 1 notes",
		},
		{
			name: "rows of a dropped table follow a later deletion",
			sql:  "DROP TABLE orders CASCADE",
			both: "DELETE FROM customers WHERE id = 10",
			want: "orphans 3 orders",
		},
		{
			name: "replies follow their deleted note",
			sql:  "DROP TABLE notes",
			both: "DELETE FROM customers WHERE id = 2",
			want: "orphans 4 notes",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, "")
			s.migrate(c.sql)
			s.write(c.both)
			clustertest.Exec(t, s.url, c.live)
			clustertest.Exec(t, s.twinURL, c.twin)

			if got := describeSince(s.undo(c.values)); got != c.want {
				t.Errorf("counted %q, want %q", got, c.want)
			}
			s.expectTwin()
		})
	}
}

func TestUndoIsRefusedAfterALaterChangeOfItsObjects(t *testing.T) {
	t.Parallel()
	s := newShop(t, "")
	s.migrate("ALTER FUNCTION count_edit SET search_path = ''")
	clustertest.Exec(t, s.url, "CREATE INDEX ON orders (total)")
	_, err := s.readSince()
	testkit.FailOnError(t, err)

	clustertest.Exec(t, s.url, "ALTER FUNCTION count_edit SET search_path = public")
	if _, err := s.readSince(); !strings.Contains(ops.ErrorMessage(err, ""), "changed function count_edit()") {
		t.Errorf("error = %v, want one that names the function", err)
	}
}

func TestOnlyReadersOfTheWholeTableCanReadItsSavedRows(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for sql, want := range map[string]string{
		"DROP TABLE events": "true",
		"DROP TABLE notes":  "false",
		"UPDATE orders SET total = 0; REVOKE ALL ON orders FROM visitor":                                    "false",
		"UPDATE orders SET total = 0; ALTER TABLE orders RENAME TO sales; REVOKE ALL ON sales FROM visitor": "false",
	} {
		s := newShop(t, "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO visitor")
		s.migrate(sql)
		_, err := saved.RenewUndoReaders(t.Context(), clustertest.Connect(t, s.url))
		testkit.FailOnError(t, err)

		table := s.listReversesNewestFirst()[0].UndoTable
		query := fmt.Sprintf("SELECT has_table_privilege('%s', '%s', 'SELECT')::text", s.visitor, table)
		if got := clustertest.QueryText(t, s.url, query); got != want {
			t.Errorf("%s: readable = %s, want %s", sql, got, want)
		}
	}
}

// updateInBlockSQL needs a copy of its table.
const updateInBlockSQL = "DO $$ BEGIN UPDATE orders SET total = 0 WHERE id = 1; END $$"

func TestSavingWaitsUntilAWriterHasEnded(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "")
	set := s.rehearse(updateInBlockSQL)

	writer := clustertest.Connect(t, s.url)
	_, err := writer.Exec(t.Context(), "BEGIN; UPDATE orders SET total = 9 WHERE id = 2")
	testkit.FailOnError(t, err)
	s.onPhase = func(phase string) {
		if strings.HasSuffix(phase, "waiting for orders") {
			_, err := writer.Exec(t.Context(), "COMMIT")
			testkit.FailOnError(t, err)
		}
	}

	if reason := s.apply(set); reason != "" {
		t.Errorf("reason = %q, want an undo", reason)
	}
}

func TestFileThatOnlyAddsRowsRunsBesideALongWriter(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "CREATE TABLE colours (name text PRIMARY KEY)")
	set := s.rehearse("WITH added AS (INSERT INTO colours VALUES ('red') RETURNING 1) SELECT FROM added")

	_, err := clustertest.Connect(t, s.url).Exec(t.Context(), "BEGIN; INSERT INTO colours VALUES ('blue')")
	testkit.FailOnError(t, err)

	if reason := s.apply(set); reason != "" {
		t.Errorf("reason = %q, want an undo", reason)
	}
}

func TestFileRunsWithoutSavingIfAWriterHoldsItsTable(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "")
	set := s.rehearse(updateInBlockSQL)

	writer := clustertest.Connect(t, s.url)
	_, err := writer.Exec(t.Context(), "BEGIN; UPDATE orders SET total = 9 WHERE id = 2")
	testkit.FailOnError(t, err)

	s.earlierWait.Duration = apply.MaxTableWait
	if reason := s.apply(set); !strings.Contains(reason, "Other sessions kept dbbot from saving") {
		t.Errorf("reason = %q, want the other session", reason)
	}
	if total := clustertest.QueryText(t, s.url, "SELECT total::text FROM orders WHERE id = 1"); total != "0.00" {
		t.Errorf("total = %s, want that of the file", total)
	}
}
