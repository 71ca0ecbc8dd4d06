package rehearse

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/snapshot"
)

func (r *rehearsalRun) judgedSteps() []lint.ParsedStep {
	return ops.Filter(r.steps, func(s lint.ParsedStep) bool { return !s.IsWaiting })
}

// finishWaitingSteps makes their result safe to examine, and returns its schema.
func (r *rehearsalRun) finishWaitingSteps(ctx context.Context) (snapshot.Schema, error) {
	if err := dropExternalObjects(ctx, r.conn, &r.missing); err != nil {
		return nil, err
	}
	return r.readSchema(ctx)
}

// RemoveWaitingSteps leaves the trace of the steps after them. If a waiting step has not run, a failure says nothing about these.
func (o *Observation) RemoveWaitingSteps(waiting []lint.ParsedStep) {
	stopAt := func(step int, stop *gap.Gap) {
		stop.File = waiting[step].Step.Migration.Name
		o.Failure = nil
		o.Gaps.Set(gap.Stopped, stop)
	}

	begunCount := min(len(waiting), len(o.Steps))
	skipped := slices.IndexFunc(o.Steps[:begunCount], Step.WasSkipped)
	switch {
	case skipped >= 0:
		stopAt(skipped, &gap.Gap{Kind: gap.WaitingSkipped, Next: o.Steps[skipped].Gap})
	case o.Failure != nil && o.Failure.Step < len(waiting):
		stopAt(o.Failure.Step, &gap.Gap{Kind: gap.WaitingFailed, Message: o.Failure.Message})
	case o.Failure != nil:
		o.Failure = new(*o.Failure)
		o.Failure.Step -= len(waiting)
	}
	o.Steps = o.Steps[begunCount:]
}
