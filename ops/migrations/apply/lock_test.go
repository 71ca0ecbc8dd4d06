package apply

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	migratelib "github.com/golang-migrate/migrate/v4"
	"github.com/golang-migrate/migrate/v4/database"
	pgxdriver "github.com/golang-migrate/migrate/v4/database/pgx/v5"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// openDrivers has golang-migrate's driver as programs embed it, and as its command line opens it.
func openDrivers(tb testing.TB, url string) map[string]database.Driver {
	tb.Helper()
	db, err := sql.Open("pgx/v5", url)
	if err != nil {
		tb.Fatal(err)
	}
	library, err := pgxdriver.WithInstance(db, &pgxdriver.Config{})
	if err != nil {
		tb.Fatal(err)
	}
	line, err := (&pgxdriver.Postgres{}).Open("pgx5" + strings.TrimPrefix(url, "postgres"))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = library.Close(); _ = line.Close() })
	return map[string]database.Driver{"library": library, "command line": line}
}

func ignoreWaitReport(string) {}

func TestMigrationLockFailsWhileGolangMigrateHoldsItsLock(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	for name, driver := range openDrivers(t, url) {
		t.Run(name, func(t *testing.T) {
			if err := driver.Lock(); err != nil {
				t.Fatal(err)
			}
			c := openConn(t, url, planner.GolangMigrate, 1)
			c.migrationLockTimeout = 200 * time.Millisecond
			var reports []string
			err := c.Lock(t.Context(), func(words string) { reports = append(reports, words) })
			if err == nil || !strings.HasPrefix(err.Error(), "Another migration is running in orders: session ") || !strings.Contains(err.Error(), " of ") || !strings.Contains(err.Error(), "there since ") {
				t.Errorf("got %v, want an error that describes the session with the lock", err)
			}
			if len(reports) == 0 || !strings.HasPrefix(reports[0], "waiting for session ") {
				t.Errorf("progress = %q, want a report about the wait", reports)
			}
			if held := clustertest.QueryText(t, url, advisoryLockCountSQL); held != "1" {
				t.Errorf("locks after the refusal = %s, want 1", held)
			}
			if _, err := c.ReadHistory(t.Context()); err != nil {
				t.Errorf("reading the history while it is locked returned %v, want no error", err)
			}
			if err := driver.Unlock(); err != nil {
				t.Fatal(err)
			}
			if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
				t.Error(err)
			}
			c.Close()
		})
	}
}

func TestGolangMigrateWaitsWhileDbbotHoldsLock(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	tools := openDrivers(t, url)
	c := openConn(t, url, planner.GolangMigrate, 1)
	if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
		t.Fatal(err)
	}
	got := make(chan error)
	for _, driver := range tools {
		go func() { got <- driver.Lock() }()
	}
	waitForLockWaiters(t, url, 2)
	c.Close()
	for range tools {
		if err := <-got; err != nil {
			t.Error(err)
		}
	}
}

// waitForLockWaiters waits until the given number of sessions wait for advisory locks.
func waitForLockWaiters(tb testing.TB, url string, want int) {
	tb.Helper()
	conn := clustertest.Connect(tb, url)
	for got := -1; got != want; {
		if err := conn.QueryRow(tb.Context(), "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted AND database = (SELECT oid FROM pg_database WHERE datname = current_database())").Scan(&got); err != nil {
			tb.Fatal(err)
		}
	}
	_ = conn.Close(context.Background())
}

func TestMigrationLockFailsWhilePrismaHoldsItsLock(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	engine := clustertest.Connect(t, url)
	if _, err := engine.Exec(t.Context(), "SET application_name = 'prisma'; SELECT pg_advisory_lock(72707369)"); err != nil {
		t.Fatal(err)
	}
	c := openConn(t, url, planner.Prisma, 1)
	c.migrationLockTimeout = 100 * time.Millisecond
	if err := c.Lock(t.Context(), ignoreWaitReport); err == nil || !strings.Contains(err.Error(), " (prisma) ") {
		t.Errorf("got %v, want an error that names prisma", err)
	}
}

// Of two concurrent runs, one waits for the other, and then finds that its plan is outdated.
func TestSecondConcurrentMigrationRunFailsWithOutdatedPlan(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, threeMigrations)
	type end struct {
		report Report
		err    error
	}
	conns, plans := []*Conn{}, [][]PreparedStep{}
	for n := range int64(2) {
		conns = append(conns, openConn(t, url, f.Tool, n+1))
		plans = append(plans, planSteps(t, conns[n], f, planAllUp))
	}
	ends := make(chan end)
	for n, c := range conns {
		go func() {
			var e end
			if e.err = c.Lock(t.Context(), ignoreWaitReport); e.err == nil {
				e.report, e.err = c.Run(t.Context(), plans[n], func(string, int64, int64) {})
			}
			c.Close()
			ends <- e
		}()
	}
	good, late := <-ends, <-ends
	if good.err != nil || len(good.report.FinishedSteps) != 3 {
		t.Errorf("first run = %+v, want three finished steps", good)
	}
	if late.err == nil || len(late.report.FinishedSteps) != 0 || !strings.Contains(late.err.Error(), "has changed since this was planned") {
		t.Errorf("second run = %+v, want an error about the outdated plan", late)
	}
}

