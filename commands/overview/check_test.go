package overview_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/status/redis"
)

func TestCheckAnswersMatchGoldenFiles(t *testing.T) {
	all := AllCommands(CheckTools(t).Subjects().Overview)
	ExpectGolden(t, "check_all.golden", WithoutReadTime(AskAsText(t, all, "check")))
	ExpectGolden(t, "check_neglected.golden", WithoutReadTime(AskAsText(t, all, "check orders")))
	ExpectGolden(t, "check_ready.golden", WithoutReadTime(AskAsText(t, all, "check reporting")))
	ExpectGolden(t, "check_down.golden", WithoutReadTime(AskAsText(t, all, "check archive")))
}

// The button of a check runs the command that the fix names.
func TestCheckButtonsRunTheCommandsOfTheFixes(t *testing.T) {
	tools := CheckTools(t)
	tools.BackupReader = &FakeBackupStore{}
	var buttons []string
	for _, part := range Ask(t, tools, Ana, "check orders").Parts {
		for _, b := range part.Section.Buttons {
			line := "/db " + command.FormatCall(b.Call)
			buttons = append(buttons, line)
			if !slices.Contains(answer.FormatTexts(part.Section.Lines), line) {
				t.Errorf("%s: want %q among the lines, got %v", part.Section.Title, line, part.Section.Lines)
			}
		}
	}
	slices.Sort(buttons)
	if want := []string{"/db backup now orders", "/db setup orders"}; !slices.Equal(buttons, want) {
		t.Errorf("buttons = %q, want %q", buttons, want)
	}
}

// A check that could not run does not count as passed.
func TestCheckIsUnknownInsteadOfOKIfOneFindingIsUnknown(t *testing.T) {
	tools := CheckTools(t)
	tools.Databases["reporting"].SecretFindings[0].Severity = ops.Unknown
	if text := AskAsText(t, AllCommands(tools), "check reporting"); !strings.Contains(text, "reporting, staging: unknown") || !strings.Contains(text, "36 of 37 checks passed: unknown") {
		t.Errorf("got %s\nwant severity unknown and one check less", text)
	}
}

func TestCheckReportsMissingBackupsAndSchedules(t *testing.T) {
	for what, tt := range map[string]struct {
		modify   func(*FakeBackupStore, *Tools)
		wantText string
	}{
		"well":          {func(*FakeBackupStore, *Tools) {}, "Backup schedule: OK, the next one is due in 18 h\n"},
		"none":          {func(f *FakeBackupStore, _ *Tools) { f.Contents.Backups = nil }, "Backups: critical, there is no verified backup"},
		"one missing":   {func(f *FakeBackupStore, _ *Tools) { f.Contents.Backups = f.Contents.Backups[1:] }, "Backup schedule: critical, the backup that was due 6 h ago is missing"},
		"by hand alone": {func(_ *FakeBackupStore, tools *Tools) { tools.Databases["reporting"].Backups.Schedule = "" }, "Backup schedule: warning, none"},
		"unread": {func(f *FakeBackupStore, _ *Tools) {
			f.Err = &ops.Error{Message: "The store does not answer.", Hint: "Is it up?"}
		}, "Backups: unknown, The store does not answer"},
		"nothing written": {func(_ *FakeBackupStore, tools *Tools) { tools.Databases = nil }, "Backups: unknown, not configured in dbbot"},
	} {
		tools := CheckTools(t)
		store := &FakeBackupStore{Contents: NightlyBackups()}
		tt.modify(store, &tools)
		tools.BackupReader = store
		if text := AskAsText(t, AllCommands(tools), "check reporting"); !strings.Contains(text, tt.wantText) {
			t.Errorf("%s: got %s\nwant %q", what, text, tt.wantText)
		}
	}
	tools := CheckTools(t)
	tools.Requests = nil
	if text := AskAsText(t, AllCommands(tools), "check reporting"); !strings.Contains(text, "Backup schedule: critical, 0 3 * * *, but it does not run") {
		t.Errorf("without stored requests: got %s\nwant a schedule that does not run", text)
	}
}

