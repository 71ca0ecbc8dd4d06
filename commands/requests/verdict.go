package requests

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// A card has one verdict. Its colour, its title and the style of its first button follow from it.

// JudgeRequest returns the verdict of a request's card. A command that can lose data is always critical.
func JudgeRequest(r approval.Request, facts CardFacts) ops.Severity {
	if r.Risk == ops.RiskDestroy {
		return ops.Critical
	}

	views := parseStoredViews(r)
	verdict := max(views.plan.Severity, views.shortPlan().Severity, findWorstSeverity(facts.Rehearsal))
	if len(facts.BuildWarnings) > 0 {
		verdict = max(verdict, ops.Warning)
	}
	if views.plan.NotChecked.Rehearsal != "" {
		return max(verdict, ops.Unknown)
	}
	return verdict
}

// ChooseButtonStyle returns the style of the button that requests or approves a change with this verdict.
func ChooseButtonStyle(verdict ops.Severity) answer.ButtonStyle {
	switch verdict {
	case ops.Critical:
		return answer.Danger
	case ops.Warning, ops.Unknown:
		return answer.Ordinary
	}
	return answer.Primary
}

// runsSQL reports whether the card has the warnings of a review.
func runsSQL(r approval.Request) bool {
	return command.EffectOf(r) == command.RunsMigrations || r.Command == command.RunInfo.Path
}

// findWorstSection returns the first of the worst sections, or nil if none has a severity.
func findWorstSection(parts []answer.Part) (worst *answer.Section) {
	for _, part := range parts {
		if severityOf(part.Section) > severityOf(worst) {
			worst = part.Section
		}
	}
	return worst
}

// keepOneColour leaves the colour only on the harms. Without any, the first of the worst paragraphs keeps it.
func keepOneColour(card *answer.View) {
	worst := findWorstSection(card.Parts)
	card.Parts = slices.Clone(card.Parts)
	for i, part := range card.Parts {
		if s := part.Section; s != nil && s != worst && s.IsParagraph && s.Severity < ops.Warning {
			plain := *s
			plain.Severity = ops.NoSeverity
			card.Parts[i].Section = &plain
		}
	}
}
