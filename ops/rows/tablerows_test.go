package rows_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) {
	if change := os.Getenv(killedChangeVariable); change != "" {
		runKilledChange(change)
		return
	}
	os.Exit(clustertest.Run(m))
}

// schemaSQL creates tables whose rows are hard to restore: generated and identity columns, exact numbers, arrays with bounds, partitions,
// cascades over two levels, a trigger that stores the time, and names that need quotes.
const schemaSQL = `
CREATE TYPE state AS ENUM ('new', 'paid');
CREATE TABLE "Carts" (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, "Note" text, price numeric, twice numeric GENERATED ALWAYS AS (price * 2) STORED, tags text[], raw json, at timestamptz,
	state state, code char(5), bytes bytea, seen interval, ratio float8);
INSERT INTO "Carts" ("Note", price, tags, raw, at, state, code, bytes, seen, ratio) SELECT 'it''s ' || n, n / 3.0, '[0:1]={a,NULL}', '{"a" :  1, "a": 2}', 'infinity', 'paid', 'ab', '\x00ff', '1 mon -2 days', 0.1 + n FROM generate_series(1, 20) n;
CREATE TABLE items (cart bigint REFERENCES "Carts" ON DELETE CASCADE, n int, PRIMARY KEY (cart, n));
INSERT INTO items SELECT c, n FROM generate_series(1, 20) c, generate_series(1, 2) n;
CREATE TABLE gifts (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), cart bigint, n int, FOREIGN KEY (cart, n) REFERENCES items ON DELETE SET NULL);
INSERT INTO gifts (cart, n) SELECT c, 1 FROM generate_series(1, 20) c;
CREATE TABLE days (day date, id int, note text, changed timestamptz, PRIMARY KEY (day, id)) PARTITION BY RANGE (day);
CREATE TABLE days_1 PARTITION OF days FOR VALUES FROM ('2026-01-01') TO ('2026-02-01');
CREATE TABLE days_2 PARTITION OF days FOR VALUES FROM ('2026-02-01') TO ('2026-03-01');
INSERT INTO days SELECT '2026-01-25'::date + n, n, 'x' FROM generate_series(1, 12) n;
CREATE FUNCTION noted() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN new.changed = clock_timestamp(); RETURN new; END';
CREATE TRIGGER noted BEFORE UPDATE ON days FOR EACH ROW EXECUTE FUNCTION noted();
CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree ON DELETE CASCADE);
INSERT INTO tree VALUES (1, NULL), (2, 1);
CREATE TABLE loose (id int);
INSERT INTO loose VALUES (1);
CREATE TABLE shops (id int PRIMARY KEY, parent int REFERENCES shops);
CREATE TABLE sales (shop int REFERENCES shops);
INSERT INTO shops VALUES (1, 1), (2, NULL), (3, 2);
INSERT INTO sales VALUES (1), (1);
CREATE TABLE soft (id int PRIMARY KEY, gone bool);
INSERT INTO soft VALUES (1);
CREATE FUNCTION stays() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN UPDATE soft SET gone = true WHERE id = old.id; RETURN NULL; END';
CREATE TRIGGER stays BEFORE DELETE ON soft FOR EACH ROW EXECUTE FUNCTION stays();
CREATE SCHEMA dbbot_migrations;`

// allRowsSQL returns all rows of all tables in one text.
const allRowsSQL = `SELECT concat((SELECT string_agg(t::text, ' ' ORDER BY id) FROM "Carts" t), (SELECT string_agg(t::text, ' ' ORDER BY cart, n) FROM items t),
	(SELECT string_agg(t::text, ' ' ORDER BY id) FROM gifts t), (SELECT string_agg(t::text, ' ' ORDER BY id) FROM days t), (SELECT string_agg(t::text, ' ' ORDER BY id) FROM tree t), (SELECT string_agg(t::text, ' ' ORDER BY id) FROM shops t))`

func runInTransaction(t testing.TB, conn *pgx.Conn, run relation.TxFunc) error {
	t.Helper()
	if _, err := conn.Exec(t.Context(), "BEGIN"); err != nil {
		t.Fatal(err)
	}
	err := run(t.Context(), conn)
	end := "COMMIT"
	if err != nil {
		end = "ROLLBACK"
	}
	if _, err := conn.Exec(context.WithoutCancel(t.Context()), end); err != nil {
		t.Fatal(err)
	}
	return err
}

func readText(t *testing.T, conn *pgx.Conn, sql string) (found string) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), sql).Scan(&found); err != nil {
		t.Fatal(err)
	}
	return found
}

