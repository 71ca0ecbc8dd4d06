package rehearse

import (
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
)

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
