package job

import (
	"context"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Batches let other requests run. Only a change of their columns waits for their end.

// checkNoAwaitedBatches returns an *approval.BusyError if a request must wait. That precedes its check, which would
// judge half-changed rows. The store repeats it when the request starts, so a failed read does no harm.
func (q *Queue) checkNoAwaitedBatches(ctx context.Context, r approval.Request) error {
	if !r.MayWaitForBatches() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()

	running, err := q.Store.ListRequests(ctx, approval.Filter{States: []approval.State{approval.Running}, Limit: 200})
	if awaited := r.FindAwaitedBatches(running); err == nil && awaited != 0 {
		return &approval.BusyError{RunningRequest: awaited}
	}
	return nil
}

// keepsWaitingForBatches spares such a request a claim at each search for orphaned work.
func (q *Queue) keepsWaitingForBatches(ctx context.Context, id approval.RequestID) bool {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()

	r, err := q.Store.FindRequest(ctx, id)
	if err != nil || r.WaitsFor == 0 { // the claim reports an error of the store
		return false
	}
	awaited, err := q.Store.FindRequest(ctx, r.WaitsFor)
	return err == nil && r.MustWaitFor(awaited)
}
