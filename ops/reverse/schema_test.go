package reverse_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const partitionsSQL = `
	CREATE TABLE visits (id int, day date, page text, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
	CREATE TABLE visits_26 PARTITION OF visits FOR VALUES FROM ('2026-01-01') TO ('2027-01-01');
	INSERT INTO visits VALUES (1, '2026-02-01', 'home'), (2, '2026-03-01', NULL);`

var reversibleFiles = []struct{ name, before, sql string }{
	{name: "nothing", sql: "SELECT 1"},
	{name: "new column and index", sql: `ALTER TABLE orders ADD note text NOT NULL DEFAULT '';
		CREATE UNIQUE INDEX ON orders (id, note)`},
	{name: "new column with a volatile default", sql: "ALTER TABLE events ADD id uuid DEFAULT gen_random_uuid()"},
	{name: "new tables in a circle", sql: `CREATE TYPE size AS ENUM ('s', 'm');
		CREATE TABLE a (id serial PRIMARY KEY, b_id int, size size DEFAULT 's');
		CREATE TABLE b (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, a_id int REFERENCES a);
		ALTER TABLE a ADD FOREIGN KEY (b_id) REFERENCES b;
		ALTER TABLE orders ADD a_id int REFERENCES a;
		CREATE FUNCTION list_a() RETURNS SETOF a LANGUAGE sql AS 'TABLE a';
		CREATE POLICY p ON a USING (id IN (SELECT id FROM list_a()));
		INSERT INTO a DEFAULT VALUES`},
	{name: "new schema and extension", sql: `CREATE SCHEMA billing; CREATE EXTENSION citext SCHEMA billing;
		CREATE TABLE billing.plans (name billing.citext); GRANT USAGE ON SCHEMA billing TO visitor`},
	{name: "renames", sql: `ALTER TABLE customers RENAME "Nick Name" TO nick; ALTER TABLE customers RENAME TO clients;
		ALTER INDEX open_orders RENAME TO unpaid; ALTER TYPE state RENAME VALUE 'open' TO 'new';
		ALTER TYPE state RENAME TO phase; ALTER FUNCTION is_staff RENAME TO is_admin;
		ALTER TABLE clients RENAME CONSTRAINT customers_pkey TO clients_pkey; ALTER POLICY staff ON notes RENAME TO admins;
		ALTER SEQUENCE notes_id_seq RENAME TO note_numbers; ALTER VIEW paid RENAME COLUMN total TO amount`},
	{name: "other schema", sql: "CREATE SCHEMA private; ALTER TABLE notes SET SCHEMA private"},
	{name: "replaced function", sql: `ALTER FUNCTION count_edit SET search_path = '';
		CREATE OR REPLACE FUNCTION is_staff(who int) RETURNS boolean LANGUAGE sql AS 'SELECT true'`},
	{name: "function with another head", sql: `DROP POLICY staff ON notes; DROP FUNCTION is_staff;
		CREATE FUNCTION is_staff(person int, level int DEFAULT 1) RETURNS boolean LANGUAGE sql AS 'SELECT true';
		CREATE POLICY staff ON notes TO visitor USING (is_staff(customer_id))`},
	{name: "dropped function", sql: "DROP FUNCTION is_staff, count_edit CASCADE"},
	{
		name:   "replaced view with a dependent",
		before: "CREATE MATERIALIZED VIEW sales AS SELECT sum(total) FROM paid; CREATE INDEX ON sales (sum)",
		sql:    "CREATE OR REPLACE VIEW paid AS SELECT id, total, state FROM orders",
	},
	{name: "policies and row security", sql: `ALTER POLICY staff ON notes TO PUBLIC USING (true);
		ALTER TABLE notes DISABLE ROW LEVEL SECURITY; ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
		ALTER TABLE orders FORCE ROW LEVEL SECURITY; CREATE POLICY own ON orders AS RESTRICTIVE FOR INSERT WITH CHECK (false)`},
	{name: "grants", sql: `GRANT ALL ON notes TO visitor WITH GRANT OPTION; REVOKE INSERT ON orders FROM visitor;
		GRANT EXECUTE ON FUNCTION is_staff TO PUBLIC; REVOKE ALL ON FUNCTION count_edit FROM PUBLIC;
		GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO visitor; GRANT UPDATE (email) ON customers TO PUBLIC`},
	{name: "default privileges", sql: `ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE ALL ON TABLES FROM visitor;
		ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC; DROP VIEW paid`},
	{name: "defaults and constraints", sql: `ALTER TABLE orders ALTER state SET DEFAULT 'paid', ALTER placed_at DROP DEFAULT,
		ALTER total DROP NOT NULL, ALTER weight SET NOT NULL, DROP CONSTRAINT orders_total_check,
		DROP CONSTRAINT orders_customer_id_fkey, ADD FOREIGN KEY (customer_id) REFERENCES customers;
		ALTER TABLE customers DROP CONSTRAINT customers_email_key`},
	{name: "settings and comments", sql: `ALTER TABLE customers DISABLE TRIGGER count_edit, REPLICA IDENTITY FULL,
		SET (fillfactor = 70); COMMENT ON TABLE notes IS NULL; COMMENT ON COLUMN customers."Nick Name" IS 'x';
		COMMENT ON INDEX open_orders IS 'y'; ALTER SEQUENCE notes_id_seq INCREMENT 5`},
	{name: "publication", before: "CREATE PUBLICATION live FOR TABLE notes", sql: "ALTER PUBLICATION live SET TABLE orders"},
	{
		name:   "enum value",
		before: "ALTER TABLE events ADD states state[] DEFAULT '{open}'; CREATE INDEX ON orders (state)",
		sql:    "ALTER TYPE state ADD VALUE 'lost' BEFORE 'paid'",
	},
	{name: "concurrent indexes", sql: `CREATE INDEX CONCURRENTLY by_total ON orders (total);
		DROP INDEX CONCURRENTLY open_orders`},
	{name: "dropped columns", sql: `ALTER TABLE customers DROP "Nick Name", DROP is_blocked, DROP tags, DROP email;
		ALTER TABLE orders DROP details, DROP weight, DROP placed_at, DROP doubled`},
	{name: "dropped tables and type", sql: "DROP TABLE orders, notes, customers, events CASCADE; DROP TYPE state"},
	{name: "add, copy and drop", sql: `ALTER TABLE customers ADD nick text; UPDATE customers SET nick = "Nick Name";
		ALTER TABLE customers DROP "Nick Name"`},
	{name: "fill without a key", sql: "ALTER TABLE events ADD kind text; UPDATE events SET kind = upper(name)"},
	{name: "update with a trigger", sql: "UPDATE customers SET email = upper(email), tags = NULL WHERE id < 9"},
	{name: "own transaction", sql: "BEGIN; UPDATE orders SET total = total * 2, weight = 0, details = '{}'; COMMIT;"},
	{name: "cascading deletion", sql: "DELETE FROM customers WHERE id IN (2, 7)"},
	{name: "truncation", sql: "TRUNCATE orders"},
	{name: "inserted tree", sql: `INSERT INTO customers (id, email) VALUES (50, 'x');
		INSERT INTO notes VALUES (50, 50, 'a', 1), (51, 50, 'b', 50), (52, NULL, 'c', 51)`},
	{name: "unique value in another row", sql: `DELETE FROM customers WHERE id = 20;
		INSERT INTO customers (id, email) VALUES (70, '20@example.com')`},
	{name: "moved to a new parent", sql: `INSERT INTO customers (id, email) VALUES (70, 'x');
		UPDATE orders SET customer_id = 70 WHERE id = 1`},
	{name: "duplicates removed for an index", sql: `
		DELETE FROM orders o WHERE id > (SELECT min(id) FROM orders WHERE customer_id = o.customer_id);
		CREATE UNIQUE INDEX ON orders (customer_id)`},
	{name: "hidden write", sql: "DO $$ BEGIN EXECUTE 'UPD' || 'ATE orders SET total = 0'; END $$"},
	{name: "update and rename", sql: `UPDATE orders SET total = 1; ALTER TABLE orders RENAME total TO cents;
		ALTER TABLE orders RENAME TO sales; SET search_path = ''; SET TimeZone = 'Asia/Tokyo'`},
	{name: "column of a partitioned table", before: partitionsSQL, sql: "ALTER TABLE visits DROP page, ADD path text"},
	{name: "dropped partitioned table", before: partitionsSQL, sql: "DROP TABLE visits"},
}

