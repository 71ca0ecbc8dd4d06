package bot

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/policy"
)

// Ana makes a request and cannot approve it herself. After Lee's approval, it may run.
func TestAskAndAgree(t *testing.T) {
	w := newWorks(t)
	same(t, "ana asks", w.asks("U0ANA", "up orders -- the shop needs it"), "")
	same(t, "it waits", w.is(1), "pending")
	same(t, "ana agrees", w.presses("U0ANA", "approve", 1), "fault: You requested this, so someone else must approve it. You can withdraw it.")
	same(t, "ben agrees", w.presses("U0BEN", "approve", 1), "fault: Only U0LEE or U0MIA can decide this.")
	same(t, "lee agrees", w.presses("U0LEE", "approve", 1), "")
	same(t, "it may run", w.is(1), "approved")
	if got := w.presses("U0MIA", "approve", 1); !strings.HasPrefix(got, "fault: This was approved") {
		t.Errorf("mia comes late: %s", got)
	}
	same(t, "refusals", w.refusals(), "approve (own request), approve (not entitled), approve (late)")
	if q := w.request(t, approval.Approved); q.Reason != "the shop needs it" || command.FormatRequestCall(q) != "up orders" || len(q.Votes) != 1 || q.Votes[0].By != id("U0LEE") {
		t.Errorf("the request: %+v", q)
	}
}

// A change that can lose data in production needs two leads, and each of them types the database's name.
func TestDestroyingTakesTheName(t *testing.T) {
	const wrong = "fault: Not approved yet. Type: orders"
	w := newWorks(t)
	same(t, "ana asks", w.asks("U0ANA", "drop orders"), "")
	same(t, "ben gets no form", w.presses("U0BEN", "approve", 1), "fault: Only U0LEE or U0MIA can decide this.")
	same(t, "lee gets one", w.presses("U0LEE", "approve", 1), "")
	same(t, "nothing is counted yet", w.is(1)+" "+whoAgreed(w.request(t, approval.Pending)), "pending ")
	form := w.room.last()
	same(t, "the form", form.Title+" / "+form.Lead+" / "+form.FieldLabel+" / "+form.SubmitLabel, "Approve #1 / “drop orders” can lose data in production, on orders. / Name of the database / Approve")
	same(t, "lee types another name", w.sends("U0LEE", "reporting"), wrong)
	same(t, "and half of it", w.sends("U0LEE", "order"), wrong)
	same(t, "and nothing", w.sends("U0LEE", "  "), "fault: The field is empty. Write one sentence.")
	same(t, "and the right one, with a capital and blanks around it", w.sends("U0LEE", " Orders\n"), "")
	same(t, "one agrees", w.is(1)+" "+whoAgreed(w.request(t, approval.Pending)), "pending U0LEE")
	same(t, "lee sends it again", w.sends("U0LEE", "orders"), "fault: You have already approved this. 1 more must approve.")
	same(t, "ben found her form", w.sends("U0BEN", "orders"), "fault: Only U0LEE or U0MIA can decide this.")
	w.presses("U0MIA", "approve", 1)
	same(t, "mia agrees", w.sends("U0MIA", "orders"), "")
	same(t, "both agree", w.is(1)+" "+whoAgreed(w.request(t, approval.Approved)), "approved U0LEE U0MIA")
	same(t, "refusals", w.refusals(), "approve (not entitled), approve (wrong name), approve (wrong name), approve (voted already), approve (not entitled)")
}

func whoAgreed(q approval.Request) string {
	var all []string
	for _, v := range q.Votes {
		all = append(all, v.By.User)
	}
	return strings.Join(all, " ")
}

// A rejection has a reason. It overrides approvals as long as nothing runs.
func TestReject(t *testing.T) {
	w := newWorks(t)
	w.asks("U0ANA", "up orders")
	same(t, "ana may not", w.presses("U0ANA", "reject", 1), "fault: You requested this, so you cannot reject it. You can withdraw it.")
	same(t, "ben may not", w.presses("U0BEN", "reject", 1), "fault: Only U0LEE or U0MIA can decide this.")
	if len(w.room.forms) != 0 {
		t.Errorf("forms opened for them: %+v", w.room.forms)
	}
	w.presses("U0MIA", "approve", 1)
	same(t, "lee is asked why", w.presses("U0LEE", "Reject", 1)+w.room.last().Title, "Reject #1")
	same(t, "without a reason", w.sends("U0LEE", " \n "), "fault: The field is empty. Write one sentence.")
	same(t, "with one", w.sends("U0LEE", "not on a Friday"), "")
	same(t, "nothing runs", w.is(1), "rejected by U0LEE: not on a Friday")
	if got := w.sends("U0MIA", "me too"); !strings.HasPrefix(got, "fault: This was rejected") {
		t.Errorf("mia's form comes late: %s", got)
	}
}

