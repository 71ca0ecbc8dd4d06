package apply

import (
	"reflect"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// everyObjectKindSQL creates one object of each kind that dbbot compares.
const everyObjectKindSQL = `CREATE TABLE orders (id bigint PRIMARY KEY, state text DEFAULT 'new');
CREATE VIEW open_orders AS SELECT id FROM orders WHERE state = 'new';
CREATE MATERIALIZED VIEW counts AS SELECT count(*) FROM orders;
CREATE SEQUENCE numbers;
CREATE FUNCTION twice(n int) RETURNS int LANGUAGE sql AS 'SELECT 2 * n';
CREATE TYPE mood AS ENUM ('glad', 'sad');
CREATE TABLE events (at date) PARTITION BY RANGE (at);`

// runForDriftNotes applies migrations, and returns the notes about changes outside of migrations.
func runForDriftNotes(t *testing.T, url string, request int64, f planner.Folder, want func(planner.Status) ([]planner.Step, error)) (notes []string) {
	t.Helper()
	report, err := runMigrations(t, url, request, f, want)
	if err != nil {
		t.Fatal(formatErrorChain(err))
	}
	for _, note := range report.Notes {
		if strings.Contains(note, " outside of migrations ") {
			notes = append(notes, note)
		}
	}
	return notes
}

func TestSchemaChangesOutsideMigrationsAreReportedOnce(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{
		"1_all.up.sql": everyObjectKindSQL, "2_note.up.sql": "ALTER TABLE orders ADD note text;", "2_note.down.sql": "ALTER TABLE orders DROP note;",
		"3_more.up.sql": "CREATE TABLE more ();", "4_last.up.sql": "CREATE TABLE last ();",
	})
	if notes := runForDriftNotes(t, url, 1, f, planOneUp); notes != nil {
		t.Errorf("first run: notes = %q, want none", notes)
	}
	clustertest.Exec(t, url, "INSERT INTO orders VALUES (1)", "CREATE TABLE events_2026 PARTITION OF events FOR VALUES FROM ('2026-01-01') TO ('2027-01-01')",
		"SELECT nextval('numbers')", "CREATE EXTENSION IF NOT EXISTS pg_trgm", "ANALYZE",
		"CREATE SCHEMA dbbot_log", "CREATE FUNCTION dbbot_log.recent() RETURNS int LANGUAGE sql AS 'SELECT 1'")
	if notes := runForDriftNotes(t, url, 2, f, planOneUp); notes != nil {
		t.Errorf("after changes of rows, partitions, extensions and dbbot's objects: notes = %q, want none", notes)
	}
	if notes := runForDriftNotes(t, url, 3, f, planDown(1)); notes != nil {
		t.Errorf("after a down migration: notes = %q, want none", notes)
	}
	clustertest.Exec(t, url,
		"ALTER TABLE orders ALTER state DROP DEFAULT", "CREATE INDEX by_state ON orders (state)", `CREATE TABLE "by hand" ()`, "DROP SEQUENCE numbers",
		"CREATE OR REPLACE VIEW open_orders AS SELECT id FROM orders WHERE state = 'open'", "DROP MATERIALIZED VIEW counts",
		"CREATE OR REPLACE FUNCTION twice(n int) RETURNS int LANGUAGE sql AS 'SELECT n + n'", "ALTER TYPE mood ADD VALUE 'so so'")
	want := []string{
		`Created outside of migrations since #3: table public."by hand", index public.by_state.`,
		"Dropped outside of migrations since #3: materialized view public.counts, sequence public.numbers.",
		"Changed outside of migrations since #3: column public.orders.state (default: on → off), function public.twice(integer), type public.mood, view public.open_orders.",
	}
	if notes := runForDriftNotes(t, url, 4, f, planOneUp); !reflect.DeepEqual(notes, want) {
		t.Errorf("got %s, want %q", strings.Join(notes, "\n"), want)
	}
	if notes := runForDriftNotes(t, url, 5, f, planOneUp); notes != nil {
		t.Errorf("second run after the drift: notes = %q, want none", notes)
	}
	if kept := clustertest.QueryText(t, url, "SELECT string_agg(objects ->> 'request', ' ') FROM dbbot_migrations.steps WHERE objects IS NOT NULL"); kept != "5" {
		t.Errorf("requests with stored objects = %s, want 5", kept)
	}
}

// Changes by a migration that somebody ran with the tool itself are not reported as changes outside of migrations.
func TestMigrationRunByOriginalToolIsNotReportedAsDrift(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": "CREATE TABLE a ();", "2_b.up.sql": "CREATE TABLE b ();", "3_c.up.sql": "CREATE TABLE c ();"})
	_ = runForDriftNotes(t, url, 1, f, planOneUp)
	clustertest.Exec(t, url, "CREATE TABLE b ()", "UPDATE schema_migrations SET version = 2")
	if notes := runForDriftNotes(t, url, 2, f, planOneUp); notes != nil {
		t.Errorf("got %q, want no notes", notes)
	}
}
