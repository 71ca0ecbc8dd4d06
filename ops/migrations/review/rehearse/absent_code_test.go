package rehearse

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

// gapsSchemaSQL has a trigger and a default that the guard drops, and triggers that need a foreign table or a setting.
const gapsSchemaSQL = `CREATE TABLE plain (id int); CREATE TABLE log (id int);
	CREATE TABLE orders (id int, code text NOT NULL);
	CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF false THEN PERFORM pg_cancel_backend(0); END IF;
		INSERT INTO log VALUES (1); NEW.code := 'a'; RETURN NEW; END $$;
	CREATE TRIGGER fill BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION fill();
	CREATE TABLE "Jobs" (id int, done bool NOT NULL DEFAULT pg_cancel_backend(0));

	CREATE TABLE items AS SELECT 1 AS id; CREATE FOREIGN TABLE mirror (id int) SERVER remote;
	CREATE FUNCTION export() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO mirror VALUES (1); RETURN NEW; END';
	CREATE TRIGGER export AFTER UPDATE ON items FOR EACH ROW EXECUTE FUNCTION export();

	CREATE SCHEMA other; CREATE FOREIGN TABLE other.plain (id int) SERVER remote;
	CREATE TABLE mails (id int, url text DEFAULT current_setting('app.url'))`

func TestMissingObjectsCountAsNotTried(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartOwn(t)
	clustertest.Exec(t, server.SuperuserURL(), `ALTER ROLE app CREATEDB; ALTER DATABASE shop SET app.url = 'a';
		CREATE EXTENSION pg_stat_statements; CREATE FOREIGN DATA WRAPPER nowhere;
		CREATE SERVER remote FOREIGN DATA WRAPPER nowhere; GRANT USAGE ON FOREIGN SERVER remote TO app`)
	clustertest.Exec(t, server.OwnerURL(), gapsSchemaSQL,
		"INSERT INTO orders (id) VALUES (1)", "SELECT id FROM orders", "DELETE FROM plain",
		"UPDATE items SET id = 2 WHERE false")
	options := newOptionsWithRows(server.OwnerURL())

	unrelated := rehearseFiles(t, options, "ALTER TABLE plain ADD note text")
	if got := summarizeTrace(unrelated); got != "passed" {
		t.Fatalf("an unrelated change: got %s", got)
	}
	if s := unrelated.Comparison.Statements; s.Checked != 2 || s.Total != 4 {
		t.Errorf("got %+v, want 4 statements, of which the INSERT and the UPDATE are not checked", s)
	}

	renamed := rehearseFiles(t, options, "ALTER TABLE plain RENAME TO simple").Comparison
	if renamed == nil || len(renamed.Statements.Failing) != 1 {
		t.Errorf("got %+v, want a failing DELETE, although a missing table has the same name", renamed)
	}

	checkSummaries(t, options, []expectedSummary{
		{"ALTER TABLE log ADD note text", "the trigger fill of orders"},
		{"INSERT INTO orders (id) VALUES (2)", "The copy lacks the trigger fill of orders."},
		{`INSERT INTO "Jobs" (id) VALUES (1)`, "The copy lacks the default done of Jobs."},
		{"INSERT INTO mails (id) VALUES (1)", "The copy lacks app.url"},
		{"UPDATE items SET id = 3", "The copy lacks mirror, which the real database has. mirror"},
		{"DROP FOREIGN TABLE IF EXISTS mirror", "the table mirror"},
		{"DROP EXTENSION IF EXISTS pg_stat_statements", "It needs the extension"},
	})
}
