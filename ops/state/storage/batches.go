package storage

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

// checkNoAwaitedBatches follows the write that starts a request. The unique index of running requests has then let it
// pass, so each other run on its database is one that lets others run.
func (t *transaction) checkNoAwaitedBatches(ctx context.Context, r approval.Request) error {
	if !r.MayWaitForBatches() {
		return nil
	}

	rows, _ := t.Query(ctx, selectRequestSQL+" WHERE r.state = 'running' AND r.lets_others_run ORDER BY r.id")
	running, err := pgx.CollectRows(rows, collectRequest) // it has the query's error
	if err != nil {
		return err
	}
	if awaited := r.FindAwaitedBatches(running); awaited != 0 {
		return &approval.BusyError{RunningRequest: awaited}
	}
	return nil
}

// lockAwaitedBatches returns the request for whose batches a locked request waits.
func (t *transaction) lockAwaitedBatches(
	ctx context.Context, waiting approval.Request, press approval.ButtonPress,
) (awaited approval.Request, now time.Time, err error) {
	if waiting.WaitsFor != 0 {
		if awaited, now, err = t.lockRequest(ctx, waiting.WaitsFor); err != nil {
			return awaited, now, err
		}
	}
	if refusal := waiting.RefuseUnlessWaitingFor(awaited); refusal != nil {
		return waiting, now, t.refuseInvalidButton(ctx, waiting, press, refusal.Action, refusal.Code, refusal)
	}
	return awaited, now, nil
}
