package bot

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// Ana makes a request and cannot approve it herself. After Lee's approval, it may run.
func TestOnlyAnotherApproverCanApproveRequest(t *testing.T) {
	w := newChangeFixture(t)
	expectEqual(t, "ana asks", w.requestChangeAs("U0ANA", "up orders -- the shop needs it"), "")
	expectEqual(t, "it waits", w.describeState(1), "pending")
	expectEqual(t, "ana approves", w.pressCardButton("U0ANA", "approve", 1), "fault: You requested this, so someone else must approve it. U0LEE or U0MIA can help. You can withdraw it.")
	expectEqual(t, "ben approves", w.pressCardButton("U0BEN", "approve", 1), "fault: Only U0LEE or U0MIA can decide this.")
	expectEqual(t, "lee approves", w.pressCardButton("U0LEE", "approve", 1), "")
	expectEqual(t, "it may run", w.describeState(1), "approved")
	if got := w.pressCardButton("U0MIA", "approve", 1); !strings.HasPrefix(got, "fault: This was approved") {
		t.Errorf("reply to a late vote = %s, want that it was approved already", got)
	}
	expectEqual(t, "refusals", w.formatRefusals(), "approve (own request), approve (not entitled), approve (late)")
	if q := w.requireFirstRequest(t, approval.Approved); q.Reason != "the shop needs it" || command.FormatRequestCall(q) != "up orders" || len(q.Votes) != 1 || q.Votes[0].By != personID("U0LEE") {
		t.Errorf("request = %+v, want up orders with its reason and lee's vote", q)
	}
}

// A change that can lose data in production needs two leads, and each of them types the database's name.
func TestApprovingDestructiveChangeRequiresTypingDatabaseName(t *testing.T) {
	const wrong = "fault: Not approved yet. Type: orders"
	w := newChangeFixture(t)
	expectEqual(t, "ana asks", w.requestChangeAs("U0ANA", "drop orders"), "")
	expectEqual(t, "ben gets no form", w.pressCardButton("U0BEN", "approve", 1), "fault: Only U0LEE or U0MIA can decide this.")
	expectEqual(t, "lee gets one", w.pressCardButton("U0LEE", "approve", 1), "")
	expectEqual(t, "nothing is counted yet", w.describeState(1)+" "+listVoters(w.requireFirstRequest(t, approval.Pending)), "pending ")
	form := w.messenger.lastForm()
	expectEqual(t, "the form", form.Title+" / "+form.Lead+" / "+form.FieldLabel+" / "+form.SubmitLabel, "Approve #1 / “Drop orders” can lose data in production, on orders. / Name of the database / Approve")
	expectEqual(t, "lee types another name", w.submitForm("U0LEE", "reporting"), wrong)
	expectEqual(t, "and half of it", w.submitForm("U0LEE", "order"), wrong)
	expectEqual(t, "and nothing", w.submitForm("U0LEE", "  "), "fault: The field is empty. Write one sentence.")
	expectEqual(t, "and the right one, with a capital and blanks around it", w.submitForm("U0LEE", " Orders\n"), "")
	expectEqual(t, "one approval", w.describeState(1)+" "+listVoters(w.requireFirstRequest(t, approval.Pending)), "pending U0LEE")
	expectEqual(t, "lee sends it again", w.submitForm("U0LEE", "orders"),
		"fault: You have already approved this. 1 more must approve. If it cannot wait, press Break glass on the card.")
	expectEqual(t, "ben submits lee's form", w.submitForm("U0BEN", "orders"), "fault: Only U0LEE or U0MIA can decide this.")
	w.pressCardButton("U0MIA", "approve", 1)
	expectEqual(t, "mia approves", w.submitForm("U0MIA", "orders"), "")
	expectEqual(t, "two approvals", w.describeState(1)+" "+listVoters(w.requireFirstRequest(t, approval.Approved)), "approved U0LEE U0MIA")
	expectEqual(t, "refusals", w.formatRefusals(), "approve (not entitled), approve (wrong name), approve (wrong name), approve (voted already), approve (not entitled)")
}

func listVoters(q approval.Request) string {
	var all []string
	for _, v := range q.Votes {
		all = append(all, v.By.User)
	}
	return strings.Join(all, " ")
}

