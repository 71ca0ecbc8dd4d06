package policy_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

const team = "T0DEMO"

var (
	orders    = ops.Target{Database: "orders", Environment: "production"}
	reporting = ops.Target{Database: "reporting", Environment: "staging"}
)

// shopPolicy is the policy of a small shop, with one strict entry and one for all other environments.
var shopPolicy = policy.Policy{
	Groups: map[string]policy.Group{
		"engineers": {Usergroups: []string{"S0ENGINEER"}},
		"leads":     {Users: []string{"U0LEE", "U0MIA"}},
	},
	Entries: []policy.Entry{
		{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{
			ops.RiskRead:    {Allow: []string{policy.Everyone}},
			ops.RiskOperate: {Allow: []string{"engineers", "leads"}},
			ops.RiskChange:  {Allow: []string{"engineers"}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Within: time.Hour}},
		}},
		{Environments: []string{policy.AnyEnvironment}, Rules: map[ops.Risk]policy.Rule{
			ops.RiskRead:    {Allow: []string{policy.Everyone}},
			ops.RiskChange:  {Allow: []string{"engineers"}},
			ops.RiskDestroy: {Allow: []string{"engineers"}, Approve: &policy.RequiredApprovals{By: []string{policy.Everyone}, Count: 2}},
		}},
	},
}

var rosters = policy.Rosters{"S0ENGINEER": {Users: []string{"U0ANA", "U0BEN"}}}

func newMember(user string) ops.Person {
	return ops.Person{ID: ops.PersonID{Team: team, User: user}, AccountKind: ops.FullMember}
}

// An entry applies to its environment in any case of letters. If two entries name it, the stricter rules of both count.
func TestPolicyEnvironmentMatchIgnoresCaseAndMergesStrictly(t *testing.T) {
	strict := policy.Entry{Environments: []string{"Production"}, Rules: map[ops.Risk]policy.Rule{
		ops.RiskRead:   {Allow: []string{"leads"}},
		ops.RiskChange: {Allow: []string{"leads"}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 2}, Backup: policy.BeforeMigration},
	}}
	lax := policy.Entry{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{
		ops.RiskRead: {Allow: []string{policy.Everyone}}, ops.RiskChange: {Allow: []string{policy.Everyone}}, ops.RiskDestroy: {Allow: []string{policy.Everyone}},
	}}
	rest := lax
	rest.Environments = []string{policy.AnyEnvironment}
	for name, entries := range map[string][]policy.Entry{"before the rest": {strict, rest}, "first": {strict, lax, rest}, "last": {lax, strict, rest}} {
		p := policy.Policy{Groups: shopPolicy.Groups, Entries: entries}
		for _, risk := range ops.Risks() {
			if p.Decide(newMember("U0ZOE"), team, nil, risk, orders).Allowed {
				t.Errorf("%s: anybody may %s, want only leads", name, risk)
			}
		}
		d := p.Decide(newMember("U0LEE"), team, nil, ops.RiskChange, orders)
		if !d.Allowed || d.RequiredApprovals == nil || d.RequiredApprovals.Count != 2 ||
			p.Rule(ops.RiskChange, orders).Backup != policy.BeforeMigration {
			t.Errorf("%s: %+v, want allowed with 2 approvals and a backup", name, d)
		}
		if found := p.FindUnclearEnvironments([]ops.Target{orders}); len(found) != 1 ||
			!strings.Contains(found[0].Summary, "spells production as Production") {
			t.Errorf("%s: %+v, want one finding about the spelling", name, found)
		}
		if found := p.FindUnclearEnvironments([]ops.Target{reporting}); len(found) != len(entries)-1 ||
			!strings.Contains(found[0].Summary, "no database has this environment") {
			t.Errorf("%s: %+v, want findings about unused environments", name, found)
		}
	}
}

