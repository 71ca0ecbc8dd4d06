package backends

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// startSleepingQuery starts a query that never ends, and returns its session once the query runs. queryErr gets the result of the query.
func startSleepingQuery(tb testing.TB, r *Signaller, url string) (conn *pgx.Conn, b Backend, queryErr chan error) {
	tb.Helper()
	conn, queryErr = clustertest.Connect(tb, url), make(chan error, 1)
	go func() {
		_, err := conn.Exec(context.Background(), "SELECT pg_sleep(600), 'swordfish'")
		queryErr <- err
	}()
	b = waitForBackend(tb, r, pgtest.BackendPID(conn), func(b Backend) bool {
		return b.State == "active" && strings.Contains(string(b.Query), "pg_sleep")
	})
	return conn, b, queryErr
}

func TestCancelStopsQueryAndKeepsSession(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
		conn, b, queryErr := startSleepingQuery(t, r, url)
		sent := 0
		state, err := r.SignalSession(t.Context(), "orders", b.SignalTarget(CancelQuery), func() { sent++ })
		if state != WorkEnded || err != nil || sent != 1 {
			t.Errorf("SignalSession = %s, %v after %d signals, want WorkEnded after 1", state, err, sent)
		}
		if err := <-queryErr; connect.SQLState(err) != pgerrcode.QueryCanceled {
			t.Errorf("query error = %v, want query_canceled", err)
		}
		pgtest.ExecSQL(t, conn, "SELECT 1") // the session still exists
	})
}

func TestTerminateEndsSession(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
		conn, b, queryErr := startSleepingQuery(t, r, url)
		if state, err := r.SignalSession(t.Context(), "orders", b.SignalTarget(TerminateSession),
			func() {}); state != SessionEnded || err != nil {
			t.Errorf("SignalSession = %s, %v, want SessionEnded", state, err)
		}
		if err := <-queryErr; connect.SQLState(err) != pgerrcode.AdminShutdown {
			t.Errorf("query error = %v, want admin_shutdown", err)
		}
		if _, found, err := r.ReadBackend(t.Context(), "orders", pgtest.BackendPID(conn)); found || err != nil {
			t.Errorf("found = %v, error = %v, want the session gone", found, err)
		}
	})
}

// A signal reaches only its target, even if another session has got the pid, the work has changed, or the URL leads elsewhere.
func TestSignalIsNotSentIfTargetChanged(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
		conn, b, queryErr := startSleepingQuery(t, r, url)
		before := func(at *time.Time) *time.Time { return new(at.Add(-time.Microsecond)) }
		tests := map[string]struct {
			target  func() SignalTarget
			state   TargetState
			message string
		}{
			"a reused pid": {func() SignalTarget {
				a := b.SignalTarget(TerminateSession)
				a.SessionStart = *before(b.SessionStart)
				return a
			}, SessionEnded, "has already ended."},
			"a reused pid, its query": {func() SignalTarget {
				a := b.SignalTarget(CancelQuery)
				a.SessionStart = *before(b.SessionStart)
				return a
			}, SessionEnded, "has already ended."},
			"another query": {func() SignalTarget {
				a := b.SignalTarget(CancelQuery)
				a.WorkStart = before(b.QueryStart)
				return a
			}, WorkEnded, "The query of session " + strconv.Itoa(pgtest.BackendPID(conn)) + " has already ended."},
			"another transaction": {func() SignalTarget {
				a := b.SignalTarget(TerminateSession)
				a.WorkStart = before(b.TransactionStart)
				return a
			}, WorkEnded, "is now in a different transaction."},
			"no transaction then": {func() SignalTarget {
				a := b.SignalTarget(TerminateSession)
				a.WorkStart = nil
				return a
			}, WorkEnded, "is now in a different transaction."},
			"another server": {func() SignalTarget {
				a := b.SignalTarget(TerminateSession)
				a.SystemID = "1"
				return a
			}, TargetReplaced, "A different server or database now answers at this address."},
			"another database": {func() SignalTarget {
				a := b.SignalTarget(TerminateSession)
				a.Database = "postgres"
				return a
			}, TargetReplaced, "A different server or database now answers at this address."},
		}
		for name, test := range tests {
			state, err := r.SignalSession(t.Context(), "orders", test.target(),
				func() { t.Errorf("%s: onSent was called, want no signal", name) })
			if state != test.state || err == nil || !strings.HasSuffix(err.Error(), test.message) {
				t.Errorf("%s: SignalSession = %s, %v, want %s, %q", name, state, err, test.state, test.message)
			}
			// This also holds if the session changes between the read and the signal.
			found, err := sendAsReader(t, r, test.target())
			if found || err != nil {
				t.Errorf("%s: found = %t, error = %v, want no session found", name, found, err)
			}
		}
		select {
		case err := <-queryErr:
			t.Errorf("the query ended with %v, want it still running", err)
		default:
		}
		if got := mustReadBackend(t, r, pgtest.BackendPID(conn)); !got.SessionStart.Equal(*b.SessionStart) ||
			!got.QueryStart.Equal(*b.QueryStart) {
			t.Errorf("session = %+v, want %+v", got, b)
		}
		// the target had differed only by a microsecond
		if state, err := r.SignalSession(t.Context(), "orders", b.SignalTarget(TerminateSession),
			func() {}); state != SessionEnded || err != nil {
			t.Errorf("SignalSession = %s, %v, want SessionEnded", state, err)
		}
		<-queryErr
	})
}

