package requests

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// ReadResult returns what the run of a request did. It returns the zero value if no run has ended.
func ReadResult(r approval.Request) ops.RequestResult {
	if r.Result != nil {
		return *r.Result
	}
	return parseOlderResult(r.OutcomeView)
}

// parseOlderResult finds the result in the outcome of a version of dbbot that stored only a view. Such a version also
// reads the same sections in today's views, while it runs beside this one.
func parseOlderResult(outcomeView []byte) (result ops.RequestResult) {
	outcome, _ := answer.ParseView(outcomeView)
	isUndo := func(b answer.Button) bool { return b.Call.Path == command.UndoInfo.Path }

	for _, part := range outcome.Parts {
		switch section := part.Section; {
		case section == nil:
		case section.ID == "migration" && section.Severity == ops.OK:
			result.FinishedSteps++
		case section.ID == "next_attempt":
			result.IsRetried = true
		case slices.ContainsFunc(section.Buttons, isUndo):
			result.CanUndoRows = true
		}
	}
	return result
}
