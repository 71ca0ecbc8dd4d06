package rehearse

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/review/gap"
)

// definitionKinds are the kinds of Change whose definitions the comparison shows.
var definitionKinds = []string{"function", "procedure", "policy", "view", "materialized view", "trigger"}

// addDefinitionsWithoutRows completes a rehearsal that has met the rows of rehearsal_url. Dynamic SQL can put values
// into definitions, so the files run again on the real schema alone. That is optional.
func (r *rehearsal) addDefinitionsWithoutRows(ctx context.Context, result *record) {
	isReplacement := func(c Change) bool { return c.Action != Added && slices.Contains(definitionKinds, c.Kind) }
	if !result.Copy.HasRows() || result.Comparison == nil ||
		!slices.ContainsFunc(result.Schema.Changes, isReplacement) {
		return
	}

	const preparesReverses = false
	attempt, err := tryFiles(ctx, schemaSite{job: r}, r.steps, preparesReverses)
	if err != nil {
		r.warn("rehearsal: definitions not compared", errorWithCause(err))
	}

	if attempt.Comparison == nil {
		result.Gaps.Add(gap.Detail, gap.New(gap.UncomparedDefinitions))
		return
	}
	result.Comparison.Definitions = attempt.Comparison.Definitions
}
