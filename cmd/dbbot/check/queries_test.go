package check

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestCheckWarnsIfQueriesLackTheAuditLog(t *testing.T) {
	t.Parallel()
	_, address := clustertest.NewRole(t, clustertest.NewDatabase(t), "query", "")
	d := config.Database{Name: "orders", Environment: "production", QueryURL: ops.Secret(address)}

	everyone := policy.Rule{Allow: []string{policy.Everyone}}
	onlyQueries := map[ops.Risk]policy.Rule{policy.QueryRows: everyone}
	alsoChanges := map[ops.Risk]policy.Rule{policy.QueryRows: everyone, ops.RiskOperate: everyone}

	for name, tt := range map[string]struct {
		rules    map[ops.Risk]policy.Rule
		auditKey string
		wantFix  string // empty if there must be no warning
	}{
		"no change is allowed": {rules: onlyQueries, auditKey: "key", wantFix: "must add a policy"},
		"the key is missing":   {rules: alsoChanges, wantFix: "DBBOT_AUDIT_KEY"},
		"nothing is missing":   {rules: alsoChanges, auditKey: "key"},
		"nobody may query":     {},
	} {
		ic := installationChecker{config.Config{
			Databases: []config.Database{d},
			Policy:    []policy.Entry{{Environments: []string{"*"}, Rules: tt.rules}},
			Audit:     config.Audit{Key: ops.Secret(tt.auditKey)},
		}}

		check := func(ctx context.Context, report checkReport) { ic.checkQueryRole(ctx, report, d) }
		got := formatFindings(collectFindings(t, check))

		_, warning, hasWarning := strings.Cut(got, "warning: queries are off")
		if hasWarning != (tt.wantFix != "") || !strings.Contains(warning, tt.wantFix) {
			t.Errorf("%s: got %s, want the fix %q", name, got, tt.wantFix)
		}
	}
}

func TestCheckNamesEachGrantOnHiddenColumn(t *testing.T) {
	t.Parallel()
	database := clustertest.NewDatabase(t)
	role, address := clustertest.NewRole(t, database, "query", "CREATEDB")
	clustertest.Exec(t, database,
		"CREATE TABLE verification (id text, identifier text, value text, expires_at timestamp)",
		"CREATE TABLE django_session (session_key text, session_data text, expire_date timestamp)",
		"GRANT SELECT (id, identifier, value) ON verification TO "+role,
		"GRANT SELECT (session_key, session_data) ON django_session TO "+role)
	d := config.Database{Name: "orders", Environment: "production", QueryURL: ops.Secret(address)}
	ic := installationChecker{config.Config{Databases: []config.Database{d}}}

	check := func(ctx context.Context, report checkReport) { ic.checkQueryRole(ctx, report, d) }
	got := formatFindings(collectFindings(t, check))

	for _, want := range []string{
		"django_session.session_key", "django_session.session_data", "verification.identifier", "verification.value",
		"/db columns grant orders", "has more rights than queries need",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
