package bot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// maxCommandAge is how old a typed Change may be. After an outage, Slack delivers messages hours later, and a command may then mean
// something else: another session can have the same number.
const maxCommandAge = 3 * time.Minute

// refuseDelayedCommand asks the sender to confirm a Change that arrived late.
func (c *changeRequest) refuseDelayedCommand() error {
	age := c.invocation.ReceivedAt.Sub(c.invocation.TypedAt)
	if c.invocation.TypedAt.IsZero() || age < maxCommandAge {
		return nil
	}
	return &outcomeError{outcomeRefused, &ops.Error{
		Message: fmt.Sprintf("Slack delivered your command “%s” %s late. Nothing was done.", command.FormatCall(c.call.Call), ops.Duration(age)),
		Hint:    "Do you still want it?", Suggestions: []ops.Suggestion{{Name: "Run it now", Call: c.call.Call}},
	}}
}

// describeApproverShortage says that too few people can approve a request, and who could. It returns "" if there are enough, or if Slack
// does not say who can.
func (p *peopleLookup) describeApproverShortage(ctx context.Context, q approval.Request) string {
	required := q.RequiredApprovals
	if required.Count == 0 || required.RequesterSuffices || slices.Contains(required.Groups, policy.Everyone) {
		return ""
	}
	for _, group := range required.Groups {
		for _, usergroup := range p.policy.Groups[group].Usergroups {
			if _, isRecent := p.rosterCache.getOrFetch(ctx, usergroup); !isRecent {
				return ""
			}
		}
	}
	var names []string
	active, deactivated := p.splitMembers(ctx, required.Groups, q.Requester.User)
	for _, user := range active {
		id := ops.PersonID{Team: p.team(), User: user}
		person, isRecent := p.personCache.getOrFetch(ctx, id)
		isUnknown := !isRecent || person.AccountKind == ops.UnknownAccount
		if isUnknown || policy.AdmitPerson(person, p.team()).Allowed {
			names = append(names, ops.PrintableName(person.Name))
		}
		if len(names) >= required.Count {
			return ""
		}
	}
	groups := policy.JoinWithOr(required.Groups)
	if len(names) == 0 {
		return fmt.Sprintf("Nobody can approve this: it needs %s from %s, and nobody else there can approve.",
			ops.FormatCount(required.Count, "approval"), groups) + describeDeactivated(deactivated)
	}
	return fmt.Sprintf("Too few people can approve this: it needs %s from %s, but only %s can approve.",
		ops.FormatCount(required.Count, "approval"), groups, ops.JoinNames(names, len(names))) +
		describeDeactivated(deactivated)
}

// describeDeactivated returns a sentence with a space before it, or "" without people.
func describeDeactivated(people []ops.Person) string {
	if len(people) == 0 {
		return ""
	}
	names := ops.Map(people, func(person ops.Person) string { return cmp.Or(person.Name, person.ID.User) })
	return " Deactivated in Slack: " + ops.JoinNames(names, len(names)) + "."
}

// adviseMoreApprovers continues the word "ask".
func (b *Bot) adviseMoreApprovers() string {
	return "dbbot's operator to add approvers" + b.Advisor.Choose(" to "+hostvar.Leads+".", ".")
}

// describeDeactivatedApprovers is for the card and the reminder of a pending request. It returns nil unless too few
// people can approve it, and an approver is deactivated.
func (b *Bot) describeDeactivatedApprovers(ctx context.Context, q approval.Request) answer.Text {
	_, deactivated := b.people.splitMembers(ctx, q.RequiredApprovals.Groups, q.Requester.User)
	if len(deactivated) == 0 {
		return nil
	}
	shortage := b.people.describeApproverShortage(ctx, q)
	if shortage == "" {
		return nil
	}
	return answer.PlainText(answer.JoinNonEmpty(" ", shortage, "Ask "+b.adviseMoreApprovers(),
		b.describeWayToProceedAlone(q)))
}

// maxNamedHelpers limits how many people a refusal names.
const maxNamedHelpers = 5

// nameHelpers returns a sentence with some members of the groups, for a person who was refused. It returns "" if Slack
// gives no name.
func (p *peopleLookup) nameHelpers(ctx context.Context, groups []string, refusedUser string) string {
	members := p.listMembers(ctx, groups, refusedUser)

	var names []string
	for _, user := range members[:min(len(members), maxNamedHelpers)] {
		person, _ := p.personCache.getOrFetch(ctx, ops.PersonID{Team: p.team(), User: user})
		if person.Name != "" && policy.AdmitPerson(person, p.team()).Allowed {
			names = append(names, ops.PrintableName(person.Name))
		}
	}

	if len(names) == 0 {
		return ""
	}
	return policy.JoinWithOr(names) + " can help."
}

// findOpenRequest looks for an open request for the same change, and sets c.request.
func (c *changeRequest) findOpenRequest(draft approval.Request) (isFound bool) {
	open, err := c.stateDB.ListRequests(c.ctx, approval.Filter{States: approval.OpenStates(), Databases: []string{draft.Target.Database}, Limit: 200})
	i := slices.IndexFunc(open, func(q approval.Request) bool { return q.Digest == draft.Digest })
	if err != nil || i < 0 {
		return false
	}
	c.request = open[i]
	return true
}

// checkRecipient returns an error if a person may not read messages about requests: guests, deactivated and external people.
func (d *delivery) checkRecipient(ctx context.Context, user string) error {
	id := ops.PersonID{Team: d.bot.Team(), User: user}
	person, isRecent := d.bot.people.personCache.getOrFetch(ctx, id)
	switch {
	case !isRecent: // Slack did not answer
		return errors.Join(errRosterUnavailable, chat.ErrOutcomeUnknown)
	case person.AccountKind == ops.UnknownAccount:
		return errRosterUnavailable
	case !policy.AdmitPerson(person, d.bot.Team()).Allowed:
		return errRecipientNotAdmitted
	}
	return nil
}