// Approvers may break the glass, even for their own requests. They must give a reason.
func TestBreakGlass(t *testing.T) {
	w := newWorks(t)
	w.asks("U0LEE", "drop orders")
	same(t, "an engineer may not", w.presses("U0BEN", "break glass", 1), "fault: Only U0LEE or U0MIA can decide this.")
	same(t, "lee may, alone", w.presses("U0LEE", "Break glass", 1)+w.room.last().Title, "Break glass #1")
	same(t, "not without a reason", w.sends("U0LEE", ""), "fault: The field is empty. Write one sentence.")
	same(t, "with one", w.sends("U0LEE", "the shop is down and nobody answers"), "")
	same(t, "it may run", w.is(1), "approved by U0LEE: the shop is down and nobody answers")
	if q := w.request(t, approval.Approved); !q.BrokeGlass {
		t.Error("it is not marked")
	}
}

func TestBreakGlassIsOffByDefault(t *testing.T) {
	w := newWorks(t)
	w.asks("U0ANA", "up orders")
	terms := w.request(t, approval.Pending).RequiredApprovals
	if !terms.AllowsBreakGlass || terms.RequesterSuffices || terms.Count != 1 || terms.Timeout != 30*time.Minute {
		t.Errorf("terms of production: %+v", terms)
	}
	w.asks("U0ANA", "drop reporting")
	same(t, "not in staging", w.presses("U0LEE", "break glass", 2), "fault: The policy allows nobody to approve this alone. It waits for the approvers.")
}

// If the policy needs no approval, or lets the requester act alone, the request is approved at once.
func TestWhereNobodyHasToAgree(t *testing.T) {
	w := newWorks(t)
	w.asks("U0ANA", "up reporting")
	w.asks("U0LEE", "drop reporting")
	w.asks("U0ANA", "drop reporting -- me too, but not alone")
	same(t, "staging asks for nobody", w.is(1), "approved")
	same(t, "a lead acts alone", w.is(2), "approved")
	w.state.place(approval.Request{ID: 2, Conversation: approval.Conversation{Channel: "C0ORDERS"}})
	if _, err := w.state.FindRequest(t.Context(), 3); !errors.Is(err, approval.ErrNotFound) {
		t.Errorf("the same change made a request of its own: %v", err)
	}
	w.presses("U0LEE", "withdraw", 2)
	w.asks("U0ANA", "drop reporting")
	same(t, "an engineer does not", w.is(3), "pending")
}

func TestWithdrawAndCancel(t *testing.T) {
	w := newWorks(t)
	w.asks("U0ANA", "up orders")
	same(t, "nothing to cancel", w.presses("U0ANA", "cancel", 1), "fault: This is not running yet. To stop it, press Withdraw or Reject.")
	same(t, "lee did not ask for it", w.presses("U0LEE", "withdraw", 1), "fault: Only the requester can withdraw this. Approvers can reject it.")
	same(t, "ana takes it back", w.presses("U0ANA", "withdraw", 1)+w.is(1), "withdrawn by U0ANA")

	w.asks("U0ANA", "up orders")
	w.presses("U0LEE", "approve", 2)
	w.starts(t, 2)
	same(t, "too late to withdraw", strings.SplitN(w.presses("U0ANA", "withdraw", 2), " for ", 2)[0], "fault: This has been running")
	same(t, "ben may not", w.presses("U0BEN", "cancel", 2), "fault: Only U0LEE or U0MIA can decide this.")
	same(t, "mia may", w.presses("U0MIA", "cancel", 2), "")
	same(t, "ana may too, and hears", w.presses("U0ANA", "cancel", 2), "fault: This is already being cancelled. The card will show the result.")
	if q, _ := w.state.FindRequest(t.Context(), 2); q.Cancellation == nil || q.Cancellation.By != id("U0MIA") {
		t.Errorf("the cancel: %+v", q.Cancellation)
	}
}

// starts lets a worker start a request.
func (w *works) starts(t testing.TB, request approval.RequestID) {
	t.Helper()
	for _, act := range []approval.TransitionFunc{
		func(q approval.Request, now time.Time) (approval.Transition, error) { return q.Claim(7, now) },
		func(q approval.Request, now time.Time) (approval.Transition, error) {
			return q.Start(q.Fence, q.Digest, now)
		},
	} {
		if _, err := w.state.UpdateRequest(t.Context(), request, act); err != nil {
			t.Fatal(err)
		}
	}
}

