package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

type Decision struct {
	Allowed           bool
	Why               string             // why the person may not do it, and whom to ask; empty if allowed
	AllowedGroups     []string           // groups whose members may do it; empty if nobody may, or if allowed
	RequiredApprovals *RequiredApprovals // who must approve before it runs; nil if nobody must, or if refused. Alone is true if this person needs nobody
}

// AdmitPerson decides whether a person may use dbbot at all, for example for help. It admits only full members of the team. In
// Slack, guests, bots, deactivated and external people can press buttons, too.
func AdmitPerson(person ops.Person, team string) Decision {
	isInTeam := team != "" && person.ID.Team == team && person.ID.User != ""
	switch {
	case person.AccountKind == ops.FullMember && isInTeam:
		return Decision{Allowed: true}
	case person.AccountKind == ops.FullMember:
		return Decision{Why: accountRefusals[ops.ExternalAccount]}
	}
	return Decision{Why: cmp.Or(accountRefusals[person.AccountKind], accountRefusals[ops.UnknownAccount])}
}

// Decide decides whether a person may request an action with this risk on a database. It allows only what the policy allows to a group
// to which the person certainly belongs at this moment. Every refusal has a reason.
func (p Policy) Decide(person ops.Person, team string, rosters Rosters, risk ops.Risk, target ops.Target) Decision {
	admission := AdmitPerson(person, team)
	if !admission.Allowed {
		return admission
	}
	entry, hasEntry := p.findEntry(target.Environment)
	if !hasEntry {
		return Decision{Why: explainNoEntry(target)}
	}
	rule, hasRule := entry.Rules[risk]
	if !hasRule || len(rule.Allow) == 0 || !slices.Contains(ruleNames(), risk) {
		return Decision{Why: explainNoRule(risk, target)}
	}
	if !rule.Approve.isValid() {
		return Decision{Why: explainInvalidApprovals(risk, target)}
	}
	isMember, isUncertain := p.isMember(person.ID.User, rule.Allow, rosters)
	if isMember {
		return Decision{Allowed: true, RequiredApprovals: p.approvalsForPerson(rule.Approve, person.ID.User, rosters)}
	}
	return Decision{Why: explainOtherGroups(rule.Allow, describeAction(risk, target), isUncertain), AllowedGroups: slices.Clone(rule.Allow)}
}

// isMember reports whether a full member of the team certainly belongs to one of the groups. isUncertain is true if the answer is no,
// but a missing or stale roster could have said yes.
func (p Policy) isMember(user string, groups []string, rosters Rosters) (isMember, isUncertain bool) {
	for _, name := range groups {
		group := p.Groups[name] // an undefined group is empty
		if name == Everyone || slices.Contains(group.Users, user) {
			return true, false
		}
		for _, id := range group.Usergroups {
			roster, isKnown := rosters[id]
			if !isKnown || roster.Stale {
				isUncertain = true
			} else if slices.Contains(roster.Users, user) {
				return true, false
			}
		}
	}
	return false, isUncertain
}

