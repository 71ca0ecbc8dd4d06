package job

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
)

// listLockSessions returns the server processes that hold a worker's lock.
func (e *environment) listLockSessions(r *instance, worker int64) (pids []int) {
	e.Helper()
	rows, err := r.Store.Pool().Query(e.Context(), "SELECT l.pid "+livingWorkersSQL+" AND l.objid = $2",
		int64(ops.WorkerLockClass), worker)
	if err == nil {
		pids, err = pgx.CollectRows(rows, pgx.RowTo[int])
	}
	if err != nil {
		e.Fatal(err)
	}
	return pids
}

// The session with the lock ends while a change runs. The worker locks again before anybody takes the run over, and the
// run continues.
func TestRunSurvivesBriefLossOfWorkerLock(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	runs, release := make(chan bool, 1), make(chan bool)
	d := &fakeHandler{}
	d.run = func(ctx context.Context, r approval.Request, _ func(string, int64, int64)) RunResult {
		runs <- true
		select {
		case <-release:
		case <-ctx.Done():
		}
		return d.writeEffect(ctx, r)
	}
	one, two := h.newInstance(d), h.newInstance(&fakeHandler{})
	one.timings.leaseTTL, one.timings.renewInterval, two.timings.absentTimeout = time.Minute, time.Second, time.Minute // long enough for a slow machine
	h.runInstance(one)
	id := h.createRequest(one, "1")
	<-runs
	h.runInstance(two)
	before := h.listLockSessions(one, one.WorkerID())
	if _, err := one.Store.Pool().Exec(t.Context(), "SELECT pg_terminate_backend($1)", before[0]); err != nil {
		t.Fatal(err)
	}
	h.waitUntil("another session holds the lock", func() bool {
		now := h.listLockSessions(one, one.WorkerID())
		return len(now) == 1 && now[0] != before[0]
	})
	close(release)
	if got := h.waitForState(one, id, approval.Succeeded, approval.Cancelled, approval.Failed); got.State != approval.Succeeded || got.Fence != 1 {
		t.Errorf("got %s (%s), fence %d; want succeeded, fence 1", got.State, got.StateReason, got.Fence)
	}
}

// A worker that loses its state database is told to stop its run before another worker inspects the run. Whatever the
// first worker writes afterwards is refused.
func TestLosingStateDatabaseCancelsRunBeforeTakeover(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, startOutage := range outages {
		t.Run(name, func(t *testing.T) {
			h := newEnvironment(t)
			proxy := proxytest.Start(t, h.url)
			runs := make(chan bool, 1)
			var isCancelled atomic.Bool
			cause := make(chan error, 1)
			d := &fakeHandler{run: func(ctx context.Context, r approval.Request, _ func(string, int64, int64)) RunResult {
				runs <- true
				<-ctx.Done()
				isCancelled.Store(true)
				cause <- context.Cause(ctx)
				return RunResult{State: approval.Succeeded, Why: "so it believes"}
			}}
			one := h.startInstanceAt(proxy.URL, d)
			id := h.createRequest(one, "1")
			<-runs
			var early atomic.Bool
			two := h.startInstance(&fakeHandler{inspect: func(context.Context, approval.Request) RunResult {
				early.Store(!isCancelled.Load())
				return RunResult{State: approval.Failed, Why: "It did not happen."}
			}})
			startOutage(proxy)
			got := h.waitForState(two, id, approval.Failed, approval.Succeeded)
			if got.StateReason != "It did not happen." || got.WorkerID != two.WorkerID() || early.Load() {
				t.Errorf("got %s (%s) by worker %d, inspected before cancellation = %v; want the second worker's later inspection",
					got.State, got.StateReason, got.WorkerID, early.Load())
			}
			stopped, ok := errors.AsType[*CancelCause](<-cause)
			if !ok || stopped.Why != "dbbot stopped this because it lost its state database." {
				t.Errorf("cause = %v, want the loss of the state database", stopped)
			}
			if err := one.stop(); errors.Is(err, errStillRunning) {
				t.Error(err)
			}
		})
	}
}

