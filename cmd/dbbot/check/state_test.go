package check

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/policy"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestCheckLooksAtTheStateDatabase(t *testing.T) {
	t.Parallel()
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE ROLE owner LOGIN PASSWORD 'x'", "CREATE ROLE reader LOGIN PASSWORD 'x'",
		"CREATE DATABASE fresh OWNER owner", "CREATE DATABASE used OWNER owner")
	clustertest.Exec(t, server.URLWithLogin("owner", "x", "used"), "CREATE SCHEMA dbbot")
	for _, tt := range []struct {
		role, database string
		grade          ops.Severity
		says           string
	}{
		{"owner", "fresh", ops.OK, "when it first starts"},
		{"owner", "used", ops.OK, "tables exist"},
		{"reader", "fresh", ops.Critical, "cannot create"},
		{"reader", "used", ops.Critical, "cannot create"},
	} {
		found := found(t, installationChecker{config.Config{MinServerTimeout: programtest.ServerTimeout, State: config.Server{URL: ops.Secret(server.URLWithLogin(tt.role, "x", tt.database))}}}.checkStateDatabase)
		last := found[len(found)-1]
		if last.Severity != tt.grade || !strings.Contains(last.Summary, tt.says) {
			t.Errorf("%s in %s: %+v", tt.role, tt.database, found)
		}
		if tt.grade == ops.Critical && !strings.Contains(last.Fix, `GRANT CREATE ON DATABASE "`+tt.database+`" TO "reader"`) {
			t.Errorf("no way out: %s", last.Fix)
		}
	}
	for _, h := range []stateDatabaseFacts{{IsPooled: true, CanCreateTables: true}, {IsReplica: true, CanCreateTables: true}} {
		if found := found(t, func(_ context.Context, on checkReport) { h.addFindings(on) }); found[0].Severity != ops.Critical || found[0].Fix == "" {
			t.Errorf("%+v: %+v", h, found)
		}
	}
}

// `dbbot check` finds a wrong key before dbbot starts, and recommends a separate role for dbbot's own tables.
func TestCheckOpensTheTablesWithTheKey(t *testing.T) {
	t.Parallel()
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE ROLE reader LOGIN PASSWORD 'x'", "CREATE DATABASE kept OWNER reader")
	url := ops.Secret(server.URLWithLogin("reader", "x", "kept"))
	c := config.Config{MinServerTimeout: programtest.ServerTimeout, State: config.Server{URL: url}, Audit: config.Audit{Key: "8f3c1 a key of this test alone, of 32 letters"}, Databases: []config.Database{{Name: "shop", URL: url}}}
	key, err := audit.NewKey(c.Audit.Key)
	if err != nil {
		t.Fatal(err)
	}
	note := func() {
		t.Helper()
		kept, err := state.OpenForCommand(t.Context(), c, key)
		if err == nil {
			defer kept.Close()
			err = kept.RecordAuditEntry(t.Context(), audit.Entry{Event: audit.ProcessStarted})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	note()
	all := found(t, installationChecker{c}.checkStateDatabase)
	last := all[len(all)-1]
	if last.Severity != ops.Warning || !strings.Contains(last.Summary, "url of shop") {
		t.Fatalf("%+v", all)
	}
	sql, _, _ := strings.Cut(strings.TrimPrefix(last.Fix, "Use the role dbbot_state in state.url. To create it, run there as a superuser: "), `\password`)
	clustertest.Exec(t, server.URL("kept"), sql, "ALTER ROLE dbbot_state PASSWORD 'x'")
	c.State.URL = ops.Secret(server.URLWithLogin("dbbot_state", "x", "kept"))
	note()
	if text := said(found(t, installationChecker{c}.checkStateDatabase)); strings.Contains(text, "too") {
		t.Errorf("it has a role of its own, and check says:\n%s", text)
	}
	c.Audit.Key = "9d2e7 another key of this test, of 32 letters"
	if text := said(found(t, installationChecker{c}.checkStateDatabase)); !strings.Contains(text, "critical: The audit log was signed with another key") {
		t.Errorf("another key:\n%s", text)
	}
}

// Without a policy, nothing runs on a schedule, so `dbbot check` must say that there will be no backups.
func TestCheckSaysThatAScheduleIsNotKept(t *testing.T) {
	t.Parallel()
	c := config.Config{Databases: []config.Database{{Name: "orders", Backup: &config.Backup{Schedule: "0 3 * * *"}}}}
	if f := found(t, installationChecker{c}.checkChangeAndAuditSettings)[0]; f.Severity != ops.Critical || !strings.Contains(f.Summary, "Scheduled backups do not run") || f.Fix == "" {
		t.Errorf("got %+v", f)
	}
	c.Databases[0].Backup.Schedule = ""
	if f := found(t, installationChecker{c}.checkChangeAndAuditSettings)[0]; f.Severity == ops.Critical {
		t.Errorf("without a schedule: %+v", f)
	}
}

// `dbbot check` finds alarms and checkpoints without a channel.
func TestCheckSaysWhatNobodyWouldHear(t *testing.T) {
	t.Parallel()
	c := config.Config{
		Policy: []policy.Entry{{Environments: []string{"*"}, Rules: map[ops.Risk]policy.Rule{ops.RiskChange: {Allow: []string{policy.Everyone}}}}},
		Audit:  config.Audit{Key: "x", File: filepath.Join(t.TempDir(), "nowhere", "checkpoints")}, Databases: []config.Database{{Name: "orders"}, {Name: "users", Channel: "C0USERS"}},
	}
	text := said(found(t, installationChecker{c}.checkChangeAndAuditSettings))
	for _, want := range []string{"warning: no channel gets alarms and failed backups of orders →", "critical: the folder "} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not said in:\n%s", want, text)
		}
	}
	c.Slack.Channel, c.Audit.File = "C0OPS", filepath.Join(t.TempDir(), "checkpoints")
	if text := said(found(t, installationChecker{c}.checkChangeAndAuditSettings)); strings.Contains(text, "warning") || strings.Contains(text, "critical") {
		t.Errorf("all is well, and it says:\n%s", text)
	}
}