func TestPolicyAllowsOrRefusesByGroupRiskAndEnvironment(t *testing.T) {
	stale := policy.Rosters{"S0ENGINEER": {Users: []string{"U0ANA"}, Stale: true}}
	tests := []struct {
		name       string
		who        string
		in         policy.Rosters
		risk       ops.Risk
		on         ops.Target
		want       bool
		why        string
		wantGroups []string
	}{
		{name: "everyone reads", who: "U0ZOE", in: rosters, risk: ops.RiskRead, on: orders, want: true},
		{name: "everyone reads without rosters", who: "U0ZOE", risk: ops.RiskRead, on: orders, want: true},
		{name: "a group from Slack", who: "U0ANA", in: rosters, risk: ops.RiskOperate, on: orders, want: true},
		{name: "a group from the file", who: "U0LEE", in: rosters, risk: ops.RiskOperate, on: orders, want: true},
		{name: "a group from the file, Slack unreadable", who: "U0LEE", in: stale, risk: ops.RiskOperate, on: orders, want: true},
		{
			name: "not in the groups", who: "U0ZOE", in: rosters, risk: ops.RiskOperate, on: orders, wantGroups: []string{"engineers", "leads"},
			why: "Only engineers or leads can run operations on orders (production). Ask one of them.",
		},
		{
			name: "in the group, by a stale roster", who: "U0ANA", in: stale, risk: ops.RiskChange, on: orders, wantGroups: []string{"engineers"},
			why: "Only engineers can change orders (production). dbbot could not read from Slack whether you are a member. Try again in a minute, or ask one of them.",
		},
		{
			name: "no roster at all", who: "U0ANA", risk: ops.RiskChange, on: orders, wantGroups: []string{"engineers"},
			why: "Only engineers can change orders (production). dbbot could not read from Slack whether you are a member. Try again in a minute, or ask one of them.",
		},
		{
			name: "no rule for the risk, and a later entry does not help", who: "U0ANA", in: rosters, risk: ops.RiskDestroy, on: orders,
			why: `dbbot's policy allows nobody to do things that can lose data on orders (production). Ask dbbot's operator to add a rule for "destroy".`,
		},
		{
			name: "a risk nobody knows", who: "U0ANA", in: rosters, risk: "vandalise", on: orders,
			why: `dbbot's policy allows nobody to do that on orders (production). Ask dbbot's operator to add a rule for "vandalise".`,
		},
		{name: "any other environment", who: "U0ANA", in: rosters, risk: ops.RiskChange, on: reporting, want: true},
		{
			name: "a database without an environment is not any", who: "U0ANA", in: rosters, risk: ops.RiskRead, on: ops.Target{Database: "orders"},
			why: "orders has no environment in dbbot's configuration, so nobody has permissions on it. Ask dbbot's operator.",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got := shopPolicy.Decide(newMember(tt.who), team, tt.in, tt.risk, tt.on)
			if got.Allowed != tt.want || got.Why != tt.why || !slices.Equal(got.AllowedGroups, tt.wantGroups) {
				t.Errorf("got %+v\nwant allowed=%v why=%q ask=%v", got, tt.want, tt.why, tt.wantGroups)
			}
		})
	}
}

// Required approvals that nobody would have to give lead to a refusal. Validate reports them, but a file may reach Decide
// without validation.
func TestPolicyDecideRefusesInvalidApprovalSettings(t *testing.T) {
	tests := []struct {
		name      string
		approvals policy.RequiredApprovals
		want      bool
	}{
		{"one of the leads", policy.RequiredApprovals{By: []string{"leads"}, Count: 1}, true},
		{"groups without count", policy.RequiredApprovals{By: []string{"leads"}}, false},
		{"negative count", policy.RequiredApprovals{By: []string{"leads"}, Count: -1}, false},
		{"count without groups", policy.RequiredApprovals{Count: 1}, false},
		{"negative timeout", policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Within: -time.Second}, false},
	}
	for _, tt := range tests {
		p := shopPolicy
		p.Entries = []policy.Entry{{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{
			ops.RiskChange: {Allow: []string{policy.Everyone}, Approve: &tt.approvals},
		}}}
		got := p.Decide(newMember("U0ANA"), team, rosters, ops.RiskChange, orders)
		if got.Allowed != tt.want || got.Allowed == (got.Why != "") {
			t.Errorf("%s: %+v, want allowed = %v", tt.name, got, tt.want)
		}
	}
}