// The session may continue between plan and run. Its new query is not the target.
func TestCancelSparesLaterQueryOfSameSession(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	canceller := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	conn, b, queryErr := startSleepingQuery(t, r, url)
	first := b.SignalTarget(CancelQuery)
	if state, err := canceller.SignalSession(t.Context(), "orders", first, func() {}); state != WorkEnded || err != nil {
		t.Fatalf("SignalSession = %s, %v, want WorkEnded", state, err)
	}
	<-queryErr
	go func() {
		_, err := conn.Exec(context.Background(), "SELECT pg_sleep(600)")
		queryErr <- err
	}()
	second := waitForBackend(t, r, pgtest.BackendPID(conn), func(b Backend) bool {
		return b.State == "active" && !b.QueryStart.Equal(*first.WorkStart)
	})
	state, err := r.SignalSession(t.Context(), "orders", first, func() { t.Error("onSent was called, want no signal") })
	if state != WorkEnded || err == nil {
		t.Errorf("SignalSession = %s, %v, want WorkEnded with an error", state, err)
	}
	if state, err := r.SignalSession(t.Context(), "orders", second.SignalTarget(CancelQuery),
		func() {}); state != WorkEnded || err != nil {
		t.Errorf("SignalSession = %s, %v, want WorkEnded", state, err)
	}
	<-queryErr
}

func TestSignalIsNotSentToEndedSession(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	conn := clustertest.Connect(t, url)
	pgtest.ExecSQL(t, conn, "BEGIN")
	target := waitForBackend(t, r, pgtest.BackendPID(conn),
		func(b Backend) bool { return b.TransactionStart != nil }).SignalTarget(TerminateSession)
	_ = conn.Close(context.Background())
	waitForStatus(t, r, func(s postgres.Status) bool { return len(s.Activity.Value.LongestTransactions) == 0 })
	if state, err := r.AwaitTargetState(t.Context(), "orders", target); state != SessionEnded || err != nil {
		t.Errorf("AwaitTargetState = %s, %v, want SessionEnded", state, err)
	}
	state, err := r.SignalSession(t.Context(), "orders", target, func() { t.Error("onSent was called, want no signal") })
	if state != SessionEnded || err == nil || errors.Is(err, ops.ErrOutcomeUnclear) {
		t.Errorf("SignalSession = %s, %v, want SessionEnded with a definite error", state, err)
	}
}

