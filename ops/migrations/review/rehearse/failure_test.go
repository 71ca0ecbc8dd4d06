package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRehearsalFailureIsCertainOnlyIfCausedBySchema(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, strings.Split(shopSQL, "INSERT")[0]+"CREATE VIEW sums AS SELECT customer, total FROM orders; CREATE TYPE mood AS ENUM ('sad')")
	conn := connectUnprepared(t, url)
	var trace Observation
	w, err := newLockTracer(t.Context(), conn, false)
	if err != nil {
		t.Fatal(err)
	}
	p := &fileRunner{lockTracer: w, trace: &trace}
	for _, tt := range []struct {
		sql, code string
		line      int
		certain   bool
		wantText  string
	}{
		{"SELECT 1;\nALTER TABLE orders ADD CHECK (nota > 1)", "42703", 2, true, `column "nota" does not exist`},
		{"\n\nALTER TABLE ordrs ADD x int", "42P01", 3, true, `relation "ordrs" does not exist`},
		{"CREATE TABLE orders (id int)", "42P07", 1, true, ""},
		{"ALTER TABLE orders ADD note int", "42701", 1, true, ""},
		{"DROP TABLE customers", "2BP01", 1, true, "constraint orders_customer_fkey on table orders depends on"},
		{"ALTER TABLE orders ALTER total TYPE bigint", "0A000", 1, true, "cannot alter type of a column used by a view"},
		{"BEGIN; ALTER TYPE mood ADD VALUE 'glad'; CREATE TABLE f (m mood DEFAULT 'glad'); COMMIT", "55P04", 1, true, ""},
		{"ALTER TABLE orders ADD FOREIGN KEY (note) REFERENCES customers", "42804", 1, true, ""},
		{"SELECT f(1)", "42883", 1, true, ""},
		{"INSERT INTO orders (id, customer) VALUES (501, 1)", "23503", 1, false, ""},
		{"SELECT 1 / count(*) FROM orders", "22012", 1, false, "division by zero"},
		{"DO $$ BEGIN IF NOT EXISTS (SELECT FROM orders) THEN RAISE 'no orders of %', 'Ana'; END IF; END $$", "P0001", 1, false, "no orders of ***"},
		{"DO $$ DECLARE t text; BEGIN SELECT name INTO t FROM customers LIMIT 1; EXECUTE 'ALTER TABLE ' || quote_ident(coalesce(t, 'none')) || ' ADD x int'; END $$", "42P01", 1, false, ""},
		{"SET LOCAL ROLE pg_monitor; ALTER TABLE orders ADD x int", "42501", 1, true, "must be owner of table orders"},
		{"INSERT INTO customers VALUES (1, NULL)", "23502", 1, false, ""},
	} {
		trace = Observation{}
		if err := p.runSteps(t.Context(), parseSteps("SELECT 1", tt.sql)); err != nil {
			t.Fatalf("%s: %v", tt.sql, err)
		}
		if err := p.exec(t.Context(), "ROLLBACK"); err != nil {
			t.Fatal(err)
		}
		f := trace.Failure
		if f == nil {
			t.Errorf("%s: succeeded, want a failure", tt.sql)
			continue
		}
		f.judgeCertainty(failureConditions{sameVersion: true, sameSchema: true})
		if f.Code != tt.code || f.Line != tt.line || f.Certain != tt.certain ||
			f.Certain != (f.Doubt.String() == "") || f.Step != 1 || !strings.Contains(f.Message, tt.wantText) {
			t.Errorf("%s: got %+v, want %+v", tt.sql, f, tt)
		}
		if strings.Contains(f.Message, "Ana") {
			t.Errorf("message = %s, want no row value", f.Message)
		}
		for name, in := range map[string]failureConditions{
			"another version": {sameSchema: true}, "not alike": {sameVersion: true}, "a file left out": {sameVersion: true, earlierFileRefused: true},
			"something lacks": {sameVersion: true, missing: missingObjects{others: []string{"x"}}},
		} {
			if f.judgeCertainty(in); f.Certain {
				t.Errorf("%s: the failure is certain with %s, want uncertain", tt.sql, name)
			}
		}
	}
}

// dbbot reads the real database as the role that owns it, and must not run functions that others have created in the
// schemas of its search path.
func TestOpeningRealDatabaseRunsNoUserDefinedFunctions(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE SCHEMA \"Od d\"", "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = \"Od d\", public', current_database()); END $$",
		"CREATE FUNCTION unnest(name[]) RETURNS SETOF name LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''it was run''; END'")
	r, err := readRealDatabase(t.Context(), openLive(t, Options{URL: ops.Secret(url)}))
	if err != nil {
		t.Fatal(err)
	}
	if r.currentSchemas != `"Od d", "public"` {
		t.Errorf("search path = %s, want both schemas", r.currentSchemas)
	}
}
