package commands

import (
	"cmp"
	"context"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

func whoamiCommand(t Tools) command.Command {
	return command.DatabasesQuestion(command.WhoamiInfo, func(_ context.Context, asker command.Asker, _ []ops.Target) (answer.View, error) {
		view := identityView(asker, t.Targets)
		for _, finding := range t.Policy.FindUnclearEnvironments(t.Targets) {
			view.Notes = append(view.Notes, answer.PlainText("dbbot's "+finding.Summary+". "+finding.Fix.String()))
		}
		return view, nil
	})
}

func identityView(asker command.Asker, databases []ops.Target) answer.View {
	view := answer.View{Title: "You are " + asker.Person.Name}
	if asker.AtTerminal {
		view.Lead = answer.PlainText("You use a terminal, so dbbot does not check your Slack account. " +
			"Anyone who can start dbbot here has its passwords, and can read everything that dbbot reads.")
	} else {
		id := asker.Person.ID
		view.Lead = answer.Textf("A %s of this workspace: user %v of team %v.",
			asker.Person.AccountKind, answer.LiteralSpan(id.User), answer.LiteralSpan(id.Team))
		groups := cmp.Or(strings.Join(asker.Groups, ", "), "none")
		view.AddSection(answer.Section{ID: "groups", Title: "Groups", Summary: answer.PlainText(groups)})
		view.Notes = answer.NonEmptyLines("dbbot identifies you by these two ids, not by your name. " +
			"Your groups come from its configuration and from Slack.")
	}
	for _, target := range databases {
		view.AddSection(answer.Section{
			ID: "database", Title: "On " + target.Database, Summary: answer.PlainText(target.Environment),
			Lines: ops.Map(ops.Risks(), func(risk ops.Risk) answer.Text { return permissionLine(asker, risk, target, string(risk)) }),
		})
	}
	return view
}
