package job

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// checksPerResume is the number of searches for orphaned work after which a worker also resumes its own unfinished
// requests and redraws the home tabs. A worker may have ended before it redrew them.
const checksPerResume = 10

// takeOverOrphanedWorkRegularly searches for orphaned work until the program is told to stop. Without a lease it does nothing, because
// other workers would take over whatever it starts.
func (q *Queue) takeOverOrphanedWorkRegularly() {
	absentSince := map[approval.RequestID]time.Time{} // The first search at which the request's worker held no lock.
	troubles := troubleLog{log: q.Log}
	for n := 0; ops.Sleep(q.acceptCtx, q.timings.orphanCheckInterval); n++ {
		lease, err := q.lease.heldContext()
		isIdle := !q.lease.hasOpenWork.Load() && n > 0
		if err != nil || isIdle {
			clear(absentSince)
			continue
		}
		err = q.takeOverOrphanedWork(lease, absentSince)
		if err == nil && n%checksPerResume == 0 {
			err = q.resumeOwnRequests(lease)
		}
		if err == nil {
			troubles.reset()
			continue
		}
		clear(absentSince) // A failed search says nothing about any worker.
		troubles.warnOnce("orphaned work could not be read", err)
	}
}

// takeOverOrphanedWork searches once for orphaned work and starts a task for each item.
func (q *Queue) takeOverOrphanedWork(lease context.Context, absentSince map[approval.RequestID]time.Time) error {
	ctx, cancel := context.WithTimeout(lease, updateTimeout)
	defer cancel()
	found, err := q.Store.FindOrphanedWork(ctx)
	if err != nil {
		return err
	}
	for _, id := range q.findOrphanedRuns(absentSince, found.Running) {
		q.startTask(task{kind: workInspectRun, id: int64(id)}, taskOrigin{})
	}
	for _, id := range found.Approved {
		q.startTask(task{kind: approval.WorkRunRequest, id: int64(id)}, taskOrigin{isOrphaned: true})
	}
	for _, id := range found.Overdue {
		q.startTask(task{kind: workCheckPending, id: int64(id)}, taskOrigin{})
	}
	for _, id := range found.Messages {
		q.startTask(task{kind: approval.WorkDeliverMessage, id: id}, taskOrigin{})
	}
	for _, key := range found.Invocations {
		q.startTask(task{kind: workNotifyOrphaned, key: key}, taskOrigin{})
	}
	return nil
}

// resumeOwnRequests resumes requests that belong to this worker but have no running task, because the worker lost its
// lease in between or could not record a result. The worker still holds its lock, so no other worker would ever find
// them.
func (q *Queue) resumeOwnRequests(lease context.Context) error {
	if q.lease.isPreferredWorker(0) {
		q.startTask(task{kind: approval.WorkRefreshHomes}, taskOrigin{})
	}
	ctx, cancel := context.WithTimeout(lease, updateTimeout)
	defer cancel()
	isClaimed := approval.Filter{States: []approval.State{approval.Approved, approval.Running}, Limit: 200}
	requests, err := q.Store.ListRequests(ctx, isClaimed)
	for _, r := range requests {
		runTask := task{kind: approval.WorkRunRequest, id: int64(r.ID)}
		if r.WorkerID != q.WorkerID() || q.tasks.has(runTask) {
			continue
		}
		if r.State == approval.Running {
			q.startTask(task{kind: workInspectRun, id: int64(r.ID)}, taskOrigin{})
		} else {
			q.startTask(runTask, taskOrigin{isOrphaned: true})
		}
	}
	return err
}

// findOrphanedRuns returns the runs whose worker was absent at every search for absentTimeout. A worker that is absent
// for a shorter time may only have lost its connection, and may come back. findOrphanedRuns keeps absentSince up to
// date.
func (q *Queue) findOrphanedRuns(absentSince map[approval.RequestID]time.Time, running []approval.RequestID) []approval.RequestID {
	now := time.Now()
	maps.DeleteFunc(absentSince, func(id approval.RequestID, _ time.Time) bool { return !slices.Contains(running, id) })
	var orphaned []approval.RequestID
	for _, id := range running {
		if _, isKnown := absentSince[id]; !isKnown {
			absentSince[id] = now
		}
		isAbsentLongEnough := now.Sub(absentSince[id]) >= q.timings.absentTimeout
		runsHere := q.tasks.has(task{kind: approval.WorkRunRequest, id: int64(id)})
		if isAbsentLongEnough && !runsHere {
			orphaned = append(orphaned, id)
		}
	}
	return orphaned
}

// recordResultOfOrphanedRun records how a run ended whose worker is gone. It never runs the request again.
func (q *Queue) recordResultOfOrphanedRun(id approval.RequestID) error {
	lease, err := q.lease.heldContext()
	if err != nil {
		return nil // another worker takes the run over
	}
	r, err := q.updateRequest(lease, id, func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.TakeOver(q.WorkerID(), now)
	})
	if err != nil {
		return ignoreStale(err)
	}
	q.metrics.takenOver.Inc()
	q.Log.Warn("took over a run after its worker ended", "request", id)
	ops.MarkCrashPoint(lease, "taken over")
	result := q.inspectRun(r)
	ops.MarkCrashPoint(lease, "looked")
	q.recordResult(r, result)
	return nil
}

// cancelIfRequested cancels the request if it runs in this process and somebody asked to cancel it. Without the
// notification, the next progress report would find that out too.
func (q *Queue) cancelIfRequested(id approval.RequestID) {
	cancelRun := q.tasks.cancelFunc(task{kind: approval.WorkRunRequest, id: int64(id)})
	if cancelRun == nil {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(q.recordCtx, updateTimeout)
		defer cancel()
		r, err := q.Store.FindRequest(ctx, id)
		if err == nil && r.Cancellation != nil {
			cancelRun(&CancelCause{By: r.Cancellation.By, Why: r.Cancellation.Why})
		}
	}()
}
