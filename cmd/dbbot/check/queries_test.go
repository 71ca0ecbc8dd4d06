package check

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/policy"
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
