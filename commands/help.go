package commands

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

func helpCommand(t Tools, listInfos func() []command.CommandInfo) command.Command {
	return command.QuestionCommand(command.Question[string]{
		CommandInfo: command.HelpInfo,
		Parse:       func(v command.Values) (string, []ops.Target, error) { return v.Word("command"), nil, nil },
		Answer: func(_ context.Context, asker command.Asker, wanted string, _ []ops.Target) (answer.View, error) {
			commands := listInfos()
			i := slices.IndexFunc(commands, func(a command.CommandInfo) bool { return a.Path == wanted })
			if i >= 0 {
				view := commandHelpView(commands[i], asker, t.Targets)
				related := ops.Filter(commands, func(a command.CommandInfo) bool { return helpParents[a.Path] == wanted })
				if len(related) > 0 {
					view.AddSection(answer.Section{
						ID: "related_commands", Title: "Related commands",
						Lines: ops.Map(related, command.CommandInfo.SummaryLine),
					})
				}
				return view, nil
			}
			if wanted == "" {
				return t.helpStartView(asker), nil
			}
			matches := slices.DeleteFunc(slices.Clone(commands), func(a command.CommandInfo) bool { // several commands begin with "migrate"
				return wanted != command.EveryCommand && !strings.HasPrefix(a.Path, wanted+" ")
			})
			parents := slices.DeleteFunc(slices.Clone(matches), func(a command.CommandInfo) bool { return helpParents[a.Path] != "" })
			if len(parents) == 0 {
				parents = matches
			}
			view := commandListView(parents)
			if wanted == command.EveryCommand && !asker.AtTerminal {
				view.Parts = slices.Concat(commandNameParts(matches), view.MapSections(func(s *answer.Section) { s.OnlyInFull = true }).Parts)
			}
			return view, nil
		},
	})
}

// helpParents maps a command to a more important one for a similar purpose. The list of commands shows only the more important one,
// whose own page names the others.
var helpParents = map[string]string{
	"migrate goto": "migrate up", "migrate force": "migrate resolve", "migrate baseline": "migrate resolve", "migrate accept": "migrate resolve",
	"request": "requests", "audit approvals": "audit", "migrate history": "requests", "undo": "requests",
	"rewind look": "restore into", "rewind forget": "restore into",
	"rewind live": "restore over", "restore undo": "restore over", "restore release": "restore over",
	"backup show": "backup list", "backup schedule": "backup list", "backup release": "backup keep",
	"backup delete": "backup keep", "backup before": "restore rows",
	"deploy wait": "deploy promote", "branches delete": "branches", "bloat": "vacuum", "tables": "sizes",
	"cancel": "terminate", "settings": "check", "extensions": "check",
	"setup": "check", "ping": "status", "cause": "status", "whoami": "help", "agent list": "agent", "agent revoke": "agent", "series": "run",
}

// commandsInChapter sorts the commands of a chapter by their first word, and then by risk.
func commandsInChapter(title string, commands []command.CommandInfo) []command.CommandInfo {
	chapter := slices.DeleteFunc(slices.Clone(commands), func(a command.CommandInfo) bool { return a.Chapter != title })
	slices.SortStableFunc(chapter, func(a, b command.CommandInfo) int {
		firstWordA, _, _ := strings.Cut(a.Path, " ")
		firstWordB, _, _ := strings.Cut(b.Path, " ")
		return cmp.Or(cmp.Compare(firstWordA, firstWordB), cmp.Compare(slices.Index(ops.Risks(), a.Risk), slices.Index(ops.Risks(), b.Risk)))
	})
	return chapter
}

// joinedChapters are listed with another chapter if there is little space.
var joinedChapters = map[string]string{
	"Before production": "How it is", "One statement": "Migrations", "Back in time": "Restoring", "dbbot itself": "Who did what",
}

// commandNameParts lists only the names of all commands, which fit on one screen of a phone.
func commandNameParts(commands []command.CommandInfo) (parts []answer.Part) {
	for _, title := range command.HelpChapters {
		var names []string
		for _, chapter := range command.HelpChapters {
			if cmp.Or(joinedChapters[chapter], chapter) == title {
				names = append(names, shortCommandNames(commandsInChapter(chapter, commands))...)
			}
		}
		if len(names) > 0 {
			parts = append(parts, answer.SectionPart(title, answer.PlainText(strings.Join(names, ", "))).WithID("chapter"))
		}
	}
	return parts
}

// shortCommandNames omits the first word of a path if the command before has the same: "migrate plan, up, down".
func shortCommandNames(commands []command.CommandInfo) (names []string) {
	lastFirstWord := ""
	for _, c := range commands {
		firstWord, rest, hasSeveralWords := strings.Cut(c.Path, " ")
		if hasSeveralWords && firstWord == lastFirstWord {
			names = append(names, rest)
			continue
		}

		names, lastFirstWord = append(names, c.Path), ""
		if hasSeveralWords {
			lastFirstWord = firstWord
		}
	}

	return names
}

// helpStartView answers the question what to type now. It has one command for each common question, with real names, so that people
// can copy it.
func (t Tools) helpStartView(asker command.Asker) answer.View {
	prompt, ending := "/db ", ". In a thread, where slash commands do not work, mention @dbbot instead."
	if asker.AtTerminal {
		prompt, ending = "dbbot ask ", "."
	}
	section := answer.Section{ID: "topics", Title: "What do you want to know?"}
	addLine := func(question string, calls ...ops.CommandCall) {
		text := answer.PlainText(question)
		for _, call := range calls {
			text = append(text, answer.Span{Text: "  "}, answer.LiteralSpan(prompt+command.FormatCall(call)))
		}
		section.Lines = append(section.Lines, text)
	}
	readable := slices.DeleteFunc(slices.Clone(t.Targets),
		func(target ops.Target) bool { return !asker.IsAllowed(ops.RiskRead, target) })
	addLine("Is everything OK?", command.NewCall("status"))
	withMigrations := slices.IndexFunc(readable, func(d ops.Target) bool { return t.Databases[d.Database].HasMigrations() })
	if withMigrations >= 0 {
		database := readable[withMigrations].Database
		addLine("Run migrations?", command.DatabaseCall("migrate plan", database), command.DatabaseCall("migrate up", database))
	}
	if len(readable) > 0 {
		database := readable[0].Database
		addLine("Is something slow or stuck?", command.DatabaseCall("locks", database), command.DatabaseCall("slow", database))
		addLine("Cannot connect?", command.DatabaseCall("diagnose", database))
		addLine("What changed?", command.DatabaseCall("timeline", database))
	}
	withBackups := slices.IndexFunc(readable, func(d ops.Target) bool { return t.Databases[d.Database].Backups != nil })
	if withBackups >= 0 {
		addLine("Is there a backup?", command.DatabaseCall("backup list", readable[withBackups].Database))
	}
	section.Lines = append(section.Lines, answer.Textf("Or describe the problem, or paste an error:  %v", answer.LiteralSpan(prompt+"the site is slow")))
	view := answer.View{
		Title: "What dbbot can do",
		Notes: []answer.Text{answer.Textf("All commands: %v. Details: %v%s", answer.LiteralSpan(prompt+"help all"),
			answer.LiteralSpan(prompt+"help locks"), ending)},
		Buttons: []answer.Button{
			{Name: "Status", Call: command.NewCall("status")},
			{Name: "All commands", Call: command.NewCall("help", command.EveryCommand)},
		},
	}
	view.AddSection(section)
	return view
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
		if arg.Kind != command.NamedArg { // only buttons set a NamedArg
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