func TestPolicyDecisionIncludesRequiredApprovals(t *testing.T) {
	got := shopPolicy.Decide(newMember("U0ANA"), team, rosters, ops.RiskChange, orders)
	if got.RequiredApprovals == nil || got.RequiredApprovals.Count != 1 || got.RequiredApprovals.Within != time.Hour ||
		!slices.Equal(got.RequiredApprovals.By, []string{"leads"}) {
		t.Errorf("change on production: approvals %+v, want one lead within an hour", got.RequiredApprovals)
	}
	got = shopPolicy.Decide(newMember("U0ANA"), team, rosters, ops.RiskDestroy, reporting)
	if got.RequiredApprovals == nil || got.RequiredApprovals.Count != 2 || got.RequiredApprovals.Within != 30*time.Minute {
		t.Errorf("destroy on staging: approvals %+v, want 2 within the default time", got.RequiredApprovals)
	}
	if got = shopPolicy.Decide(newMember("U0ANA"), team, rosters, ops.RiskChange, reporting); got.RequiredApprovals != nil {
		t.Errorf("change on staging: approvals %+v, want none", got.RequiredApprovals)
	}
}

func TestPolicyRefusesEnvironmentWithoutEntry(t *testing.T) {
	production := policy.Policy{Groups: shopPolicy.Groups, Entries: shopPolicy.Entries[:1]}
	got := production.Decide(newMember("U0ANA"), team, rosters, ops.RiskRead, reporting)
	want := "dbbot's policy has no entry for the environment of reporting (staging), so nobody has permissions on it. Ask dbbot's operator."
	if got.Allowed || got.Why != want {
		t.Errorf("got %+v, want the refusal %q", got, want)
	}
	if got := (policy.Policy{}).Decide(newMember("U0ANA"), team, rosters, ops.RiskRead, orders); got.Allowed {
		t.Error("an empty policy allows reading, want a refusal")
	}
}

func TestAdmitPersonGivesDistinctReasonPerAccountKind(t *testing.T) {
	reasons := map[string]ops.AccountKind{}
	for _, kind := range []ops.AccountKind{ops.MultiChannelGuest, ops.SingleChannelGuest, ops.BotAccount, ops.DeactivatedAccount, ops.ExternalAccount, ops.UnknownAccount} {
		who := newMember("U0ANA")
		who.AccountKind = kind
		got := policy.AdmitPerson(who, team)
		if got.Allowed || got.Why == "" {
			t.Errorf("%s: %+v, want a refusal with a reason", kind, got)
		}
		if other, same := reasons[got.Why]; same {
			t.Errorf("%s and %s both get %q, want different reasons", kind, other, got.Why)
		}
		reasons[got.Why] = kind
		if decided := shopPolicy.Decide(who, team, rosters, ops.RiskRead, orders); decided.Allowed || decided.Why != got.Why {
			t.Errorf("%s: Decide = %+v, want the refusal of AdmitPerson", kind, decided)
		}
	}
}

// A rule without groups is no rule.
func TestPolicyRuleWithoutGroupsAllowsNobody(t *testing.T) {
	p := policy.Policy{Entries: []policy.Entry{{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{ops.RiskChange: {}}}}}
	none := policy.Policy{Entries: []policy.Entry{{Environments: []string{"production"}}}}
	got, want := p.Decide(newMember("U0ANA"), team, rosters, ops.RiskChange, orders), none.Decide(newMember("U0ANA"),
		team, rosters, ops.RiskChange, orders)
	if got.Allowed || got.Why != want.Why || got.Why == "" {
		t.Errorf("got %q, want %q", got.Why, want.Why)
	}
}

