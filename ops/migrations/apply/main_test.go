package apply

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) {
	if task := os.Getenv(childTaskVariable); task != "" {
		runChildTask(task)
		return
	}
	os.Exit(clustertest.Run(m))
}

// fileContents has the content of a folder's files, by path.
type fileContents map[string]string

// writeFolder writes the files for a tool, and returns their source.
func writeFolder(tb testing.TB, tool planner.Tool, all fileContents) planner.Folder {
	tb.Helper()
	dir := tb.TempDir()
	for name, sql := range all {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			tb.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(sql), 0o600); err != nil {
			tb.Fatal(err)
		}
	}
	return planner.Folder{Tool: tool, Dir: dir}
}

// openConn connects for a request, and takes all locks.
func openConn(tb testing.TB, url string, tool planner.Tool, request int64) *Conn {
	tb.Helper()
	c, err := Open(tb.Context(), testOptions(url, tool, request))
	if err != nil {
		tb.Fatal(formatErrorChain(err))
	}
	tb.Cleanup(c.Close)
	return c
}

func testOptions(url string, tool planner.Tool, request int64) Options {
	return Options{Alias: "orders", URL: ops.Secret(url), Tool: tool, Request: request, RequestedAt: time.Unix(1_700_000_000, 0).UTC()}
}

// onEveryCrashPoint returns a context for a run that calls a function each time it reaches a crash point.
func onEveryCrashPoint(ctx context.Context, step string, do func()) context.Context {
	return ops.WithCrashPoints(ctx, func(at string) {
		if at == step {
			do()
		}
	})
}

// onFirstCrashPoint calls the function only the first time.
func onFirstCrashPoint(ctx context.Context, step string, do func()) context.Context {
	var once sync.Once
	return onEveryCrashPoint(ctx, step, func() { once.Do(do) })
}

func formatErrorChain(err error) string {
	all := []string{err.Error()}
	for e, ok := err.(interface{ Unwrap() error }); ok; e, ok = e.Unwrap().(interface{ Unwrap() error }) {
		if inner := e.Unwrap(); inner != nil {
			all = append(all, inner.Error())
		}
	}
	return strings.Join(all, " ← ")
}

// planSteps returns the steps that a planner chooses for the current status.
func planSteps(tb testing.TB, c *Conn, f planner.Folder, want func(planner.Status) ([]planner.Step, error)) []PreparedStep {
	tb.Helper()
	set, err := f.Load()
	if err != nil {
		tb.Fatal(err)
	}
	j, err := c.ReadHistory(tb.Context())
	if err != nil {
		tb.Fatal(formatErrorChain(err))
	}
	steps, err := want(set.CompareWith(j))
	if err != nil {
		tb.Fatal(formatErrorChain(err))
	}

	prepared := ParseSteps(steps)
	for i := range prepared {
		prepared[i].Locks = locking.ListLocks(prepared[i].Script)
		prepared[i].LockUpgrades = locking.FindUpgrades(prepared[i].Script)
	}
	return prepared
}

func planAllUp(v planner.Status) ([]planner.Step, error) { return v.PlanUp(0, "") }

func planDown(n int) func(planner.Status) ([]planner.Step, error) {
	return func(v planner.Status) ([]planner.Step, error) { return v.PlanDown(n) }
}

// runMigrations plans steps, takes the locks and runs the steps in a session of its own.
func runMigrations(tb testing.TB, url string, request int64, f planner.Folder, want func(planner.Status) ([]planner.Step, error)) (Report, error) {
	tb.Helper()
	return runMigrationsWithContext(tb.Context(), tb, url, request, f, want)
}

func runMigrationsWithContext(ctx context.Context, tb testing.TB, url string, request int64, f planner.Folder, want func(planner.Status) ([]planner.Step, error)) (Report, error) {
	tb.Helper()
	c := openConn(tb, url, f.Tool, request)
	defer c.Close()
	steps := planSteps(tb, c, f, want)
	if err := c.Lock(tb.Context(), func(string) {}); err != nil {
		return Report{}, err
	}
	return c.Run(ctx, steps, func(string, int64, int64) {})
}

func readHistory(tb testing.TB, url string, tool planner.Tool) planner.History {
	tb.Helper()
	c := openConn(tb, url, tool, 0)
	defer c.Close()
	j, err := c.ReadHistory(context.Background())
	if err != nil {
		tb.Fatal(formatErrorChain(err))
	}
	return j
}
