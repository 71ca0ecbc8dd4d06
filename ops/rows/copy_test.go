package rows_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Restore copies exactly the missing rows, whatever the settings of the copy's role. It never calls a table complete
// that it did not compare.
func TestRestoreFromCopyCopiesExactlyOrExplainsWhyNot(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn, copied := createDatabase(t), createDatabase(t)
	for connection, sql := range map[*pgx.Conn]string{
		conn:   `DELETE FROM gifts; DELETE FROM days WHERE id > 8; DELETE FROM "Carts" WHERE id = 20; DROP TABLE soft`,
		copied: `DELETE FROM gifts; SET datestyle = 'SQL, DMY'; SET timezone = 'Asia/Kolkata'; SET extra_float_digits = 0; SET bytea_output = escape`,
	} {
		if _, err := connection.Exec(t.Context(), sql, pgx.QueryExecModeSimpleProtocol); err != nil {
			t.Fatal(err)
		}
	}
	from := fromcopy.Connection{Conn: copied}
	for i, tt := range []struct {
		table       string
		rows        int64
		notCompared string
	}{
		{"soft", 0, "public.soft: the table no longer exists"},
		{"loose", 0, "public.loose: it has no primary key"},
		{"days_", 0, ""},
		{`public."carts"`, 3, ""}, // with the two items that were deleted with the cart
		{"", 4, "public.soft"},
		{"", 0, "public.soft"},
	} {
		selection := fromcopy.Selection{Table: tt.table}
		var preview fromcopy.Preview
		var done saved.ChangeResult
		err := errors.Join(runInTransaction(t, conn, relation.StoreResult(&preview, from.PreviewRestore(selection))),
			runInTransaction(t, conn, fromcopy.Restore(saved.UndoTable{Request: int64(i), RequestedAt: time.Now()},
				from, selection, 9, &done)))

		notCompared := ""
		isSkipped := func(d relation.TableDifference) bool { return d.SkipReason != "" }
		for _, d := range ops.Filter(preview.Differences, isSkipped) {
			notCompared += d.Table + ": " + d.SkipReason + "\n"
		}
		if err != nil || done.Rows != tt.rows || !strings.Contains(notCompared, tt.notCompared) || (notCompared == "") != (tt.notCompared == "") {
			t.Errorf("%s: got %+v, %v, not compared %q; want %d rows, not compared %q", tt.table, done, err, notCompared, tt.rows, tt.notCompared)
		}
	}

	if _, err := copied.Exec(t.Context(), "RESET ALL"); err != nil {
		t.Fatal(err)
	}
	if now, was := readText(t, conn, allRowsSQL), readText(t, copied, allRowsSQL); now != was {
		t.Errorf("rows after the copy:\n%s\nwant\n%s", now, was)
	}
}

