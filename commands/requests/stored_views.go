package requests

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// storedViews are the plan and the outcome of a request. Each is empty if the request has none.
type storedViews struct {
	request approval.Request
	plan    answer.View
	outcome answer.View
}

func parseStoredViews(r approval.Request) storedViews {
	plan, _ := answer.ParseView(r.PlanView)
	outcome, _ := answer.ParseView(r.OutcomeView)
	return storedViews{request: r, plan: plan, outcome: outcome}
}

// shortPlan returns what the card says about the plan. Older versions stored no short form. The card then shows the
// details, without the evidence, and names the command because the title may need it.
func (s storedViews) shortPlan() answer.View {
	if s.plan.Short != nil {
		short := *s.plan.Short
		if s.request.State != approval.Pending {
			short.Title = strings.TrimPrefix(short.Title, short.Forecast)
		}
		return short
	}

	call := ops.Printable(command.FormatRequestCall(s.request), answer.MaxCommandRunes)
	if s.plan.Title == "" && len(s.plan.Parts) == 0 {
		return answer.View{Title: answer.Capitalize(call), Lead: s.plan.Lead}
	}

	short := s.plan.WithoutLines(s.repeatsBlockerButton)
	short.Parts = slices.DeleteFunc(short.Parts, func(p answer.Part) bool {
		return hasDeferButton(p) || p.Section != nil && p.Section.OnlyInFull
	})
	short.Title = cmp.Or(short.Title, answer.Capitalize(call))
	short.Notes = append([]answer.Text{{answer.LiteralSpan(call)}}, short.Notes...)
	return command.WithoutButtons(short)
}

// repeatsBlockerButton finds the line of an older plan that the card shows beside the button that ends a session.
func (s storedViews) repeatsBlockerButton(line answer.Text) bool {
	reason := strings.TrimSuffix(line.String(), ".")
	return reason != "" && slices.ContainsFunc(s.plan.Buttons, func(b answer.Button) bool { return b.Reason == reason })
}

// shortOutcome returns what the card says about the outcome. Of an outcome without a short form, that is the lead.
func (s storedViews) shortOutcome() answer.View {
	if s.outcome.Short != nil {
		return *s.outcome.Short
	}
	return answer.View{Severity: s.outcome.Severity, Lead: s.outcome.Lead}
}

// FindPlanCommit returns the commit that the files of a request's plan come from.
func FindPlanCommit(r approval.Request) (commit answer.Span, isFound bool) {
	plan, _ := answer.ParseView(r.PlanView)
	return plan.Commit, plan.Commit.Text != ""
}

// ListPlanBuildWarnings returns the warnings about builds at the time of a request.
func ListPlanBuildWarnings(r approval.Request) answer.BuildWarnings {
	if r.Command != command.MigrateUpInfo.Path {
		return nil
	}
	plan, _ := answer.ParseView(r.PlanView)
	return plan.BuildWarnings
}

func hasDeferButton(p answer.Part) bool {
	isDefer := func(b answer.Button) bool { return b.Call.Path == command.MigrateDeferInfo.Path }
	return p.Section != nil && slices.ContainsFunc(p.Section.Buttons, isDefer)
}