// After a crash, the check of a target takes no longer than its time limit, and reports that the target still runs.
func TestAwaitTargetStateReportsRunningOrReplacedTarget(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	_, b, queryErr := startSleepingQuery(t, r, url)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if state, err := r.AwaitTargetState(ctx, "orders", b.SignalTarget(TerminateSession)); state != TargetRunning || err != nil {
		t.Errorf("AwaitTargetState = %s, %v, want TargetRunning", state, err)
	}
	for _, s := range []Signal{CancelQuery, TerminateSession} {
		target := b.SignalTarget(s)
		target.SystemID = "1"
		if state, err := r.AwaitTargetState(t.Context(), "orders", target); state != TargetReplaced || err != nil {
			t.Errorf("AwaitTargetState = %s, %v, want TargetReplaced", state, err)
		}
	}
	if state, err := r.SignalSession(t.Context(), "orders", b.SignalTarget(CancelQuery), func() {}); state != WorkEnded ||
		err != nil {
		t.Errorf("SignalSession = %s, %v, want WorkEnded", state, err)
	}
	<-queryErr
}

// If the request is cancelled before the signal, nothing is sent.
func TestSignalIsNotSentAfterContextIsCancelled(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	_, b, queryErr := startSleepingQuery(t, r, url)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := r.SignalSession(ctx, "orders", b.SignalTarget(TerminateSession),
		func() { t.Error("onSent was called, want no signal") }); err == nil || errors.Is(err, ops.ErrOutcomeUnclear) {
		t.Errorf("error = %v, want a definite error", err)
	}
	if state, err := r.SignalSession(t.Context(), "orders", b.SignalTarget(CancelQuery), func() {}); state != WorkEnded ||
		err != nil {
		t.Errorf("SignalSession = %s, %v, want WorkEnded", state, err)
	}
	<-queryErr
}

// A terminated session leaves its transaction before it ends. Only its end settles the target.
func TestEndedQueryCompletesCancelSignalButNotTerminateSignal(t *testing.T) {
	for state, want := range map[TargetState][2]bool{TargetRunning: {false, false}, WorkEnded: {true, false}, SessionEnded: {true, true}, TargetReplaced: {true, true}, "": {false, false}} {
		got := [2]bool{SignalTarget{Signal: CancelQuery}.isSettled(state), SignalTarget{Signal: TerminateSession}.isSettled(state)}
		if got != want {
			t.Errorf("%q: got %v, want %v", state, got, want)
		}
	}
}

// Whatever a session is doing, it has ended when SignalSession reports that.
func TestSessionIsGoneWhenTerminateReturns(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	for range 20 {
		conn := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, conn, "BEGIN", "INSERT INTO orders SELECT n, 'x' FROM generate_series(10000, 20000) n")
		b := waitForBackend(t, r, pgtest.BackendPID(conn), func(b Backend) bool { return b.State == "idle in transaction" })
		if state, err := r.SignalSession(t.Context(), "orders", b.SignalTarget(TerminateSession),
			func() {}); state != SessionEnded || err != nil {
			t.Fatalf("SignalSession = %s, %v, want SessionEnded", state, err)
		}
		if _, found, err := r.ReadBackend(t.Context(), "orders", pgtest.BackendPID(conn)); found || err != nil {
			t.Fatalf("found = %t, error = %v, want the session gone", found, err)
		}
	}
}

// dbbot does not signal a session of another database on the same server.
func TestSignalIsRefusedForSessionOfAnotherDatabase(t *testing.T) {
	c := pgtest.TakeServer(t)
	here, there := pgtest.CreateShop(t, c), pgtest.CreateShop(t, c)
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(here)})
	conn := clustertest.Connect(t, there)
	b := mustReadBackend(t, r, pgtest.BackendPID(conn))
	if got := b.SignalRefusal(TerminateSession); got == nil ||
		got.Message != "Session "+strconv.Itoa(pgtest.BackendPID(conn))+" is not connected to this database." {
		t.Errorf("refusal = %+v, want one for another database", got)
	}
	found, err := sendAsReader(t, r, b.SignalTarget(TerminateSession))
	if found || err != nil {
		t.Errorf("found = %t, error = %v, want no session found", found, err)
	}
	pgtest.ExecSQL(t, conn, "SELECT 1")
}

