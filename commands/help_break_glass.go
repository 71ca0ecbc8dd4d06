package commands

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// breakGlassState has the databases whose changes need an approval. A database is in both lists if its rules differ.
type breakGlassState struct {
	on, off []string
}

// readBreakGlassState leaves out the databases that the asker cannot read, and rules under which approvers need nobody.
func (t Tools) readBreakGlassState(asker command.Asker) (state breakGlassState) {
	for _, target := range t.Targets {
		if !asker.IsAllowed(ops.RiskRead, target) {
			continue
		}

		var allowing, forbidding []string
		for _, risk := range ops.Risks() {
			switch required := t.Policy.Rule(risk, target).Approve; {
			case required == nil:
			case required.BreakGlass:
				allowing = append(allowing, string(risk))
			case !required.Alone:
				forbidding = append(forbidding, string(risk))
			}
		}

		if len(allowing) > 0 {
			state.on = append(state.on, nameWithRisks(target, allowing, forbidding))
		}
		if len(forbidding) > 0 {
			state.off = append(state.off, nameWithRisks(target, forbidding, allowing))
		}
	}
	return state
}

// nameWithRisks names the risks of a database only if its other risks have the opposite setting.
func nameWithRisks(target ops.Target, risks, otherRisks []string) string {
	if len(otherRisks) == 0 {
		return target.Database
	}
	return target.Database + " (" + ops.JoinNames(risks, len(risks)) + ")"
}

func (t Tools) adviseBreakGlass() answer.Text {
	return ops.Words(t.Advisor.Advise(hostvar.BreakGlass, "dbbot's operator turns it on with `"+
		requests.BreakGlassCommand+"`, or with `break_glass: true` under `approve` in the policy."))
}

func (t Tools) breakGlassHelpView(asker command.Asker) answer.View {
	view := answer.View{
		Title: "Break glass lets one approver approve alone",
		Lead: answer.PlainText("If a request cannot wait for another approver, press Break glass on its card, " +
			"and write why. This also works for your own request, and for that of your coding agent."),
		Notes: answer.NonEmptyLines("The card and the audit log show the reason, and all approvers get it. " +
			"An agent itself can never approve."),
	}

	state := t.readBreakGlassState(asker)
	if len(state.on) > 0 {
		view.AddSection(answer.Section{
			ID: "break_glass_on", Title: "On",
			Summary: answer.PlainText("for " + ops.JoinNames(state.on, len(state.on))),
		})
	}
	if len(state.off) > 0 {
		view.AddSection(answer.Section{
			ID: "break_glass_off", Title: "Off",
			Summary: answer.PlainText("for " + ops.JoinNames(state.off, len(state.off))),
			Lines: []answer.Text{
				t.adviseBreakGlass(),
				answer.PlainText("After a restart of dbbot, open requests have the button too."),
			},
		})
		view.Notes = append(view.Notes, t.operatorNotes(asker)...)
	}
	if len(state.on)+len(state.off) == 0 {
		view.AddParagraph(ops.NoSeverity, answer.PlainText("No change here needs a second approver.")).ID = "note"
	}
	return view
}