// People without permission press every button. Each gets the reason, nothing changes, and the audit record has every click.
func TestStrangersDecideNothing(t *testing.T) {
	w := newWorks(t)
	w.people.policy.Groups = map[string]policy.Group{"engineers": {Usergroups: []string{"S0ENGINEER"}}, "leads": {Users: []string{"U0LEE", "U0GUS", "U0SIA", "U0DAN", "U0EVE", "U0BOT", "U0NOBODY"}}}
	w.asks("U0ANA", "up orders")
	w.directory.persons["U0ANA"] = ops.DeactivatedAccount // she presses, too
	pressed := 0
	for _, user := range []string{"U0GUS", "U0SIA", "U0DAN", "U0EVE", "U0BOT", "U0NOBODY", "U0ANA"} {
		for _, d := range decisionButtons {
			got := w.presses(user, d.name, 1)
			if pressed++; !strings.HasPrefix(got, "fault: ") || strings.Contains(got, "went wrong") {
				t.Errorf("%s presses %s: %s", user, d.name, got)
			}
		}
	}
	same(t, "nothing moved", w.is(1), "pending")
	if len(w.room.forms) != 0 || len(w.state.Refusals()) != pressed {
		t.Errorf("%d forms, %d of %d refusals written", len(w.room.forms), len(w.state.Refusals()), pressed)
	}
}

// If Slack does not say who pressed, the click has no effect, even if the person is in the cache.
func TestAPressNeedsTheDirectory(t *testing.T) {
	w := newWorks(t)
	w.asks("U0ANA", "up orders")
	w.says("U0LEE", "status") // now she is in the cache for a minute
	w.directory.err = errSlackDown
	for _, button := range []string{"approve", "reject", "break glass"} {
		if got := w.presses("U0LEE", button, 1); !strings.Contains(got, "could not read your account") {
			t.Errorf("%s: %s", button, got)
		}
	}
	if got := w.presses("U0ANA", "withdraw", 1); !strings.Contains(got, "could not read your account") {
		t.Errorf("withdraw: %s", got)
	}
	w.directory.err = nil
	same(t, "nothing counted", w.is(1)+" "+w.presses("U0LEE", "approve", 1)+w.is(1), "pending approved")
}

// An approval does not count if the roster that would prove the membership cannot be read.
func TestAPressNeedsTheRoster(t *testing.T) {
	w := newWorks(t)
	w.people.policy.Groups = map[string]policy.Group{"engineers": {Users: []string{"U0ANA"}}, "leads": {Usergroups: []string{"S0LEAD"}}}
	w.directory.rosters["S0LEAD"] = []string{"U0LEE"}
	w.asks("U0ANA", "up orders")
	w.people.rosterCache.fetch = func(context.Context, string) ([]string, error) { return nil, errSlackDown }
	if got := w.presses("U0LEE", "approve", 1); !strings.Contains(got, "could not read from Slack whether you are a member") {
		t.Errorf("got %s", got)
	}
	same(t, "it waits", w.is(1), "pending")
	if got := w.presses("U0BEN", "withdraw", 1); !strings.Contains(got, "fault: ") {
		t.Errorf("ben withdraws what ana asked for: %s", got)
	}
	// Slack knows the requester as a person, which is enough to cancel: at night, that may be urgent.
	same(t, "ana withdraws", w.presses("U0ANA", "withdraw", 1)+w.is(1), "withdrawn by U0ANA")
	w.people.rosterCache.fetch = w.directory.FetchRoster
	w.asks("U0ANA", "up orders -- again")
	same(t, "lee agrees", w.presses("U0LEE", "approve", 2)+w.is(2), "approved")
	w.starts(t, 2)
	w.people.rosterCache.fetch = func(context.Context, string) ([]string, error) { return nil, errSlackDown }
	if got := w.presses("U0LEE", "cancel", 2); !strings.Contains(got, "could not read from Slack whether you are a member") {
		t.Errorf("lee cancels: %s", got)
	}
	same(t, "ana cancels", w.presses("U0ANA", "cancel", 2), "")
	if q, err := w.state.FindRequest(t.Context(), 2); err != nil || q.Cancellation == nil || q.Cancellation.By != id("U0ANA") {
		t.Errorf("%+v, %v", q.Cancellation, err)
	}
}

