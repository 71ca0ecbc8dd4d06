package bot

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// setChangeApprovals gives the bot a new policy, as a restart with other settings would.
func (c *changeFixture) setChangeApprovals(required *policy.RequiredApprovals, leads ...string) {
	c.people.policy = policy.Policy{
		Groups: map[string]policy.Group{"leads": {Users: leads}},
		Entries: []policy.Entry{{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{
			ops.RiskChange: {Allow: []string{"leads"}, Approve: required},
		}}},
	}
}

func requireLeads(count int, allowsBreakGlass bool) *policy.RequiredApprovals {
	return &policy.RequiredApprovals{By: []string{"leads"}, Count: count, BreakGlass: allowsBreakGlass}
}

func (c *changeFixture) hasBreakGlassButton(t *testing.T) bool {
	t.Helper()
	card := c.buildRequestCard(c.ctx, c.state.cards[1], c.requireFirstRequest(t, approval.Pending))
	return slices.ContainsFunc(card.View.Buttons, func(b answer.Button) bool { return b.Name == answer.BreakGlass })
}

func (c *changeFixture) BindExact(in parse.ExactCommand) (command.BoundCall, error) {
	return c.ParseLine(in.Line)
}

func (c *changeFixture) requestChangeAsAgentOf(user string) error {
	agent := c.NewAgent(ops.AgentToken{ID: "agent", Owner: personID(user)}, c)
	_, _, err := agent.RequestChange(c.ctx, parse.ExactCommand{Line: "up orders"}, "", 0)
	return err
}

func TestOpenRequestFollowsThePolicyOnBreakGlass(t *testing.T) {
	w := newChangeFixture(t)
	w.setChangeApprovals(requireLeads(1, false), "U0LEE", "U0MIA")
	w.requestChangeAs("U0LEE", "up orders")

	const refusal = "fault: You requested this, so someone else must approve it. U0MIA can help. You can withdraw it. "
	const hint = "If it cannot wait, ask dbbot's operator to turn on Break glass: " +
		"dbbot init --break-glass, or break_glass in the policy."
	expectEqual(t, "while it is off", w.pressCardButton("U0LEE", "approve", 1), refusal+hint)
	if w.hasBreakGlassButton(t) {
		t.Error("the card has Break glass, although the policy does not allow it")
	}

	w.setChangeApprovals(requireLeads(1, true), "U0LEE", "U0MIA")
	expectEqual(t, "when it is on", w.pressCardButton("U0LEE", "approve", 1),
		refusal+"If it cannot wait, press Break glass on the card.")
	if !w.hasBreakGlassButton(t) {
		t.Error("the card lacks Break glass, although the policy now allows it")
	}

	w.pressCardButton("U0LEE", "break glass", 1)
	w.setChangeApprovals(requireLeads(1, false), "U0LEE", "U0MIA")
	expectEqual(t, "off again while the form is open", w.submitForm("U0LEE", "mia is away"),
		"fault: The policy allows nobody to approve this alone. It waits for the approvers.")

	w.setChangeApprovals(requireLeads(1, true), "U0LEE", "U0MIA")
	expectEqual(t, "on again", w.submitForm("U0LEE", "mia is away"), "")
	expectEqual(t, "state", w.describeState(1), "approved by U0LEE: mia is away")
}

func TestSecondApprovalOfOnePersonNamesBreakGlass(t *testing.T) {
	w := newChangeFixture(t)
	w.setChangeApprovals(requireLeads(2, true), "U0ANA", "U0LEE", "U0MIA")
	w.requestChangeAs("U0ANA", "up orders")
	w.pressCardButton("U0LEE", "approve", 1)

	expectEqual(t, "reply", w.pressCardButton("U0LEE", "approve", 1), "fault: You have already approved this. "+
		"1 more must approve. If it cannot wait, press Break glass on the card.")
}

func TestOnlyLeadCanBreakGlassForOwnAgent(t *testing.T) {
	w := newChangeFixture(t)
	w.setChangeApprovals(requireLeads(1, true), "U0LEE")
	if err := w.requestChangeAsAgentOf("U0LEE"); err != nil {
		t.Fatal(err)
	}

	expectEqual(t, "approve", w.pressCardButton("U0LEE", "approve", 1), "fault: Your agent requested this, "+
		"so someone else must approve it. You can withdraw it. If it cannot wait, press Break glass on the card.")
	w.pressCardButton("U0LEE", "break glass", 1)
	expectEqual(t, "without a reason", w.submitForm("U0LEE", " "), "fault: The field is empty. Write one sentence.")
	expectEqual(t, "with a reason", w.submitForm("U0LEE", "I have read it"), "")
	expectEqual(t, "state", w.describeState(1), "approved by U0LEE: I have read it")
}

func TestAgentOfOnlyLeadLearnsWhatHelps(t *testing.T) {
	const typeIt = "If an approver types the command in Slack instead of an agent, it needs no second person."
	for name, tt := range map[string]struct {
		required *policy.RequiredApprovals
		want     string
	}{
		"break glass is off": {requireLeads(1, false), "dbbot init --break-glass"},
		"leads act alone":    {&policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Alone: true}, typeIt},
		"no approval":        {nil, typeIt},
	} {
		w := newChangeFixture(t)
		w.setChangeApprovals(tt.required, "U0LEE")

		got := ops.ErrorMessageWithHint(w.requestChangeAsAgentOf("U0LEE"), "")
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s: refusal = %q, want %q in it", name, got, tt.want)
		}
	}
}

func TestBreakGlassFormShowsSQLThatTheCardLeavesOut(t *testing.T) {
	w := newChangeFixture(t)
	w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
		planned := newPlan("to version 7")
		planned.View.AddCode("What runs", "DELETE FROM carts")
		planned.View.Short = answer.NewShort(ops.NoSeverity, "Delete carts")
		return planned, nil
	}
	w.requestChangeAs("U0LEE", "up orders")
	w.pressCardButton("U0LEE", "break glass", 1)

	plan := w.messenger.lastForm().ViewToRead
	if plan == nil || !strings.Contains(plan.FormatText(), "DELETE FROM carts") {
		t.Errorf("plan in the form = %+v, want the statement", plan)
	}
}

func TestBreakGlassInAnotherChannelIsAnnouncedInChannelOfDatabase(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0LEE", "up orders")
	request := w.requireFirstRequest(t, approval.Pending)
	request.Conversation.Channel = "C0QUIET"

	lead := approval.Voter{ID: personID("U0LEE"), IsEntitled: true}
	transition, err := request.BreakGlass(lead, "mia is away", request.RequestedAt)
	if err != nil {
		t.Fatal(err)
	}

	var informed []string
	for _, message := range w.MessagesFor(transition) {
		if strings.Contains(string(message.Body), "mia is away") {
			informed = append(informed, message.Recipient)
		}
	}
	expectEqual(t, "who reads the reason", strings.Join(informed, " "), "U0MIA C0ORDERS")
}
