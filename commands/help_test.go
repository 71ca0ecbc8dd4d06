package commands_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/queries"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func TestHelpPagesMatchGoldenFiles(t *testing.T) {
	ExpectGolden(t, "help.golden", AskAsText(t, commands.NewSmallSet(ShopTargets...), "help"))
	ExpectGolden(t, "help_all.golden", AskAsText(t, commands.NewSmallSet(ShopTargets...), "help all"))
	ExpectGolden(t, "help_migrate.golden", AskAsText(t, commands.NewSmallSet(ShopTargets...), "help migrate"))
	ExpectGolden(t, "help_migrate_up.golden", AskAsText(t, commands.NewSmallSet(ShopTargets...), "help migrate up"))
	ExpectGolden(t, "help_backup_show.golden", AskAsText(t, commands.NewSmallSet(ShopTargets...), "help backup show"))
	ExpectGolden(t, "help_no_database.golden", AskAsText(t, commands.NewSmallSet(), "help status"))
}

// Every command on the first page of the help must work exactly as it is written.
func TestCommandsOnFirstHelpPageParseAsWritten(t *testing.T) {
	tools := fullyConfiguredTools()
	all := AllCommands(tools)
	wired := tools.Subjects()
	view := commands.HelpStartView(wired, Ana)
	ExpectGolden(t, "help_first_page.golden", view.FormatText()+"\n")
	tried := 0
	lines := append(slices.Clone(view.Notes), view.Lead)
	for _, part := range view.Parts {
		lines = append(lines, part.Section.Lines...)
	}
	for _, line := range lines {
		for _, span := range line {
			typed, is := strings.CutPrefix(span.Text, "/db ")
			if !is {
				continue
			}
			tried++
			typed = strings.Replace(typed, "UPDATE …", "UPDATE carts SET n = 1", 1)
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
	if tried != 18 {
		t.Errorf("tried %d commands, want 18", tried)
	}
	operator := Ana
	operator.AtTerminal = true
	text := commands.HelpStartView(tools.Subjects(), operator).FormatText()
	if strings.Contains(text, "/db") || !strings.Contains(text, "dbbot ask status") {
		t.Errorf("help at a terminal =\n%s\nwant dbbot ask instead of /db", text)
	}
}

func TestHelpListsEveryCommandWithItsSummary(t *testing.T) {
	tools := fullyConfiguredTools()
	list := Ask(t, tools, Ana, "help all")

	for _, about := range AllCommands(tools).Commands() {
		if !strings.Contains(list.FormatText(), about.Summary) {
			t.Errorf("the details of help all lack the summary of %q, want it listed", about.Path)
		}
		if parent := about.HelpParent; command.FindInfo(parent).HelpParent != "" {
			t.Errorf("%q belongs to %q, which is not in the short list, want a listed command", about.Path, parent)
		}
	}
	if names := strings.Count(list.Short.FormatText(), " · ") + len(list.Short.Parts); names > 42 {
		t.Errorf("the short list has %d commands, want at most 42", names)
	}
}

func TestHelpHidesWhatIsNotConfigured(t *testing.T) {
	for _, line := range []string{"help", "help all"} {
		bare := Ask(t, Tools{Targets: ShopTargets}, Ana, line).FirstAnswer().FormatText()
		full := Ask(t, fullyConfiguredTools(), Ana, line).FirstAnswer().FormatText()

		for _, word := range []string{"redis", "deploy", "backup", "migrate", "replication", "branches", "rewind", "restore", "query"} {
			if strings.Contains(bare, word) {
				t.Errorf("%s without configuration: got\n%s\nwant no %q", line, bare, word)
			}
		}
		for _, path := range []string{"deploy rollback", "backup list", "migrate up", "restore"} {
			if !strings.Contains(full, path) {
				t.Errorf("%s: got\n%s\nwant %q", line, full, path)
			}
		}
	}
}

func TestHelpForLostDataNamesAllWaysToRestore(t *testing.T) {
	page := Ask(t, fullyConfiguredTools(), Ana, "help restore").FormatText()

	for _, about := range command.Catalog() {
		isWayToRestore := slices.Contains([]string{"restore", "undo"}, about.FirstWord())
		if isWayToRestore && about.Path != "restore" && !strings.Contains(page, about.Summary) {
			t.Errorf("got\n%s\nwant %q", page, about.Path)
		}
	}
}

// fullyConfiguredTools has migrations, backups and a provider only for its second database.
func fullyConfiguredTools() Tools {
	return Tools{
		Targets: ShopTargets, Apps: []command.App{{Name: "web", Target: Orders}}, Requests: SingleRequestStore{},
		Databases: map[string]command.Database{
			Reporting.Database: {Migrations: planner.Folder{Tool: planner.Prisma}, Backups: &command.BackupRules{}, Provider: NewFakeNeon()},
		},
	}
}

func TestHelpNamesDailyCommandsOnlyToThoseWhoMayUseThem(t *testing.T) {
	tools := fullyConfiguredTools()
	tools.Audit = FakeAudit{}
	wired := tools.Subjects()
	wired.Queries.Service = configuredQueries{}
	wired.Policy = policy.Policy{Entries: []policy.Entry{{
		Environments: []string{policy.AnyEnvironment},
		Rules:        map[ops.Risk]policy.Rule{policy.QueryRows: {Allow: []string{"support"}}},
	}}}

	for want, risks := range map[string][]ops.Risk{
		"whoami":                 nil,
		"audit whoami":           {ops.RiskRead},
		"query audit whoami":     {ops.RiskRead, policy.QueryRows},
		"run audit whoami":       {ops.RiskRead, ops.RiskChange},
		"query run audit whoami": {ops.RiskRead, ops.RiskChange, policy.QueryRows},
	} {
		asker := Ana
		asker.CheckPermission = func(risk ops.Risk, _ ops.Target) (bool, string) {
			return slices.Contains(risks, risk), ""
		}

		text := commands.HelpStartView(wired, asker).FormatText()
		named := ops.Filter([]string{"query", "run", "audit", "whoami"}, func(name string) bool {
			return strings.Contains(text, "/db "+name)
		})
		if got := strings.Join(named, " "); got != want {
			t.Errorf("with %v: got %q, want %q in\n%s", risks, got, want, text)
		}
	}
}

type configuredQueries struct{ queries.Service }

func (configuredQueries) IsConfigured(string) bool { return true }

func TestHelpAndWhoamiDoNotReferToDeactivatedOperator(t *testing.T) {
	tools := Tools{Targets: ShopTargets, Operator: "U0LEE"}
	for _, line := range []string{"help", "whoami"} {
		for _, hasLeft := range []bool{false, true} {
			asker := Ana
			asker.IsDeactivated = func(string) bool { return hasLeft }

			text := Ask(t, tools, asker, line).FormatText()
			if strings.Contains(text, "U0LEE") == hasLeft || strings.Contains(text, "set operator:") != hasLeft {
				t.Errorf("%s: got\n%s\nwant the operator's name only if active, and otherwise the setting", line, text)
			}
		}
	}
}