// A token that dbbot never issued, or that belongs to another place, does nothing, and the person is told.
func TestForgedAndForwardedButtons(t *testing.T) {
	w := newWorks(t)
	w.asks("U0ANA", "up orders")
	card := w.state.cards[1]
	here := Location{Team: team, Channel: card.Channel, MessageTimestamp: card.Timestamp}
	const unknown = "fault: This button belongs to no request. Use the button on the request's own card. See /db requests."
	for _, token := range []string{"", "FORGED", "\x00", strings.Repeat("A", 5000), card.ButtonToken + "A", strings.ToLower(card.ButtonToken), "1"} {
		same(t, "forged", w.pressesAt("U0LEE", "approve", token, here), unknown)
	}
	for name, location := range map[string]Location{
		"another channel": {Team: team, Channel: "C0GENERAL", MessageTimestamp: card.Timestamp},
		"another message": {Team: team, Channel: card.Channel, MessageTimestamp: "9.9"},
		"a home tab":      {Team: team},
	} {
		if got := w.pressesAt("U0LEE", "approve", card.ButtonToken, location); !strings.HasPrefix(got, "fault: ") || strings.Contains(got, "went wrong") {
			t.Errorf("%s: %s", name, got)
		}
	}
	same(t, "nothing counted", w.is(1), "pending")
}

// A click that is delivered twice counts once, and the second delivery is told so.
func TestAClickCountsOnce(t *testing.T) {
	w := newWorks(t)
	w.asks("U0ANA", "drop orders")
	w.presses("U0LEE", "approve", 1)
	form := w.room.last()
	send := UserAction{Submission: &FormSubmission{IdempotencyKey: "once", Who: id("U0LEE"), Form: form.Name, Metadata: form.Metadata, Text: "orders", ReceivedAt: time.Now()}}
	same(t, "once", w.does(send), "")
	same(t, "again", w.does(send), "fault: dbbot has already received this.")
	same(t, "it counts once", whoAgreed(w.request(t, approval.Pending)), "U0LEE")
}

// If Slack does not open the form, nothing is decided, and the person is told.
func TestAFormThatDoesNotOpen(t *testing.T) {
	w := newWorks(t)
	w.asks("U0ANA", "up orders")
	w.room.fail = errors.New("slack: expired_trigger_id")
	const sorry = "only U0LEE: Slack did not open the form, so nothing was decided. Press the button again."
	same(t, "slack refuses", w.presses("U0LEE", "reject", 1), sorry)
	w.room.panic = true
	same(t, "the room is broken", w.presses("U0LEE", "reject", 1), sorry)
	same(t, "nothing was decided", w.is(1), "pending")
	w.room.fail, w.room.panic = nil, false
	same(t, "now", w.presses("U0LEE", "reject", 1)+w.room.last().Name, "reject")
}

// If the card leaves out SQL, Approve first shows the complete plan, but only to people who have not opened it.
func TestApproveShowsWhatTheCardLeavesOut(t *testing.T) {
	long := planned("to version 7")
	long.View.Parts = []answer.Part{{Code: &answer.Code{Text: strings.Repeat("DROP TABLE carts;\n", 40)}}}
	asked := func() *works {
		w := newWorks(t)
		w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) { return long, nil }
		w.asks("U0ANA", "up orders")
		return w
	}
	w := asked()
	same(t, "lee has not read it", w.presses("U0LEE", "approve", 1)+w.is(1), "pending")
	if form := w.room.last(); form.Name != "approve" || form.ViewToRead == nil || form.FieldLabel != "" || !strings.Contains(form.ViewToRead.FormatText(), "DROP TABLE") {
		t.Errorf("the form is %+v", form)
	}
	same(t, "the form is sent", w.sends("U0LEE", "")+w.is(1), "approved")

	w = asked()
	w.presses("U0MIA", "whole plan", 1)
	same(t, "lee still has not", w.presses("U0LEE", "approve", 1)+w.is(1), "pending")
	same(t, "mia has", w.presses("U0MIA", "approve", 1)+w.is(1), "approved")
}

// A forged form, or a form with other metadata, decides nothing.
func TestForgedForms(t *testing.T) {
	w := newWorks(t)
	w.asks("U0ANA", "drop orders")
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
		s.Who, s.ReceivedAt, s.IdempotencyKey = id("U0LEE"), time.Now(), newToken()
		if s.Form == "withdraw" {
			s.Who = id("U0ANA") // she may, but only with the button
		}
		if got := w.does(UserAction{Submission: &s}); !strings.HasPrefix(got, "fault: ") || strings.Contains(got, "went wrong") {
			t.Errorf("%+v: %s", s, got)
		}
	}
	same(t, "nothing was decided", w.is(1), "pending")
	same(t, "what leads to no request is a fact too", w.facts(), "click unknown U0LEE: : unknown token\nclick unknown U0ANA: withdraw: unknown token\nclick unknown U0LEE: dance: unknown token")
	form := FormSubmission{IdempotencyKey: "good", Who: id("U0LEE"), ReceivedAt: time.Now(), Form: "approve", Text: "orders", Metadata: good}
	same(t, "so that the test can fail", w.does(UserAction{Submission: &form}), "")
}

