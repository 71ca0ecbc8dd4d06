package apply

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// holdUntilAwaited begins a transaction with first. When another session waits for it, it runs then and commits.
func holdUntilAwaited(t *testing.T, url, first, then string) (ended <-chan error) {
	t.Helper()
	conn, result := clustertest.Connect(t, url), make(chan error, 1)
	_, err := conn.Exec(t.Context(), "BEGIN; "+first)
	testkit.FailOnError(t, err)

	go func() {
		_, err := conn.Exec(t.Context(), `DO $$ BEGIN
			WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid)))
			LOOP PERFORM pg_sleep(0.01); END LOOP; END $$; `+then+"; COMMIT")
		result <- err
	}()
	return result
}

func TestMigrationGivesWayAndThenBeginsWithRefusedLock(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const gaveWay = "20260101000001_change took 2 attempts, because dbbot gave way to other sessions."
	for sql, want := range map[string]string{
		alterAThenB: gaveWay + " Locked first: b.",
		"ALTER TABLE a ADD x int; DELETE FROM b WHERE id < 5;": gaveWay + " Locked first: rows of b.",

		"ALTER TABLE a ADD x int; DELETE FROM b WHERE id < 5 AND random() < 2;":   gaveWay,
		"BEGIN ISOLATION LEVEL SERIALIZABLE; LOCK a; LOCK b; COMMIT;":             gaveWay + " Locked first: b.",
		"BEGIN ISOLATION LEVEL SERIALIZABLE; LOCK a; UPDATE b SET n = 1; COMMIT;": gaveWay,

		// The early query fails, since it needs the new column.
		"ALTER TABLE a ADD x int; DELETE FROM b USING a WHERE x IS NULL;": strings.Replace(gaveWay, " 2 ", " 3 ", 1),
	} {
		adminURL, ownerURL := newLockedTables(t, "")
		ended := holdUntilAwaited(t, adminURL, "SELECT FROM b FOR UPDATE", "SELECT FROM a")

		_, run := prepareRun(t, ownerURL, sql)
		report, err := run()
		testkit.FailOnError(t, cmp.Or(err, <-ended))
		if !slices.Contains(report.Notes, want) || report.Deadlocks != 0 {
			t.Errorf("%s: got %q and %d deadlocks, want %q and none", sql, report.Notes, report.Deadlocks, want)
		}
	}
}

// prepareRun returns a function that runs a file, so that a test can change the connection before. The run does not
// know the locks of the file, so it meets their holders like transactions that begin after its look.
func prepareRun(t *testing.T, url, sql string) (*Conn, func() (Report, error)) {
	t.Helper()
	c := openConn(t, url, planner.GolangMigrate, 1)
	steps := planSteps(t, c, writeOneFile(t, planner.GolangMigrate, sql), planAllUp)
	steps[0].Locks = nil
	testkit.FailOnError(t, c.Lock(t.Context(), ignoreWaitReport))
	return c, func() (Report, error) { return c.Run(t.Context(), steps, func(string, int64, int64) {}) }
}

func TestMigrationWithoutTimeoutStopsWaitingWhileItBlocksOthers(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	adminURL, ownerURL := newLockedTables(t, "")
	_, err := clustertest.Connect(t, adminURL).Exec(t.Context(), "SET application_name = 'report'; BEGIN; TABLE b")
	testkit.FailOnError(t, err)

	c, run := prepareRun(t, ownerURL, "SET lock_timeout = 0; UPDATE a SET n = 1; ALTER TABLE b ADD x int;")
	c.lockRetryTimeout = 0
	stopTraffic := startTraffic(t, adminURL, writeEach("a"))
	report, err := run()

	if errs := stopTraffic(); len(errs) > 0 || err == nil || !strings.Contains(err.Error(), "(report)") {
		t.Fatalf("got %v and the application's errors %v, want only an error that names the report", err, errs)
	}
	if f := report.Failure; f.Code != pgerrcode.LockNotAvailable || !f.NothingRemains || f.Statement != 2 {
		t.Errorf("got %+v, want a lock timeout in the third statement that leaves nothing", f)
	}
}

