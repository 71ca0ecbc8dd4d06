package bot

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// newEndedRequestFixture returns Ana's request after a run that ended in the given state, with an outcome that offers a choice.
func newEndedRequestFixture(t *testing.T, state approval.State) *changeFixture {
	t.Helper()
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders -- for the release")
	w.pressCardButton("U0LEE", "approve", 1)
	w.startRun(t, 1)
	outcome, _ := json.Marshal(answer.View{Title: "What ran", Parts: []answer.Part{{Section: &answer.Section{
		Title: "What is true?", Lines: []answer.Text{answer.PlainText("Nothing of it is there: force 3.")},
		Buttons: []answer.Button{{Name: "Force 3", Call: newDatabaseCall("drop", "orders")}},
	}}}})
	_, err := w.state.UpdateRequest(t.Context(), 1, func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Finish(r.Fence, state, "It was interrupted.", approval.Outcome{View: outcome}, now)
	})
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// If existing rows prevented the change, the question before a retry says that they must be corrected first.
func TestRetryConfirmationWarnsOfConflictingRows(t *testing.T) {
	outcome, _ := json.Marshal(answer.View{Buttons: []answer.Button{requests.ConflictingRowsRetryButton}})
	buttons := requests.EndedRequestButtons(approval.Request{State: approval.Failed, Command: "migrate up", OutcomeView: outcome})
	if ask := buttons[0].Confirm; buttons[0].Name != answer.Retry || !strings.HasPrefix(ask.Text, "It fails again until the conflicting rows are corrected") {
		t.Errorf("button = %+v, confirmation = %+v, want Retry with a warning about conflicting rows", buttons[0], ask)
	}
}

// After an unsuccessful run, anybody can press Retry or a choice that the outcome offers. That counts as if they had typed the command.
func TestRetryAndChoiceButtonsOfEndedRequestCreateNewRequests(t *testing.T) {
	for _, state := range []approval.State{approval.Failed, approval.Interrupted, approval.Cancelled, approval.Succeeded} {
		w := newEndedRequestFixture(t, state)
		r, _ := w.state.FindRequest(t.Context(), 1)
		card := w.buildRequestCard(t.Context(), storage.Message{Recipient: r.Conversation.Channel, ButtonToken: "TOKEN"}, r)
		retry := state != approval.Succeeded // no person has cancelled the run
		if got := card.View.Buttons; (got[0].Name == answer.Retry) != retry || got[len(got)-2].Name != "Show status" {
			t.Errorf("%s: buttons = %+v, want Show status before Show plan, and Retry first = %t", state, card.View.Buttons, retry)
		}
		if text := card.View.FormatText(); !strings.Contains(text, "Nothing of it is there: force 3.") || card.ButtonToken != "TOKEN" {
			t.Errorf("%s: token = %q, want TOKEN and a card with the choice force 3:\n%s", state, card.ButtonToken, text)
		}

		got := w.pressCardButton("U0BEN", "retry", 1)
		if retry {
			expectEqual(t, "ben asks again", got, "")
			q, err := w.state.FindRequest(t.Context(), 2)
			if err != nil || q.Requester != personID("U0BEN") || command.FormatRequestCall(q) != "up orders" || q.Reason != "for the release" || q.State != approval.Pending || q.Conversation.Channel != "C0ORDERS" {
				t.Errorf("%s: request = %+v, %v, want ben's pending copy of the first request", state, q, err)
			}
			expectEqual(t, "a second retry is a duplicate", w.pressCardButton("U0LEE", "Retry", 1), "only U0LEE: Already requested: #2 (https://demo.example/2) by @U0BEN. No new request was created. [Approve]")
		} else {
			expectEqual(t, string(state), got, "fault: This button is no longer available here. Use the buttons on the card.")
		}
		expectEqual(t, "a choice", w.pressCardButton("U0BEN", "force 3", 1), "")
		q, _ := w.state.FindRequest(t.Context(), approval.RequestID(len(w.state.cards)))
		if command.FormatRequestCall(q) != "drop orders" || q.Requester != personID("U0BEN") {
			t.Errorf("%s: request = %+v, want ben's drop orders", state, q)
		}
		if got := w.pressCardButton("U0GUS", "force 3", 1); !strings.Contains(got, "You are a guest in this workspace") {
			t.Errorf("reply to a guest = %s, want a refusal of guests", got)
		}
		if got := w.pressCardButton("U0ANA", "force 4", 1); !strings.Contains(got, "no longer available here") {
			t.Errorf("reply to a choice that was not offered = %s, want no longer available", got)
		}
	}
}

