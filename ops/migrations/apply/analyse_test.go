package apply

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMigrationRunAnalyzesChangedTablesAndSkipsLockedOnes(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE SCHEMA other", "CREATE TABLE other.rows (a int, b text, c text)", "INSERT INTO other.rows SELECT n, n, n FROM generate_series(1, 500) n",
		"CREATE TABLE locked AS SELECT 1 AS a", "CREATE TABLE same (a int)", `CREATE TABLE "By Hand" (a text)`)
	f := writeFolder(t, planner.GolangMigrate, fileContents{
		"1_a.up.sql": "ALTER TABLE other.rows ALTER a TYPE bigint; INSERT INTO same VALUES (1); ALTER TABLE same ADD b int;",
		"2_b.up.sql": `CREATE INDEX CONCURRENTLY ON "By Hand" (lower(a)); UPDATE locked SET a = 2;`,
		"3_c.up.sql": "CREATE TABLE gone AS SELECT a FROM other.rows; DROP TABLE gone; INSERT INTO other.rows SELECT a FROM other.rows;",
	})
	c := openConn(t, url, f.Tool, 1)
	c.lockTimeout = 50 * time.Millisecond
	steps := planSteps(t, c, f, planAllUp)
	if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
		t.Fatal(err)
	}
	holder := clustertest.Connect(t, url)
	report, err := c.Run(t.Context(), steps, func(phase string, _, _ int64) {
		if strings.HasPrefix(phase, "updating statistics") && strings.Contains(phase, "rows") {
			if _, err := holder.Exec(t.Context(), "BEGIN; LOCK TABLE locked"); err != nil {
				t.Error(err)
			}
		}
	})
	if err != nil {
		t.Fatal(formatErrorChain(err))
	}
	want := []string{
		`Statistics updated (ANALYZE): "other"."rows", "By Hand".`,
		`Statistics not updated, because of a lock or a timeout: "locked". Autovacuum does it later.`,
	}
	if got := strings.Join(report.Notes, "\n"); got != strings.Join(want, "\n") {
		t.Errorf("got %s, want %q", got, want)
	}
	if got := clustertest.QueryText(t, url, "SELECT reltuples::text FROM pg_class WHERE oid = 'other.rows'::regclass"); got != "1000" {
		t.Errorf("estimated rows = %s, want 1000", got)
	}
}

// CREATE INDEX IF NOT EXISTS accepts an invalid index that somebody left. dbbot does not, and mentions such indexes
// after every run.
func TestInvalidIndexFailsIfNotExistsAndIsNotedAfterRun(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, createOrdersSQL)
	if _, err := clustertest.Connect(t, url).Exec(t.Context(), "CREATE UNIQUE INDEX CONCURRENTLY by_total ON orders (total)"); err == nil {
		t.Fatal("the index was built, want an error")
	}
	f := writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": "CREATE INDEX CONCURRENTLY IF NOT EXISTS by_total ON orders (total)"})
	if _, err := runMigrations(t, url, 1, f, planAllUp); err == nil || !strings.HasSuffix(err.Error(), "found an unfinished index of that name, and built no new one. No changes of 1_a remain.") {
		t.Errorf("got %v, want an error about the unfinished index", err)
	}
	report, err := runMigrations(t, url, 2, writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": "CREATE TABLE a ()"}), planAllUp)
	if err != nil || len(report.Notes) != 1 || report.Notes[0] != "Unfinished indexes, unused by queries: public.by_total. Remove them with DROP INDEX CONCURRENTLY." {
		t.Errorf("got %q, %v, want one note about the unfinished index", report.Notes, err)
	}
}
