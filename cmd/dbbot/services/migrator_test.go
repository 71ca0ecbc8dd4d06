package services

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// If the migration queued for its stronger lock, PostgreSQL would refuse the reader's write at once.
func TestReaderCanWriteWhileMigrationNeedsStrongerLock(t *testing.T) {
	testkit.SkipIfShort(t)
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE a (n int)")

	folder := planner.Folder{Tool: planner.GolangMigrate, Dir: t.TempDir()}
	sql := []byte("CREATE INDEX ON a (n); ALTER TABLE a ADD x int;")
	testkit.FailOnError(t, os.WriteFile(filepath.Join(folder.Dir, "1_x.up.sql"), sql, 0o600))
	files, err := folder.Load()
	testkit.FailOnError(t, err)

	databases := map[string]runner.Database{"shop": {URL: ops.Secret(url), Tool: folder.Tool}}
	service := runner.New(databases, nil, nil)
	server, history, err := service.ReadHistory(t.Context(), "shop")
	testkit.FailOnError(t, err)
	steps, err := files.CompareWith(history).PlanUp(0, "")
	testkit.FailOnError(t, err)

	reader, ended := clustertest.Connect(t, url), make(chan error, 1)
	readThenWrite := sync.OnceFunc(func() {
		_, err := reader.Exec(t.Context(), "BEGIN; TABLE a")
		testkit.FailOnError(t, err)
		go func() {
			_, err := reader.Exec(t.Context(), `DO $$ BEGIN
				WHILE NOT EXISTS (SELECT FROM pg_locks WHERE relation = 'a'::regclass AND pid <> pg_backend_pid())
				LOOP PERFORM pg_sleep(0.05); END LOOP; END $$; INSERT INTO a VALUES (1); COMMIT`)
			ended <- err
		}()
	})
	ctx := ops.WithCrashPoints(t.Context(), func(at string) {
		if at == "begun" { // after the look for holders
			readThenWrite()
		}
	})

	report, err := service.RunSteps(ctx, runner.Run{
		Database: "shop",
		Request:  approval.Request{ID: 1, RequestedAt: time.Unix(1_700_000_000, 0)},
		Identity: server.Identity(),
		Steps:    apply.ParseSteps(steps),
		Progress: func(string, int64, int64) {},
	})
	testkit.FailOnError(t, err)
	testkit.FailOnError(t, <-ended)
	if report.Deadlocks != 0 || !strings.Contains(strings.Join(report.Notes, " "), "Locked first: a.") {
		t.Errorf("got %+v, want no deadlock, and an attempt that began with a", report)
	}
}
