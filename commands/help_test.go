package commands

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
)

// ana is an engineer who may read everything. A lead must approve her changes in production.
var ana = command.Asker{
	Person: ops.Person{ID: ops.PersonID{Team: "T0DEMO", User: "U0ANA"}, Name: "Ana", AccountKind: ops.FullMember},
	Groups: []string{"engineers"},
	CheckPermission: func(risk ops.Risk, target ops.Target) (bool, string) {
		switch {
		case risk == ops.RiskDestroy:
			return false, "Only leads may do things that can lose data on " + target.Database + ". Ask one of them."
		case risk == ops.RiskChange && target.Environment == "production":
			return true, "if 1 of leads approves"
		}
		return true, ""
	},
}

// askAsText returns the answer to Ana's question as text.
func askAsText(t *testing.T, c parse.CommandSet, line string) string {
	t.Helper()
	call, err := c.ParseLine(line)
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(context.Background(), ana, call.Targets)
	if err != nil {
		t.Fatal(err)
	}
	expectAdviceMarked(t, line, view)
	return view.FormatText() + "\n"
}

func TestHelpPagesMatchGoldenFiles(t *testing.T) {
	expectGolden(t, "help.golden", askAsText(t, newSmallSet(shopTargets...), "help"))
	expectGolden(t, "help_all.golden", askAsText(t, newSmallSet(shopTargets...), "help all"))
	expectGolden(t, "help_migrate.golden", askAsText(t, newSmallSet(shopTargets...), "help migrate"))
	expectGolden(t, "help_migrate_up.golden", askAsText(t, newSmallSet(shopTargets...), "help migrate up"))
	expectGolden(t, "help_backup_show.golden", askAsText(t, newSmallSet(shopTargets...), "help backup show"))
	expectGolden(t, "help_no_database.golden", askAsText(t, newSmallSet(), "help status"))
}

// Every command on the first page of the help must work exactly as it is written.
func TestCommandsOnFirstHelpPageParseAsWritten(t *testing.T) {
	tools := Tools{Targets: shopTargets, Databases: map[string]command.Database{
		reporting.Database: {Migrations: migrate.Folder{Tool: migrate.Prisma}, Backups: &command.BackupRules{}},
	}}
	all := All(tools)
	view := tools.helpStartView(ana)
	expectGolden(t, "help_first_page.golden", view.FormatText()+"\n")
	tried := 0
	for _, line := range slices.Concat(view.Parts[0].Section.Lines, view.Notes) {
		for _, span := range line {
			typed, is := strings.CutPrefix(span.Text, "/db ")
			if !is {
				continue
			}
			tried++
			call, err := all.ParseLine(typed)
			switch {
			case err != nil:
				t.Errorf("/db %s: error = %v, want none", typed, err)
			case typed == "the site is slow":
				if call.Path != "status" {
					t.Errorf("/db %s: command = %s, want status", typed, call.Path)
				}
			case command.FormatCall(call.Call) != typed:
				t.Errorf("/db %s: parsed as /db %s, want the same", typed, command.FormatCall(call.Call))
			}
		}
	}
	if tried != 11 {
		t.Errorf("tried %d commands, want 11", tried)
	}
	operator := ana
	operator.AtTerminal = true
	if text := tools.helpStartView(operator).FormatText(); strings.Contains(text, "/db") || !strings.Contains(text, "dbbot ask status") {
		t.Errorf("help at a terminal =\n%s\nwant dbbot ask instead of /db", text)
	}
}

func TestHelpListsEveryCommand(t *testing.T) {
	all := All(Tools{Targets: shopTargets})
	listed, pages := askAsText(t, all, "help all"), 0
	for _, about := range all.Commands() {
		page := listed
		if main := helpParents[about.Path]; main != "" {
			page = askAsText(t, all, "help "+main)
		} else {
			pages++
		}
		if !strings.Contains(page, about.Summary) {
			t.Errorf("help lacks the summary of %q, want it listed", about.Path)
		}
	}
	if pages > 42 {
		t.Errorf("help lists %d commands, want at most 42", pages)
	}
}

func TestWhoamiMatchesGoldenFile(t *testing.T) {
	expectGolden(t, "whoami.golden", askAsText(t, All(Tools{Targets: shopTargets}), "whoami"))
}

func TestWhoamiShowsNoneForPersonWithoutGroups(t *testing.T) {
	loner := ana
	loner.Groups = nil
	view := identityView(loner, nil)
	if got := view.Parts[0].Section.Summary.String(); got != "none" {
		t.Errorf("groups = %q, want none", got)
	}
}

// A person at a terminal is not known in Slack, so the help claims nothing about Slack.
func TestWhoamiAtTerminalShowsNoSlackAccount(t *testing.T) {
	operator := ana
	operator.AtTerminal = true
	expectGolden(t, "whoami_terminal.golden", identityView(operator, shopTargets).FormatText()+"\n")
}