// A rejection has a reason. It overrides approvals as long as nothing runs.
func TestRejectionNeedsReasonAndOverridesApproval(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	expectEqual(t, "ana may not", w.pressCardButton("U0ANA", "reject", 1), "fault: You requested this, so you cannot reject it. You can withdraw it.")
	expectEqual(t, "ben may not", w.pressCardButton("U0BEN", "reject", 1), "fault: Only U0LEE or U0MIA can decide this.")
	if len(w.messenger.forms) != 0 {
		t.Errorf("opened forms = %+v, want none", w.messenger.forms)
	}
	w.pressCardButton("U0MIA", "approve", 1)
	expectEqual(t, "lee is asked why", w.pressCardButton("U0LEE", "Reject", 1)+w.messenger.lastForm().Title, "Reject #1")
	expectEqual(t, "without a reason", w.submitForm("U0LEE", " \n "), "fault: The field is empty. Write one sentence.")
	expectEqual(t, "with one", w.submitForm("U0LEE", "not on a Friday"), "")
	expectEqual(t, "nothing runs", w.describeState(1), "rejected by U0LEE: not on a Friday")
	if got := w.submitForm("U0MIA", "me too"); !strings.HasPrefix(got, "fault: This was rejected") {
		t.Errorf("reply to a late form = %s, want that it was rejected already", got)
	}
}

// Approvers may break the glass, even for their own requests. They must give a reason.
func TestApproverCanBreakGlassAloneWithReason(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0LEE", "drop orders")
	expectEqual(t, "an engineer may not", w.pressCardButton("U0BEN", "break glass", 1), "fault: Only U0LEE or U0MIA can decide this.")
	expectEqual(t, "lee may, alone", w.pressCardButton("U0LEE", "Break glass", 1)+w.messenger.lastForm().Title, "Break glass #1")
	expectEqual(t, "not without a reason", w.submitForm("U0LEE", ""), "fault: The field is empty. Write one sentence.")
	expectEqual(t, "with one", w.submitForm("U0LEE", "the shop is down and nobody answers"), "")
	expectEqual(t, "it may run", w.describeState(1), "approved by U0LEE: the shop is down and nobody answers")
	if q := w.requireFirstRequest(t, approval.Approved); !q.BrokeGlass {
		t.Error("BrokeGlass = false, want true")
	}
}

func TestBreakGlassIsRefusedUnlessPolicyAllowsIt(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	required := w.requireFirstRequest(t, approval.Pending).RequiredApprovals
	if !required.AllowsBreakGlass || required.RequesterSuffices || required.Count != 1 || required.Timeout != 30*time.Minute {
		t.Errorf("required approvals in production = %+v, want 1 within 30 minutes, with break glass", required)
	}
	w.requestChangeAs("U0ANA", "drop reporting")
	expectEqual(t, "not in staging", w.pressCardButton("U0LEE", "break glass", 2), "fault: The policy allows nobody to approve this alone. It waits for the approvers.")
}

// If the policy needs no approval, or lets the requester act alone, the request is approved at once.
func TestRequestThatNeedsNoOtherApproverIsApprovedImmediately(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up reporting")
	w.requestChangeAs("U0LEE", "drop reporting")
	w.requestChangeAs("U0ANA", "drop reporting -- me too, but not alone")
	expectEqual(t, "staging asks for nobody", w.describeState(1), "approved")
	expectEqual(t, "a lead acts alone", w.describeState(2), "approved")
	w.state.placeCard(approval.Request{ID: 2, Conversation: approval.Conversation{Channel: "C0ORDERS"}})
	if _, err := w.state.FindRequest(t.Context(), 3); !errors.Is(err, approval.ErrNotFound) {
		t.Errorf("error for request 3 = %v, want not found: the same change makes no second request", err)
	}
	w.pressCardButton("U0LEE", "withdraw", 2)
	w.requestChangeAs("U0ANA", "drop reporting")
	expectEqual(t, "an engineer does not", w.describeState(3), "pending")
}

