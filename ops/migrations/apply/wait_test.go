package apply

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/lockwait"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const queuedSQL = `SELECT count(*)::text FROM pg_locks JOIN pg_stat_activity USING (pid)
	WHERE NOT granted AND datname = current_database()`

// heldTables is a database in which a report has an open transaction. The owner cannot see the report's times.
type heldTables struct {
	t                  *testing.T
	adminURL, ownerURL string
	report             *pgx.Conn
	conn               *Conn

	shown  []Blocker // for which the run has waited outside the queue
	onWait func()
}

func newHeldTables(t *testing.T, holderSQL string) *heldTables {
	t.Helper()
	h := &heldTables{t: t}
	h.adminURL, h.ownerURL = newLockedTables(t, "")
	clustertest.Exec(t, h.ownerURL, `CREATE SCHEMA other; CREATE TABLE other.a (); CREATE TABLE "Odd ""name"".x" ()`)
	h.report = clustertest.Connect(t, h.adminURL)
	_, err := h.report.Exec(t.Context(), "SET application_name = 'report'; BEGIN; "+holderSQL)
	testkit.FailOnError(t, err)

	h.onWait = h.endReport
	h.conn = openConn(t, h.ownerURL, planner.GolangMigrate, 1)
	h.conn.maxTableWait = time.Minute
	h.conn.options.ReportBlocker = func(b *Blocker) {
		if b != nil && !b.SeenSince.IsZero() {
			h.shown = append(h.shown, *b)
			h.onWait()
		}
	}
	return h
}

func (h *heldTables) endReport() {
	if queued := clustertest.QueryText(h.t, h.adminURL, queuedSQL); queued != "0" {
		h.t.Errorf("%s sessions are in a lock queue, want none", queued)
	}
	_, err := h.report.Exec(h.t.Context(), "COMMIT")
	testkit.FailOnError(h.t, err)
}

func (h *heldTables) planFile(sql string) []PreparedStep {
	return planSteps(h.t, h.conn, writeOneFile(h.t, planner.GolangMigrate, sql), planAllUp)
}

func (h *heldTables) runFile(ctx context.Context, sql string) (Report, error) {
	steps := h.planFile(sql)
	testkit.FailOnError(h.t, h.conn.Lock(ctx, ignoreWaitReport))
	return h.conn.Run(ctx, steps, func(string, int64, int64) {})
}

func TestMigrationWaitsOutsideTheQueueForAnOldHolder(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const write = "UPDATE a SET n = 1 WHERE id = 1"
	for sql, holderSQL := range map[string]string{
		"ALTER TABLE a ADD x int":                       "TABLE a",
		"ALTER TABLE b ADD x int; ALTER TABLE a DROP n": "TABLE v",
		"ALTER TABLE parts ADD x int":                   "TABLE parts",
		"CREATE INDEX ON a (n)":                         write,
		"CREATE TABLE d (a int REFERENCES a)":           write,
		"UPDATE a SET n = 2":                            "LOCK a IN SHARE MODE",
		"VACUUM b; ALTER TABLE a ADD x int":             "TABLE a",
		"VACUUM FULL a":                                 "TABLE a",
		"DROP TABLE other.a":                            "TABLE other.a",
		`DROP TABLE "Odd ""name"".x"`:                   `TABLE "Odd ""name"".x"`,
	} {
		t.Run(sql, func(t *testing.T) {
			t.Parallel()
			h := newHeldTables(t, holderSQL)
			report, err := h.runFile(t.Context(), sql)
			testkit.FailOnError(t, err)

			if len(h.shown) != 1 || *h.shown[0].Application != "report" || report.Wait.Blocker == nil {
				t.Errorf("shown = %v, wait = %+v, want the report once", h.shown, report.Wait)
			}
			if strings.Contains(fmt.Sprint(report.Notes), "attempts") || *report.Blocked > 0 {
				t.Errorf("notes = %q, blocked for %s, want one attempt", report.Notes, *report.Blocked)
			}
		})
	}
}

func TestMigrationDoesNotWaitForAHolderWithoutAConflict(t *testing.T) {
	t.Parallel()
	h := newHeldTables(t, "TABLE a; UPDATE b SET n = 1 WHERE id = 1")
	report, err := h.runFile(t.Context(), `CREATE INDEX ON a (n); CREATE TABLE d (a int REFERENCES a);
		ALTER TABLE c ADD x int; ALTER TABLE other.a ADD x int; UPDATE b SET n = 2 WHERE id = 2;
		CREATE TABLE IF NOT EXISTS c (b int REFERENCES b);
		SET search_path = other; ALTER TABLE a ADD y int`)

	if err != nil || report.Wait != (Wait{}) {
		t.Errorf("got %v after the wait %+v, want a run without a wait", err, report.Wait)
	}
}

func TestMigrationQueuesOnlyOnceForALockThatItsTextDoesNotShow(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for sql, holderSQL := range map[string]string{
		"DO $$ BEGIN ALTER TABLE a ADD x int; END $$": "TABLE a",
		"ALTER TABLE parts ADD x int":                 "TABLE part1",
		"UPDATE a SET n = 2":                          "SELECT FROM a ORDER BY id DESC LIMIT 1 FOR UPDATE",
	} {
		for _, hasTraffic := range []bool{false, true} {
			t.Run(fmt.Sprint(sql, hasTraffic), func(t *testing.T) {
				t.Parallel()
				h := newHeldTables(t, holderSQL)
				stopTraffic := func() []error { return nil }
				if hasTraffic {
					writes := []string{"UPDATE a SET n = 0 WHERE id = 1", "SELECT FROM parts"}
					stopTraffic = startTraffic(t, h.adminURL, writes)
				}
				h.onWait = sync.OnceFunc(func() {
					if errs := stopTraffic(); len(errs) > 0 {
						t.Errorf("the application got %v", errs)
					}
					h.endReport()
				})

				report, err := h.runFile(t.Context(), sql)
				if err != nil || len(h.shown) == 0 || !strings.Contains(fmt.Sprint(report.Notes), "took 2 attempts") {
					t.Errorf("got %v and %q, want one attempt before the wait, and one after it", err, report.Notes)
				}
			})
		}
	}
}

func TestWaitEndsWithoutChanges(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	refusal := &ops.Error{Message: "Lee is no longer an approver."}
	for want, arrange := range map[string]func(h *heldTables, cancel func()){
		"Stopped.": func(h *heldTables, cancel func()) { h.onWait = cancel },
		"dbbot stopped waiting after": func(h *heldTables, _ func()) {
			h.onWait = func() {}
			h.conn.options.EarlierWait.Duration = h.conn.maxTableWait
		},
		"This gave way to request #7 after": func(h *heldTables, _ func()) {
			h.onWait = func() {}
			h.conn.giveWayDelay = 0
			h.conn.options.FindUrgentRequest = func(context.Context) approval.RequestID { return 7 }
		},
		"This gave way to a restore after": func(h *heldTables, _ func()) {
			restore := clustertest.Connect(h.t, h.adminURL)
			h.onWait = func() {
				_, err := restore.Exec(h.t.Context(), "SELECT pg_advisory_lock_shared($1)", ops.RestoreLockKey)
				testkit.FailOnError(h.t, err)
			}
		},
		"it is shutting down": func(h *heldTables, _ func()) {
			h.onWait = func() {}
			h.conn.options.IsStopping = func() bool { return true }
		},
		refusal.Message: func(h *heldTables, _ func()) {
			h.conn.options.RecheckApprovers = func(context.Context) error { return refusal }
		},
	} {
		for _, sql := range []string{"ALTER TABLE a ADD x int", "VACUUM b; ALTER TABLE a ADD x int"} {
			t.Run(want+sql, func(t *testing.T) {
				t.Parallel()
				h := newHeldTables(t, "TABLE a")
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				arrange(h, cancel)

				report, err := h.runFile(ctx, sql)
				if err == nil || !strings.Contains(err.Error(), want) || !report.Failure.NothingRemains {
					t.Errorf("got %v and %+v, want %q, and no changes", err, report.Failure, want)
				}
				if steps := h.planFile(sql); len(steps) != 1 || steps[0].Step.Resume {
					t.Errorf("the next plan has %+v, want the whole file", steps)
				}
			})
		}
	}
}

func TestPreparedTransactionCountsAsAHolder(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := createDatabase(t, clustertest.Start(t, map[string]string{"max_prepared_transactions": "1"}), "shop")
	clustertest.Exec(t, url, lockedTablesSQL, "BEGIN; UPDATE a SET n = 1; PREPARE TRANSACTION 'payment'")

	c := openConn(t, url, planner.GolangMigrate, 1)
	c.maxTableWait = 0
	steps := planSteps(t, c, writeOneFile(t, planner.GolangMigrate, "ALTER TABLE a ADD x int"), planAllUp)
	_, err := c.AwaitTables(t.Context(), steps, func(string, int64, int64) {})

	if err == nil || !strings.HasSuffix(err.Error(), "a is still held by a prepared transaction. Nothing was run.") {
		t.Errorf("got %v, want an error that names the prepared transaction", err)
	}
}

func TestEarlyWaitHoldsNoLockAndHasTheRequestCheckedAgain(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	h := newHeldTables(t, "TABLE a")
	checks := 0
	h.conn.options.MonitorURL = ops.Secret(h.adminURL)
	h.conn.options.RecheckRequest = func(context.Context) error {
		checks++
		return nil
	}
	h.conn.options.FindUrgentRequest = func(context.Context) approval.RequestID { return 7 } // it can wait this long
	h.onWait = func() {
		locksSQL := fmt.Sprint("SELECT count(*)::text FROM pg_locks WHERE pid = ", h.conn.backendPID)
		if locks := clustertest.QueryText(t, h.adminURL, locksSQL); locks != "0" {
			t.Errorf("the run has %s locks, want none", locks)
		}
		h.endReport()
	}

	const sql = "ALTER TABLE a ADD x int"
	for range 2 {
		_, err := h.conn.AwaitTables(t.Context(), h.planFile(sql), func(string, int64, int64) {})
		testkit.FailOnError(t, err)
	}
	report, err := h.runFile(t.Context(), sql)

	if err != nil || checks != 1 || report.Wait.Blocker == nil {
		t.Fatalf("got %v, %d checks and %+v, want one check, and the wait in the report", err, checks, report.Wait)
	}
	if blocker := h.shown[0]; blocker.ConnectedAt == nil || blocker.SessionStart == nil {
		t.Errorf("blocker = %+v, want the times that only the monitoring role sees", blocker)
	}
}

func TestReportSaysHowLongTheRunBlockedOtherClients(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	adminURL, ownerURL := newLockedTables(t, "")
	stopTraffic := startTraffic(t, adminURL, writeEach("a"))
	defer stopTraffic()

	// The file ends when a client has waited for two seconds.
	_, run := prepareRun(t, ownerURL, `LOCK a; DO $$ BEGIN
		WHILE NOT EXISTS (
			SELECT FROM pg_locks WHERE relation = 'a'::regclass AND waitstart < clock_timestamp() - interval '2 s')
		LOOP PERFORM pg_sleep(0.05); END LOOP; END $$`)
	report, err := run()
	if err != nil || *report.Blocked < time.Second {
		t.Errorf("got %v and %s, want the wait of that client", err, *report.Blocked)
	}
}

func TestReportSaysThatAnEndedGuardMayHaveMissedAWait(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const endOtherSessions = `SELECT pg_terminate_backend(pid, 5000), pg_sleep(1) FROM pg_stat_activity
		WHERE datname = current_database() AND usename = session_user AND pid <> pg_backend_pid()`

	for sql, want := range map[string]bool{"LOCK a": false, "LOCK a; " + endOtherSessions: true} {
		_, ownerURL := newLockedTables(t, "")
		_, run := prepareRun(t, ownerURL, sql)
		if report, err := run(); err != nil || report.MayHaveBlockedLonger != want {
			t.Errorf("%s: got %v and %t, want %t", sql, err, report.MayHaveBlockedLonger, want)
		}
	}
}

func TestReportSaysThatStatementWithoutGuardMayHaveBlockedLonger(t *testing.T) {
	t.Parallel()
	_, ownerURL := newLockedTables(t, "")
	_, run := prepareRun(t, ownerURL, "DO $$ BEGIN LOCK a; COMMIT; LOCK a; END $$")
	if report, err := run(); err != nil || !report.MayHaveBlockedLonger {
		t.Errorf("got %v and %+v, want no claim about the whole time", err, report)
	}
}

func TestSavingWaitsLongOnlyForStatementsThatMayDestroyValues(t *testing.T) {
	for sql, want := range map[string]bool{
		"INSERT INTO a VALUES (1)":                                          false,
		"INSERT INTO a TABLE b ON CONFLICT DO NOTHING":                      false,
		"CREATE FUNCTION f() RETURNS int AS 'SELECT 1'":                     false,
		"INSERT INTO a TABLE b ON CONFLICT (id) DO UPDATE SET n = 1":        true,
		"WITH gone AS (DELETE FROM b RETURNING *) INSERT INTO a TABLE gone": true,

		"UPDATE a SET n = 1": true,
		"DELETE FROM a":      true,
		"SELECT clean_up()":  true,
		"CALL clean_up()":    true,
		"DO 'BEGIN END'":     true,
		"MERGE INTO a USING b ON true WHEN MATCHED THEN DELETE": true,
	} {
		if got := mayChangeExistingRows(script.Parse([]byte(sql)).Statements[0]); got != want {
			t.Errorf("%s: got %t, want %t", sql, got, want)
		}
	}
}

func TestOnlyAnIdleBlockerIsToBeTerminated(t *testing.T) {
	r := &run{Conn: &Conn{options: Options{Alias: "shop"}}}
	client := ops.LockHolder{PID: new(int32(42))}
	now := time.Now()
	longAgo := now.Add(-time.Hour)
	for _, test := range []struct {
		session lockwait.Session
		want    string
	}{
		{lockwait.Session{LockHolder: client, State: "active", QueryStart: &longAgo}, "/db activity shop"},
		{lockwait.Session{LockHolder: client, State: "idle in transaction", QueryStart: &now}, "/db activity shop"},
		{lockwait.Session{LockHolder: client, State: "idle in transaction", QueryStart: &longAgo}, "/db terminate 42"},
		{lockwait.Session{LockHolder: client}, "/db activity shop"},
		{lockwait.Session{LockHolder: client, IsAutovacuum: true}, "/db vacuum shop"},
		{lockwait.Session{}, "pg_prepared_xacts"},
	} {
		if got := r.adviseOnBlocker(&Blocker{Session: test.session}); !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %q, want %q", test.session, got, test.want)
		}
	}
}