// A copy restores what the deletion changed, and nothing else happens: no trigger runs, the next numbers are free, and one taken address
// stops only its own row and those that refer to it. The tables may have different columns.
func TestRestoreFromCopyFiresNoTriggersAndAdvancesSequences(t *testing.T) {
	t.Parallel()
	const shopSQL = `CREATE SCHEMA dbbot_migrations; CREATE TABLE mail (id int); CREATE SEQUENCE numbers; CREATE TABLE people (id serial PRIMARY KEY, email text UNIQUE, number int DEFAULT nextval('numbers'), old int, points int);
		CREATE TABLE visits (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, person int REFERENCES people ON DELETE SET NULL, note text); CREATE TABLE pets (id int PRIMARY KEY, person int NOT NULL REFERENCES people ON DELETE CASCADE);
		CREATE FUNCTION greet() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO mail VALUES (new.id); RETURN NULL; END'; CREATE TRIGGER greet AFTER INSERT OR UPDATE ON people FOR EACH ROW EXECUTE FUNCTION greet();
		INSERT INTO people (email, old, points) SELECT n || '@x', n, n FROM generate_series(1, 20) n; INSERT INTO visits (person, note) SELECT n, 'v' FROM generate_series(1, 20) n; INSERT INTO pets SELECT n, n FROM generate_series(1, 20) n; TRUNCATE mail`
	connect := func(sql string) *pgx.Conn {
		url := clustertest.NewDatabase(t)
		clustertest.Exec(t, url, shopSQL, sql)
		return clustertest.Connect(t, url)
	}
	live := connect(`DELETE FROM people WHERE id <= 5; ALTER SEQUENCE people_id_seq RESTART; ALTER SEQUENCE numbers RESTART; ALTER TABLE people DROP old, ADD phone text, ALTER points TYPE numeric(9, 2);
		UPDATE people SET points = 0 WHERE id > 10; UPDATE visits SET note = 'w' WHERE id = 3; INSERT INTO people (id, email) VALUES (100, '1@x'); TRUNCATE mail`)
	from := fromcopy.Connection{Conn: connect("SELECT 1")}
	var found fromcopy.Preview
	previewAll := from.PreviewRestore(fromcopy.Selection{})
	if err := runInTransaction(t, live, relation.StoreResult(&found, previewAll)); err != nil {
		t.Fatal(err)
	}
	for _, d := range found.Differences {
		want := map[string][3]int64{"public.people": {5, 10, 0}, "public.visits": {0, 5, 5}, "public.pets": {5, 0, 0}}[d.Table]
		if got := [3]int64{d.MissingRows, d.ChangedRows, d.ClearedRows}; got != want {
			t.Errorf("%s: %v, want %v", d.Table, got, want)
		}
	}
	const stateSQL = `SELECT concat((SELECT count(*) FROM people), ' ', (SELECT count(person) FROM visits), ' ', (SELECT count(*) FROM pets), ' ', (SELECT count(*) FROM mail), ' ',
		(SELECT sum(points) FROM people), ' ', (SELECT note FROM visits WHERE id = 3))`
	for i, tt := range []struct {
		includeChanged bool
		rows           int64
		state          string
	}{{false, 12, "20 19 19 0 54.00 w"}, {true, 11, "20 19 19 0 209.00 v"}} {
		var done saved.ChangeResult
		err := runInTransaction(t, live, fromcopy.Restore(saved.UndoTable{Request: int64(i), RequestedAt: time.Now()},
			from, fromcopy.Selection{IncludeChanged: tt.includeChanged}, 100, &done))
		if state := readText(t, live, stateSQL); err != nil || done.Rows != tt.rows || len(done.Skipped) != 3 || state != tt.state {
			t.Errorf("result %+v, %v, state %s; want %d rows, 3 conflicts, state %s", done, err, state, tt.rows, tt.state)
		}
	}
	if next := readText(t, live, "INSERT INTO people (email) VALUES ('new') RETURNING id || ' ' || number || ' ' || (SELECT tgenabled::text FROM pg_trigger WHERE tgname = 'greet')"); next != "101 21 O" {
		t.Errorf("next row = %s, want 101 21 O", next)
	}
}

