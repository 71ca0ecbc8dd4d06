package databases_test

import (
	"regexp"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestSettingsAnswersMatchGoldenFiles(t *testing.T) {
	s := postgres.SettingsReport{ReportHeader: HealthyStatus(Orders).ReportHeader}
	s.Safety.Value = postgres.SafetySettings{SSL: true, Durable: true, PasswordEncryption: "scram-sha-256", HasStatStatements: true}
	s.Archiver.Value = postgres.Archiver{On: true, SinceLastSuccess: 2 * Minutes}
	s.Autovacuum.Value.On = true
	s.Size.Value.Bytes = 9 << 30
	s.Settings.Value = postgres.Settings{
		Hidden: true,
		Settings: []postgres.Setting{
			{Name: "archive_command", Secret: true, DiffersFromDefault: true, Source: "configuration file", File: "postgresql.conf", Line: 12},
			{Name: "log_lock_waits", Value: "on", Default: "off", DiffersFromDefault: true, Source: "configuration file", File: "postgresql.auto.conf", Line: 3},
			{Name: "max_connections", Value: "100", Default: "100", PendingRestart: true},
			{Name: "random_page_cost", Value: "4", Default: "4"},
			{Name: "shared_buffers", Value: "16384", Default: "16384", Unit: "8kB"},
			{Name: "work_mem", Value: "16384", Default: "4096", Unit: "kB", DiffersFromDefault: true, Source: "command line"},
		},
		RoleSettings: []postgres.RoleSetting{
			{Name: "app.jwt_secret", Secret: true, InThisDatabase: true}, {Name: "statement_timeout", Value: "30s", Role: "shop"}, {Name: "work_mem", Value: "1GB", Role: "report", InThisDatabase: true},
		},
	}
	s.Files.Fault = ops.NewError(ops.Words("no permission to read"), ops.SQL(`GRANT SELECT ON pg_file_settings TO "dbbot";`), nil)
	other := s
	other.ReportHeader = HealthyStatus(Reporting).ReportHeader
	tools := Tools{Targets: ThreeTargets}
	tools.ReadSettings = fakeReports{settings: map[string]postgres.SettingsReport{
		"orders": s, "reporting": other, "archive": {ReportHeader: DownStatus(Archive).ReportHeader},
	}}.Settings
	all := regexp.MustCompile(`Read .*`).ReplaceAllString(Ask(t, tools, Lee, "settings").FormatShortAndDetails(), "Read.")
	ExpectGolden(t, "settings.golden", all+"\n")
	ExpectGolden(t, "settings_orders.golden", Ask(t, tools, Lee, "settings orders").FormatShortAndDetails()+"\n")
	if text := Ask(t, tools, Lee, "settings archive").FormatText(); !strings.Contains(text, "archive has no free connections.") {
		t.Errorf("got %s\nwant the error of archive", text)
	}
}