func TestRequestCanBeWithdrawnBeforeRunAndCancelledDuringRun(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	expectEqual(t, "nothing to cancel", w.pressCardButton("U0ANA", "cancel", 1), "fault: This is not running yet. To stop it, press Withdraw or Reject.")
	expectEqual(t, "lee did not ask for it", w.pressCardButton("U0LEE", "withdraw", 1), "fault: Only the requester can withdraw this. Approvers can reject it.")
	expectEqual(t, "ana takes it back", w.pressCardButton("U0ANA", "withdraw", 1)+w.describeState(1), "withdrawn by U0ANA")

	w.requestChangeAs("U0ANA", "up orders")
	w.pressCardButton("U0LEE", "approve", 2)
	w.startRun(t, 2)
	expectEqual(t, "too late to withdraw", strings.SplitN(w.pressCardButton("U0ANA", "withdraw", 2), " for ", 2)[0], "fault: This has been running")
	expectEqual(t, "ben may not", w.pressCardButton("U0BEN", "cancel", 2), "fault: Only U0LEE or U0MIA can decide this.")
	expectEqual(t, "mia may", w.pressCardButton("U0MIA", "cancel", 2), "")
	expectEqual(t, "ana cancels a second time", w.pressCardButton("U0ANA", "cancel", 2), "fault: This is already being cancelled. The card will show the result.")
	if q, _ := w.state.FindRequest(t.Context(), 2); q.Cancellation == nil || q.Cancellation.By != personID("U0MIA") {
		t.Errorf("cancellation = %+v, want one by mia", q.Cancellation)
	}
}

// startRun lets a worker start a request.
func (c *changeFixture) startRun(t testing.TB, request approval.RequestID) {
	t.Helper()
	for _, action := range []approval.TransitionFunc{
		func(q approval.Request, now time.Time) (approval.Transition, error) { return q.Claim(7, now) },
		func(q approval.Request, now time.Time) (approval.Transition, error) {
			return q.Start(q.Fence, q.Digest, now)
		},
	} {
		if _, err := c.state.UpdateRequest(t.Context(), request, action); err != nil {
			t.Fatal(err)
		}
	}
}

// People without permission press every button. Each gets the reason, nothing changes, and the audit record has every click.
func TestDecisionClicksOfNonMembersAreRefusedAndAudited(t *testing.T) {
	w := newChangeFixture(t)
	w.people.policy.Groups = map[string]policy.Group{"engineers": {Usergroups: []string{"S0ENGINEER"}}, "leads": {Users: []string{"U0LEE", "U0GUS", "U0SIA", "U0DAN", "U0EVE", "U0BOT", "U0NOBODY"}}}
	w.requestChangeAs("U0ANA", "up orders")
	w.directory.persons["U0ANA"] = ops.DeactivatedAccount // she presses, too
	pressed := 0
	for _, user := range []string{"U0GUS", "U0SIA", "U0DAN", "U0EVE", "U0BOT", "U0NOBODY", "U0ANA"} {
		for _, d := range decisionButtons {
			got := w.pressCardButton(user, d.name, 1)
			if pressed++; !strings.HasPrefix(got, "fault: ") || strings.Contains(got, "went wrong") {
				t.Errorf("%s presses %s: reply = %s, want a refusal with a reason", user, d.name, got)
			}
		}
	}
	expectEqual(t, "nothing moved", w.describeState(1), "pending")
	if len(w.messenger.forms) != 0 || len(w.state.Refusals()) != pressed {
		t.Errorf("got %d forms and %d recorded refusals, want 0 and %d", len(w.messenger.forms), len(w.state.Refusals()), pressed)
	}
}

// If Slack does not say who pressed, the click has no effect, even if the person is in the cache.
func TestDecisionIsRefusedIfSlackCannotIdentifyThePerson(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	w.askQuestion("U0LEE", "status") // now she is in the cache for a minute
	w.directory.err = errSlackDown
	for _, button := range []string{"approve", "reject", "break glass"} {
		if got := w.pressCardButton("U0LEE", button, 1); !strings.Contains(got, "could not read your account") {
			t.Errorf("reply to %s = %s, want that the account could not be read", button, got)
		}
	}
	if got := w.pressCardButton("U0ANA", "withdraw", 1); !strings.Contains(got, "could not read your account") {
		t.Errorf("reply to withdraw = %s, want that the account could not be read", got)
	}
	w.directory.err = nil
	expectEqual(t, "nothing counted", w.describeState(1)+" "+w.pressCardButton("U0LEE", "approve", 1)+w.describeState(1), "pending approved")
}