// A row whose referenced row stays missing stops only itself. References to restored rows return, also from other tables than the requested one.
func TestRestoreFromCopyRestoresReferencesAndSkipsOrphans(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const companySQL = `CREATE SCHEMA dbbot_migrations; CREATE TABLE teams (id bigint PRIMARY KEY, company int DEFAULT 7, UNIQUE (company, id));
		CREATE TABLE people (id int PRIMARY KEY, email text UNIQUE, boss int REFERENCES people ON DELETE SET NULL, team bigint DEFAULT 1 REFERENCES teams ON DELETE SET DEFAULT);
		CREATE TABLE rooms (id int PRIMARY KEY, company int NOT NULL DEFAULT 7, team bigint, FOREIGN KEY (company, team) REFERENCES teams (company, id) ON DELETE SET NULL (team));
		CREATE TABLE posts (id int PRIMARY KEY, author int NOT NULL REFERENCES people ON DELETE CASCADE);
		INSERT INTO teams VALUES (1), (2), (3); INSERT INTO rooms (id, team) VALUES (1, 2), (2, 3);
		INSERT INTO people SELECT n, n || '@x', nullif(n - 1, 0), 2 FROM generate_series(1, 5) n; INSERT INTO posts SELECT n, n FROM generate_series(1, 5) n`
	const stateSQL = `SELECT concat_ws(' | ', (SELECT string_agg(concat(id, ':', boss, ':', team), ' ' ORDER BY id) FROM people),
		(SELECT string_agg(id::text, ' ' ORDER BY id) FROM posts), (SELECT string_agg(concat(id, ':', team), ' ' ORDER BY id) FROM rooms))`
	copyURL := clustertest.NewDatabase(t)
	clustertest.Exec(t, copyURL, companySQL)
	from := fromcopy.Connection{Conn: clustertest.Connect(t, copyURL)}
	for _, tt := range []struct{ loss, table, skipped, want string }{
		{
			"DELETE FROM people WHERE id IN (2, 4); INSERT INTO people (id, email) VALUES (9, '2@x')", "",
			"1 people: taken, 1 people: no people, 1 posts: no people", "1::2 3::2 4:3:2 5:4:2 9::1 | 1 3 4 5 | 1:2 2:3",
		},
		{
			"DELETE FROM people WHERE id > 1; INSERT INTO people (id, email) VALUES (9, '4@x')", "people",
			"1 people: taken, 1 people: no people, 2 posts: no people", "1::2 2:1:2 3:2:2 9::1 | 1 2 3 | 1:2 2:3",
		},
		{"DELETE FROM people WHERE id = 5; DELETE FROM posts", "posts", "1 posts: no people", "1::2 2:1:2 3:2:2 4:3:2 | 1 2 3 4 | 1:2 2:3"},
		{
			"DELETE FROM teams WHERE id = 2; UPDATE people SET team = 3 WHERE id = 4; DELETE FROM people WHERE id = 5", "teams",
			"", "1::2 2:1:2 3:2:2 4:3:3 | 1 2 3 4 | 1:2 2:3",
		},
	} {
		url := clustertest.NewDatabase(t)
		clustertest.Exec(t, url, companySQL, tt.loss)
		live := clustertest.Connect(t, url)
		selection := fromcopy.Selection{Table: tt.table}
		var preview fromcopy.Preview
		compare := from.PreviewRestore(selection)
		if err := runInTransaction(t, live, relation.StoreResult(&preview, compare)); err != nil {
			t.Fatal(err)
		}
		var done saved.ChangeResult
		undoTable := saved.UndoTable{Request: 1, RequestedAt: time.Now()}
		err := runInTransaction(t, live, fromcopy.Restore(undoTable, from, selection, preview.TotalRows(), &done))
		if state := readText(t, live, stateSQL); err != nil || formatSkipped(done.Skipped) != tt.skipped || formatSkipped(preview.Skipped) != tt.skipped || state != tt.want {
			t.Errorf("%s: result %+v, %v, state %s; want conflicts %q, state %s",
				tt.loss, done, err, state, tt.skipped, tt.want)
		}
	}
}