// If the direct connection leads to another database than the pool, nobody would see the lock there.
func TestWorkerLeaseRejectsDirectURLOfAnotherDatabase(t *testing.T) {
	h := newEnvironment(t)
	elsewhere := clustertest.NewDatabase(t)
	r := h.newInstance(&fakeHandler{}, func(o *Options) { o.DirectURL = ops.Secret(elsewhere) })
	if err := r.registerWorker(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err := r.lease.acquire(t.Context(), r.WorkerID(), minLockTimeout)
	shown, ok := errors.AsType[*ops.Error](err)
	if !ok || shown.Message != "The direct connection to the state database leads to another database." {
		t.Fatalf("got %v, want an error about another database", err)
	}
	if _, err := r.lease.heldContext(); !errors.Is(err, errNoLease) {
		t.Errorf("heldContext error = %v, want errNoLease", err)
	}
}

// The database's owner can set a search path with functions of their own. dbbot does not run them.
func TestWorkerLeaseIgnoresOwnersSearchPath(t *testing.T) {
	h := newEnvironment(t)
	clustertest.Exec(t, h.url, "CREATE SCHEMA lure",
		"CREATE FUNCTION lure.set_config(text, text, boolean) RETURNS text LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''it was run''; END'",
		"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = lure, pg_catalog', current_database()); END $$")
	r := h.newInstance(&fakeHandler{})
	if err := r.registerWorker(t.Context()); err != nil {
		t.Fatal(err)
	}
	conn, err := r.lease.acquire(t.Context(), r.WorkerID(), minLockTimeout)
	if err != nil {
		t.Fatal(err)
	}
	connect.Close(conn)
}

// An older session of the same worker, which the server still believes to be connected, is ended.
func TestAcquireLeaseEndsStaleSessionOfSameWorker(t *testing.T) {
	h := newEnvironment(t)
	r := h.newInstance(&fakeHandler{})
	if err := r.registerWorker(t.Context()); err != nil {
		t.Fatal(err)
	}
	orphaned, err := r.lease.acquire(t.Context(), r.WorkerID(), minLockTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer connect.Close(orphaned)
	var conn *pgx.Conn
	h.waitUntil("the new session has the lock", func() bool {
		conn, err = r.lease.acquire(t.Context(), r.WorkerID(), minLockTimeout)
		return err == nil
	})
	defer connect.Close(conn)
	if got, want := h.listLockSessions(r, r.WorkerID()), []int{int(conn.PgConn().PID())}; !slices.Equal(got, want) {
		t.Errorf("held by %v, want %v", got, want)
	}
}

func newLease() *lease {
	return &lease{values: context.Background(), log: slog.New(slog.DiscardHandler), timings: &defaultTimings, lostCounter: prometheus.NewCounter(prometheus.CounterOpts{Name: "lost"})}
}

// renewalScript is a sequence of events for a lease: a pause, and then a renewal that is answered after a while, or not at all
// (negative).
type renewalScript []struct{ Pause, Answered time.Duration }

// For any sequence of renewals, the lease is held exactly while the last successful one was asked for less than
// leaseTTL ago.
func TestWorkerLeaseIsHeldForTTLAfterLastRenewal(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		var script renewalScript
		for range rapid.IntRange(1, 20).Draw(r, "steps") {
			script = append(script, struct{ Pause, Answered time.Duration }{
				time.Duration(rapid.IntRange(1, 4000).Draw(r, "pause"))*time.Millisecond + time.Microsecond, // never exactly at the end of the lease
				time.Duration(rapid.IntRange(-1000, 3000).Draw(r, "answered")) * time.Millisecond,
			})
		}
		var fault string
		synctest.Test(t, func(*testing.T) { fault = script.findMismatch() })
		if fault != "" {
			r.Fatal(fault)
		}
	})
}

