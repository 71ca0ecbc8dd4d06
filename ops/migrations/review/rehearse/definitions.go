package rehearse

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
)

// definitionKinds are the kinds of Change whose definitions the comparison shows.
var definitionKinds = []string{"function", "procedure", "policy", "view", "materialized view", "trigger"}

// addDefinitionsWithoutRows completes a rehearsal that has met the rows of rehearsal_url. Dynamic SQL can put values
// into definitions, so the files run again on the real schema alone. That is optional.
func (r *rehearsalRun) addDefinitionsWithoutRows(ctx context.Context) {
	isReplacement := func(c Change) bool { return c.Action != Added && slices.Contains(definitionKinds, c.Kind) }
	if !r.trace.Copy.HasRows() || r.trace.Comparison == nil ||
		!slices.ContainsFunc(r.trace.Schema.Changes, isReplacement) {
		return
	}

	attempt := r.newAttempt(r.steps)
	attempt.options.OmitsScratchRows = true
	attempt.options.PreparesReverses = false
	if err := attempt.useScratchDatabase(ctx, attempt.runFiles); err != nil {
		r.rehearser.log.Warn("rehearsal: definitions not compared",
			"database", r.options.Alias, "cause", ops.Redact(errorWithCause(err)))
	}

	if attempt.trace.Comparison == nil {
		r.trace.Gaps.Add(gap.Detail, gap.New(gap.UncomparedDefinitions))
		return
	}
	r.trace.Comparison.Definitions = attempt.trace.Comparison.Definitions
}
