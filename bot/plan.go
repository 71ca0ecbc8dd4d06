package bot

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// Approvers must be able to read everything that will run, to the last character. If the card and the form have no room for the plan, its
// text is a file in the card's thread, and the request can be approved only when that file is there.

// planMessageSuffix ends the key of the message with the complete plan.
const planMessageSuffix = "plan"

func planMessageKey(id approval.RequestID) string {
	return fmt.Sprintf("%d-1-%s", id, planMessageSuffix)
}

var (
	errPlanFileRefused = errors.New("the file with the plan was not accepted by Slack")
	errPlanUnchecked   = errors.New("whether approvers can read the plan must be checked first")
)

// canReadPlan reports whether approvers can read the complete plan where the card is.
func canReadPlan(ctx context.Context, outbox Outbox, r approval.Request, cardChannel string) bool {
	if !requests.NeedsPlanFile(r) {
		return true
	}
	plan, err := outbox.FindMessage(ctx, planMessageKey(r.ID))
	return err == nil && plan.Timestamp != "" && plan.Channel == cardChannel
}

// hideApproveWithoutPlan removes the buttons that approve a request as long as its plan cannot be read.
func (d *delivery) hideApproveWithoutPlan(ctx context.Context, card chat.Post) chat.Post {
	if canReadPlan(ctx, d.outbox, d.request, cmp.Or(d.message.Channel, d.message.Recipient)) {
		return card
	}
	for _, name := range []string{answer.Approve, answer.BreakGlass} {
		card.View.Buttons = removeButton(card.View.Buttons, name)
	}
	card.View.Notes = append(card.View.Notes, answer.PlainText("You can approve this as soon as the full plan is in the thread."))
	return card
}

// updateCardAfterPlan updates the card when the file with the plan is posted, so that the card gets its button Approve.
func (d *delivery) updateCardAfterPlan(ctx context.Context) error {
	if d.message.Key != planMessageKey(d.request.ID) || !requests.NeedsPlanFile(d.request) {
		return nil
	}
	body := d.card.Body
	if len(body) == 0 {
		body = CardSupplement{}.Encode()
	}
	return d.outbox.SupplementCard(ctx, d.card, body)
}

// planCheck finds out whether approvers can read the plan of a request, outside of the transaction that needs the answer.
type planCheck struct {
	request   approval.Request
	isChecked bool
	isPosted  bool
}

// refuseUnreadPlan refuses to approve a request whose plan is not in Slack. It returns errPlanUnchecked if check must run first.
func (p *planCheck) refuseUnreadPlan(q approval.Request, action string) error {
	switch {
	case p.isPosted || !requests.NeedsPlanFile(q):
		return nil
	case !p.isChecked:
		p.request = q
		return errPlanUnchecked
	}
	return &approval.Refusal{Action: action, Code: "plan not readable", UserError: &ops.Error{
		Message: "The full plan is not in Slack yet, so nobody can approve it.", Hint: "Try again when the file is in the card's thread.",
	}}
}

func (p *planCheck) check(ctx context.Context, outbox Outbox) {
	card, err := outbox.FindCard(ctx, p.request.ID)
	p.isChecked, p.isPosted = true, err == nil && canReadPlan(ctx, outbox, p.request, card.Channel)
}

// addFullPlanIfTruncated posts the complete plan in the card's thread if the card has no room for it.
func (t *transitionMessages) addFullPlanIfTruncated() {
	if reply, isNeeded := requests.PlanForThread(t.transition.After); isNeeded {
		t.addThreadReply(planMessageSuffix, "Plan", reply)
	}
}

// isPlanMessage reports whether a message has the complete plan of a request that waits for approval.
func isPlanMessage(m storage.Message, r approval.Request) bool {
	return m.Key == planMessageKey(r.ID) && r.State == approval.Pending
}
