package check

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestCheckReportsWhetherStateTablesCanBeCreated(t *testing.T) {
	t.Parallel()
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE ROLE owner LOGIN PASSWORD 'x'", "CREATE ROLE reader LOGIN PASSWORD 'x'",
		"CREATE DATABASE fresh OWNER owner", "CREATE DATABASE used OWNER owner")
	clustertest.Exec(t, server.URLWithLogin("owner", "x", "used"), "CREATE SCHEMA dbbot")
	for _, tt := range []struct {
		role, database string
		severity       ops.Severity
		wantText       string
	}{
		{"owner", "fresh", ops.OK, "when it first starts"},
		{"owner", "used", ops.OK, "tables exist"},
		{"reader", "fresh", ops.Critical, "cannot create"},
		{"reader", "used", ops.Critical, "cannot create"},
	} {
		findings := collectFindings(t, installationChecker{config.Config{State: config.Server{URL: ops.Secret(server.URLWithLogin(tt.role, "x", tt.database))}}}.checkStateDatabase)
		last := findings[len(findings)-1]
		if last.Severity != tt.severity || !strings.Contains(last.Summary, tt.wantText) {
			t.Errorf("%s in %s: findings = %+v, want %v and %q", tt.role, tt.database, findings, tt.severity, tt.wantText)
		}
		if tt.severity == ops.Critical && !strings.Contains(last.Fix.Verbatim(), `GRANT CREATE ON DATABASE "`+tt.database+`" TO "reader"`) {
			t.Errorf("fix = %s, want GRANT CREATE", last.Fix.Verbatim())
		}
	}
	for _, h := range []stateDatabaseFacts{{IsPooled: true, CanCreateTables: true}, {IsReplica: true, CanCreateTables: true}} {
		if findings := collectFindings(t, func(_ context.Context, report checkReport) { h.addFindings(report) }); findings[0].Severity != ops.Critical || findings[0].Fix.Verbatim() == "" {
			t.Errorf("%+v: findings = %+v, want a critical one with a fix", h, findings)
		}
	}
}

// `dbbot check` finds a wrong key before dbbot starts, and recommends a separate role for dbbot's own tables.
func TestCheckReportsSharedStateRoleAndWrongAuditKey(t *testing.T) {
	t.Parallel()
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE ROLE reader LOGIN PASSWORD 'x'", "CREATE DATABASE kept OWNER reader")
	url := ops.Secret(server.URLWithLogin("reader", "x", "kept"))
	c := config.Config{State: config.Server{URL: url}, Audit: config.Audit{Key: "8f3c1 a key of this test alone, of 32 letters"}, Databases: []config.Database{{Name: "shop", URL: url}}}
	key, err := audit.NewKey(c.Audit.Key)
	if err != nil {
		t.Fatal(err)
	}
	recordStart := func() {
		t.Helper()
		store, err := state.OpenForCommand(t.Context(), c, key)
		if err == nil {
			defer store.Close()
			err = store.RecordAuditEntry(t.Context(), audit.Entry{Event: audit.ProcessStarted})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	recordStart()
	all := collectFindings(t, installationChecker{c}.checkStateDatabase)
	last := all[len(all)-1]
	if last.Severity != ops.Warning || !strings.Contains(last.Summary, "url of shop") {
		t.Fatalf("findings = %+v, want a warning about the shared role", all)
	}
	sql, _, _ := strings.Cut(strings.TrimPrefix(last.Fix.Verbatim(), "Use the role dbbot_state in state.url. To create it, run there as a superuser: "), `\password`)
	clustertest.Exec(t, server.URL("kept"), sql, "ALTER ROLE dbbot_state PASSWORD 'x'")
	c.State.URL = ops.Secret(server.URLWithLogin("dbbot_state", "x", "kept"))
	recordStart()
	if text := formatFindings(collectFindings(t, installationChecker{c}.checkStateDatabase)); strings.Contains(text, "too") {
		t.Errorf("want no warning for a separate role, got:\n%s", text)
	}
	c.Audit.Key = "9d2e7 another key of this test, of 32 letters"
	if text := formatFindings(collectFindings(t, installationChecker{c}.checkStateDatabase)); !strings.Contains(text, "critical: The audit log was signed with another key") {
		t.Errorf("want a critical finding about the key, got:\n%s", text)
	}
}

// Without a policy, nothing runs on a schedule, so `dbbot check` must say that there will be no backups.
func TestCheckReportsBackupScheduleWithoutPolicy(t *testing.T) {
	t.Parallel()
	c := config.Config{Databases: []config.Database{{Name: "orders", Backup: &config.Backup{Schedule: "0 3 * * *"}}}}
	if f := collectFindings(t, installationChecker{c}.checkChangeAndAuditSettings)[0]; f.Severity != ops.Critical || !strings.Contains(f.Summary, "Scheduled backups do not run") || f.Fix.Verbatim() == "" {
		t.Errorf("finding = %+v, want a critical one about scheduled backups, with a fix", f)
	}
	c.Databases[0].Backup.Schedule = ""
	if f := collectFindings(t, installationChecker{c}.checkChangeAndAuditSettings)[0]; f.Severity == ops.Critical {
		t.Errorf("finding without a schedule = %+v, want no critical one", f)
	}
}

// `dbbot check` finds alarms and checkpoints without a channel.
func TestCheckReportsMissingAlarmChannelAndCheckpointFolder(t *testing.T) {
	t.Parallel()
	c := config.Config{
		Policy: []policy.Entry{{Environments: []string{"*"}, Rules: map[ops.Risk]policy.Rule{ops.RiskChange: {Allow: []string{policy.Everyone}}}}},
		Audit:  config.Audit{Key: "x", File: filepath.Join(t.TempDir(), "nowhere", "checkpoints")}, Databases: []config.Database{{Name: "orders"}, {Name: "users", Channel: "C0USERS"}},
	}
	text := formatFindings(collectFindings(t, installationChecker{c}.checkChangeAndAuditSettings))
	for _, want := range []string{"warning: no channel gets alarms and failed backups of orders →", "critical: the folder "} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in:\n%s", want, text)
		}
	}
	c.Slack.Channel, c.Audit.File = "C0OPS", filepath.Join(t.TempDir(), "checkpoints")
	if text := formatFindings(collectFindings(t, installationChecker{c}.checkChangeAndAuditSettings)); strings.Contains(text, "warning") || strings.Contains(text, "critical") {
		t.Errorf("want no problems, got:\n%s", text)
	}
}