func parseStatement(t testing.TB, sql string) *pg.Node {
	t.Helper()
	tree, err := pg.Parse(sql)
	if err != nil {
		t.Fatal(err)
	}
	return tree.GetStmts()[0].GetStmt()
}

func createDatabase(t *testing.T) *pgx.Conn {
	t.Helper()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, schemaSQL)
	return clustertest.Connect(t, url)
}

// dbbot counts and saves the rows before it changes them, and restores them exactly. It can also undo that restore.
func TestUndoAndRedoRestoreRowsExactly(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn := createDatabase(t)
	for i, tt := range []struct {
		sql       string
		rows, all int64
		keys      string
	}{
		{`DELETE FROM "Carts" WHERE id IN (3, 4, 5)`, 3, 3 + 6 + 3, "3 4 5"},
		{`DELETE FROM "Carts" c USING items i WHERE i.cart = c.id AND c.id < 4`, 3, 3 + 6 + 3, "1 2 3"},
		{`INSERT INTO "Carts" ("Note", price) VALUES ('a', 1), ('b', 2) -- two`, 2, 2, ""},
		{`INSERT INTO tree SELECT id + 10, parent FROM tree`, 2, 2, ""},
		{`UPDATE "Carts" SET price = price + 1, "Note" = NULL, tags = '{}' WHERE price > 6`, 2, 2, "19 20"},
		{`WITH dear AS (SELECT id FROM "Carts" ORDER BY price DESC LIMIT 2) UPDATE "Carts" AS t SET state = 'new' FROM dear WHERE dear.id = t.id`, 2, 2, "19 20"},
		{`UPDATE "Carts" SET seen = seen * 2, ratio = ratio / 3, at = now()`, 20, 20, "1 2 3 4 5"},
		{`DELETE FROM days WHERE id > 4`, 8, 8, ""},
		{`DELETE FROM shops WHERE id > 1`, 2, 2, "2 3"},
		{`UPDATE days SET note = 'y' WHERE id BETWEEN 5 AND 8`, 4, 4, ""},
		{`DELETE FROM items WHERE cart = 2`, 2, 2 + 1, "(2, 1) (2, 2)"},
		{`DELETE FROM tree WHERE id = 1`, 1, 2, "1"},
		{`DELETE FROM days_2 WHERE id = 9 RETURNING *`, 1, 1, ""},
		{`INSERT INTO items AS i VALUES (1, 7), (1, 8) ON CONFLICT DO NOTHING RETURNING i.n, i.n`, 2, 2, ""},
	} {
		before := readText(t, conn, allRowsSQL)
		n := parseStatement(t, tt.sql)
		statement := fix.Statement{Node: n, SQL: tt.sql}
		var counted fix.StatementEffect
		var done saved.ChangeResult
		if err := runInTransaction(t, conn, relation.StoreResult(&counted, previewStatement(statement))); err != nil {
			t.Fatalf("preview of %s: %s (%v)", tt.sql, ops.ErrorMessageWithHint(err, err.Error()), err)
		}
		if counted.Rows != tt.rows || counted.TotalRows() != tt.all || strings.Join(counted.SampleKeys, " ") != tt.keys {
			t.Errorf("effect of %s = %+v, want %d rows, %d in total, keys %q", tt.sql, counted, tt.rows, tt.all, tt.keys)
		}
		undoTable := saved.UndoTable{Request: int64(3*i + 1), RequestedAt: time.Now()}
		run := fix.SaveRowsThenRun(undoTable, fix.Statements{statement}, tt.all, &done)
		if err := runInTransaction(t, conn, run); err != nil ||
			done.Rows != tt.all {
			t.Fatalf("run of %s = %+v, %v; want %d rows", tt.sql, done, err, tt.all)
		}
		after := readText(t, conn, allRowsSQL)
		if after == before {
			t.Errorf("%s changed nothing, want changed rows", tt.sql)
		}
		undo := saved.UndoTable{Request: int64(3*i + 2), RequestedAt: time.Now()}
		runUndo := saved.Undo{Of: undoTable}.Run(undo, tt.all, &done)
		if err := runInTransaction(t, conn, runUndo); err != nil || done.Rows != tt.all ||
			done.AlteredRows != 0 {
			t.Fatalf("undo of %s = %+v, %v; want %d rows, none altered", tt.sql, done, err, tt.all)
		}
		if now := readText(t, conn, allRowsSQL); now != before {
			t.Errorf("%s: rows after the undo:\n%s\nwant\n%s", tt.sql, now, before)
		}
		redo := saved.UndoTable{Request: int64(3*i + 3), RequestedAt: time.Now()}
		runRedo := saved.Undo{Of: undo}.Run(redo, tt.all, &done)
		if err := runInTransaction(t, conn, runRedo); err != nil || done.Rows != tt.all {
			t.Fatalf("redo of %s = %+v, %v; want %d rows", tt.sql, done, err, tt.all)
		}
		if now := readText(t, conn, allRowsSQL); now != after {
			t.Errorf("%s: rows after the redo:\n%s\nwant\n%s", tt.sql, now, after)
		}
		if err := runInTransaction(t, conn, saved.Undo{Of: redo}.Run(saved.UndoTable{
			Request: int64(1000 + i), RequestedAt: time.Now(),
		}, tt.all, &done)); err != nil {
			t.Fatal(err)
		}
	}
}