func TestSameMigrationRequestCannotRunTwice(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, threeMigrations)
	if _, err := runMigrations(t, url, 7, f, planOneUp); err != nil {
		t.Fatal(err)
	}
	if report, err := runMigrations(t, url, 7, f, planOneUp); err == nil || len(report.FinishedSteps) != 0 || !strings.Contains(err.Error(), "already run") {
		t.Errorf("got %+v, %v, want an error that the request has already run", report, err)
	}
}

// golang-migrate waits for its lock inside PostgreSQL, with a snapshot for which CREATE INDEX CONCURRENTLY waits.
func TestConcurrentIndexDoesNotDeadlockWithWaitingGolangMigrate(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_index.up.sql": "CREATE INDEX CONCURRENTLY by_total ON orders (total);"})
	if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
		t.Fatal(err)
	}
	m := openLibrary(t, url, f)
	reports := make(chan error, 1)
	ctx := onFirstCrashPoint(t.Context(), "marked", func() {
		go func() { reports <- m.Up() }()
		waitForLockWaiters(t, url, 1)
	})
	if _, err := runMigrationsWithContext(ctx, t, url, 2, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if err := <-reports; err != nil && !errors.As(err, new(migratelib.ErrDirty)) && !errors.Is(err, migratelib.ErrNoChange) {
		t.Errorf("the library returned %v, want nil, ErrDirty or ErrNoChange", err)
	}
	if got := readVersion(t, url); got != "2" {
		t.Errorf("history = %s, want 2", got)
	}
}

// If somebody else has taken dbbot's locks while dbbot worked without them, or after a file released them, the error
// says that, and what is applied.
func TestLockLostDuringMigrationReportsAppliedChanges(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct{ step, sql, remains, state string }{
		"an index":       {"outside", "CREATE INDEX CONCURRENTLY by_total ON orders (total)", "1 statement of 2_b was applied and remains.", "2 dirty"},
		"given all back": {"committed", "SELECT pg_advisory_unlock_all()", "Before that, 1 migration of this run was applied and remains.", "2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := clustertest.NewDatabase(t)
			f := writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": createOrdersSQL, "2_b.up.sql": test.sql, "3_c.up.sql": "CREATE TABLE last ()"})
			if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
				t.Fatal(err)
			}
			c, tool := openConn(t, url, f.Tool, 2), clustertest.Connect(t, url)
			steps := planSteps(t, c, f, planAllUp)
			if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
				t.Fatal(err)
			}
			c.migrationLockTimeout = 100 * time.Millisecond
			ctx := onFirstCrashPoint(t.Context(), test.step, func() {
				if _, err := tool.Exec(t.Context(), "SELECT pg_try_advisory_lock($1)", c.lockKeys()[1]); err != nil {
					t.Error(err)
				}
			})
			_, err := c.Run(ctx, steps, func(string, int64, int64) {})
			if err == nil || !strings.HasPrefix(err.Error(), "Another migration is running in orders: session ") || !strings.HasSuffix(err.Error(), test.remains) || strings.Contains(err.Error(), "Nothing") {
				t.Errorf("got %v, want an error about the other migration that ends with %q", err, test.remains)
			}
			if got := readVersion(t, url); got != test.state {
				t.Errorf("history = %s, want %v", got, test.state)
			}
			c.Close()
			_ = tool.Close(t.Context())
			if _, err := runMigrations(t, url, 3, f, planAllUp); err != nil || readVersion(t, url) != "3" {
				t.Errorf("next run returned %v at %s, want no error at 3", err, readVersion(t, url))
			}
		})
	}
}

// advisoryLockCountSQL returns the number of advisory locks in a database. Other tests have theirs in other databases.
const advisoryLockCountSQL = "SELECT count(*)::text FROM pg_locks WHERE locktype = 'advisory' AND database = (SELECT oid FROM pg_database WHERE datname = current_database())"

// waitUntilUnlocked waits for a limited time until no lock is left, because a session releases its locks a moment after its
// client has noticed the end.
func waitUntilUnlocked(t *testing.T, url string) {
	t.Helper()
	for late := time.Now().Add(3 * time.Minute); clustertest.QueryText(t, url, advisoryLockCountSQL) != "0"; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(late) {
			t.Errorf("got %s advisory locks, want 0", clustertest.QueryText(t, url, advisoryLockCountSQL))
			return
		}
	}
}
