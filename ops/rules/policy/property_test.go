package policy_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"

	"pgregory.net/rapid"
)

// There are only a few names, so that policies, people and requests often use the same ones.
var (
	userGenerator        = rapid.SampledFrom([]string{"U0ANA", "U0BEN", "U0LEE", ""})
	groupGenerator       = rapid.SampledFrom([]string{"engineers", "leads", "nobodies", policy.Everyone})
	usergroupGenerator   = rapid.SampledFrom([]string{"S0ONE", "S0TWO"})
	environmentGenerator = rapid.SampledFrom([]string{"production", "staging", "", policy.AnyEnvironment})
	riskGenerator        = rapid.SampledFrom(append(ops.Risks(), "vandalise"))
	accountKindGenerator = rapid.SampledFrom([]ops.AccountKind{ops.FullMember, ops.FullMember, ops.MultiChannelGuest, ops.SingleChannelGuest, ops.BotAccount, ops.DeactivatedAccount, ops.ExternalAccount, ops.UnknownAccount, ""})
	teamGenerator        = rapid.SampledFrom([]string{team, team, "T0OTHER", ""})
)

func shortListOf(of *rapid.Generator[string]) *rapid.Generator[[]string] {
	return rapid.SliceOfN(of, 0, 3)
}

var ruleGenerator = rapid.Custom(func(t *rapid.T) policy.Rule {
	rule := policy.Rule{Allow: shortListOf(groupGenerator).Draw(t, "allow")}
	if rapid.Bool().Draw(t, "approve") {
		rule.Approve = &policy.RequiredApprovals{
			By: shortListOf(groupGenerator).Draw(t, "by"), Count: rapid.IntRange(-1, 3).Draw(t, "count"),
			Within: time.Duration(rapid.IntRange(-1, 1).Draw(t, "within")) * time.Minute,
			Alone:  rapid.Bool().Draw(t, "alone"), BreakGlass: rapid.Bool().Draw(t, "break glass"),
		}
	}
	return rule
})

var policyGenerator = rapid.Custom(func(t *rapid.T) policy.Policy {
	group := rapid.Custom(func(t *rapid.T) policy.Group {
		return policy.Group{Users: shortListOf(userGenerator).Draw(t, "users"), Usergroups: shortListOf(usergroupGenerator).Draw(t, "usergroups")}
	})
	entry := rapid.Custom(func(t *rapid.T) policy.Entry {
		return policy.Entry{Environments: shortListOf(environmentGenerator).Draw(t, "environments"), Rules: rapid.MapOfN(riskGenerator, ruleGenerator, 0, 5).Draw(t, "rules")}
	})
	return policy.Policy{
		Groups:  rapid.MapOfN(groupGenerator, group, 0, 3).Draw(t, "groups"),
		Entries: rapid.SliceOfN(entry, 0, 3).Draw(t, "entries"),
	}
})

var rostersGenerator = rapid.MapOfN(usergroupGenerator, rapid.Custom(func(t *rapid.T) policy.Roster {
	return policy.Roster{Users: shortListOf(userGenerator).Draw(t, "members"), Stale: rapid.Bool().Draw(t, "stale")}
}), 0, 2)

// attempt is one request to a policy.
type attempt struct {
	who     ops.Person
	team    string
	rosters policy.Rosters
	risk    ops.Risk
	target  ops.Target
}

var attemptGenerator = rapid.Custom(func(t *rapid.T) attempt {
	return attempt{
		who: ops.Person{
			ID:          ops.PersonID{Team: teamGenerator.Draw(t, "their team"), User: userGenerator.Draw(t, "user")},
			AccountKind: accountKindGenerator.Draw(t, "standing"),
		},
		team: teamGenerator.Draw(t, "our team"), rosters: rostersGenerator.Draw(t, "rosters"), risk: riskGenerator.Draw(t, "risk"),
		target: ops.Target{Database: "orders", Environment: environmentGenerator.Draw(t, "environment")},
	}
})

func (a attempt) decideWith(p policy.Policy) policy.Decision {
	return p.Decide(a.who, a.team, a.rosters, a.risk, a.target)
}

func TestPolicyAllowsOnlyMembersOfOwnTeam(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, w := policyGenerator.Draw(t, "policy"), attemptGenerator.Draw(t, "attempt")
		got := w.decideWith(p)
		if got.Allowed && (w.who.AccountKind != ops.FullMember || w.who.ID.Team != w.team || w.team == "" || w.who.ID.User == "") {
			t.Fatalf("decision = %+v, want a refusal for a non-member", got)
		}
		if got.Allowed == (got.Why != "") || !got.Allowed && got.RequiredApprovals != nil {
			t.Fatalf("decision = %+v, want a reason only in a refusal, and approvals only in a permission", got)
		}
		if got.Allowed && got.RequiredApprovals != nil &&
			(got.RequiredApprovals.Count < 1 || len(got.RequiredApprovals.By) == 0 || got.RequiredApprovals.Within <= 0) {
			t.Fatalf("approvals = %+v, want a count, groups and a timeout", got.RequiredApprovals)
		}
	})
}

