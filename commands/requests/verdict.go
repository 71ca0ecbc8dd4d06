package requests

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// A card has one verdict. Its colour, its order and the style of its first button follow from it.

// JudgeRequest returns the verdict of a request's card. A command that can lose data is always critical.
func JudgeRequest(r approval.Request, facts CardFacts) ops.Severity {
	if r.Risk == ops.RiskDestroy {
		return ops.Critical
	}

	views := parseStoredViews(r)
	verdict := max(views.plan.Severity, views.shortPlan().Severity, severityOf(facts.Rehearsal))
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

// runsSQL reports whether the card has SQL, which would stand between its warnings and its buttons.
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

// keepOneColour leaves the colour only on the worst problems, and on statements that will fail. Without a problem, the
// first good news keeps it.
func keepOneColour(card *answer.View) {
	worst := findWorstSection(card.Parts)
	card.Parts = slices.Clone(card.Parts)
	for i, part := range card.Parts {
		if part.Section == nil || !part.Section.IsParagraph || part.Section.ID == FailingStatementsSectionID {
			continue
		}

		isWorstProblem := part.Section.Severity == severityOf(worst) && severityOf(worst) > ops.OK
		if part.Section != worst && !isWorstProblem {
			plain := *part.Section
			plain.Severity = ops.NoSeverity
			card.Parts[i].Section = &plain
		}
	}
}

// moveHarmsToEnd puts the warnings of a harmful card and their advice above its buttons, because a phone shows the end
// of a message. A plan has them before its changes. rehearsal may be nil.
func moveHarmsToEnd(card *answer.View, plan answer.View, rehearsal *answer.Section) {
	first := slices.IndexFunc(card.Parts, func(p answer.Part) bool { return severityOf(p.Section) >= ops.Warning })
	isHarmful := max(plan.Severity, severityOf(rehearsal)) >= ops.Warning // an earlier failure alone is no harm
	if !isHarmful || first < 0 {
		return
	}

	showsChange := func(p answer.Part) bool {
		return p.Code != nil || (p.Section != nil && p.Section.ID == ChangesSectionID)
	}
	count := max(1, slices.IndexFunc(card.Parts[first:], showsChange))
	card.Parts = slices.Concat(card.Parts[:first], card.Parts[first+count:], card.Parts[first:first+count])
}
