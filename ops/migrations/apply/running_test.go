package apply

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// While an index is built, the tool's table looks as if the migration had failed. dbbot reports that the migration
// runs, and its progress.
func TestStatusShowsIndexBuildAsRunningInsteadOfFailed(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for tool, all := range map[planner.Tool]fileContents{
		planner.GolangMigrate: {"1_a.up.sql": "CREATE TABLE a (x int);", "2_b.up.sql": "CREATE INDEX CONCURRENTLY by_x ON a (x);"},
		planner.Prisma:        {"1_a/migration.sql": "CREATE TABLE a (x int);", "2_b/migration.sql": "CREATE INDEX CONCURRENTLY by_x ON a (x);"},
		planner.Supabase:      {"1_a.sql": "CREATE TABLE a (x int);", "2_b.sql": "CREATE INDEX CONCURRENTLY by_x ON a (x);"},
	} {
		t.Run(string(tool), func(t *testing.T) {
			t.Parallel()
			url, f := clustertest.NewDatabase(t), writeFolder(t, tool, all)
			if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
				t.Fatal(formatErrorChain(err))
			}
			slow := clustertest.Connect(t, url)
			if _, err := slow.Exec(t.Context(), "BEGIN; INSERT INTO a VALUES (1)"); err != nil {
				t.Fatal(err)
			}
			ended := make(chan error, 1)
			go func() {
				_, err := runMigrations(t, url, 2, f, planOneUp)
				ended <- err
			}()
			const builds = "SELECT count(*)::text FROM pg_stat_progress_create_index WHERE datname = current_database()"
			clustertest.WaitUntil(t, "an index build begins", func() bool { return clustertest.QueryText(t, url, builds) != "0" })
			v := readStatus(t, url, f)
			if v.Running == nil || v.Running.Request != 2 || !strings.HasSuffix(v.Running.Name, "2_b") || v.Running.TotalStatements != 1 || !strings.Contains(v.Running.Activity, "waiting for session") || len(v.Failed) > 0 {
				t.Errorf("running %+v, failed %v, want 2_b running and waiting, and none failed", v.Running, v.Failed)
			}
			if _, err := v.PlanUp(0, ""); err == nil || !strings.Contains(err.Error(), "2_b is running since") {
				t.Errorf("up: %v, want an error that 2_b is running", err)
			}
			if _, err := slow.Exec(t.Context(), "COMMIT"); err != nil {
				t.Fatal(err)
			}
			if err := <-ended; err != nil {
				t.Error(formatErrorChain(err))
			}
			if v := readStatus(t, url, f); v.Running != nil || len(v.Pending) > 0 {
				t.Errorf("afterwards: %+v, pending %v, want nothing running or pending", v.Running, planner.Names(v.Pending))
			}
		})
	}
}
