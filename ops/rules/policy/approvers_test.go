package policy_test

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func TestMayApproveAllowsOnlyConfirmedGroupMembers(t *testing.T) {
	stale := policy.Rosters{"S0ENGINEER": {Users: []string{"U0ANA"}, Stale: true}}
	unknown := newMember("U0LEE")
	unknown.AccountKind = ops.UnknownAccount
	guest := newMember("U0LEE")
	guest.AccountKind = ops.MultiChannelGuest
	outsider := newMember("U0LEE")
	outsider.ID.Team = "T0OTHER"
	for _, tt := range []struct {
		name                 string
		who                  ops.Person
		in                   policy.Rosters
		by                   []string
		want, isUnidentified bool
		why                  string
	}{
		{name: "by the file", who: newMember("U0LEE"), by: []string{"leads"}, want: true},
		{name: "by Slack", who: newMember("U0ANA"), in: rosters, by: []string{"leads", "engineers"}, want: true},
		{name: "everyone", who: newMember("U0ZOE"), by: []string{policy.Everyone}, want: true},
		{name: "by the file, Slack unreadable", who: newMember("U0LEE"), in: stale, by: []string{"engineers", "leads"}, want: true},
		{name: "another group", who: newMember("U0ANA"), in: rosters, by: []string{"leads"}, why: "Only leads can decide this. Ask one of them."},
		{name: "two other groups", who: newMember("U0ZOE"), in: rosters, by: []string{"engineers", "leads"}, why: "Only engineers or leads can decide this. Ask one of them."},
		{
			name: "by a stale roster", who: newMember("U0ANA"), in: stale, by: []string{"engineers"}, isUnidentified: true,
			why: "Only engineers can decide this. dbbot could not read from Slack whether you are a member. Try again in a minute, or ask one of them.",
		},
		{name: "a group that is gone from the file", who: newMember("U0LEE"), in: rosters, by: []string{"owners"}, why: "Only owners can decide this. Ask one of them."},
		{name: "no approval needed", who: newMember("U0LEE"), in: rosters, why: "This needs no approval, so nobody else can decide it."},
		{name: "no approval needed, Slack unreadable", who: newMember("U0LEE"), in: stale, why: "This needs no approval, so nobody else can decide it."},
		{name: "unknown account", who: unknown, in: rosters, by: []string{"leads"}, isUnidentified: true, why: policy.AdmitPerson(unknown, team).Why},
		{name: "a guest", who: guest, in: rosters, by: []string{"leads"}, why: policy.AdmitPerson(guest, team).Why},
		{name: "from elsewhere", who: outsider, in: rosters, by: []string{"leads", policy.Everyone}, why: policy.AdmitPerson(outsider, team).Why},
	} {
		got, why, isUnidentified := shopPolicy.MayApprove(tt.who, team, tt.in, tt.by)
		if got != tt.want || why != tt.why || isUnidentified != tt.isUnidentified {
			t.Errorf("%s: got %v, unidentified %v, %q; want %v, %v, %q",
				tt.name, got, isUnidentified, why, tt.want, tt.isUnidentified, tt.why)
		}
	}
}

func TestPolicyDecisionSaysIfPersonMayActAloneOrBreakGlass(t *testing.T) {
	p := policy.Policy{
		Groups: map[string]policy.Group{"leads": {Users: []string{"U0LEE"}, Usergroups: []string{"S0LEAD"}}},
		Entries: []policy.Entry{{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{
			ops.RiskOperate: {Allow: []string{policy.Everyone}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Alone: true}},
			ops.RiskChange:  {Allow: []string{policy.Everyone}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 2, BreakGlass: true}},
			ops.RiskDestroy: {Allow: []string{policy.Everyone}, Approve: &policy.RequiredApprovals{By: []string{"leads"}, Count: 2}},
		}}},
	}
	fresh := policy.Rosters{"S0LEAD": {Users: []string{"U0MIA"}}}
	stale := policy.Rosters{"S0LEAD": {Users: []string{"U0MIA"}, Stale: true}}
	for _, tt := range []struct {
		user         string
		in           policy.Rosters
		risk         ops.Risk
		alone, glass bool
	}{
		{"U0LEE", fresh, ops.RiskOperate, true, false},
		{"U0LEE", stale, ops.RiskOperate, true, false}, // named in the file
		{"U0MIA", fresh, ops.RiskOperate, true, false},
		{"U0MIA", stale, ops.RiskOperate, false, false}, // may not be a lead any more, so somebody else must approve
		{"U0MIA", nil, ops.RiskOperate, false, false},
		{"U0ANA", fresh, ops.RiskOperate, false, false},
		{"U0LEE", fresh, ops.RiskChange, false, true},
		{"U0ANA", fresh, ops.RiskChange, false, true},
		{"U0LEE", fresh, ops.RiskDestroy, false, false},
	} {
		got := p.Decide(newMember(tt.user), team, tt.in, tt.risk, orders)
		if !got.Allowed || got.RequiredApprovals == nil || got.RequiredApprovals.Alone != tt.alone ||
			got.RequiredApprovals.BreakGlass != tt.glass {
			t.Errorf("%s, %s: %+v, want alone = %v, break glass = %v",
				tt.user, tt.risk, got.RequiredApprovals, tt.alone, tt.glass)
		}
	}
	// A decision has its own copy of the approvals, so changing it changes no rule.
	got := p.Decide(newMember("U0LEE"), team, fresh, ops.RiskOperate, orders)
	got.RequiredApprovals.By[0], got.RequiredApprovals.Count, got.RequiredApprovals.Alone = policy.Everyone, 0, false
	stored := p.Entries[0].Rules[ops.RiskOperate].Approve
	if !slices.Equal(stored.By, []string{"leads"}) || stored.Count != 1 || !stored.Alone || stored.Within != 0 {
		t.Errorf("rule = %+v, want it unchanged", stored)
	}
}

func TestPolicyAllowsChangesOnlyIfSomeoneMayDoMoreThanRead(t *testing.T) {
	for name, tt := range map[string]struct {
		rules map[ops.Risk]policy.Rule
		want  bool
	}{
		"nothing":               {nil, false},
		"reading alone":         {map[ops.Risk]policy.Rule{ops.RiskRead: {Allow: []string{policy.Everyone}}}, false},
		"operations":            {map[ops.Risk]policy.Rule{ops.RiskOperate: {Allow: []string{"leads"}}}, true},
		"operations by nobody":  {map[ops.Risk]policy.Rule{ops.RiskOperate: {}}, false},
		"reading, and changing": {map[ops.Risk]policy.Rule{ops.RiskRead: {Allow: []string{"leads"}}, ops.RiskChange: {Allow: []string{"leads"}}}, true},
	} {
		p := policy.Policy{Entries: []policy.Entry{{Environments: []string{"production"}}, {Environments: []string{"*"}, Rules: tt.rules}}}
		if got := p.AllowsChanges(); got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}