// A button that calls a command runs it in the name of the person who presses.
func TestButtonsThatType(t *testing.T) {
	w := newWorks(t)
	w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
		end := []answer.Button{{Name: "End 4242", Call: calls("drop", "orders")}, {Name: "Look", Call: calls("status", "reporting")}}
		return answer.View{
			Title: "sessions", Parts: []answer.Part{{Section: &answer.Section{Title: "blocked", Buttons: end}}, {Code: &answer.Code{Text: "select"}}},
			Buttons: []answer.Button{{Name: "Up", Call: calls("up", "orders")}, {Name: answer.Share}},
		}, nil
	}
	w.says("U0ANA", "status orders")
	post := w.chat.last
	buttons := append(post.View.Parts[0].Section.Buttons, post.View.Buttons[0])
	for i, b := range buttons {
		if len(b.Token) < 26 || b.Token == post.ButtonToken || i > 0 && b.Token == buttons[i-1].Token {
			t.Errorf("%q carries the token %q", b.Name, b.Token)
		}
	}
	if post.View.Buttons[1].Token != "" {
		t.Errorf("share carries a token of its own")
	}
	at := Location{Team: team, Channel: "C0ORDERS", MessageTimestamp: "5.5"}
	same(t, "ben, an engineer, presses", w.pressesAt("U0BEN", "End 4242", buttons[0].Token, at), "")
	if q := w.request(t, approval.Pending); q.Requester != id("U0BEN") || command.FormatRequestCall(q) != "drop orders" || q.Conversation.Channel != "C0ORDERS" {
		t.Errorf("the request: %+v", q)
	}
	if got := w.pressesAt("U0GUS", "End 4242", buttons[0].Token, at); !strings.HasPrefix(got, "only U0GUS: You are a guest") {
		t.Errorf("gus: %s", got)
	}
	look := Click{Who: id("U0LEE"), Button: "Look", Token: buttons[1].Token, Location: at, ReceivedAt: time.Now()}
	w.state.down = errors.New("the state database is away")
	if got := w.world.presses("U0LEE", "Look", look.Token); w.MustAcceptBeforeAck(UserAction{Click: &look}) || !strings.HasPrefix(got, "only U0LEE: sessions") {
		t.Errorf("a question needs no state: %s", got)
	}
	same(t, "an old question", w.world.presses("U0LEE", "Look", callTokenPrefix+"GONE"), "only U0LEE: dbbot no longer has this answer. Run the command again.")
	w.state.down = nil
	w.state.facts = nil
	same(t, "an old one", w.pressesAt("U0BEN", "End 4242", "GONE", at), "fault: dbbot no longer has this answer. Run the command again.")
	same(t, "an answer's own token", w.pressesAt("U0ANA", "End 4242", post.ButtonToken, at), "fault: This button is from another version of dbbot. Run the command again.")
	same(t, "both are facts", w.refusals()+"\n"+w.facts(), "End 4242 (unknown token)\nclick unknown U0ANA: end 4242: unknown token")
	var kept storedAnswer
	if json.Unmarshal(w.coordinator.kept[post.ButtonToken], &kept); kept.View.Buttons[0].Token+kept.View.Parts[0].Section.Buttons[0].Token != "" {
		t.Error("the answer keeps tokens of buttons: a shared one would share them")
	}
}

func TestAFormsTitleFits(t *testing.T) {
	for id, want := range map[approval.RequestID]string{7: "Break glass #7", 12345678901234: "Break glass"} {
		same(t, "title", formTitle("Break glass", approval.Request{ID: id}), want)
	}
}

// dbbot ignores an answer of Slack's directory about another person.
func TestAPressIsJudgedByWhoPresses(t *testing.T) {
	w := newWorks(t)
	w.asks("U0ANA", "up orders")
	w.people.personCache.fetch = func(context.Context, ops.PersonID) (ops.Person, error) {
		return ops.Person{ID: id("U0LEE"), AccountKind: ops.FullMember}, nil
	}
	if got := w.presses("U0GUS", "approve", 1); !strings.Contains(got, "could not read your account") {
		t.Errorf("got %s", got)
	}
}
