package apply

import (
	"errors"
	"io"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// startCuttableProxy is a proxy between dbbot and the server. Once the test tells it to, it drops everything from the server, but
// still forwards what dbbot sends.
func startCuttableProxy(t *testing.T, directURL string) (proxyURL string, cut func()) {
	t.Helper()
	server, err := url.Parse(directURL)
	if err != nil {
		t.Fatal(err)
	}
	address := server.Host
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	var silent atomic.Bool
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", address)
			if err != nil {
				_ = near.Close()
				continue
			}
			go func() { _, _ = io.Copy(far, near); _ = far.Close() }()
			go func() {
				defer near.Close()
				for buf := make([]byte, 1<<16); ; {
					n, err := far.Read(buf)
					if err != nil || silent.Load() {
						return
					}
					_, _ = near.Write(buf[:n])
				}
			}()
		}
	}()
	server.Host = l.Addr().String()
	return server.String(), func() { silent.Store(true) }
}

// The answer to the COMMIT never arrives, so the result is unknown until somebody inspects it.
func TestMigrationWithLostCommitResponseIsUnclearUntilInspected(t *testing.T) {
	t.Parallel()
	directURL := clustertest.NewDatabase(t)
	proxyURL, cut := startCuttableProxy(t, directURL)
	f := writeFolder(t, planner.GolangMigrate, threeMigrations)
	ctx := onFirstCrashPoint(t.Context(), "written", cut)
	report, err := runMigrationsWithContext(ctx, t, proxyURL, 1, f, planAllUp)
	if !errors.Is(err, ops.ErrOutcomeUnclear) || len(report.FinishedSteps) != 0 {
		t.Fatalf("got %+v, %v, want ErrOutcomeUnclear without finished steps", report, err)
	}
	found, err := EndAndInspectOrphanedRun(t.Context(), testOptions(directURL, f.Tool, 1), 3)
	if err != nil || found.Outcome != SomeStepsDone || len(found.FinishedSteps) != 1 {
		t.Errorf("got %+v, %v, want SomeStepsDone with one step", found, err)
	}
	if got := readVersion(t, directURL); got != "1" {
		t.Errorf("history = %s, want 1", got)
	}
}

// Somebody ends the session before the commit, as the shutdown of a server does. Nothing remains.
func TestMigrationSessionTerminatedBeforeCommitLeavesNoChanges(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"begun", "statement", "written"} {
		t.Run(step, func(t *testing.T) {
			t.Parallel()
			url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, threeMigrations)
			ctx := onFirstCrashPoint(t.Context(), step, func() {
				clustertest.Exec(t, url, "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE application_name LIKE 'dbbot migration %' AND datname = current_database()")
			})
			report, err := runMigrationsWithContext(ctx, t, url, 1, f, planAllUp)
			if step == "written" != errors.Is(err, ops.ErrOutcomeUnclear) || err == nil || len(report.FinishedSteps) != 0 {
				t.Errorf("got %+v, %v, want an error, unclear only after the history was written", report, err)
			}
			if step != "written" && !strings.Contains(err.Error(), "No changes of 0001_orders remain.") {
				t.Errorf("got %v, want an error that no changes remain", err)
			}
			if found, err := EndAndInspectOrphanedRun(t.Context(), testOptions(url, f.Tool, 1), 3); err != nil || found.Outcome != NoStepDone {
				t.Errorf("got %+v, %v, want NoStepDone", found, err)
			}
		})
	}
}

// The connection breaks, and somebody else starts a migration before dbbot has reconnected. The error says that, and
// not that the database does not answer.
func TestLostConnectionErrorNamesMigrationThatTookOverLock(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": createOrdersSQL, "2_b.up.sql": "CREATE INDEX CONCURRENTLY by_total ON orders (total)"})
	if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
		t.Fatal(err)
	}
	c, tool := openConn(t, url, f.Tool, 2), clustertest.Connect(t, url)
	defer c.Close()
	steps := planSteps(t, c, f, planAllUp)
	if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
		t.Fatal(err)
	}
	recording, cancel := c.newRecordingContext(t.Context())
	defer cancel()
	if end, _ := recording.Deadline(); time.Until(end) <= migrationLockTimeout {
		t.Errorf("recording ends in %v, want more than the lock timeout", time.Until(end))
	}
	c.migrationLockTimeout = 100 * time.Millisecond
	ctx := onFirstCrashPoint(t.Context(), "alone", func() {
		clustertest.Exec(t, url, "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE application_name LIKE 'dbbot migration %' AND datname = current_database()")
		if _, err := tool.Exec(t.Context(), "SELECT pg_advisory_lock($1)", c.lockKeys()[1]); err != nil {
			t.Error(err)
		}
	})
	_, err := c.Run(ctx, steps, func(string, int64, int64) {})
	if !errors.Is(err, ops.ErrOutcomeUnclear) || !strings.HasPrefix(err.Error(), "The connection was lost during 2_b. Another migration is running in orders: session ") {
		t.Errorf("got %v, want an unclear outcome that names the other migration", err)
	}
}
