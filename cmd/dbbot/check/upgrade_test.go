package check

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const upToDateFile = `
databases:
  - name: orders
    environment: production
    url: postgres://reader@127.0.0.1/shop
    migrate_url: postgres://owner@127.0.0.1/shop
    query_url: postgres://query@127.0.0.1/shop
    health: [http://127.0.0.1/up]
    migrations: {tool: prisma, dir: m, rehearse: rows}
    backup: {store: "file:///backups", encrypt_to: ["${KEY}"]}
groups: {leads: {users: [U0LEE, U0MAX]}}
policy:
  - environments: ["*"]
    read: {allow: [everyone]}
    operate: {approve: {by: [leads], count: 1}, allow: [everyone]}
    change: {approve: {by: [leads], count: 1}, allow: [everyone]}
    destroy: {approve: {by: [leads], count: 1}, allow: [everyone]}
    run: [rows]
`

// expectStep expects one finding with this text, or none if the text is empty.
func expectStep(t *testing.T, want string, check func(checkReport)) {
	t.Helper()
	findings := collectFindings(t, func(_ context.Context, report checkReport) { check(report) })
	got := formatFindings(findings)
	if len(findings) != min(len(want), 1) || !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCheckNamesOpenStepsOfTheConfiguration(t *testing.T) {
	t.Parallel()
	const approval = "approve: {by: [leads], count: 1}, "
	env := configtest.NewEnvironment(map[string]string{"KEY": newIdentity(t).Recipient().String()})
	for _, test := range []struct{ text, replacement, want string }{
		{"", "", ""},
		{"rehearse: rows", "rehearse: true", "note: migrations are rehearsed only on empty tables"},
		{", rehearse: rows", "", "note: migrations are rehearsed only on empty tables"},
		{"rehearse: rows", "rehearse: false", ""},
		{"health: [http://127.0.0.1/up]", "", "note: health is not set"},
		{"run: [rows]", "", "note: /db run is off"},
		{"run: [rows]", "run: off", ""},
		{"environment: production", "environment: prod-eu", "note: dbbot does not know the environment prod-eu"},
		{"environment: production", "environment: staging-eu", ""},
		{"change: {" + approval, "change: {", "note: without an approval"},
		{"change: {", "change: {require_backup: 24h, ", "warning: require_backup"},
		{"operate: {" + approval, "operate: {", "note: a restore into"},
		{"operate: {" + approval, "restore_into: operate\n    operate: {", ""},
	} {
		file := configtest.WriteFile(t, strings.Replace(upToDateFile, test.text, test.replacement, 1))
		cfg, err := config.Load(file, env, config.Need{})
		testkit.FailOnError(t, err)

		expectStep(t, test.want, func(report checkReport) {
			installationChecker{cfg}.checkRecommendedSettings(report, cfg.Databases[0])
			installationChecker{cfg}.checkPolicySteps(report, cfg.Databases[0])
		})
	}
}

func TestCheckNamesEveryConnectionLimitOfQueryRole(t *testing.T) {
	t.Parallel()
	database := clustertest.NewDatabase(t)

	for limit, wantsStep := range map[string]bool{"-1": false, "2": true, "3": true, "50": true} {
		_, address := clustertest.NewRole(t, database, "query", "CONNECTION LIMIT "+limit)
		d := config.Database{Name: "orders", QueryURL: ops.Secret(address)}
		ic := installationChecker{config.Config{Databases: []config.Database{d}}}

		check := func(ctx context.Context, report checkReport) { ic.checkQueryRole(ctx, report, d) }
		got := formatFindings(collectFindings(t, check))

		if strings.Contains(got, "CONNECTION LIMIT -1;") != wantsStep {
			t.Errorf("limit %s: got %s, want the step: %t", limit, got, wantsStep)
		}
	}
}

func TestCheckNamesWhatAnOlderVersionLeftOnTheServer(t *testing.T) {
	t.Parallel()
	database := clustertest.NewDatabase(t)
	role := "query_" + strings.ToLower(rand.Text())
	d := config.Database{Name: "orders", QueryURL: ops.Secret(createLoginRole(t, database, role, "CONNECTION LIMIT 1"))}
	ic := installationChecker{config.Config{Databases: []config.Database{d}}}

	findings := collectFindings(t, func(ctx context.Context, report checkReport) { ic.checkQueryRole(ctx, report, d) })
	if got := formatFindings(findings); !strings.Contains(got, role+`" CONNECTION LIMIT -1;`) {
		t.Errorf("got %s, want the statement that removes the limit", got)
	}
}

func TestCheckWarnsOfVariablesOnlyBeforeTheyFirstApplyToAUsedInstallation(t *testing.T) {
	t.Parallel()
	env := configtest.NewEnvironment(map[string]string{"DBBOT_LEADS": "lee", "DATABASE_URL": "postgres://127.0.0.1/a"})
	cfg, err := config.Load(configtest.WriteFile(t, configtest.SmallFile), env, config.Need{})
	testkit.FailOnError(t, err)

	var facts stateDatabaseFacts
	check := func(report checkReport) { installationChecker{cfg}.checkOlderState(report, facts) }
	expectStep(t, "", check)

	facts.HasAudit = true
	expectStep(t, "DBBOT_LEADS", check)

	record := cfg.ResolvePath(config.VariablesRecordFile)
	testkit.FailOnError(t, os.MkdirAll(filepath.Dir(record), 0o700))
	testkit.FailOnError(t, os.WriteFile(record, nil, 0o600))
	expectStep(t, "", check)
}

func TestCheckNamesBuildsThatWaitLessThanApprovals(t *testing.T) {
	t.Parallel()
	for timeout, want := range map[string]string{"2400": "builds wait only 40 min", "87000": "", `"soon"`: ""} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			const answer = `{"checks": [{"id": "1", "name": "Migrations (dbbot)", "timeout": %s}]}`
			if _, err := fmt.Fprintf(w, answer, timeout); err != nil {
				t.Error(err)
			}
		}))
		t.Cleanup(server.Close)

		project := vercel.New(vercel.Config{APIURL: server.URL, Project: "web", ApprovalTimeout: 24 * time.Hour})
		expectStep(t, want, func(report checkReport) { checkBuildTimeout(t.Context(), report, project, "web") })
	}
}