// The new card is posted next to the old one, not in the old one's thread.
func TestRetryPostsNewCardInChannelInsteadOfOldThread(t *testing.T) {
	w := newEndedRequestFixture(t, approval.Failed)
	card := w.state.cards[1]
	// the location that bot/slack decodes for a card with replies
	at := chat.Location{Team: testTeam, Channel: card.Channel, MessageTimestamp: card.Timestamp}
	expectEqual(t, "below a card with a thread", w.pressButtonAt("U0BEN", "retry", card.ButtonToken, at), "")
	if q, err := w.state.FindRequest(t.Context(), 2); err != nil || q.Conversation != (approval.Conversation{Channel: card.Channel}) {
		t.Errorf("conversation = %+v, %v, want channel %s without a thread", q.Conversation, err, card.Channel)
	}
}

// Before a request has ended, its card has no such buttons, and a forged click does nothing.
func TestRetryAndChoiceButtonsAreRefusedWhileRequestIsPending(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	for _, button := range []string{"retry", "force 3", ""} {
		if got := w.pressCardButton("U0BEN", button, 1); !strings.HasPrefix(got, "fault: This button is no longer available here.") {
			t.Errorf("reply to %q = %s, want no longer available", button, got)
		}
	}
	expectEqual(t, "state", w.describeState(1), "pending")
	expectEqual(t, "recorded refusals", w.formatRefusals(), "press retry (no such choice), press force 3 (no such choice), press  (no such choice)")
}

// A final outcome has no buttons.
func TestOutcomeMessagesHaveNoChoiceButtons(t *testing.T) {
	w := newEndedRequestFixture(t, approval.Failed)
	for _, transition := range w.state.Transitions() {
		for _, m := range w.MessagesFor(transition) {
			if strings.Contains(string(m.Body), "Force 3") {
				t.Errorf("message %s = %s, want it without the button Force 3", m.Key, m.Body)
			}
		}
	}
}

// A message that dbbot sends by itself may have a button that requests a Change. That counts as if the person who presses had typed it.
func TestCallButtonRequestsItsChange(t *testing.T) {
	w := newChangeFixture(t)
	at := chat.Location{Team: testTeam, Channel: "C0ORDERS", MessageTimestamp: "17.1"}
	tokenOf := func(line string) string { return callTokenPrefix + ops.CommandCall{LegacyLine: line}.String() }
	expectEqual(t, "ana presses", w.pressButtonAt("U0ANA", "Migrate", tokenOf("up orders"), at), "")
	q, err := w.state.FindRequest(t.Context(), 1)
	if err != nil || q.Requester != personID("U0ANA") || q.State != approval.Pending || command.FormatRequestCall(q) != "up orders" {
		t.Errorf("request = %+v, %v, want ana's pending up orders", q, err)
	}
	got := w.pressButtonAt("U0GUS", "Migrate", tokenOf("up orders"), at)
	if !strings.Contains(got, "You are a guest in this workspace") {
		t.Errorf("reply to a guest = %s, want a refusal of guests", got)
	}
	if got := w.pressButtonAt("U0ANA", "Status", tokenOf("status orders"), at); got != "handled after the ack" {
		t.Errorf("result for a question = %s, want that it is handled after the ack", got)
	}
}
