package commands

import (
	"cmp"
	"context"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func whoamiCommand(t Tools) command.Command {
	return command.QuestionCommand(command.Question[command.Values]{
		CommandInfo: command.WhoamiInfo,
		Parse: func(v command.Values) (command.Values, []ops.Target, error) {
			return v, nil, nil // people who cannot read a database must learn whom to ask
		},
		Answer: t.answerWhoami,
	})
}

func (t Tools) answerWhoami(
	_ context.Context, asker command.Asker, v command.Values, _ []ops.Target,
) (view answer.View, _ error) {
	topic := strings.ToLower(v.Word(command.TeamWord + "|" + command.ManageWord))
	if topic == "" || len(v.Databases()) == 0 {
		view = t.identityView(asker, v.Databases())
	} else {
		view = t.accessView(asker, v.Databases(), topic == command.ManageWord)
	}

	for _, finding := range t.Policy.FindUnclearEnvironments(t.Targets) {
		view = view.WithNotes(answer.Textf("dbbot's %s. %v", finding.Summary, finding.Fix))
	}
	return view.WithNotes(t.operatorNotes(asker)...), nil
}

func (t Tools) identityView(asker command.Asker, databases []ops.Target) answer.View {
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
		lines := ops.Map(t.listRules(target), func(risk ops.Risk) answer.Text { return permissionLine(asker, risk, target, string(risk)) })
		if !t.areQueriesOn(target) {
			lines = append(lines, answer.Textf("%v: no. Queries are off for this database.", answer.LiteralSpan(string(policy.QueryRows))))
		}
		view.AddSection(answer.Section{ID: "database", Title: "On " + target.Database, Summary: answer.PlainText(target.Environment), Lines: lines})
	}

	view.Short = t.permissionsShort(asker, databases)
	if asker.AtTerminal {
		view.Short.Lead = view.Lead
	}
	return view
}

func (t Tools) areQueriesOn(target ops.Target) bool {
	return t.isConfiguredFor(command.QueryInfo, target) && len(t.Policy.Rule(policy.QueryRows, target).Allow) > 0
}

// listRules returns the policy's rules that can allow something on a database.
func (t Tools) listRules(target ops.Target) []ops.Risk {
	switch {
	case !t.areQueriesOn(target):
		return ops.Risks()
	case len(t.Policy.Rule(policy.ExportRows, target).Allow) == 0:
		return append(ops.Risks(), policy.QueryRows)
	}
	return append(ops.Risks(), policy.QueryRows, policy.ExportRows)
}

// riskActivities says in everyday words what each risk allows.
var riskActivities = map[ops.Risk]string{
	ops.RiskRead:      "ask questions",
	ops.RiskOperate:   "take backups and cancel queries",
	ops.RiskChange:    "change rows, schema or releases",
	ops.RiskDestroy:   "do things that can lose data",
	policy.QueryRows:  "read rows with /db query",
	policy.ExportRows: "get rows as a CSV file",
}

// permissionsShort says what the asker can do. Databases with the same permissions share a paragraph.
func (t Tools) permissionsShort(asker command.Asker, databases []ops.Target) *answer.View {
	short := answer.NewShort(ops.NoSeverity, "You are "+asker.Person.Name)
	if !asker.AtTerminal {
		short.Lead = answer.Textf("Your groups: %s.", cmp.Or(strings.Join(asker.Groups, ", "), "none"))
		short.Notes = []answer.Text{answer.Textf("User %v", answer.LiteralSpan(asker.Person.ID.User))}
	}

	paragraphs := map[string]*answer.Section{}
	for _, target := range databases {
		name, lines := requests.DescribeTarget(target), t.describePermissions(asker, target)
		key := strings.Join(lines, "\n")
		if paragraph, exists := paragraphs[key]; exists {
			paragraph.Summary = answer.JoinTexts(", ", paragraph.Summary, name)
			continue
		}
		paragraphs[key] = short.AddParagraph(ops.NoSeverity, append([]answer.Text{name}, answer.NonEmptyLines(lines...)...)...)
	}
	return short
}

func (t Tools) describePermissions(asker command.Asker, target ops.Target) (lines []string) {
	isUnrestricted := true
	for _, risk := range t.listRules(target) {
		allowed, condition := asker.CheckPermission(risk, target)
		isUnrestricted = isUnrestricted && allowed && condition == ""

		line := "You cannot " + riskActivities[risk] + "."
		if allowed {
			line = answer.JoinNonEmpty(", ", "You can "+riskActivities[risk], condition) + "."
		}
		lines = append(lines, line)
	}

	if isUnrestricted {
		return []string{"You can do everything, without approval."}
	}
	return lines
}
