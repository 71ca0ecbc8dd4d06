package job

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// fullDiskStore is a store on a full disk: reading and renewing the lease work, but the given writes fail.
type fullDiskStore struct {
	*storage.Store
	failsReports, failsStarts *atomic.Bool // whether progress reports and starts fail
}

var errDiskFull = errors.New("no space left")

func (f fullDiskStore) ReportProgress(ctx context.Context, id approval.RequestID, fence int64, p approval.Progress) (*approval.Cancellation, error) {
	if f.failsReports.Load() {
		return nil, errDiskFull
	}
	return f.Store.ReportProgress(ctx, id, fence, p)
}

func (f fullDiskStore) UpdateRequest(ctx context.Context, id approval.RequestID, transition approval.TransitionFunc) (approval.Request, error) {
	r, err := f.FindRequest(ctx, id)
	if err == nil && r.State == approval.Approved && r.WorkerID != 0 && f.failsStarts.Load() {
		return r, errDiskFull
	}
	return f.Store.UpdateRequest(ctx, id, transition)
}

func newFullDiskStore(report, start bool) (fullDiskStore, func(*Options)) {
	f := fullDiskStore{failsReports: new(atomic.Bool), failsStarts: new(atomic.Bool)}
	f.failsReports.Store(report)
	f.failsStarts.Store(start)
	return f, func(o *Options) { f.Store = o.Store.(*storage.Store); o.Store = f }
}

// The disk fills up right after the start of a request, and has space again hours later. The request must not run then,
// because nobody expects it any more.
func TestRunIsCancelledIfFirstProgressReportKeepsFailing(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	disk, change := newFullDiskStore(true, false)
	r := h.startInstance(&fakeHandler{}, change)
	id := h.createRequest(r, "1")
	got := h.waitForState(r, id, approval.Cancelled, approval.Succeeded)
	disk.failsReports.Store(false)
	if got.State != approval.Cancelled || !strings.HasPrefix(got.StateReason, "Nothing was run.") || len(h.listEffects(r, id)) != 0 {
		t.Errorf("got %s (%s), done by %v; want cancelled without a run", got.State, got.StateReason, h.listEffects(r, id))
	}
}

// If the disk fills up between the check and the start, the request is checked again once there is space.
func TestRequestIsRecheckedAfterFailedStart(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var checks atomic.Int64
	disk, change := newFullDiskStore(false, false)
	r := h.startInstance(&fakeHandler{check: func(context.Context, approval.Request) error {
		disk.failsStarts.Store(checks.Add(1) == 1)
		return nil
	}}, change)
	id := h.createRequest(r, "1")
	h.waitUntil("the task is released without a start", func() bool {
		return checks.Load() == 1 && !r.tasks.has(task{kind: approval.WorkRunRequest, id: int64(id)})
	})
	disk.failsStarts.Store(false)
	if got := h.waitForState(r, id, approval.Succeeded); checks.Load() != 2 || len(h.listEffects(r, id)) != 1 {
		t.Errorf("got %s after %d checks, done by %v; want 2 checks and one run",
			got.State, checks.Load(), h.listEffects(r, id))
	}
}

// A failed check is recorded in the audit once, however often it is repeated.
func TestRepeatedCheckFailureIsAuditedOnce(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var checks atomic.Int64
	r := h.startInstance(&fakeHandler{check: func(context.Context, approval.Request) error {
		if checks.Add(1) < 3 {
			return errors.Join(ErrUnchecked, errors.New("no word from postgres://bot:hunter2@db/orders"))
		}
		return nil
	}})
	id := h.createRequest(r, "1")
	h.waitForState(r, id, approval.Succeeded)
	entries, err := r.Store.ListAuditEntries(t.Context(), audit.Filter{RequestID: int64(id)})
	if err != nil {
		t.Fatal(err)
	}
	var found []audit.Entry
	for _, e := range entries {
		if e.Event == string(approval.EventCheckFailed) {
			found = append(found, e)
		}
	}
	if len(found) != 1 {
		t.Fatalf("got %d entries about the failed check, want 1: %+v", len(found), entries)
	}
	e := found[0]
	if e.Command != "migrate up" || e.Database != "orders" || e.System != "1" || e.FromState != "approved" ||
		e.ToState != "approved" || e.Digest == "" ||
		e.WorkerID != r.WorkerID() || !strings.Contains(e.Detail, "no word from") || strings.Contains(e.Detail, "hunter2") {
		t.Errorf("entry = %+v, want the request's fields and the redacted error", e)
	}
}