func TestMigrationThatCannotAvoidDeadlockFailsWithAdvice(t *testing.T) {
	t.Parallel()
	adminURL, ownerURL := newLockedTables(t, "")
	ended := holdUntilAwaited(t, adminURL, "TABLE b", "TABLE a")
	c, run := prepareRun(t, ownerURL, alterAThenB)
	c.lockRetryTimeout = 0

	report, err := run()
	testkit.FailOnError(t, <-ended)
	if err == nil || !strings.Contains(err.Error(), "in another order") || report.Blocker != nil {
		t.Errorf("got %v, want an error about the order that blames no session", err)
	}
}

func TestMigrationWithOneConnectionWaitsBriefly(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	adminURL, ownerURL := newLockedTables(t, "CONNECTION LIMIT 1")
	ended := holdUntilAwaited(t, adminURL, "TABLE b", "TABLE a")

	_, run := prepareRun(t, ownerURL, alterAThenB)
	report, err := run()
	testkit.FailOnError(t, cmp.Or(err, <-ended))
	if !strings.Contains(strings.Join(report.Notes, " "), "at most 250 ms for each lock") || report.Deadlocks != 0 {
		t.Errorf("got %+v, want a note about short waits, and no deadlock", report)
	}
}

// PostgreSQL ends the migration at once, because the other session has read the table and waits to write it. The
// block hides the stronger lock from the linter.
func TestMigrationIsRetriedAfterDeadlockAndReportsIt(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	adminURL, ownerURL := newLockedTables(t, "")
	conn, ended := clustertest.Connect(t, adminURL), make(chan error, 1)
	_, err := conn.Exec(t.Context(), "BEGIN; TABLE a")
	testkit.FailOnError(t, err)
	go func() {
		_, err := conn.Exec(t.Context(), `DO $$ BEGIN
			WHILE NOT EXISTS (SELECT FROM pg_locks WHERE relation = 'a'::regclass AND mode = 'ShareLock')
			LOOP PERFORM pg_sleep(0.01); END LOOP; END $$; UPDATE a SET n = 1; COMMIT`)
		ended <- err
	}()

	const sql = `CREATE INDEX ON a (n); DO $$ BEGIN
		WHILE NOT EXISTS (SELECT FROM pg_locks WHERE relation = 'a'::regclass AND NOT granted)
			AND NOT EXISTS (SELECT FROM a WHERE n = 1)
		LOOP PERFORM pg_sleep(0.01); END LOOP;
		ALTER TABLE a ADD x int; END $$`
	_, run := prepareRun(t, ownerURL, sql)
	report, err := run()
	testkit.FailOnError(t, cmp.Or(err, <-ended))
	if report.Deadlocks != 1 || !strings.Contains(strings.Join(report.Notes, " "), "Locked first: a.") {
		t.Errorf("got %+v, want one deadlock, and an attempt that began with a", report)
	}
}