func TestUndoReturnsSchemaAndValues(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for _, c := range reversibleFiles {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, c.before)
			s.migrate(c.sql)
			if since := s.undo(nil); describeSince(since) != "" {
				t.Errorf("without later writes, dbbot counted %s", describeSince(since))
			}

			s.write(`INSERT INTO orders (customer_id, total) VALUES (1, 5); INSERT INTO customers (email) VALUES ('new')`)
			s.expectTwin()
		})
	}
}

func TestFilesOfOneRunAreUndoneNewestFirst(t *testing.T) {
	t.Parallel()
	s := newShop(t, "")
	s.migrate(
		"CREATE TABLE plans (id serial PRIMARY KEY, name text); INSERT INTO plans (name) VALUES ('free')",
		"ALTER TYPE state ADD VALUE 'lost'",
		"UPDATE orders SET state = 'lost' WHERE id < 9; UPDATE plans SET name = 'basic'",
		"ALTER TABLE plans RENAME TO tariffs; DROP VIEW paid")
	s.undo(nil)
	s.expectTwin()
}

func TestFileWithoutAProvedReverseHasNone(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for _, c := range []struct{ before, sql, reason string }{
		{sql: "ALTER TABLE orders ALTER weight TYPE int", reason: "changes the type of a column"},
		{sql: "ALTER TABLE orders ALTER weight TYPE float8 USING weight * 2", reason: "changes the type of a column"},
		{sql: "ALTER TABLE orders DROP weight, ADD weight float8", reason: "replaces column orders.weight"},
		{sql: "DROP TABLE events; CREATE TABLE events (name text)", reason: "replaces table events"},
		{sql: "UPDATE events SET name = 'b'", reason: "events, which has no key"},
		{sql: "ALTER TABLE orders DROP id CASCADE", reason: "orders, which has no key"},
		{sql: "SELECT setval('notes_id_seq', 1)", reason: "moves a sequence"},
		{sql: "CREATE INDEX CONCURRENTLY i ON orders (total); UPDATE orders SET total = 1", reason: "one plain transaction"},
		{sql: "ALTER TABLE orders ALTER id SET GENERATED BY DEFAULT", reason: "identity of column orders.id"},
		{sql: "CREATE COLLATION plain FROM \"C\"", reason: "change of collation plain"},
		{sql: "ALTER TABLE orders ALTER details SET STORAGE PLAIN", reason: "storage of column orders.details"},
		{before: "CREATE EXTENSION citext", sql: "DROP EXTENSION citext", reason: "drops extension citext"},
		{before: "ALTER TABLE notes FORCE ROW LEVEL SECURITY", sql: "DROP TABLE notes", reason: "hides rows of notes"},
		{
			before: "CREATE TABLE large AS SELECT n, repeat('x', 1000) AS body FROM generate_series(1, 36000) n",
			sql:    "DROP TABLE large",
			reason: "dbbot saves up to 32 MB",
		},
	} {
		t.Run(c.reason, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, c.before)
			if reason := s.apply(s.rehearse(c.sql)); !strings.Contains(reason, c.reason) {
				t.Errorf("%s: reason = %q, want %q in it", c.sql, reason, c.reason)
			}
		})
	}
}

