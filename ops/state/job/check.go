package job

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Check is like the handler's check before a run.
type Check func(context.Context, approval.Request) error

// CheckDuringRun checks a running request that has waited. Like the check before the run, it repeats a check that was
// impossible, and gives up after a while.
func (q *Queue) CheckDuringRun(ctx context.Context, r approval.Request, check Check) error {
	startedAt := time.Now()
	for retry := 0; ; retry++ {
		err := q.checkOnce(ctx, r, check)
		if !errors.Is(err, ErrUnchecked) || time.Since(startedAt) > q.timings.uncheckedTimeout {
			return err
		}
		if !ops.Sleep(ctx, ops.Backoff(minRecheckDelay, maxRecheckDelay, retry)) {
			return err
		}
	}
}

// checkOnce calls a check once. An error after the timeout says nothing about the request, so checkOnce marks it with
// ErrUnchecked.
func (q *Queue) checkOnce(ctx context.Context, r approval.Request, check Check) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err := q.catchPanic("check", func() error { return check(ctx, r) })
	if err != nil && ctx.Err() != nil {
		return errors.Join(ErrUnchecked, err)
	}
	return err
}
