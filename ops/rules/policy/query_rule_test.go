package policy

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestQueryRuleIsOffByDefaultAndAllowsNoChanges(t *testing.T) {
	everyone := Rule{Allow: []string{Everyone}}
	p := Policy{Entries: []Entry{
		{Environments: []string{"staging"}, Rules: map[ops.Risk]Rule{ops.RiskRead: everyone, QueryRows: everyone}},
		{Environments: []string{AnyEnvironment}, Rules: map[ops.Risk]Rule{ops.RiskRead: everyone}},
	}}
	if faults := p.Validate(); len(faults) > 0 || p.AllowsChanges() {
		t.Errorf("faults = %v, allows changes = %v; want neither", faults, p.AllowsChanges())
	}

	person := ops.Person{ID: ops.PersonID{Team: "T1", User: "U1"}, AccountKind: ops.FullMember}
	for environment, want := range map[string]bool{"staging": true, "production": false} {
		target := ops.Target{Database: "orders", Environment: environment}
		if got := p.Decide(person, "T1", nil, QueryRows, target); got.Allowed != want {
			t.Errorf("%s: decision = %+v, want allowed = %v", environment, got, want)
		}
	}
}

func TestQueryRuleCannotRequireApprovalsOrHaveClosedHours(t *testing.T) {
	rule := Rule{
		Allow: []string{Everyone}, Approve: &RequiredApprovals{By: []string{Everyone}, Count: 1},
		Windows: &ClosedHours{Closed: []string{"Sat"}},
	}
	p := Policy{Entries: []Entry{{Environments: []string{AnyEnvironment}, Rules: map[ops.Risk]Rule{QueryRows: rule}}}}
	if faults := p.Validate(); len(faults) != 2 {
		t.Errorf("faults = %v, want one for approve and one for windows", faults)
	}
}

func TestExportsNeedTheirOwnRule(t *testing.T) {
	everyone := Rule{Allow: []string{Everyone}}
	p := Policy{Entries: []Entry{
		{Environments: []string{"staging"}, Rules: map[ops.Risk]Rule{QueryRows: everyone, ExportRows: everyone}},
		{Environments: []string{AnyEnvironment}, Rules: map[ops.Risk]Rule{QueryRows: everyone}},
	}}
	if faults := p.Validate(); len(faults) > 0 || p.AllowsChanges() {
		t.Errorf("faults = %v, allows changes = %v; want neither", faults, p.AllowsChanges())
	}

	person := ops.Person{ID: ops.PersonID{Team: "T1", User: "U1"}, AccountKind: ops.FullMember}
	for environment, want := range map[string]bool{"staging": true, "production": false} {
		target := ops.Target{Database: "orders", Environment: environment}
		if got := p.Decide(person, "T1", nil, ExportRows, target); got.Allowed != want {
			t.Errorf("%s: decision = %+v, want allowed = %v", environment, got, want)
		}
	}
}