func TestSignalIsRefusedForDbbotSessions(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r, other := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)}), newTestSignaller(t,
		postgres.Database{URL: ops.Secret(url)})
	mine, theirs := readStatus(t, r).Server.Value.BackendPID, readStatus(t, other).Server.Value.BackendPID
	named := clustertest.Connect(t, url+"&application_name=dbbot:42")
	almost := clustertest.Connect(t, url+"&application_name=dbbotnet")
	renamed := newTestSignaller(t, postgres.Database{URL: ops.Secret(url + "&application_name=shopwatch")})
	itself := mustReadBackend(t, renamed, int(readStatus(t, renamed).Server.Value.BackendPID))
	if got := itself.SignalRefusal(TerminateSession); got == nil || !strings.HasSuffix(got.Message, "is dbbot's own.") {
		t.Errorf("refusal = %+v, want one for dbbot's own session", got)
	}
	target := itself.SignalTarget(TerminateSession)
	target.WorkStart = nil // the session is in another transaction at each check
	if found, err := sendAsReader(t, renamed, target); found || err != nil {
		t.Errorf("found = %t, error = %v, want no session found", found, err)
	}
	if state, err := r.SignalSession(t.Context(), "orders",
		mustReadBackend(t, r, pgtest.BackendPID(named)).SignalTarget(TerminateSession),
		func() { t.Error("onSent was called, want no signal") }); state != TargetRunning || err == nil {
		t.Errorf("SignalSession = %s, %v, want TargetRunning with an error", state, err)
	}
	for _, pid := range []int{int(mine), int(theirs), pgtest.BackendPID(named)} {
		if got := mustReadBackend(t, r, pid).SignalRefusal(TerminateSession); got == nil ||
			!strings.HasSuffix(got.Message, "is dbbot's own.") {
			t.Errorf("session %d: refusal = %+v, want one for dbbot's own session", pid, got)
		}
	}
	if got := mustReadBackend(t, r, pgtest.BackendPID(almost)).SignalRefusal(TerminateSession); got != nil {
		t.Errorf("refusal for the application dbbotnet = %+v, want nil", got)
	}
}

// If no query runs, nothing can be cancelled. The signal would hit the next query.
func TestCancelIsNotSentToIdleSession(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(url)})
	conn := clustertest.Connect(t, url)
	pgtest.ExecSQL(t, conn, "SELECT 1")
	b := waitForBackend(t, r, pgtest.BackendPID(conn), func(b Backend) bool { return b.State == "idle" })
	target := b.SignalTarget(CancelQuery)
	target.WorkStart = b.QueryStart
	if found, err := sendAsReader(t, r, target); found ||
		err != nil {
		t.Errorf("found = %t, error = %v, want no session found", found, err)
	}
}

// The rights were revoked between plan and run.
func TestSignalFailsWithGrantHintAfterRightIsRevoked(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	monitor, app := pgtest.CreateRole(t, url, "was_allowed"), pgtest.CreateRole(t, url, "some_app")
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_monitor, pg_signal_backend TO was_allowed")
	r := newTestSignaller(t, postgres.Database{URL: ops.Secret(monitor)})
	conn := clustertest.Connect(t, app)
	target := mustReadBackend(t, r, pgtest.BackendPID(conn)).SignalTarget(TerminateSession)
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "REVOKE pg_signal_backend FROM was_allowed")
	_, err := r.SignalSession(t.Context(), "orders", target, func() { t.Error("onSent was called, want no signal") })
	if marked, ok := errors.AsType[*ops.Error](err); !ok || marked.Hint != `GRANT pg_signal_backend TO "was_allowed";` {
		t.Errorf("error = %v, want the GRANT of pg_signal_backend as its hint", err)
	}
	_, err = sendAsReader(t, r, target) // this is PostgreSQL's own refusal
	if marked, ok := errors.AsType[*ops.Error](err); !ok || marked.Hint != `GRANT pg_signal_backend TO "was_allowed";` ||
		errors.Is(err, ops.ErrUnavailable) {
		t.Errorf("error = %v, want the GRANT of pg_signal_backend as its hint", err)
	}
	pgtest.ExecSQL(t, conn, "SELECT 1")
}
