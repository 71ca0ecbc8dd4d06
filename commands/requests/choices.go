package requests

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// retryButtonNames are the names of the button that requests the same again. A request that succeeded, or that people ended, has
// none.
var retryButtonNames = map[approval.State]string{
	approval.Failed: answer.Retry, approval.Interrupted: answer.Retry, approval.Expired: answer.AskAgain, approval.Invalidated: answer.AskAgain,
}

// PartsWithButtons returns the sections with buttons that a request's card needs: after a run, the next steps that people can choose
// from; before, the sessions that block the request, and the button that defers a migration until after a release.
func PartsWithButtons(r approval.Request) []answer.Part {
	if r.State.IsOpen() {
		plan, _ := answer.ParseView(r.PlanView)
		return openPartsWithButtons(r, plan)
	}

	outcome, _ := answer.ParseView(r.OutcomeView)
	isChoice := func(p answer.Part) bool { return p.Section != nil && len(p.Section.Buttons) > 0 }
	return ops.Filter(outcome.Parts, isChoice)
}

// openPartsWithButtons is PartsWithButtons for an open request whose plan is parsed already.
func openPartsWithButtons(r approval.Request, plan answer.View) []answer.Part {
	parts := blockerParts(r, plan)
	if r.State == approval.Running {
		return parts
	}
	return append(parts, ops.Filter(plan.Parts, hasDeferButton)...)
}

// blockerParts lists the sessions that block an open request: those that the plan found, or those that the run waits for now.
func blockerParts(r approval.Request, plan answer.View) []answer.Part {
	section := answer.Section{ID: "blocked_by", Title: "Blocked by", Severity: ops.Warning, Buttons: plan.Buttons}
	if r.State == approval.Running {
		outcome, _ := answer.ParseView(r.OutcomeView)
		section.Summary, section.Buttons = outcome.Lead, outcome.Buttons
	}
	if len(section.Buttons) == 0 {
		return nil
	}
	if section.Summary == nil {
		section.Summary = answer.PlainText(cmp.Or(section.Buttons[0].Reason, "A session holds the lock") + ". The run will wait for it.")
	}
	return []answer.Part{{Section: &section}}
}

func EndedRequestButtons(r approval.Request) []answer.Button {
	name := retryButtonNames[r.State]
	if name == "" {
		return nextQuestionButtons(r)
	}
	confirm := answer.Confirm{Title: "Request it again?", Text: "dbbot makes a new plan.", Yes: name, No: "Go back"}
	outcome, _ := answer.ParseView(r.OutcomeView)
	hasOffendingRows := slices.ContainsFunc(outcome.Parts, func(p answer.Part) bool { return p.Code != nil && p.Code.Title == OffendingRowsTitle })
	switch {
	case r.State == approval.Interrupted:
		confirm.Text = "It is not known whether this ran, so check the database first. " + confirm.Text
	case hasOffendingRows:
		confirm.Text = "It fails again until the conflicting rows are corrected. The query in the thread finds them. " + confirm.Text
	}
	return append([]answer.Button{{Name: name, Confirm: &confirm}}, nextQuestionButtons(r)...)
}

// nextQuestionButtons returns the question that people usually ask after a run. It returns nil if the request never ran.
func nextQuestionButtons(r approval.Request) []answer.Button {
	if !r.State.IsRunResult() {
		return nil
	}
	family, _, _ := strings.Cut(r.Command, " ")
	defaultPath := "status"
	if approval.OnlyEndsSession(r.Command) {
		defaultPath = "locks"
	}
	path := map[string]string{"deploy": "timeline", "migrate": "migrate status", "backup": "backup list"}[family]
	return []answer.Button{command.DatabaseCallButton(cmp.Or(path, defaultPath), r.Target)}
}

// formerButtonNames maps the names of buttons in messages that earlier versions posted to the present names.
var formerButtonNames = map[string]string{"ask again": answer.AskAgain, "whole plan": answer.WholePlan}

// IsPlanButton reports whether a button shows the plan that the card leaves out.
func IsPlanButton(name string) bool {
	return strings.EqualFold(cmp.Or(formerButtonNames[strings.ToLower(name)], name), answer.WholePlan)
}

// FindButtonCall returns the command behind a button of a request's card, or a zero CommandCall if the card has no such button.
func FindButtonCall(r approval.Request, button string) ops.CommandCall {
	button = cmp.Or(formerButtonNames[strings.ToLower(button)], button)
	retryName := retryButtonNames[r.State]
	switch {
	case retryName != "" && strings.EqualFold(button, retryName):
		call := ops.ParseCommandCall(r.EncodedCall)
		call.Reason = r.Reason
		return call
	case IsPlanButton(button):
		return command.NewCall("request", r.ID.String())
	}
	for _, part := range PartsWithButtons(r) {
		for _, b := range part.Section.Buttons {
			if strings.EqualFold(cmp.Or(b.ID, b.Name), button) {
				return b.Call
			}
		}
	}
	return ops.CommandCall{}
}

// OutcomeForThread shortens an outcome for the request's thread. full is the complete text if the message would be too long, else
// empty.
func OutcomeForThread(outcome answer.View) (short answer.View, full string) {
	return answer.TruncateForMessage(command.WithoutButtons(outcome))
}

func hasDeferButton(p answer.Part) bool {
	return p.Section != nil && slices.ContainsFunc(p.Section.Buttons, func(b answer.Button) bool { return b.Call.Path == "migrate defer" })
}

// OffendingRowsTitle is the title of a query that PostgreSQL has already run, and that finds the rows that violate a constraint.
const OffendingRowsTitle = "Query to find conflicting rows"