// An approval does not count if the roster that would prove the membership cannot be read.
func TestUnreadableRosterBlocksApproversButNotRequester(t *testing.T) {
	w := newChangeFixture(t)
	w.people.policy.Groups = map[string]policy.Group{"engineers": {Users: []string{"U0ANA"}}, "leads": {Usergroups: []string{"S0LEAD"}}}
	w.directory.rosters["S0LEAD"] = []string{"U0LEE"}
	w.requestChangeAs("U0ANA", "up orders")
	w.people.rosterCache.fetch = func(context.Context, string) ([]string, error) { return nil, errSlackDown }
	if got := w.pressCardButton("U0LEE", "approve", 1); !strings.Contains(got, "could not read from Slack whether you are a member") {
		t.Errorf("reply = %s, want that the membership could not be read", got)
	}
	expectEqual(t, "it waits", w.describeState(1), "pending")
	if got := w.pressCardButton("U0BEN", "withdraw", 1); !strings.Contains(got, "fault: ") {
		t.Errorf("reply to ben's withdrawal of ana's request = %s, want a refusal", got)
	}
	// Slack knows the requester as a person, which is enough to cancel: at night, that may be urgent.
	expectEqual(t, "ana withdraws", w.pressCardButton("U0ANA", "withdraw", 1)+w.describeState(1), "withdrawn by U0ANA")
	w.people.rosterCache.fetch = w.directory.FetchRoster
	w.requestChangeAs("U0ANA", "up orders -- again")
	expectEqual(t, "lee approves", w.pressCardButton("U0LEE", "approve", 2)+w.describeState(2), "approved")
	w.startRun(t, 2)
	w.people.rosterCache.fetch = func(context.Context, string) ([]string, error) { return nil, errSlackDown }
	if got := w.pressCardButton("U0LEE", "cancel", 2); !strings.Contains(got, "could not read from Slack whether you are a member") {
		t.Errorf("reply to lee's cancellation = %s, want that the membership could not be read", got)
	}
	expectEqual(t, "ana cancels", w.pressCardButton("U0ANA", "cancel", 2), "")
	if q, err := w.state.FindRequest(t.Context(), 2); err != nil || q.Cancellation == nil || q.Cancellation.By != personID("U0ANA") {
		t.Errorf("cancellation = %+v, %v, want one by ana", q.Cancellation, err)
	}
}

// A token that dbbot never issued, or that belongs to another place, does nothing, and the person is told.
func TestForgedOrForwardedApproveButtonIsRefused(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	card := w.state.cards[1]
	here := chat.Location{Team: testTeam, Channel: card.Channel, MessageTimestamp: card.Timestamp}
	const unknown = "fault: This button belongs to no request. Use the button on the request's own card. See /db requests."
	for _, token := range []string{"", "FORGED", "\x00", strings.Repeat("A", 5000), card.ButtonToken + "A", strings.ToLower(card.ButtonToken), "1"} {
		expectEqual(t, "forged", w.pressButtonAt("U0LEE", "approve", token, here), unknown)
	}
	for name, location := range map[string]chat.Location{
		"another channel": {Team: testTeam, Channel: "C0GENERAL", MessageTimestamp: card.Timestamp},
		"another message": {Team: testTeam, Channel: card.Channel, MessageTimestamp: "9.9"},
		"a home tab":      {Team: testTeam},
	} {
		if got := w.pressButtonAt("U0LEE", "approve", card.ButtonToken, location); !strings.HasPrefix(got, "fault: ") || strings.Contains(got, "went wrong") {
			t.Errorf("%s: reply = %s, want a refusal with a reason", name, got)
		}
	}
	expectEqual(t, "nothing counted", w.describeState(1), "pending")
}

// A click that is delivered twice counts once, and the second delivery is told so.
func TestRedeliveredApprovalCountsOnce(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "drop orders")
	w.pressCardButton("U0LEE", "approve", 1)
	form := w.messenger.lastForm()
	send := UserAction{Submission: &FormSubmission{IdempotencyKey: "once", Who: personID("U0LEE"), Form: form.Name, Metadata: form.Metadata, Text: "orders", ReceivedAt: time.Now()}}
	expectEqual(t, "once", w.handleAction(send), "")
	expectEqual(t, "again", w.handleAction(send), "fault: dbbot has already received this.")
	expectEqual(t, "it counts once", listVoters(w.requireFirstRequest(t, approval.Pending)), "U0LEE")
}

