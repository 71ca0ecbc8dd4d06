package job

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"

	"github.com/jackc/pgx/v5/pgconn"
)

// Kinds of work in addition to those that a state transition causes.
const (
	workInspectRun     approval.WorkKind = "look" // finds out how a run ended whose worker is gone
	workCheckPending   approval.WorkKind = "tend" // reminds people of a pending request, or expires it
	workNotifyOrphaned approval.WorkKind = "tell" // tells a person that nobody handled their command in time
	workRunPeriodic    approval.WorkKind = "tick" // runs the work that is due once in a period
)

// Channels for notifications between instances. Package ops/state/storage sends them.
const (
	cancelChannel = "dbbot_cancel"
	workChannel   = "dbbot_work"
)

// maxTaskAttempts spread over about an hour. After that, the search for orphaned work finds what is still due.
const maxTaskAttempts = 20

// retryDelay doubles from one second to five minutes.
func retryDelay(attempt int) time.Duration {
	return ops.Backoff(time.Second, 5*time.Minute, attempt-1)
}

// notifiableWork has the kinds of work that a notification may start. Anybody who may connect to the database can send
// a notification, so every one of these tasks checks by itself whether there is something to do.
var notifiableWork = []approval.WorkKind{
	approval.WorkRunRequest, approval.WorkEndSession, approval.WorkDeliverMessage, approval.WorkRefreshHomes, workRunPeriodic,
}

// startOrCancelNotifiedWork starts the work that a transaction of any instance has caused. For each task, one instance begins at
// once and the others wait a moment, so that they share the work instead of competing for it. The tables decide who
// gets it.
func (q *Queue) startOrCancelNotifiedWork(n *pgconn.Notification) {
	if n.Channel == cancelChannel {
		id, err := strconv.ParseInt(n.Payload, 10, 64)
		if err == nil {
			q.cancelIfRequested(approval.RequestID(id))
		}
		return
	}
	var t task
	_, err := fmt.Sscan(n.Payload, &t.kind, &t.id)
	if err != nil || !slices.Contains(notifiableWork, t.kind) {
		return // sent by a later version of dbbot, or by a stranger
	}
	q.lease.hasOpenWork.Store(true) // until the next renewal of the lease counts again
	origin := taskOrigin{isNotified: true}
	if !q.lease.isPreferredWorker(t.id) {
		if t.kind == approval.WorkRefreshHomes {
			return
		}
		origin.startDelay = otherInstanceDelay
	}
	q.startTask(t, origin)
}

type taskOrigin struct {
	isNotified bool // after a notification: something may have changed just now
	isOrphaned bool // its previous worker is gone
	startDelay time.Duration
}

// startTask runs a task in the background as soon as a slot is free, and retries it after errors. If the task is
// running already and something has changed since, it is repeated.
func (q *Queue) startTask(t task, origin taskOrigin) {
	slots, waitCtx := q.shortTaskSlots, q.acceptCtx
	switch t.kind {
	case approval.WorkRunRequest:
		slots = q.runSlots
	case approval.WorkEndSession:
		slots = q.sessionEndSlots
		t.kind = approval.WorkRunRequest
	case approval.WorkDeliverMessage, approval.WorkRefreshHomes:
		slots = q.messageSlots
		waitCtx = q.recordCtx // The results of the last runs are posted even while the program stops.
	}
	if !q.tasks.claim(t, origin.isNotified) {
		return
	}
	go func() {
		ops.Sleep(q.acceptCtx, origin.startDelay)
		failedAttempts := 0
		for {
			select {
			case slots <- struct{}{}:
			case <-waitCtx.Done():
				q.tasks.release(t)
				return
			}
			repeatAfter, err := q.runTask(t, origin.isOrphaned)
			<-slots
			if err == nil {
				failedAttempts = 0
			} else {
				failedAttempts++
				q.Log.Warn("work failed", "kind", t.kind, "id", t.id, "attempt", failedAttempts, "error", ops.Redact(err.Error()))
				repeatAfter = retryDelay(failedAttempts)
			}
			mustRepeat := repeatAfter > 0 && failedAttempts < maxTaskAttempts
			if mustRepeat && q.tasks.waitForChangeOrDelay(q.acceptCtx, t, repeatAfter) {
				continue
			}
			if q.tasks.releaseUnlessChanged(t) {
				return
			}
			failedAttempts = 0
			origin.isOrphaned = false
		}
	}()
}

// runTask runs a task once. If repeatAfter is positive, the task is due again after that time.
func (q *Queue) runTask(t task, isOrphaned bool) (repeatAfter time.Duration, err error) {
	ctx, cancel := context.WithTimeout(q.recordCtx, taskTimeout)
	defer cancel()
	err = q.catchPanic(string(t.kind), func() (err error) {
		switch t.kind {
		case approval.WorkRunRequest:
			q.runRequest(t, isOrphaned) // run_request.go; it has its own timeouts
		case workInspectRun:
			err = q.recordResultOfOrphanedRun(approval.RequestID(t.id))
		case workCheckPending:
			_, err = q.updateRequest(ctx, approval.RequestID(t.id), approval.Request.RemindOrExpire)
			err = ignoreStale(err)
		case approval.WorkDeliverMessage:
			repeatAfter, err = q.Handler.DeliverMessage(ctx, t.id) // bot/deliver.go
		case approval.WorkRefreshHomes:
			repeatAfter, err = q.Handler.RedrawChangedHomeTabs(ctx) // bot/home.go
			ops.Sleep(q.acceptCtx, q.timings.homeRefreshInterval)   // collects the changes of the next moments for one redrawing
		case workNotifyOrphaned:
			err = q.Handler.NotifyOrphanedCommand(ctx, t.key)
		case workRunPeriodic:
			err = q.runDueTick(ctx)
		}
		return err
	})
	return repeatAfter, err
}

// ignoreStale drops errors that mean that the request has changed in the meantime or is not due yet. Then there is
// nothing to do.
func ignoreStale(err error) error {
	for _, stale := range []error{approval.ErrWrongState, approval.ErrStaleFence, approval.ErrNotFound, approval.ErrNotDue, errClaimed} {
		if errors.Is(err, stale) {
			return nil
		}
	}
	return err
}

// startTicks starts a tick at once, and then at the beginning of every interval.
func (q *Queue) startTicks() {
	for q.Tick != nil && q.acceptCtx.Err() == nil {
		q.startTask(task{kind: workRunPeriodic}, taskOrigin{isNotified: true})
		ops.Sleep(q.acceptCtx, time.Until(time.Now().Truncate(q.TickInterval).Add(q.TickInterval)))
	}
}

// runDueTick does nothing if some instance has claimed the tick of the present interval.
func (q *Queue) runDueTick(ctx context.Context) error {
	isClaimed, err := q.Store.ClaimTick(ctx, time.Now().Truncate(q.TickInterval))
	if err != nil || !isClaimed {
		return err
	}

	_ = q.catchPanic("tick", func() error { return q.Tick(ctx) }) // it has reported its failures
	return q.Store.FinishTick(ctx)
}