// MissingRosters lists the Slack user groups without a roster that could still show that a person belongs to one of the groups. It
// returns nil if the answer is certain without them, or if the person is not admitted at all.
func (p Policy) MissingRosters(person ops.Person, team string, rosters Rosters, groups []string) (ids []string) {
	_, isUncertain := p.isMember(person.ID.User, groups, rosters)
	if !isUncertain || !AdmitPerson(person, team).Allowed {
		return nil
	}
	for _, name := range groups {
		for _, id := range p.Groups[name].Usergroups {
			if _, isKnown := rosters[id]; !isKnown {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// isValid returns false for required approvals that could be mistaken for "nobody has to approve". Validate reports such a
// mistake, and Decide refuses the request nevertheless.
func (r *RequiredApprovals) isValid() bool {
	if r == nil {
		return true
	}
	return r.Count >= 1 && len(r.By) > 0 && r.Within >= 0
}

// approvalsForPerson returns the approvals that one person needs, with the default timeout. Alone stays true only if the
// person certainly belongs to the approvers.
func (p Policy) approvalsForPerson(c *RequiredApprovals, user string, rosters Rosters) *RequiredApprovals {
	if c == nil {
		return nil
	}
	required := *c
	required.By, required.Within = slices.Clone(c.By), cmp.Or(c.Within, defaultApprovalTimeout)
	if c.Alone {
		required.Alone, _ = p.isMember(user, c.By, rosters)
	}
	return &required
}

// ForAgent returns the approvals that a change by a coding agent needs. A person must always decide: if the policy
// does not say who, then somebody who could request the change. The agent's owner can do so only with Break glass.
func (r *RequiredApprovals) ForAgent(rule Rule) *RequiredApprovals {
	if r == nil {
		return &RequiredApprovals{By: slices.Clone(rule.Allow), Count: 1, Within: defaultApprovalTimeout}
	}
	required := *r
	required.Alone = false
	return &required
}

// MayApprove decides whether a person may approve or reject a request at this moment. approvers are the groups in RequiredApprovals.By.
// why explains a refusal to the person. isUncertain is true if the answer is no only because Slack could not be asked.
func (p Policy) MayApprove(person ops.Person, team string, rosters Rosters, approvers []string) (mayApprove bool, why string, isUncertain bool) {
	admission := AdmitPerson(person, team)
	if !admission.Allowed {
		return false, admission.Why, person.AccountKind == ops.UnknownAccount
	}
	mayApprove, isUncertain = p.isMember(person.ID.User, approvers, rosters)
	switch {
	case mayApprove:
		return true, "", false
	case len(approvers) == 0:
		return false, "This needs no approval, so nobody else can decide it.", false
	}
	return false, explainOtherGroups(approvers, "decide this", isUncertain), isUncertain
}

func sortedKeys(set map[string]bool) []string { return slices.Sorted(maps.Keys(set)) }

// accountRefusals tells people who are not full members of the workspace why they are refused, and whom to ask.
var accountRefusals = map[ops.AccountKind]string{
	ops.MultiChannelGuest:  "You are a guest in this workspace, and dbbot only works for full members. Ask a full member to check for you.",
	ops.SingleChannelGuest: "You are a single-channel guest in this workspace, and dbbot only works for full members. Ask a full member to check for you.",
	ops.BotAccount:         "dbbot works for people, not for bots and apps. Ask a person to do this.",
	ops.DeactivatedAccount: "This Slack account is deactivated. Ask a full member or a workspace admin.",
	ops.ExternalAccount:    "You are from another organisation, and dbbot only works for full members of its own workspace. Ask one of them.",
	ops.UnknownAccount: "dbbot could not read your account from Slack. Try again in a minute. " +
		"If it still fails, ask dbbot's operator.",
}

// riskVerbs describes each risk as a verb that follows "may".
var riskVerbs = map[ops.Risk]string{
	ops.RiskRead:    "read",
	QueryRows:       "read rows of",
	ExportRows:      "export rows of",
	ops.RiskOperate: "run operations on",
	ops.RiskChange:  "change",
	ops.RiskDestroy: "do things that can lose data on",
}

const askOperator = "Ask dbbot's operator."

func explainNoEntry(t ops.Target) string {
	if t.Environment == "" {
		return fmt.Sprintf("%s has no environment in dbbot's configuration, so nobody has permissions on it. %s", describeTarget(t), askOperator)
	}
	return fmt.Sprintf("dbbot's policy has no entry for the environment of %s, so nobody has permissions on it. %s", describeTarget(t), askOperator)
}

func explainNoRule(risk ops.Risk, t ops.Target) string {
	return fmt.Sprintf("dbbot's policy allows nobody to %s. Ask dbbot's operator to add a rule for %q.",
		describeAction(risk, t), ops.PrintableName(string(risk)))
}

func explainInvalidApprovals(risk ops.Risk, t ops.Target) string {
	return fmt.Sprintf("In dbbot's policy, the approval rule to %s is invalid, so nobody can. %s", describeAction(risk, t), askOperator)
}

// explainOtherGroups explains that only members of these groups may do something. isUncertain means that the person may be a member.
func explainOtherGroups(groups []string, action string, isUncertain bool) string {
	explanation := fmt.Sprintf("Only %s can %s", JoinWithOr(groups), action)
	if !isUncertain {
		return explanation + ". Ask one of them."
	}
	return explanation + ". dbbot could not read from Slack whether you are a member. " +
		"Try again in a minute, or ask one of them."
}

// ExplainClosed explains why the rule for this risk is closed on a database at this moment. It returns an empty string if the
// rule is open.
func (p Policy) ExplainClosed(risk ops.Risk, t ops.Target, now time.Time) string {
	isClosed, opens, err := p.Rule(risk, t).Windows.IsClosed(now)
	switch {
	case !isClosed:
		return ""
	case err != nil:
		return fmt.Sprintf("dbbot's policy closes all hours to %s. %s", describeAction(risk, t), askOperator)
	}
	return fmt.Sprintf("dbbot's policy does not allow anyone to %s until %s (%s).",
		describeAction(risk, t), opens.Format("Monday, 2 January, at 15:04"), opens.Location())
}

func describeAction(risk ops.Risk, t ops.Target) string {
	return cmp.Or(riskVerbs[risk], "do that on") + " " + describeTarget(t)
}

func describeTarget(t ops.Target) string {
	name, environment := ops.PrintableName(t.Database), ops.PrintableName(t.Environment)
	if name == "" || environment == "" {
		return cmp.Or(name, environment, "this database")
	}
	return fmt.Sprintf("%s (%s)", name, environment)
}

// JoinWithOr joins names as in a sentence: "a", "a or b", "a, b or c".
func JoinWithOr(names []string) string {
	shown := ops.Map(names, ops.PrintableName)
	last := len(shown) - 1
	if last < 1 {
		return strings.Join(shown, "")
	}
	return strings.Join(shown[:last], ", ") + " or " + shown[last]
}
