package commands_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/migrate"
)

func TestHelpPagesMatchGoldenFiles(t *testing.T) {
	ExpectGolden(t, "help.golden", AskAsText(t, NewSmallSet(ShopTargets...), "help"))
	ExpectGolden(t, "help_all.golden", AskAsText(t, NewSmallSet(ShopTargets...), "help all"))
	ExpectGolden(t, "help_migrate.golden", AskAsText(t, NewSmallSet(ShopTargets...), "help migrate"))
	ExpectGolden(t, "help_migrate_up.golden", AskAsText(t, NewSmallSet(ShopTargets...), "help migrate up"))
	ExpectGolden(t, "help_backup_show.golden", AskAsText(t, NewSmallSet(ShopTargets...), "help backup show"))
	ExpectGolden(t, "help_no_database.golden", AskAsText(t, NewSmallSet(), "help status"))
}

// Every command on the first page of the help must work exactly as it is written.
func TestCommandsOnFirstHelpPageParseAsWritten(t *testing.T) {
	tools := Tools{Targets: ShopTargets, Databases: map[string]command.Database{
		Reporting.Database: {Migrations: migrate.Folder{Tool: migrate.Prisma}, Backups: &command.BackupRules{}},
	}}
	all := AllCommands(tools)
	view := commands.HelpStartView(tools.Wire(), Ana)
	ExpectGolden(t, "help_first_page.golden", view.FormatText()+"\n")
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
	operator := Ana
	operator.AtTerminal = true
	if text := commands.HelpStartView(tools.Wire(), operator).FormatText(); strings.Contains(text, "/db") || !strings.Contains(text, "dbbot ask status") {
		t.Errorf("help at a terminal =\n%s\nwant dbbot ask instead of /db", text)
	}
}

func TestHelpListsEveryCommand(t *testing.T) {
	all := AllCommands(Tools{Targets: ShopTargets})
	listed, pages := AskAsText(t, all, "help all"), 0
	for _, about := range all.Commands() {
		page := listed
		if main := commands.HelpParents[about.Path]; main != "" {
			page = AskAsText(t, all, "help "+main)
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