// An undo does not touch rows that others have changed since, unless the caller asks for it.
func TestUndoSkipsRowsChangedSinceUnlessForced(t *testing.T) {
	t.Parallel()
	conn := createDatabase(t)
	const sql = `UPDATE "Carts" SET "Note" = 'gone' WHERE id < 4`
	undoTable := saved.UndoTable{Request: 1, RequestedAt: time.Now()}
	var done saved.ChangeResult
	run := fix.SaveRowsThenRun(undoTable, fix.Statements{{Node: parseStatement(t, sql), SQL: sql}}, 3, &done)
	if err := runInTransaction(t, conn, run); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Exec(t.Context(), `UPDATE "Carts" SET "Note" = 'newer' WHERE id = 2`); err != nil {
		t.Fatal(err)
	}
	var preview saved.UndoPreview
	previewUndo := relation.StoreResult(&preview, saved.Undo{Of: undoTable}.Preview)
	if err := runInTransaction(t, conn, previewUndo); err != nil || saved.SumRows(preview.Forecast.Returned) != 2 ||
		formatNamed(preview.Forecast) != "edited 1 Carts [2]" {
		t.Fatalf("preview = %+v, %v; want 2 rows and 1 changed since", preview, err)
	}
	if err := runInTransaction(t, conn, saved.Undo{Of: undoTable}.Run(saved.UndoTable{
		Request: 2, RequestedAt: time.Now(),
	}, 2, &done)); err != nil || done.Rows != 2 {
		t.Fatalf("undo = %+v, %v; want 2 rows", done, err)
	}
	const notes = `SELECT string_agg("Note", ', ' ORDER BY id) FROM "Carts" WHERE id < 4`
	if now := readText(t, conn, notes); now != "it's 1, newer, it's 3" {
		t.Errorf("notes = %q, want row 2 left alone", now)
	}
	if err := runInTransaction(t, conn, saved.Undo{Of: undoTable, OverwritesEdits: true}.Run(saved.UndoTable{
		Request: 3, RequestedAt: time.Now(),
	}, 2, &done)); err != nil || done.Rows != 1 {
		t.Fatalf("forced undo = %+v, %v; want 1 row", done, err)
	}
	if now := readText(t, conn, notes); now != "it's 1, it's 2, it's 3" {
		t.Errorf("notes = %q, want all three restored", now)
	}
	if err := runInTransaction(t, conn, func(ctx context.Context, tx *pgx.Conn) error {
		return saved.DropExpiredUndoTables(ctx, tx, time.Now().Add(saved.UndoTTL))
	}); err != nil {
		t.Fatal(err)
	}
	if left := readText(t, conn, "SELECT count(*)::text FROM pg_class WHERE relname LIKE 'kept%' AND relkind = 'r'"); left != "0" {
		t.Errorf("%s undo tables are left after UndoTTL, want 0", left)
	}
}