// A second notification for a request that runs here waits for its end, and then finds nothing to do.
func TestDuplicateNotificationDoesNotReclaimRunningRequest(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var received atomic.Bool
	d := &fakeHandler{deliver: func(_ context.Context, id int64) (time.Duration, error) {
		received.Store(received.Load() || id == 7)
		return 0, nil
	}}
	d.run = d.runUntilCancelled
	r := h.startInstance(d)
	id := h.createRequest(r, "1")
	h.waitUntil("it runs", func() bool { return r.tasks.cancelFunc(task{kind: approval.WorkRunRequest, id: int64(id)}) != nil })
	h.notifyWork(r, true, approval.Work{Kind: approval.WorkRunRequest, ID: int64(id)})
	runTask := task{kind: approval.WorkRunRequest, id: int64(id)}
	h.waitUntil("the second notification is queued", func() bool {
		r.tasks.mu.Lock()
		defer r.tasks.mu.Unlock()
		return len(r.tasks.tasks[runTask].changed) == 1
	})
	h.notifyWork(r, true, approval.Work{Kind: workInspectRun, ID: int64(id)}, approval.Work{Kind: approval.WorkDeliverMessage, ID: 7}) // notifications must not start the first kind of work
	h.waitUntil("both notifications are received", func() bool { return received.Load() })
	if got := h.waitForState(r, id, approval.Running); got.Fence != 1 {
		t.Errorf("fence = %d, want 1 (claimed once)", got.Fence)
	}
	h.requestCancellation(r, id)
	h.waitForState(r, id, approval.Cancelled)
	h.waitUntil("the task is released", func() bool { return !r.tasks.has(runTask) })
}

// startStalledRun creates an instance that has started a request and does nothing more. It counts as alive until the test closes
// the lease connection.
func (e *environment) startStalledRun(server string) (r *instance, lease *pgx.Conn, id approval.RequestID) {
	e.Helper()
	r = e.newInstance(&fakeHandler{})
	if err := r.registerWorker(e.Context()); err != nil {
		e.Fatal(err)
	}
	lease, err := r.lease.acquire(e.Context(), r.WorkerID(), minLockTimeout)
	if err != nil {
		e.Fatal(err)
	}
	e.Cleanup(func() { connect.Close(lease) })
	id = e.createRequest(r, server)
	for _, transition := range []approval.TransitionFunc{
		func(q approval.Request, now time.Time) (approval.Transition, error) {
			return q.Claim(r.WorkerID(), now)
		},
		func(q approval.Request, now time.Time) (approval.Transition, error) {
			return q.Start(q.Fence, q.Digest, now)
		},
	} {
		if _, err := r.Store.UpdateRequest(e.Context(), id, transition); err != nil {
			e.Fatal(err)
		}
	}
	return r, lease, id
}

// A chat that hangs delays messages, but not the take-over of a run.
func TestHangingDeliveriesDoNotDelayTakeover(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	before, alive, id := h.startStalledRun("1")
	clustertest.Exec(t, h.url, `INSERT INTO dbbot.messages (key, request, kind, recipient, thread, due)
		SELECT 'm' || n, 1, 'direct', 'U0ANA', '', now() - interval '1 minute' FROM generate_series(1, 99) n`)
	release := make(chan bool)
	defer close(release)
	var hanging atomic.Int64
	h.startInstance(&fakeHandler{deliver: func(context.Context, int64) (time.Duration, error) {
		hanging.Add(1)
		<-release
		return 0, nil
	}})
	h.waitUntil("all message slots are in use", func() bool { return hanging.Load() == maxParallelMessages })
	connect.Close(alive) // only now is its worker gone
	h.waitForState(before, id, approval.Failed)
}

// A hundred backups that are due at the same time use all slots for runs. They delay neither a request that ends a
// session nor a take-over.
func TestFullRunSlotsDelayNeitherTerminateNorTakeover(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	_, alive, left := h.startStalledRun("left")
	var hanging atomic.Int64
	d := &fakeHandler{}
	d.run = func(ctx context.Context, r approval.Request, progress func(string, int64, int64)) RunResult {
		if approval.OnlyEndsSession(r.Command) {
			return d.writeEffect(ctx, r)
		}
		hanging.Add(1)
		return d.runUntilCancelled(ctx, r, progress)
	}
	r := h.startInstance(d)
	for n := range maxParallelRuns + 1 {
		h.createRequest(r, fmt.Sprint("server ", n))
	}
	h.waitUntil("all run slots are in use", func() bool { return hanging.Load() == maxParallelRuns })
	h.waitForState(r, h.createRequest(r, "server 1", func(q *approval.Request) { q.Command, q.EncodedCall = "terminate", "terminate 42 orders" }), approval.Succeeded)
	connect.Close(alive) // only now is its worker gone
	h.waitForState(r, left, approval.Failed)
}