// A full member of another workspace is told that, and not that dbbot could not read Slack's directory.
func TestMemberOfAnotherTeamIsRefusedAsExternal(t *testing.T) {
	external := newMember("U0EVE")
	external.AccountKind = ops.ExternalAccount
	elsewhere := newMember("U0EVE")
	elsewhere.ID.Team = "T0OTHER"
	if got, want := policy.AdmitPerson(elsewhere, team), policy.AdmitPerson(external, team); got.Allowed || got.Why != want.Why {
		t.Errorf("got %q, want %q", got.Why, want.Why)
	}
}

func TestAdmitPersonAcceptsOnlyFullMembersOfTeam(t *testing.T) {
	ana := newMember("U0ANA")
	tests := []struct {
		name string
		who  ops.Person
		team string
		want bool
	}{
		{"a member of our team", ana, team, true},
		{"a member of another team", ops.Person{ID: ops.PersonID{Team: "T0OTHER", User: "U0ANA"}, AccountKind: ops.FullMember}, team, false},
		{"no team configured", ana, "", false},
		{"no team on either side", ops.Person{ID: ops.PersonID{User: "U0ANA"}, AccountKind: ops.FullMember}, "", false},
		{"nobody", ops.Person{ID: ops.PersonID{Team: team}, AccountKind: ops.FullMember}, team, false},
		{"unknown account kind", ops.Person{ID: ana.ID, AccountKind: "owner"}, team, false},
		{"no account kind", ops.Person{ID: ana.ID}, team, false},
	}
	for _, tt := range tests {
		if got := policy.AdmitPerson(tt.who, tt.team); got.Allowed != tt.want || !tt.want && got.Why == "" {
			t.Errorf("%s: %+v, want allowed = %v", tt.name, got, tt.want)
		}
	}
}

// The file can set a higher risk for restoring a backup into a new database, and for no other command.
func TestPolicyCanRaiseButNotLowerRiskOfRestoreInto(t *testing.T) {
	p := policy.Policy{Entries: []policy.Entry{{Environments: []string{"production"}, RestoreInto: ops.RiskDestroy}, {Environments: []string{"*"}}}}
	for _, tt := range []struct {
		command, environment string
		want                 ops.Risk
	}{{"restore into", "production", ops.RiskDestroy}, {"restore into", "staging", ops.RiskOperate}, {"backup now", "production", ops.RiskOperate}} {
		if got := p.CommandRisk(tt.command, ops.RiskOperate, ops.Target{Environment: tt.environment}); got != tt.want {
			t.Errorf("%s in %s: %s, want %s", tt.command, tt.environment, got, tt.want)
		}
	}
	p.Entries[0].RestoreInto = "read"
	if faults := p.Validate(); len(faults) != 1 || faults[0].Path != "policy[0].restore_into" {
		t.Errorf("faults = %v, want one at policy[0].restore_into", faults)
	}
}

// An agent's change always needs another person, however generous the policy is to its owner.
func TestAgentChangeAlwaysNeedsAnotherApprover(t *testing.T) {
	t.Parallel()
	rule := policy.Rule{Allow: []string{"engineers"}}
	for name, tt := range map[string]struct {
		required *policy.RequiredApprovals
		want     policy.RequiredApprovals
	}{
		"nobody has to approve": {nil, policy.RequiredApprovals{By: []string{"engineers"}, Count: 1, Within: 30 * time.Minute}},
		"alone":                 {&policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Alone: true, Within: 1}, policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Within: 1}},
		"break glass": {
			&policy.RequiredApprovals{By: []string{"leads"}, Count: 2, BreakGlass: true, Severe: 3},
			policy.RequiredApprovals{By: []string{"leads"}, Count: 2, BreakGlass: true, Severe: 3},
		},
	} {
		if got := tt.required.ForAgent(rule); !reflect.DeepEqual(*got, tt.want) {
			t.Errorf("%s: %+v, want %+v", name, *got, tt.want)
		}
	}
}