// dbbot refuses statements whose rows it could not restore, or that would change more rows than approved. Then nothing changes.
func TestIrreversibleOrOversizedStatementsAreRefused(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn := createDatabase(t)
	before := readText(t, conn, allRowsSQL)
	for i, tt := range []struct {
		sql, wantError string
		later          bool // only running it finds the error, not the preview
	}{
		{`DELETE FROM "Carts" WHERE id < 9`, "affects 32 rows, but at most 5", true},
		{`DELETE FROM loose`, "has no primary key", false},
		{`INSERT INTO loose DEFAULT VALUES`, "has no primary key", false},
		{`INSERT INTO tree (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET id = 3`, "changes the primary key column id", false},
		{`WITH gone AS (DELETE FROM items) INSERT INTO tree VALUES (7)`, "a second statement that writes", false},
		{`DELETE FROM days WHERE (id).pg_terminate_backend`, "pg_terminate_backend()", false},
		{`DELETE FROM Cart WHERE id = 1`, `Did you mean "Carts"?`, false},
		{`DELETE FROM shops WHERE id = 1`, "2 rows of public.sales refer to the deleted rows", false},
		{`DELETE FROM soft`, "because of a trigger", true},
		{`UPDATE "Carts" SET id = DEFAULT WHERE id = 1`, "changes the primary key column id", false},
		{`DELETE FROM days WHERE random() < 0.5`, "random()", false},
		{`DELETE FROM days WHERE pg_terminate_backend(id)`, "pg_terminate_backend()", false},
		{`WITH gone AS (DELETE FROM items RETURNING cart) DELETE FROM days WHERE id IN (SELECT cart FROM gone)`, "a second statement that writes", false},
	} {
		var counted fix.StatementEffect
		var done saved.ChangeResult
		statement := fix.Statement{Node: parseStatement(t, tt.sql), SQL: tt.sql}
		if err := runInTransaction(t, conn, relation.StoreResult(&counted, previewStatement(statement))); !tt.later &&
			!strings.Contains(ops.ErrorMessageWithHint(err, ""), tt.wantError) {
			t.Errorf("preview of %s: error = %v, want %q", tt.sql, err, tt.wantError)
		}
		err := runInTransaction(t, conn, fix.SaveRowsThenRun(saved.UndoTable{
			Request:     int64(i),
			RequestedAt: time.Now(),
		}, fix.Statements{statement}, 5, &done))
		if refused, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(refused.MessageWithHint(), tt.wantError) {
			t.Errorf("%s: %v, want %q", tt.sql, err, tt.wantError)
		}
	}
	if now := readText(t, conn, allRowsSQL); now != before {
		t.Errorf("rows = %s, want them unchanged: %s", now, before)
	}
}

// A role may read saved rows if it may read their table, so that a backup does not fail. But a role that row level security restricts may
// not.
func TestUndoTableIsReadableOnlyByUnrestrictedReaders(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, schemaSQL)
	conn := clustertest.Connect(t, url)
	web, _ := clustertest.NewRole(t, url, "web", "")
	backup, _ := clustertest.NewRole(t, url, "backup", "BYPASSRLS")
	for i, tt := range []struct{ before, web string }{
		{`GRANT SELECT ON soft TO ` + web + ", " + backup, "true"},
		{`ALTER TABLE soft ENABLE ROW LEVEL SECURITY`, "false"},
	} {
		if _, err := conn.Exec(t.Context(), tt.before); err != nil {
			t.Fatal(err)
		}
		const sql = `UPDATE soft SET gone = NOT coalesce(gone, false)`
		undoTable := saved.UndoTable{Request: int64(i + 1), RequestedAt: time.Now()}
		var done saved.ChangeResult
		if err := runInTransaction(t, conn, fix.SaveRowsThenRun(undoTable, fix.Statements{{
			Node: parseStatement(t, sql), SQL: sql,
		}}, 1, &done)); err != nil {
			t.Fatal(err)
		}
		for role, want := range map[string]string{web: tt.web, backup: "true"} {
			canReadSQL := fmt.Sprintf("SELECT has_table_privilege('%s', '%s', 'SELECT')::text", role, undoTable)
			if canRead := readText(t, conn, canReadSQL); canRead != want {
				t.Errorf("%s may read the undo table after %q = %s, want %s", role, tt.before, canRead, want)
			}
		}
	}
}

// Whether 03/02 is a day in February or March depends on the role's settings, for counting and for running a statement.
func TestUndoableStatementReadsDatesInDateStyleOfSession(t *testing.T) {
	t.Parallel()
	conn := createDatabase(t)
	const sql = `UPDATE days SET note = 'found' WHERE day = '03/02/2026'`
	if _, err := conn.Exec(t.Context(), "SET datestyle = 'SQL, DMY'"); err != nil {
		t.Fatal(err)
	}
	var done saved.ChangeResult
	undoTable := saved.UndoTable{Request: 1, RequestedAt: time.Now()}
	run := fix.SaveRowsThenRun(undoTable, fix.Statements{{Node: parseStatement(t, sql), SQL: sql}}, 1, &done)
	if err := runInTransaction(t, conn, run); err != nil {
		t.Fatal(err)
	}
	if day := readText(t, conn, "SELECT to_char(day, 'YYYY-MM-DD') FROM days WHERE note = 'found'"); day != "2026-02-03" {
		t.Errorf("changed day = %s, want 2026-02-03", day)
	}
}
