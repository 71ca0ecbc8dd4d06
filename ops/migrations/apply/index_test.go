package apply

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"go.uber.org/goleak"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// beginOldTransaction opens a transaction for which CREATE INDEX CONCURRENTLY has to wait.
func beginOldTransaction(tb testing.TB, url string) *pgx.Conn {
	tb.Helper()
	conn := clustertest.Connect(tb, url)
	if _, err := conn.Exec(tb.Context(), "SET application_name = 'report'; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM orders"); err != nil {
		tb.Fatal(err)
	}
	return conn
}

// planConcurrentIndex plans a CREATE INDEX CONCURRENTLY while such a transaction is open.
func planConcurrentIndex(tb testing.TB) (url string, f planner.Folder, c *Conn, steps []PreparedStep) {
	tb.Helper()
	url = clustertest.NewDatabase(tb)
	f = writeFolder(tb, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_index.up.sql": "SET search_path = public;\nCREATE INDEX CONCURRENTLY by_total ON orders (total);"})
	if _, err := runMigrations(tb, url, 1, f, planOneUp); err != nil {
		tb.Fatal(err)
	}
	c = openConn(tb, url, f.Tool, 2)
	c.lockTimeout = 50 * time.Millisecond // must not apply to the index
	steps = planSteps(tb, c, f, planAllUp)
	if err := c.Lock(tb.Context(), ignoreWaitReport); err != nil {
		tb.Fatal(err)
	}
	return url, f, c, steps
}

func TestConcurrentIndexProgressNamesBlockingSession(t *testing.T) {
	clustertest.NewDatabase(t) // starts the server that all tests share
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, before) })
	url, _, c, steps := planConcurrentIndex(t)
	reader, end := beginOldTransaction(t, url), sync.Once{}
	_, err := c.Run(t.Context(), steps, func(phase string, done, total int64) {
		if strings.Contains(phase, "waiting for session ") && strings.Contains(phase, "(report)") && strings.Contains(phase, "in a transaction since ") && done == 1 && total == 2 {
			end.Do(func() { _, _ = reader.Exec(context.Background(), "COMMIT") })
		}
	})
	if err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if got := clustertest.QueryText(t, url, "SELECT indisvalid::text FROM pg_index WHERE indexrelid = 'by_total'::regclass"); got != "true" {
		t.Errorf("index is valid = %s, want true", got)
	}
}

func TestStoppedConcurrentIndexIsReportedAsInvalid(t *testing.T) {
	t.Parallel()
	url, _, c, steps := planConcurrentIndex(t)
	beginOldTransaction(t, url)
	ctx, stop := context.WithCancelCause(t.Context())
	defer stop(nil)
	report, err := c.Run(ctx, steps, func(phase string, _, _ int64) {
		if strings.Contains(phase, "waiting for session ") {
			stop(errStop)
		}
	})
	if !errors.Is(err, errStop) || report.Failure == nil || report.Failure.AppliedStatements != 1 || report.Failure.NothingRemains || strings.Join(report.Failure.InvalidIndexes, " ") != "public.by_total" {
		t.Fatalf("got %+v, %v, want a stop after one statement with the invalid index by_total", report.Failure, err)
	}
	if want := "Stopped. The index public.by_total is unfinished. Remove it with DROP INDEX CONCURRENTLY. 1 statement of 0002_index was applied and remains."; err.Error() != want {
		t.Errorf("got %s, want %s", err, want)
	}
	if got := readVersion(t, url); got != "2 dirty" {
		t.Errorf("history = %s, want 2 dirty", got)
	}
}