// Removing all stale rosters changes no decision. So a stale roster never allows anything.
func TestStaleUserGroupRostersNeverGrantPermission(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, w := policyGenerator.Draw(t, "policy"), attemptGenerator.Draw(t, "attempt")
		with := w.decideWith(p)
		fresh := policy.Rosters{}
		for id, roster := range w.rosters {
			if !roster.Stale {
				fresh[id] = roster
			}
		}
		w.rosters = fresh
		if without := w.decideWith(p); with.Allowed != without.Allowed || with.Why != without.Why {
			t.Fatalf("with stale rosters %+v, without %+v; want the same decision", with, without)
		}
	})
}

// The same rules apply to approvers: they must be full members of the team, and certainly belong to a group by a fresh roster.
func TestOnlyConfirmedGroupMembersMayApprove(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, w, by := policyGenerator.Draw(t, "policy"), attemptGenerator.Draw(t, "attempt"), shortListOf(groupGenerator).Draw(t, "by")
		entitled, why, isUnidentified := p.MayApprove(w.who, w.team, w.rosters, by)
		if entitled == (why != "") || entitled && isUnidentified {
			t.Fatalf("entitled %v, unidentified %v, %q; want a reason only in a refusal", entitled, isUnidentified, why)
		}
		member := w.who.AccountKind == ops.FullMember && w.who.ID.Team == w.team && w.team != "" && w.who.ID.User != ""
		if entitled && (!member || !isConfirmedMember(p, w, by)) {
			t.Fatalf("%+v may approve, want a refusal", w.who)
		}
		if !entitled && member && isConfirmedMember(p, w, by) {
			t.Fatalf("a group member is refused with %q, want permission", why)
		}
	})
}

// isConfirmedMember finds out in another way whether a person belongs to a group: the file or a fresh roster names them.
func isConfirmedMember(p policy.Policy, w attempt, by []string) bool {
	return slices.ContainsFunc(by, func(name string) bool {
		return name == policy.Everyone || slices.Contains(p.Groups[name].Users, w.who.ID.User) ||
			slices.ContainsFunc(p.Groups[name].Usergroups, func(id string) bool {
				return !w.rosters[id].Stale && slices.Contains(w.rosters[id].Users, w.who.ID.User)
			})
	})
}

// Nobody acts alone who could not approve other people's requests, and nothing is allowed that the file does not allow.
func TestOnlyApproversMayActAlone(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, w := policyGenerator.Draw(t, "policy"), attemptGenerator.Draw(t, "attempt")
		rule := policy.RequiredApprovals{
			By: rapid.SliceOfN(groupGenerator, 1, 3).Draw(t, "by"), Count: rapid.IntRange(1, 3).Draw(t, "count"),
			Alone: rapid.Bool().Draw(t, "alone"), BreakGlass: rapid.Bool().Draw(t, "break glass"),
		}
		p.Entries = []policy.Entry{{
			Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{ops.RiskChange: {Allow: []string{policy.Everyone}, Approve: &rule}},
		}}
		w.who, w.team, w.risk, w.target = newMember(userGenerator.Filter(func(u string) bool { return u != "" }).Draw(t, "asks")), team, ops.RiskChange, orders
		got := w.decideWith(p)
		if got.RequiredApprovals == nil {
			t.Fatalf("decision = %+v, want required approvals", got)
		}
		may, _, _ := p.MayApprove(w.who, w.team, w.rosters, rule.By)
		if got.RequiredApprovals.Alone != (rule.Alone && may) || got.RequiredApprovals.BreakGlass != rule.BreakGlass {
			t.Fatalf("may approve = %v, rule %+v, decision %+v; want the rule's exceptions, alone only for approvers",
				may, rule, got.RequiredApprovals)
		}
	})
}

func TestPolicyRefusesUnknownEnvironments(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, w := policyGenerator.Draw(t, "policy"), attemptGenerator.Draw(t, "attempt")
		known := slices.ContainsFunc(p.Entries, func(e policy.Entry) bool {
			return slices.Contains(e.Environments, w.target.Environment) || slices.Contains(e.Environments, policy.AnyEnvironment)
		})
		if got := w.decideWith(p); got.Allowed && (!known || w.target.Environment == "") {
			t.Fatalf("decision = %+v, want a refusal in an unknown environment", got)
		}
	})
}

// Entries after the first one that names the environment have no effect.
func TestFirstMatchingPolicyEntryWins(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, w := policyGenerator.Draw(t, "policy"), attemptGenerator.Draw(t, "attempt")
		first := slices.IndexFunc(p.Entries, func(e policy.Entry) bool {
			return slices.Contains(e.Environments, w.target.Environment) || slices.Contains(e.Environments, policy.AnyEnvironment)
		})
		if first < 0 {
			t.Skip("no entry matches")
		}
		all, alone := w.decideWith(p), w.decideWith(policy.Policy{Groups: p.Groups, Entries: p.Entries[first : first+1]})
		if all.Allowed != alone.Allowed || all.Why != alone.Why {
			t.Fatalf("all entries: %+v, the first match alone: %+v; want the same decision", all, alone)
		}
	})
}
