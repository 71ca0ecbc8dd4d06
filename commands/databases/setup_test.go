package databases_test

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

type fakeSetup postgres.SetupReport

func (f fakeSetup) CheckSetup(context.Context, string, []postgres.Duty) postgres.SetupReport {
	return postgres.SetupReport(f)
}

func newFakeSetup(m postgres.MissingSetup) fakeSetup {
	s := fakeSetup{Missing: postgres.Reading[postgres.MissingSetup]{Value: m}}
	s.At = Noon
	return s
}

func TestSetupNamesChangeOfSharedAddressOnce(t *testing.T) {
	found := newFakeSetup(postgres.MissingSetup{Database: "orders", Accounts: []postgres.DutyAccount{
		{Duty: "read", Role: "dbbot", ConfiguredRole: "app"}, {Duty: "cancel", Role: "dbbot", ConfiguredRole: "app"},
	}})
	tools := Tools{Targets: []ops.Target{Orders}}
	tools.CheckSetup = found.CheckSetup

	short, _, _ := strings.Cut(AskAsText(t, AllCommands(tools), "setup orders"), "Setup of")
	if strings.Count(short, "Write dbbot into url") != 1 {
		t.Errorf("want the step once, got:\n%s", short)
	}
}

func TestSetupAnswersMatchGoldenFiles(t *testing.T) {
	tools := Tools{Targets: []ops.Target{Orders}, Databases: map[string]command.Database{"orders": {Duties: []postgres.Duty{{Name: "read", Role: `watch"er`}}}}}
	complete := []postgres.DutyAccount{{Duty: "read", Role: "dbbot", ConfiguredRole: "dbbot"}, {Duty: "backup", Role: "keeper", ConfiguredRole: "keeper"}}
	for file, found := range map[string]fakeSetup{
		"setup_complete.golden": newFakeSetup(postgres.MissingSetup{Database: "orders", Accounts: complete}),
		"setup_missing.golden": newFakeSetup(postgres.MissingSetup{
			Database: "orders", OpenSchemas: postgres.NameList{Count: 1, First: []string{"public"}},
			Steps:         []postgres.SetupStep{{Duty: "read", SQL: "CREATE ROLE dbbot LOGIN"}, {Duty: "read", SQL: "GRANT pg_monitor TO dbbot"}, {Duty: "backup", SQL: "CREATE ROLE dbbot_backup LOGIN"}},
			OptionalSteps: []postgres.SetupStep{{Duty: "read", SQL: "GRANT SELECT ON pg_file_settings TO dbbot", Reveals: "what is in the configuration files"}},
			Accounts: []postgres.DutyAccount{
				{Duty: "read", Role: "dbbot", ConfiguredRole: "postgres", IsNew: true}, {Duty: "migrate", Role: "shop", ConfiguredRole: "shop"}, {Duty: "backup", Role: "dbbot_backup", IsNew: true},
			},
		}),
		"setup_managed.golden": newFakeSetup(postgres.MissingSetup{
			Database: "orders", Admin: "neondb_owner",
			Steps: []postgres.SetupStep{
				{Duty: "restore", SQL: "GRANT app TO neondb_owner"},
				{Duty: "backup", SQL: "GRANT app TO neondb_owner"},
				{Duty: "read", SQL: "CREATE EXTENSION pg_stat_statements", NeedsSuperuser: true},
				{Duty: "backup", SQL: "ALTER ROLE neondb_owner BYPASSRLS", NeedsSuperuser: true},
				{Duty: "restore", SQL: "ALTER ROLE neondb_owner BYPASSRLS", NeedsSuperuser: true},
			},
			Accounts: []postgres.DutyAccount{
				{Duty: "read", Role: "dbbot", ConfiguredRole: "dbbot"}, {Duty: "backup", Role: "neondb_owner", ConfiguredRole: "keeper"}, {Duty: "restore", Role: "neondb_owner", ConfiguredRole: "neondb_owner"},
			},
		}),
		"setup_unused.golden": newFakeSetup(postgres.MissingSetup{Database: "orders", Accounts: []postgres.DutyAccount{{Duty: "read", Role: "dbbot", ConfiguredRole: "postgres"}}}),
		"setup_replica.golden": {
			ReportHeader: postgres.ReportHeader{At: Noon, Server: postgres.Reading[postgres.Server]{Value: postgres.Server{Replica: true}}},
			Missing:      postgres.Reading[postgres.MissingSetup]{Value: postgres.MissingSetup{Database: "orders", Accounts: complete, Steps: []postgres.SetupStep{{Duty: "read", SQL: "GRANT pg_monitor TO dbbot"}}}},
		},
		"setup_down.golden": {ReportHeader: postgres.ReportHeader{At: Noon, Down: &ops.Error{Message: "orders does not let watch\"er in.", Hint: "Check the password in url."}}},
	} {
		tools.CheckSetup = found.CheckSetup
		ExpectGolden(t, file, WithoutReadTime(AskAsText(t, AllCommands(tools), "setup orders")))
	}
}

// No managed service lets its customers grant access to its files.
func TestSetupOmitsFileGrantsOnManagedService(t *testing.T) {
	found := newFakeSetup(postgres.MissingSetup{OptionalSteps: []postgres.SetupStep{{Duty: "read", SQL: "GRANT SELECT ON pg_file_settings TO dbbot"}}})
	for host, offers := range map[postgres.Provider]bool{"": true, "Azure": false} {
		found.Server.Value.Provider = host
		tools := Tools{Targets: []ops.Target{Orders}}
		tools.CheckSetup = found.CheckSetup
		if text := AskAsText(t, AllCommands(tools), "setup orders"); strings.Contains(text, "pg_file_settings") != offers {
			t.Errorf("on %q: got %s\nwant a grant on pg_file_settings: %v", host, text, offers)
		}
	}
}

// An external name cannot end the string or the block that contains it.
func TestSetupScriptQuotesNames(t *testing.T) {
	script := postgres.MissingSetup{Database: `a"b`, NewOwner: `x'; $do$ \`, Schemas: []string{"it's"}}.Script()
	for _, want := range []string{`\connect "a""b"`, `E'x''; $do$ \\'`, `'it''s'`, "DO $doo$", "END $doo$;"} {
		if !strings.Contains(script, want) {
			t.Errorf("want %s, got\n%s", want, script)
		}
	}
}