func TestRestoreFromCopyBringsBackRelatedRowsOnly(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE customers (id int PRIMARY KEY);
		CREATE TABLE products (id int PRIMARY KEY);
		CREATE TABLE orders (id int PRIMARY KEY, customer int REFERENCES customers ON DELETE CASCADE);
		CREATE TABLE "_OrderToProduct" ("A" int NOT NULL REFERENCES orders ON DELETE CASCADE, "B" int NOT NULL REFERENCES products ON DELETE CASCADE);
		CREATE UNIQUE INDEX ON "_OrderToProduct" ("A", "B");
		CREATE TABLE invoices (id int PRIMARY KEY, customer int REFERENCES customers ON DELETE RESTRICT);
		CREATE TABLE members (id int PRIMARY KEY, team int);
		CREATE TABLE teams (id int PRIMARY KEY, owner int NOT NULL REFERENCES members);
		ALTER TABLE members ADD FOREIGN KEY (team) REFERENCES teams ON DELETE SET NULL;
		INSERT INTO customers VALUES (1), (2); INSERT INTO products VALUES (1), (2); INSERT INTO orders VALUES (1, 1), (2, 1), (3, 2);
		INSERT INTO "_OrderToProduct" VALUES (1, 1), (1, 2), (3, 1); INSERT INTO invoices VALUES (1, 1);
		WITH m AS (INSERT INTO members VALUES (1, 1), (2, 1), (3, 1)) INSERT INTO teams VALUES (1, 1)`

	for _, tt := range []struct{ name, loss, table, restored, skipped string }{
		{
			"cascades, but not an order that was deleted on purpose", "DELETE FROM invoices; DELETE FROM customers WHERE id = 1; DELETE FROM orders WHERE id = 3",
			"customers", `1 customers, 2 orders, 1 invoices, 2 "_OrderToProduct"`, "",
		},
		{
			"no product that was deleted on purpose", "DELETE FROM orders WHERE id = 1; DELETE FROM products WHERE id = 2",
			"orders", `1 orders, 1 "_OrderToProduct"`, `1 "_OrderToProduct": no products`,
		},
		{"a team with its owner, but not a member who left", "DELETE FROM teams; DELETE FROM members WHERE id < 3", "teams", "1 teams, 2 members", ""},
		{"an owner with the team", "DELETE FROM teams; DELETE FROM members WHERE id = 1", "members", "3 members, 1 teams", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			live, copied := newOwnedDatabase(t, schema, tt.loss), newOwnedDatabase(t, schema)
			_, done := live.restore(copied, fromcopy.Selection{Table: tt.table})
			if restored, skipped := formatTables(done.Tables), formatSkipped(done.Skipped); restored != tt.restored || skipped != tt.skipped {
				t.Errorf("got %s, skipped %q; want %s, skipped %q", restored, skipped, tt.restored, tt.skipped)
			}
		})
	}
}

func TestRestoreFromCopyTakesColumnsAndCondition(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE "User" (id int PRIMARY KEY, "fullName" text, credits int, phone text);
		INSERT INTO "User" SELECT n, 'n' || n, 10, '555' FROM generate_series(1, 4) n`
	const damage = `UPDATE "User" SET "fullName" = 'x'; UPDATE "User" SET credits = 500 WHERE id = 2; UPDATE "User" SET "fullName" = 'new' WHERE id = 3;
		DELETE FROM "User" WHERE id = 4; ALTER TABLE "User" DROP phone, ADD mobile text`
	const stateSQL = `SELECT string_agg(concat_ws(':', id, "fullName", credits), ' ' ORDER BY id) FROM "User"`
	live, copied := newOwnedDatabase(t, schema, damage), newOwnedDatabase(t, schema)

	for _, tt := range []struct {
		selection          fromcopy.Selection
		want, stillChanged string
	}{
		{fromcopy.Selection{}, "1:x:10 2:x:500 3:new:10 4:n4:10", `3 "User"`},
		{fromcopy.Selection{IncludeChanged: true}, "1:n1:10 2:n2:10 3:n3:10 4:n4:10", ""},
		{
			fromcopy.Selection{IncludeChanged: true, Columns: []string{"fullname"}},
			"1:n1:10 2:n2:500 3:n3:10",
			`1 "User"`,
		},
		{
			fromcopy.Selection{IncludeChanged: true, Columns: []string{"fullName"}, Condition: `"fullName" = 'x'`},
			"1:n1:10 2:n2:500 3:new:10",
			`2 "User"`,
		},
		{
			fromcopy.Selection{IncludeChanged: true, Condition: `"User".id IN (1, 4)`},
			"1:n1:10 2:x:500 3:new:10 4:n4:10",
			`2 "User"`,
		},
	} {
		tt.selection.Table = "user"
		preview, done := live.restore(copied, tt.selection)
		if got, still := live.readText(stateSQL), formatTables(done.StillChanged); got != tt.want || still != tt.stillChanged {
			t.Errorf("%+v: got %s, still changed %q; want %s, still changed %q", tt.selection, got, still, tt.want, tt.stillChanged)
		}
		if d := preview.Differences[0]; fmt.Sprint(d.DroppedColumns, d.AddedColumns) != "[{phone text}] [mobile]" {
			t.Errorf("got dropped columns %v and added columns %v, want phone and mobile", d.DroppedColumns, d.AddedColumns)
		}
		if hasWholeRows := tt.selection.Columns == nil; (len(done.Incomplete) == 1) != hasWholeRows {
			t.Errorf("%+v: got incomplete rows in %v, want some: %t", tt.selection, done.Incomplete, hasWholeRows)
		}
		live.undoLast()
	}

	for want, selection := range map[string]fromcopy.Selection{
		"has no column age":        {Columns: []string{"age"}},
		"not valid SQL":            {Condition: "true) OR (false"},
		"is not valid":             {Condition: "id FROM pg_class"},
		"cannot read other tables": {Condition: "id IN (SELECT 1)"},
		"calls pg_sleep()":         {Condition: "pg_sleep(9) IS NULL"},
	} {
		selection.Table = "user"
		var preview fromcopy.Preview
		err := live.read(
			relation.StoreResult(&preview, fromcopy.Connection{Conn: copied.conn}.PreviewRestore(selection)),
		)
		if !strings.Contains(ops.ErrorMessage(err, ""), want) {
			t.Errorf("%+v: got %v, want %q", selection, err, want)
		}
	}
}
