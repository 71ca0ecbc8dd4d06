package causes

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// addOpenProblem adds the worst open problem that can cause the error. The general advice follows it, because the
// problem may be about another object. Only a problem that makes other advice wrong replaces the evidence.
func (i inquiry) addOpenProblem(found evidence) evidence {
	item, isOpen := ops.Find(i.Problems, func(item command.Item) bool {
		return slices.ContainsFunc(item.Kind.Definition().ErrorCodes, i.pasted.HasCode)
	})
	if !isOpen {
		return found
	}

	if len(item.Kind.Definition().Hides) > 0 {
		return evidence{
			weight: max(found.weight, hasNames), severity: item.Severity, problemKind: item.Kind, isIndirect: true,
			title: item.Title, text: item.Headline, lines: item.Advice, buttons: item.Buttons,
		}
	}
	if found.weight < fitsError { // it is listed as an unrelated problem
		return found
	}

	found.problemKind = item.Kind
	found.severity = max(found.severity, item.Severity)
	found.lines = slices.Concat([]answer.Text{item.FullText()}, item.Advice, found.lines)
	found.buttons = slices.Concat(item.Buttons, found.buttons)
	return found
}