// The Redis that all databases share has its own line, and its problems count.
func TestCheckCountsSharedRedisAsSeparateItem(t *testing.T) {
	tools := CheckTools(t)
	tools.Targets, tools.Databases = []ops.Target{Reporting, Orders}, DatabasesWithBackups("orders", "reporting")
	tools.ReadReadiness = FakeReadiness{
		"orders": GoodReadiness(Orders), "reporting": GoodReadiness(Reporting),
	}.Readiness
	for severity, want := range map[ops.Severity]string{ops.OK: "All checks passed: OK", ops.Critical: "None is required on Redis: critical"} {
		tools.RedisReader = FakeRedisReport{Findings: []ops.Finding{{Topic: redis.PasswordTopic, Severity: severity, Summary: "none is required"}}}
		if text := AskAsText(t, AllCommands(tools), "check"); !strings.Contains(text, want) || !strings.Contains(text, "\nRedis: "+severity.String()) {
			t.Errorf("%s: got %s\nwant %q and a line for Redis", severity, text, want)
		}
	}
}

// A check warns of pending migrations that open tables, before somebody plans them.
func TestCheckWarnsOfPendingMigrationThatWidensAccess(t *testing.T) {
	const title = "Access after migrations: "
	for sql, want := range map[string]string{
		"ALTER TABLE orders DISABLE ROW LEVEL SECURITY;":                                               "critical, web can now read all rows of orders",
		"ALTER TABLE orders DISABLE ROW LEVEL SECURITY; ALTER TABLE orders ENABLE ROW LEVEL SECURITY;": "",
		"ALTER TABLE orders ADD note text;":                                                            "",
	} {
		s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{"0003_total.up.sql": "SELECT 1;", "0004_rows.up.sql": sql})
		table := s.Facts.Tables["public.orders"]
		table.Access = schema.Access{Owner: "owner", HasRowSecurity: true, Grants: []schema.Grant{{Role: "web", Right: "SELECT"}}}
		s.Facts.Role, s.Facts.Tables["public.orders"] = "owner", table
		tools := CheckTools(t)
		tools.Migrator = s.FakeMigrator
		tools.Databases["orders"] = s.Tools.Databases["orders"]
		text := AskAsText(t, AllCommands(tools), "check orders")
		if !strings.Contains(text, title+want) && want != "" || want == "" && strings.Contains(text, title) {
			t.Errorf("%s: got %s\nwant finding %q", sql, text, want)
		}
		s.FactsErr = &ops.Error{Message: "The database does not answer."}
		if text := AskAsText(t, AllCommands(tools), "check orders"); !strings.Contains(text, title+"unknown, The database does not answer") {
			t.Errorf("%s without facts: got %s\nwant an unknown finding", sql, text)
		}
	}
}

func TestCheckWarnsOfPendingAndUnknownMigrationsAndFailsUnrunnableOnes(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"OK: matches the files":                                  {"3_at.up.sql": ""},
		"warning: 2 migrations pending":                          {"3_at.up.sql": "", "4_a.up.sql": "SELECT 4;", "5_b.up.sql": "SELECT 5;"},
		"critical: 2 migrations pending, and cannot run: 5_dump": {"3_at.up.sql": "", "4_a.up.sql": "SELECT 4;", "5_dump.up.sql": "\\connect shop"},
		"warning: the database has 3, which the folder lacks":    {"4_a.up.sql": "SELECT 4;"},
	} {
		s := NewMigrationFixture(t, planner.GolangMigrate, files)
		found := s.Tools.Subjects().Overview.MigrationFindings(t.Context(), Orders)
		if got := found[0].Severity.String() + ": " + found[0].Summary; len(found) != 1 || got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestChecklistOfSeveralDatabasesHasEachItemOnce(t *testing.T) {
	tools := CheckTools(t)
	tools.Targets, tools.Databases = []ops.Target{Orders, Reporting}, nil
	neglected := BadReadiness(Orders)
	other := neglected
	other.Target = Reporting
	tools.ReadReadiness = FakeReadiness{"orders": neglected, "reporting": other}.Readiness

	first := Ask(t, tools, Ana, "check").FirstAnswer()
	text := first.FormatText()
	for _, item := range []string{"Row security", "Version", "Other problems", "Not checked: sequences", "Not checked: backups"} {
		if strings.Count(text, item) > 1 {
			t.Errorf("got %s\nwant %q at most once", text, item)
		}
	}
	if !strings.HasSuffix(first.Title, " on orders and reporting") || len(first.Parts) != 6 {
		t.Errorf("got %s\nwant both names in the title, three items, the other topics, the counts and the gaps", text)
	}
}