// If Slack does not open the form, nothing is decided, and the person is told.
func TestNothingIsDecidedIfSlackDoesNotOpenTheForm(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	w.messenger.err = errors.New("slack: expired_trigger_id")
	const wantReply = "only U0LEE: Slack did not open the form, so nothing was decided. Press the button again."
	expectEqual(t, "slack refuses", w.pressCardButton("U0LEE", "reject", 1), wantReply)
	w.messenger.panics = true
	expectEqual(t, "the messenger panics", w.pressCardButton("U0LEE", "reject", 1), wantReply)
	expectEqual(t, "nothing was decided", w.describeState(1), "pending")
	w.messenger.err, w.messenger.panics = nil, false
	expectEqual(t, "now", w.pressCardButton("U0LEE", "reject", 1)+w.messenger.lastForm().Name, "reject")
}

// If the card leaves out SQL, Approve first shows the complete plan, but only to people who have not opened it.
func TestApproveFirstShowsSQLThatTheCardTruncates(t *testing.T) {
	long := newPlan("to version 7")
	long.View.Parts = []answer.Part{{Code: &answer.Code{Text: strings.Repeat("DROP TABLE carts;\n", 40)}}}
	requested := func() *changeFixture {
		w := newChangeFixture(t)
		w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) { return long, nil }
		w.requestChangeAs("U0ANA", "up orders")
		return w
	}
	w := requested()
	expectEqual(t, "lee has not read it", w.pressCardButton("U0LEE", "approve", 1)+w.describeState(1), "pending")
	if form := w.messenger.lastForm(); form.Name != "approve" || form.ViewToRead == nil || form.FieldLabel != "" || !strings.Contains(form.ViewToRead.FormatText(), "DROP TABLE") {
		t.Errorf("form = %+v, want the approve form with the SQL and without a field", form)
	}
	expectEqual(t, "the form is sent", w.submitForm("U0LEE", "")+w.describeState(1), "approved")

	w = requested()
	w.pressCardButton("U0MIA", answer.WholePlan, 1)
	expectEqual(t, "lee still has not", w.pressCardButton("U0LEE", "approve", 1)+w.describeState(1), "pending")
	expectEqual(t, "mia has", w.pressCardButton("U0MIA", "approve", 1)+w.describeState(1), "approved")
}

// A forged form, or a form with other metadata, decides nothing.
func TestForgedFormSubmissionsDecideNothing(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "drop orders")
	state := func(channel string) string {
		at, _ := json.Marshal(approval.ButtonPress{Token: w.state.cards[1].ButtonToken, Channel: channel, MessageTimestamp: "1.1"})
		return string(at)
	}
	good, elsewhere := state("C0ORDERS"), state("C0GENERAL")
	for _, s := range []FormSubmission{
		{},
		{Form: "approve"},
		{Form: "approve", Text: "orders"},
		{Form: "approve", Text: "orders", Metadata: "{"},
		{Form: "approve", Text: "orders", Metadata: "null"},
		{Form: "withdraw", Text: "x", Metadata: good},
		{Form: "dance", Text: "x", Metadata: good},
		{Form: "reject", Text: "x", Metadata: elsewhere},
		{Form: "approve", Text: "orders", Metadata: elsewhere},
	} {
		s.Who, s.ReceivedAt, s.IdempotencyKey = personID("U0LEE"), time.Now(), newToken()
		if s.Form == "withdraw" {
			s.Who = personID("U0ANA") // she may, but only with the button
		}
		if got := w.handleAction(UserAction{Submission: &s}); !strings.HasPrefix(got, "fault: ") || strings.Contains(got, "went wrong") {
			t.Errorf("reply to %+v = %s, want a refusal with a reason", s, got)
		}
	}
	expectEqual(t, "nothing was decided", w.describeState(1), "pending")
	expectEqual(t, "unknown clicks are audited", w.formatAuditEntries(), "click unknown U0LEE: : unknown token\nclick unknown U0ANA: withdraw: unknown token\nclick unknown U0LEE: dance: unknown token")
	form := FormSubmission{IdempotencyKey: "good", Who: personID("U0LEE"), ReceivedAt: time.Now(), Form: "approve", Text: "orders", Metadata: good}
	expectEqual(t, "a valid form is accepted", w.handleAction(UserAction{Submission: &form}), "")
}