func TestReverseIsKeptOnlyIfTheDatabaseBehavesLikeTheCopy(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	for _, c := range []struct{ sql, meanwhile, reason string }{
		{"DROP TABLE notes", "CREATE INDEX by_body ON notes (body)", "index by_body"},
		{"DROP VIEW paid", "COMMENT ON VIEW paid IS 'Other'", "comment on view paid"},
		{"CREATE TABLE IF NOT EXISTS plans (id int)", "CREATE TABLE plans (id int)", "table plans"},
		{"DROP FUNCTION IF EXISTS later", "CREATE FUNCTION later() RETURNS int RETURN 1", "function later()"},
		{
			sql:       "DO $$ BEGIN IF EXISTS (SELECT FROM events WHERE name = 'z') THEN DELETE FROM orders; END IF; END $$",
			meanwhile: "INSERT INTO events VALUES ('z')",
			reason:    "also wrote rows of orders",
		},
	} {
		t.Run(c.reason, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, "")
			set := s.rehearse(c.sql)
			clustertest.Exec(t, s.url, c.meanwhile)

			if reason := s.apply(set); set.Obstacle != nil || !strings.Contains(reason, c.reason) {
				t.Errorf("reason = %q after %+v, want %q only after the run", reason, set.Obstacle, c.reason)
			}
		})
	}
}