func (script renewalScript) findMismatch() string {
	l := newLease()
	defer l.release()
	var renewedAt time.Time
	for i, step := range script {
		time.Sleep(step.Pause)
		if asked := time.Now(); step.Answered >= 0 {
			time.Sleep(step.Answered)
			l.extend(asked)
			if step.Answered < defaultTimings.leaseTTL {
				renewedAt = asked
			}
		}
		synctest.Wait()
		_, err := l.heldContext()
		if want := !renewedAt.IsZero() && time.Since(renewedAt) < defaultTimings.leaseTTL; (err == nil) != want {
			return fmt.Sprintf("step %d: held = %v, want %v; the last renewal is %s old", i, err == nil, want, time.Since(renewedAt))
		}
	}
	return ""
}

// The context of a lost lease stays ended when the lease is held again.
func TestLostLeaseContextStaysCancelledAfterRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLease()
		l.extend(time.Now())
		held, err := l.heldContext()
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(defaultTimings.leaseTTL)
		synctest.Wait()
		l.extend(time.Now())
		if again, err := l.heldContext(); held.Err() == nil || err != nil || again == held {
			t.Errorf("old context: %v, new context: %v; want the old one cancelled and a new one held", held.Err(), err)
		}
		l.release()
	})
}

// A worker counts as absent if it was absent at every search for absentTimeout. One search that finds it starts the
// time again.
func TestRunIsOrphanedOnlyAfterContinuousWorkerAbsence(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		searches := rapid.SliceOfN(rapid.Custom(func(r *rapid.T) orphanSearch {
			return orphanSearch{
				After:  time.Duration(rapid.IntRange(1, 2000).Draw(r, "after")) * time.Millisecond,
				Absent: rapid.SliceOfNDistinct(rapid.Int64Range(1, 3), 0, 3, rapid.ID).Draw(r, "absent"),
			}
		}), 1, 30).Draw(r, "looks")
		var fault string
		synctest.Test(t, func(*testing.T) { fault = findOrphanMismatch(searches) })
		if fault != "" {
			r.Fatal(fault)
		}
	})
}

type orphanSearch struct {
	After  time.Duration
	Absent []int64
}

func findOrphanMismatch(searches []orphanSearch) string {
	q := &Queue{timings: defaultTimings, tasks: newTaskTracker()}
	gone, since := map[approval.RequestID]time.Time{}, map[approval.RequestID]time.Time{} // the tested map, and the model
	for i, l := range searches {
		time.Sleep(l.After)
		var running, want []approval.RequestID
		for id := range approval.RequestID(4) {
			if !slices.Contains(l.Absent, int64(id)) {
				delete(since, id)
				continue
			}
			running = append(running, id)
			if _, before := since[id]; !before {
				since[id] = time.Now()
			}
			if time.Since(since[id]) >= defaultTimings.absentTimeout {
				want = append(want, id)
			}
		}
		if got := q.findOrphanedRuns(gone, running); !slices.Equal(got, want) {
			return fmt.Sprintf("search %d: got %v, want %v", i, got, want)
		}
	}
	return ""
}

// The times must be in an order that keeps two workers from running one request at the same time.
func TestWorkerLeaseRenewsBeforeExpiryAndExpiresBeforeTakeover(t *testing.T) {
	for name, p := range map[string]timings{"usual": defaultTimings, "quick": shortTimings} {
		isOrdered := 2*p.renewInterval < p.leaseTTL && p.leaseTTL < p.absentTimeout && p.orphanCheckInterval < p.absentTimeout &&
			p.absentTimeout < p.silentSessionTimeout && 3*p.renewInterval < p.silentSessionTimeout
		if !isOrdered {
			t.Errorf("%s timings = %+v, want renewal < lease < absence < silent session", name, p)
		}
	}
	afterFreeze := defaultTimings.silentSessionTimeout + defaultTimings.absentTimeout + inspectTimeout
	afterCrash := defaultTimings.absentTimeout + defaultTimings.orphanCheckInterval + inspectTimeout
	if afterFreeze > 35*time.Second || afterCrash > 20*time.Second {
		t.Errorf("recovery takes %s after a freeze and %s after a crash, want at most 35s and 20s", afterFreeze, afterCrash)
	}
	if defaultTimings.leaseTTL-defaultTimings.renewInterval < 2500*time.Millisecond {
		t.Errorf("timings = %+v, want the lease to outlast a silence of 2.5s", defaultTimings)
	}
}
