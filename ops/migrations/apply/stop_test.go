package apply

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

var errStop = errors.New("stopped by Lee")

// A run that is stopped at any crash point truly reports what is applied, and leaves no lock.
func TestMigrationCancelledAtAnyCrashPointReportsTrueStateAndUnlocks(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	folders := map[string]fileContents{
		"transaction": {"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "CREATE TABLE a (); CREATE TABLE b ();"},
		"alone":       {"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "CREATE TABLE a (); VACUUM orders; CREATE TABLE b ();"},
	}
	for mode, all2 := range folders {
		for _, step := range []string{"migrated", "begun", "statement", "written", "committed", "marked", "alone", "outside"} {
			t.Run(mode+" "+step, func(t *testing.T) {
				t.Parallel()
				url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, all2)
				ctx, stop := context.WithCancelCause(t.Context())
				defer stop(nil)
				ctx = onFirstCrashPoint(ctx, step, func() { stop(errStop) })
				c := openConn(t, url, f.Tool, 1)
				steps := planSteps(t, c, f, planAllUp)
				if err := c.Lock(ctx, ignoreWaitReport); err != nil {
					t.Fatal(err)
				}
				report, err := c.Run(ctx, steps, func(string, int64, int64) {})
				c.Close()
				if err != nil && !errors.Is(err, errStop) {
					t.Errorf("got %s, want errStop", formatErrorChain(err))
				}
				history := readVersionOrNone(t, url)
				tables := clustertest.QueryText(t, url, "SELECT count(*)::text FROM pg_tables WHERE tablename IN ('a', 'b')")
				switch n := len(report.FinishedSteps); {
				case n == 2 && (err != nil || history != "2" || tables != "2"),
					n == 1 && report.Failure == nil && (err == nil || history != "1" || tables != "0"),
					n == 0 && (err == nil || history != "none" || tables != "0"):
					t.Errorf("got %d steps, %v, history %s and %s tables, want them to agree", n, err, history, tables)
				case n == 1 && report.Failure != nil && report.Failure.NothingRemains != (tables == "0" && history == "1"),
					n == 1 && report.Failure != nil && !report.Failure.NothingRemains && history != "2 dirty":
					t.Errorf("got %+v, history %s and %s tables, want them to agree", report.Failure, history, tables)
				}
				waitUntilUnlocked(t, url)
			})
		}
	}
}

// readVersionOrNone is state for a table that may be missing.
func readVersionOrNone(tb testing.TB, url string) string {
	tb.Helper()
	if clustertest.QueryText(tb, url, "SELECT (to_regclass('schema_migrations') IS NULL)::text") == "true" {
		return "none"
	}
	return readVersion(tb, url)
}

// PostgreSQL cancels the running statement, and the session continues.
func TestCancelledMigrationRollsBackRunningStatementAndKeepsConnection(t *testing.T) {
	url := clustertest.NewDatabase(t)
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, before) })
	f := writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_long.up.sql": "CREATE TABLE a (); SELECT pg_sleep(600);"})
	ctx, stop := context.WithCancelCause(t.Context())
	defer stop(nil)
	c := openConn(t, url, f.Tool, 1)
	steps := planSteps(t, c, f, planAllUp)
	if err := c.Lock(ctx, ignoreWaitReport); err != nil {
		t.Fatal(err)
	}
	report, err := c.Run(ctx, steps, func(phase string, _, _ int64) {
		if strings.Contains(phase, "0002_long: SELECT, statement 2 of 2") {
			time.AfterFunc(10*time.Millisecond, func() { stop(errStop) })
		}
	})
	if !errors.Is(err, errStop) || report.Failure == nil || !report.Failure.NothingRemains || report.Failure.Code != pgerrcode.QueryCanceled {
		t.Fatalf("got %+v, %v, want a cancelled query that leaves nothing", report.Failure, err)
	}
	if want := "Stopped. No changes of 0002_long remain. Before that, 1 migration of this run was applied and remains."; err.Error() != want {
		t.Errorf("got %s, want %s", err, want)
	}
	if c.conn.IsClosed() {
		t.Error("the connection is closed, want it open")
	}
}