func TestReportCountsDeadlocksOfOtherSessionsDuringRun(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, _ := newLockedTables(t, "")
	causeDeadlock := func(wantCount string) {
		ended := holdUntilAwaited(t, url, "SET LOCAL deadlock_timeout = '10ms'; LOCK b", "LOCK a")
		other := clustertest.Connect(t, url)
		_, err := other.Exec(t.Context(), "SET deadlock_timeout = '10min'; BEGIN; LOCK a; LOCK b; COMMIT")
		if victimErr := <-ended; err != nil || victimErr == nil {
			t.Fatalf("got %v and %v, want a deadlock in the second session", err, victimErr)
		}
		clustertest.Exec(t, url, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
			WHERE datname = current_database() AND state LIKE '%aborted%'`) // it then sends its statistics
		clustertest.WaitUntil(t, "the deadlock is counted", func() bool {
			const sql = "SELECT deadlocks::text FROM pg_stat_database WHERE datname = current_database()"
			return clustertest.QueryText(t, url, sql) == wantCount
		})
	}

	causeDeadlock("1")
	ctx := onFirstCrashPoint(t.Context(), "begun", func() { causeDeadlock("2") })
	folder := writeOneFile(t, planner.GolangMigrate, "TABLE c")
	report, err := runMigrationsWithContext(ctx, t, url, 1, folder, planAllUp)
	if err != nil || report.Deadlocks != 1 {
		t.Errorf("got %v and %d deadlocks, want one deadlock", err, report.Deadlocks)
	}
}

func TestGuardAddsUpWaitsForTables(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, _ := newLockedTables(t, "")
	c := openConn(t, url, planner.GolangMigrate, 1)
	rules := guardRules{migrationPID: c.backendPID, waitLimit: 3 * time.Second, addsUpWaits: true}
	g := startGuard(t.Context(), c.sessionOptions, rules, &blockedTime{})
	defer g.stop()

	firstEnded := holdUntilAwaited(t, url, "TABLE b", "SELECT pg_sleep(2)")
	secondEnded := holdUntilAwaited(t, url, "TABLE c", "SELECT pg_sleep(2.8)")
	stopTraffic := startTraffic(t, url, writeEach("a"))
	err := c.exec(t.Context(), "SET lock_timeout = 0; BEGIN; LOCK public.a, public.b, public.c")
	c.rollBack(t.Context())

	testkit.FailOnError(t, cmp.Or(stopTraffic()...))
	if conflict, isFound := g.awaitConflict(); err == nil || !isFound || conflict.IsCircular {
		t.Errorf("got %v and %+v, want a cancellation without a circular wait", err, conflict)
	}

	clustertest.Exec(t, url, "BEGIN; LOCK b, c; COMMIT") // ends both transactions in any case
	testkit.FailOnError(t, cmp.Or(<-firstEnded, <-secondEnded))
}

func TestGuardEndsWithSessionOfMigration(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := openConn(t, clustertest.NewDatabase(t), planner.GolangMigrate, 1)
	g := startGuard(t.Context(), c.sessionOptions, guardRules{migrationPID: c.backendPID}, &blockedTime{})
	defer g.stop()

	c.Close()
	clustertest.WaitUntil(t, "the guard has ended", func() bool { return g.ended.Err() != nil })
}

func TestRowsAreLockedEarlyOnlyIfTheyAreTheSame(t *testing.T) {
	const joined = "UPDATE b SET n = a.n FROM a WHERE a.id = b.id"
	for sql, want := range map[string]string{
		"LOCK a; UPDATE b SET n = f()":                  "SELECT NULL FROM b FOR NO KEY UPDATE OF b",
		`LOCK a; DELETE FROM ONLY s."B" x WHERE id < 5`: `SELECT NULL FROM ONLY s."B" x WHERE id < 5 FOR UPDATE OF x`,

		"UPDATE a SET n = 1;" + joined:        "SELECT NULL FROM b, a WHERE a.id = b.id FOR NO KEY UPDATE OF b",
		"SET lock_timeout = 1; DELETE FROM b": "SELECT NULL FROM b FOR UPDATE OF b",

		"UPDATE a SET id = 1;" + joined:                                "",
		"DELETE FROM a;" + joined:                                      "",
		"SELECT change_a();" + joined:                                  "",
		"SET search_path = s; DELETE FROM b":                           "",
		"ALTER TABLE b RENAME TO old; DELETE FROM b":                   "",
		"LOCK a; DELETE FROM b WHERE id = nextval('s')":                "",
		"LOCK a; DELETE FROM b WHERE id IN (SELECT id FROM b LIMIT 5)": "",
		"LOCK a; WITH b AS (TABLE a) DELETE FROM c USING b":            "",
		"LOCK a; INSERT INTO b VALUES (1)":                             "",
	} {
		statements := script.Parse([]byte(sql)).Statements
		got := buildRowLock(statements[:1], statements[1]).sql
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}