// A button that calls a command runs it in the name of the person who presses.
func TestCallButtonRunsCommandAsThePersonWhoPresses(t *testing.T) {
	w := newChangeFixture(t)
	w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
		end := []answer.Button{{Name: "End 4242", Call: newDatabaseCall("drop", "orders")}, {Name: "Look", Call: newDatabaseCall("status", "reporting")}}
		return answer.View{
			Title: "sessions", Parts: []answer.Part{{Section: &answer.Section{Title: "blocked", Buttons: end}}, {Code: &answer.Code{Text: "select"}}},
			Buttons: []answer.Button{{Name: "Up", Call: newDatabaseCall("up", "orders")}, {Name: answer.Share}},
		}, nil
	}
	w.askQuestion("U0ANA", "status orders")
	post := w.responder.lastPost
	buttons := append(post.View.Parts[0].Section.Buttons, post.View.Buttons[0])
	for i, b := range buttons {
		if len(b.Token) < 26 || b.Token == post.ButtonToken || i > 0 && b.Token == buttons[i-1].Token {
			t.Errorf("token of %q = %q, want its own token of 26 characters or more", b.Name, b.Token)
		}
	}
	if post.View.Buttons[1].Token != "" {
		t.Errorf("token of Share = %q, want none", post.View.Buttons[1].Token)
	}
	at := chat.Location{Team: testTeam, Channel: "C0ORDERS", MessageTimestamp: "5.5"}
	expectEqual(t, "ben, an engineer, presses", w.pressButtonAt("U0BEN", "End 4242", buttons[0].Token, at), "")
	if q := w.requireFirstRequest(t, approval.Pending); q.Requester != personID("U0BEN") || command.FormatRequestCall(q) != "drop orders" || q.Conversation.Channel != "C0ORDERS" {
		t.Errorf("request = %+v, want ben's drop orders in C0ORDERS", q)
	}
	if got := w.pressButtonAt("U0GUS", "End 4242", buttons[0].Token, at); !strings.HasPrefix(got, "only U0GUS: You are a guest") {
		t.Errorf("reply to a guest = %s, want a refusal of guests", got)
	}
	look := Click{Who: personID("U0LEE"), Button: "Look", Token: buttons[1].Token, Location: at, ReceivedAt: time.Now()}
	w.state.openErr = errors.New("the state database is away")
	if got := w.botFixture.pressAnswerButton("U0LEE", "Look", look.Token); w.MustAcceptBeforeAck(UserAction{Click: &look}) || !strings.HasPrefix(got, "only U0LEE: sessions") {
		t.Errorf("reply = %s, want the answer, without the state database", got)
	}
	expectEqual(t, "an old question", w.botFixture.pressAnswerButton("U0LEE", "Look", callTokenPrefix+"GONE"), "only U0LEE: dbbot no longer has this answer. Run the command again.")
	w.state.openErr = nil
	w.state.auditEntries = nil
	expectEqual(t, "an old one", w.pressButtonAt("U0BEN", "End 4242", "GONE", at), "fault: dbbot no longer has this answer. Run the command again.")
	expectEqual(t, "an answer's own token", w.pressButtonAt("U0ANA", "End 4242", post.ButtonToken, at), "fault: This button is from another version of dbbot. Run the command again.")
	expectEqual(t, "both clicks are audited", w.formatRefusals()+"\n"+w.formatAuditEntries(), "End 4242 (unknown token)\nclick unknown U0ANA: end 4242: unknown token")
	var stored storedAnswer
	if json.Unmarshal(w.coordinator.values[post.ButtonToken], &stored); stored.View.Buttons[0].Token+stored.View.Parts[0].Section.Buttons[0].Token != "" {
		t.Errorf("stored view = %+v, want buttons without tokens", stored.View)
	}
}

func TestFormTitleOmitsRequestIDThatIsTooLong(t *testing.T) {
	for id, want := range map[approval.RequestID]string{7: "Break glass #7", 12345678901234: "Break glass"} {
		expectEqual(t, "title", formTitle("Break glass", approval.Request{ID: id}), want)
	}
}

// dbbot ignores an answer of Slack's directory about another person.
func TestDecisionClickIsRefusedIfDirectoryReturnsAnotherPerson(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	w.people.personCache.fetch = func(context.Context, ops.PersonID) (ops.Person, error) {
		return ops.Person{ID: personID("U0LEE"), AccountKind: ops.FullMember}, nil
	}
	if got := w.pressCardButton("U0GUS", "approve", 1); !strings.Contains(got, "could not read your account") {
		t.Errorf("reply = %s, want that the account could not be read", got)
	}
}
