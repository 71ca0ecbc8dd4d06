package policy_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

// Until the policy names the kind of a statement, nobody runs it in production, and elsewhere only with another person's approval.
func TestAllowedStatementKindsFollowPolicyAndEnvironment(t *testing.T) {
	t.Parallel()
	production, staging := ops.Target{Database: "orders", Environment: "production"}, ops.Target{Database: "orders_next", Environment: "staging"}
	for _, tt := range []struct {
		run    string
		on     ops.Target
		may    string
		values bool
	}{
		{"", production, "", false},
		{"", staging, "", false},
		{"change: {allow: [everyone], approve: {by: [leads], count: 1}}", production, "", false},
		{"change: {allow: [everyone], approve: {by: [leads], count: 1}}", staging, "rows upkeep rights schema", false},
		{"change: {allow: [everyone], approve: {by: [leads], count: 1, alone: true}}", staging, "", false},
		{"change: {allow: [everyone], approve: {by: [leads], count: 1}}, run: off", staging, "", false},
		{"run: off", production, "", false},
		{"run: off", staging, "", false},
		{"run: rows", production, "rows", false},
		{"run: [upkeep, rights]", staging, "upkeep rights", false},
		{"run: [rows, values]", production, "rows", true},
	} {
		p := parsePolicy(t, `policy: [{environments: ["*"], `+tt.run+`}]`)
		var may []string
		for _, kind := range []string{"rows", "upkeep", "rights", "schema"} {
			if p.CheckStatementKind(kind, ops.RiskChange, tt.on) == nil {
				may = append(may, kind)
			}
		}
		if got := strings.Join(may, " "); got != tt.may || p.ShowsRowKeys(tt.on) != tt.values {
			t.Errorf("%q on %s lets people run %q, values: %v; want %q, %v",
				tt.run, tt.on.Environment, got, p.ShowsRowKeys(tt.on), tt.may, tt.values)
		}
	}
}
