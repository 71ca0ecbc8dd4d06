package rehearse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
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
func (t *Trace) RemoveWaitingSteps(waiting []lint.ParsedStep) {
	stopAt := func(step int, outcome string) {
		name := ops.PrintableName(waiting[step].Step.Migration.Name)
		t.Failure, t.StopReason = nil, fmt.Sprintf("The earlier migration %s %s", name, outcome)
	}

	begunCount := min(len(waiting), len(t.Steps))
	refused := slices.IndexFunc(t.Steps[:begunCount], func(s Step) bool { return s.RefusalReason != "" })
	switch {
	case refused >= 0:
		stopAt(refused, "was not rehearsed. "+t.Steps[refused].RefusalReason)
	case t.Failure != nil && t.Failure.Step < len(waiting):
		stopAt(t.Failure.Step, "failed in the rehearsal: "+strings.TrimSuffix(t.Failure.Message, ".")+".")
	case t.Failure != nil:
		t.Failure = new(*t.Failure)
		t.Failure.Step -= len(waiting)
	}
	t.Steps = t.Steps[begunCount:]
}
