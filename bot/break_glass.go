package bot

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// withCurrentBreakGlass returns the request with what the policy says now about Break glass. Teams turn it on because a
// request waits, so it must apply to open requests.
func (b *Bot) withCurrentBreakGlass(q approval.Request) approval.Request {
	required := b.people.policy.Rule(q.Risk, q.Target).Approve
	q.RequiredApprovals.AllowsBreakGlass = q.RequiredApprovals.Count > 0 && required != nil && required.BreakGlass
	return q
}

// describeWayToProceedAlone tells an approver what to do if the other approvers are away. It returns "" if everybody
// can approve.
func (b *Bot) describeWayToProceedAlone(q approval.Request) string {
	required := b.people.policy.Rule(q.Risk, q.Target).Approve
	isAgentsChange := approval.IsAgentKey(q.IdempotencyKey) && q.Command != approval.SeriesCommand
	ownerNeedsNobody := required == nil || required.Alone && required.Count >= q.RequiredApprovals.Count

	switch {
	case required != nil && required.BreakGlass:
		return "If it cannot wait, press Break glass on the card."
	case isAgentsChange && ownerNeedsNobody:
		return "If an approver types the command in Slack instead of an agent, it needs no second person."
	case required == nil || slices.Contains(required.By, policy.Everyone):
		return ""
	}
	return "If it cannot wait, ask dbbot's operator to turn on Break glass: " + b.Advisor.Choose(
		hostvar.BreakGlass+"="+hostvar.On+".", requests.BreakGlassCommand+", or break_glass in the policy.")
}

// describeShortageFix says what helps if too few people can approve a draft, and Break glass is off.
func (c *changeRequest) describeShortageFix(draft approval.Request) string {
	fix := "Ask " + c.bot.adviseMoreApprovers()
	if c.findPressedOffer() != "" {
		fix = "Let somebody else press Request it, or ask " + c.bot.adviseMoreApprovers()
	}
	return strings.TrimSpace(fix + " " + c.bot.describeWayToProceedAlone(draft))
}

// breakGlassForm shows the plan if the card leaves something out, because nobody else will read it.
func breakGlassForm(q approval.Request) *chat.Form {
	form := &chat.Form{
		Title: formTitle("Break glass", q), SubmitLabel: answer.BreakGlass,
		IsMultiline: true, MaxInputLength: approval.MaxReason,
		Lead: fmt.Sprintf("“%s” (%s) will run without another approval.",
			requests.PlanTitle(q), q.Target.Environment),
		FieldLabel: "Why it cannot wait", FieldHint: "All approvers will read this. The audit log keeps it.",
	}
	if plan, isTruncated := requests.PlanIfTruncatedOnCard(q); isTruncated {
		form.ViewToRead = &plan
	}
	return form
}
