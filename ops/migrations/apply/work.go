package apply

import (
	"context"

	"github.com/dbbot/dbbot/ops/migrations/lockwait"
)

// This file does the work that an observer needs before the transaction of its file.

func (r *run) prepareObserver(ctx context.Context, p PreparedStep) error {
	return p.Observer.Prepare(ctx, r.conn, func(ctx context.Context, work lockwait.Work) error {
		return r.runWork(ctx, p, work)
	})
}

// runWork gives way to the application as a file does. It leaves the tool's history as it is.
func (r *run) runWork(ctx context.Context, p PreparedStep, work lockwait.Work) error {
	if err := r.createRecordTable(ctx); err != nil {
		return err
	}

	r.hasWorked = true
	r.report.HasTemporaryObjects = true
	report := func(activity string) { r.reportProgress(p, 0, activity) }
	report(work.Activity)
	try := func() (isUndone bool, _ error) {
		defer r.rollBack(ctx)
		return true, r.runWatched(ctx,
			func() error { return work.Run(report) },
			func(activity string) { report(work.Activity + ": " + activity) })
	}

	if len(work.Locks) == 0 {
		r.stopGuard() // its snapshot would hold back VACUUM and CREATE INDEX CONCURRENTLY
		_, err := try()
		return err
	}
	own := PreparedStep{Step: p.Step, Locks: work.Locks}
	return r.retryWhileLocked(ctx, own, 0, 1, &lockOrder{isFixed: true}, try)
}

// createRecordTable also creates dbbot's schema, which the first file of a database would create too late.
func (r *run) createRecordTable(ctx context.Context) error {
	if r.existing.hasSchema || r.recordTable != recordedStepsTable {
		return nil
	}
	if err := r.exec(ctx, r.createRecordTableSQL(r.existing.recordTables)); err != nil {
		return err
	}

	r.existing.hasSchema = true
	r.existing.hasTable = true
	r.existing.isReadable = true
	return nil
}

// withCatchUp returns an attempt that begins with the observer's work.
func (r *run) withCatchUp(ctx context.Context, p PreparedStep, do attempt) attempt {
	if p.Observer == nil {
		return do
	}

	return func() (isUndone bool, _ error) {
		if err := p.Observer.BeforeAttempt(ctx, r.conn); err != nil {
			return true, err
		}
		return do()
	}
}