func TestMigrationIsRetriedAfterLockTimeout(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, sql := range map[string]string{
		"transaction": "ALTER TABLE orders ADD note text;", "alone": "ALTER TABLE orders ADD note text; VACUUM;", "as written": "BEGIN; ALTER TABLE orders ADD note text; COMMIT;",
		"a word in a comment":         "VACUUM FULL orders; -- which cannot be done concurrently",
		"words of another PostgreSQL": unparsableSQLMarker,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := clustertest.NewDatabase(t)
			if sql == unparsableSQLMarker {
				sql = sqlOnlyServerParses(t, url)
			}
			f := writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": sql})
			if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
				t.Fatal(err)
			}
			reader := clustertest.Connect(t, url)
			if _, err := reader.Exec(t.Context(), "SET application_name = 'shop'; BEGIN; SELECT * FROM orders"); err != nil {
				t.Fatal(err)
			}
			c := openConn(t, url, f.Tool, 2)
			c.lockTimeout = 1500 * time.Millisecond // long enough for a busy machine to find the blocker
			var reports []string
			if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			steps := planSteps(t, c, f, planAllUp)
			steps[0].Locks = nil // as if the reader had begun after the look
			_, err := c.Run(ctx, steps, func(phase string, _, _ int64) {
				if strings.Contains(phase, "rolled back to let others continue") {
					reports = append(reports, phase)
					_, _ = reader.Exec(context.Background(), "COMMIT")
				}
			})
			if err != nil || len(reports) != 1 || !strings.Contains(reports[0], "waiting for session ") || !strings.Contains(reports[0], "(shop)") {
				t.Errorf("got %v with progress %q, want one retry that names the blocking session", err, reports)
			}
			if got := readVersion(t, url); got != "2" {
				t.Errorf("history = %s, want 2", got)
			}
		})
	}
}

const unparsableSQLMarker = "foreign words"

// sqlOnlyServerParses returns a statement that the server understands and dbbot's parser of PostgreSQL 17 does not.
func sqlOnlyServerParses(t *testing.T, url string) (sql string) {
	t.Helper()
	switch version := clustertest.QueryText(t, url, "SELECT current_setting('server_version_num')"); {
	case version < "160000":
		sql = "ALTER TABLE orders ADD system_user int -- do not call it so, nor vacuum concurrently"
	case version >= "180000":
		sql = "ALTER TABLE orders ADD twice int GENERATED ALWAYS AS (total * 2) VIRTUAL"
	default:
		t.Skip("it understands what the parser does")
	}
	if script.Parse([]byte(sql)).ParseError == "" {
		t.Fatal("the parser accepts the statement, want a parse error")
	}
	return sql
}

func TestMigrationOnPermanentlyLockedTableFailsAndNamesBlockingSession(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "CREATE TABLE a (); ALTER TABLE orders ADD note text;"})
	if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
		t.Fatal(err)
	}
	reader := clustertest.Connect(t, url)
	if _, err := reader.Exec(t.Context(), "SET application_name = 'shop'; BEGIN; SELECT * FROM orders"); err != nil {
		t.Fatal(err)
	}
	c := openConn(t, url, f.Tool, 2)
	c.maxTableWait = time.Millisecond
	if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
		t.Fatal(err)
	}
	report, err := c.Run(t.Context(), planSteps(t, c, f, planAllUp), func(string, int64, int64) {})
	if err == nil || report.Failure == nil || report.Failure.Code != pgerrcode.LockNotAvailable || !report.Failure.NothingRemains || report.Failure.Statement != 1 {
		t.Errorf("got %+v, %v, want a lock timeout in the second statement that leaves nothing", report.Failure, err)
	}
	pid := reader.PgConn().PID()
	namesSession := strings.Contains(err.Error(), fmt.Sprintf("orders is still held by session %d (shop) of ", pid))
	if !namesSession || !strings.HasSuffix(err.Error(), " UTC. No changes of 0002_next remain.") {
		t.Errorf("got %s, want an error that names the blocking session", err)
	}
	if want := "Retry when it has ended. See what it does: /db activity orders."; report.Failure.Hint != want {
		t.Errorf("got %s, want %s", report.Failure.Hint, want)
	}
}
