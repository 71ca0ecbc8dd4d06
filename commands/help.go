package commands

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/watched"
)

func helpCommand(t Tools, listInfos func() []command.CommandInfo) command.Command {
	listInfos = sync.OnceValue(listInfos) // all answers share the list, and none changes it
	return command.QuestionCommand(command.Question[string]{
		CommandInfo: command.HelpInfo,
		Parse:       func(v command.Values) (string, []ops.Target, error) { return v.Word("command"), nil, nil },
		Answer: func(ctx context.Context, asker command.Asker, wanted string, _ []ops.Target) (answer.View, error) {
			return t.helpView(ctx, asker, listInfos(), wanted), nil
		},
	})
}

// helpView explains the wanted command. wanted may also be empty, "all", a topic, or the first word of several
// commands.
func (t Tools) helpView(
	ctx context.Context, asker command.Asker, commands []command.CommandInfo, wanted string,
) answer.View {
	switch wanted {
	case "":
		return t.helpStartView(asker)
	case command.BreakGlassTopic:
		return t.breakGlassHelpView(asker)
	case command.EveryCommand:
		view := commandListView(commands)
		view.Short = t.mainCommandsShort(ctx, commands)
		return view
	}

	i := slices.IndexFunc(commands, func(c command.CommandInfo) bool { return c.Path == wanted })
	if i < 0 {
		return commandListView(ops.Filter(commands, func(c command.CommandInfo) bool {
			return strings.HasPrefix(c.Path, wanted+" ")
		}))
	}

	view := commandHelpView(commands[i], asker, t.Targets)
	related := ops.Filter(commands, func(c command.CommandInfo) bool { return c.HelpParent == wanted && t.isConfigured(c) })
	if len(related) > 0 {
		view.AddSection(answer.Section{
			ID: "related_commands", Title: "Related commands", Lines: ops.Map(related, command.CommandInfo.SummaryLine),
		})
	}
	return view
}

// commandsInChapter sorts the commands of a chapter by their first word, and then by risk.
func commandsInChapter(title string, commands []command.CommandInfo) []command.CommandInfo {
	chapter := ops.Filter(commands, func(c command.CommandInfo) bool { return c.Chapter == title })
	slices.SortStableFunc(chapter, func(a, b command.CommandInfo) int {
		riskOrder := cmp.Compare(slices.Index(ops.Risks(), a.Risk), slices.Index(ops.Risks(), b.Risk))
		return cmp.Or(cmp.Compare(a.FirstWord(), b.FirstWord()), riskOrder)
	})
	return chapter
}

// mainCommandsShort has the names of the commands that work with this configuration, without their related commands.
func (t Tools) mainCommandsShort(ctx context.Context, commands []command.CommandInfo) *answer.View {
	short := answer.NewShort(ops.NoSeverity, "The commands that you can use here")
	main := ops.Filter(commands, func(c command.CommandInfo) bool {
		if c.Path == command.MigrateStatusInfo.Path {
			return t.isConfigured(c) || t.watchesMigrations(ctx)
		}
		return c.HelpParent == "" && t.isConfigured(c)
	})

	for _, title := range command.HelpChapters {
		names := ops.Map(commandsInChapter(title, main), func(c command.CommandInfo) answer.Text {
			return answer.Text{answer.LiteralSpan(c.Path)}
		})
		if len(names) > 0 {
			short.AddParagraph(ops.NoSeverity, answer.Text{answer.StrongSpan(title)}, answer.JoinTexts(" · ", names...))
		}
	}

	short.Notes = []answer.Text{answer.Textf("%v explains a command and names related ones. "+
		"The details describe all %d commands, also those that are not configured.", answer.LiteralSpan("/db help status"), len(commands))}
	return short
}

// watchesMigrations reports whether the background checks have found a tool's history. It wakes no watched database.
func (t Tools) watchesMigrations(ctx context.Context) bool {
	for _, target := range t.Targets {
		record, err := watched.ReadRecord(ctx, t.Migrations.TaskRecords, target.Database)
		if err != nil { // the help also works while the state database is down
			return false
		}
		if len(record.Tables) > 0 {
			return true
		}
	}
	return false
}

func commandListView(commands []command.CommandInfo) answer.View {
	view := answer.View{
		Title: "What dbbot can do",
		Notes: []answer.Text{{{Text: "Details: "}, answer.LiteralSpan("/db help locks"), {Text: ". If there is only one database, you can omit its name."}}},
	}
	for _, title := range command.HelpChapters {
		section := answer.Section{
			ID: "chapter", Title: title,
			Lines: ops.Map(commandsInChapter(title, commands), command.CommandInfo.SummaryLine),
		}
		if len(section.Lines) > 0 {
			view.AddSection(section)
		}
	}
	return view
}

func commandHelpView(about command.CommandInfo, asker command.Asker, databases []ops.Target) answer.View {
	view := answer.View{Title: "/db " + about.Usage(), Lead: answer.PlainText(answer.Capitalize(about.Summary) + ".")}
	arguments := answer.Section{ID: "arguments", Title: "Arguments"}
	for _, arg := range about.Args {
		if arg.Kind != command.NamedArg || arg.Optional { // only buttons set the others
			arguments.Lines = append(arguments.Lines, answer.Textf("%v: %s", answer.LiteralSpan(arg.Name), arg.Hint))
		}
	}
	if about.Risk != ops.RiskRead {
		reason := answer.Textf("%v: why, in one sentence, for the approvers and the audit log", answer.LiteralSpan("-- reason"))
		arguments.Lines = append(arguments.Lines, reason)
	}
	if len(arguments.Lines) > 0 {
		view.AddSection(arguments)
	}
	view.AddSection(answer.Section{
		ID: "risk", Title: "Risk",
		Summary: answer.PlainText(string(about.Risk) + ", " + command.RiskTexts[about.Risk]),
	})
	if about.Risk != ops.RiskRead {
		view.AddSection(answer.Section{
			ID: "before_it_runs", Title: "Before it runs", Summary: answer.PlainText("you see the exact plan, and nothing runs before " +
				"all required approvals"),
		})
	}
	permissions := answer.Section{
		ID: "permissions", Title: "Who can use it", Summary: answer.PlainText("every full member of this workspace"),
	}
	if about.TakesDatabase() {
		lines := ops.Map(databases, func(d ops.Target) answer.Text { return permissionLine(asker, about.Risk, d, d.Database) })
		if len(lines) == 0 {
			lines = []answer.Text{answer.PlainText("No database is configured here.")}
		}
		permissions = answer.Section{ID: "permissions", Title: "What you can do", Lines: lines}
	}
	view.AddSection(permissions)
	view.AddCode("For example", "/db "+about.Example)
	return view
}

// permissionLine returns text like "orders: yes", "orders: yes, after 1 approval by leads" or "orders: no. Only leads may …".
func permissionLine(asker command.Asker, risk ops.Risk, target ops.Target, label string) answer.Text {
	allowed, explanation := asker.CheckPermission(risk, target)
	if !allowed {
		return answer.Textf("%v: no. %s", answer.LiteralSpan(label), explanation)
	}

	if explanation == "" {
		return answer.Textf("%v: yes", answer.LiteralSpan(label))
	}

	return answer.Textf("%v: yes, %s", answer.LiteralSpan(label), explanation)
}
