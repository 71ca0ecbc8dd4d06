package slack

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

var rejectForm = chat.Form{
	Name: "reject", Metadata: `{"token":"token-1"}`, Title: "Reject request #1", SubmitLabel: "Reject",
	Lead: "terminate 42 orders\nasked by Ana", FieldLabel: "Why?", FieldHint: "Everybody reads it.", IsMultiline: true, MaxInputLength: 500,
}

// acceptWith accepts clicks and forms before their ack.
func (f *fakeSlack) acceptWith(accept func(context.Context, bot.UserAction) bot.Acceptance) {
	f.handler.mustAccept = func(a bot.UserAction) bool { return a.Invocation == nil }
	f.handler.accept = accept
}

// pressButton lets Lee press a button of a message. The click must be acked.
func (f *fakeSlack) pressButton(at chat.MessageLocation, action string) {
	f.Helper()
	if a, err := f.Click(f.Context(), "U0LEE", at.Channel, at.Timestamp, action); err != nil || a.Outcome != workspace.Acked {
		f.Fatalf("outcome = %s, %v; want an ack", a.Outcome, err)
	}
}

// waitForForm returns the modal that Lee has open.
func (f *fakeSlack) waitForForm() (id, viewJSON string) {
	f.Helper()
	waitUntil(f, "a form is open", func() bool { return len(f.Views("U0LEE")) == 1 })
	var view struct{ ID string }
	if err := json.Unmarshal(f.Views("U0LEE")[0], &view); err != nil {
		f.Fatal(err)
	}
	return view.ID, string(f.Views("U0LEE")[0])
}

// submitForm lets Lee submit the open form, and returns the text of the ack.
func (f *fakeSlack) submitForm(text string) string {
	f.Helper()
	id, _ := f.waitForForm()
	state, err := json.Marshal(map[string]any{"values": map[string]any{formFieldID: map[string]any{formFieldID: map[string]any{"type": "plain_text_input", "value": text}}}})
	if err != nil {
		f.Fatal(err)
	}
	a, err := f.Submit(f.Context(), "U0LEE", id, state)
	if err != nil || a.Outcome != workspace.Acked {
		f.Fatalf("outcome = %s, %v; want an ack", a.Outcome, err)
	}
	return string(a.Response)
}

func TestFormOpensOnClickShowsRefusalAndClosesOnAccept(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	w.acceptWith(func(_ context.Context, a bot.UserAction) bot.Acceptance {
		switch {
		case a.Click != nil:
			return bot.Acceptance{AfterAck: func(ctx context.Context) {
				if err := w.client.OpenForm(ctx, a.Click.Location.TriggerID, rejectForm); err != nil {
					t.Error(err)
				}
			}}
		case strings.TrimSpace(a.Submission.Text) == "":
			return bot.Acceptance{Refusal: "Say why, in a word or two."}
		}
		return bot.Acceptance{}
	})
	w.pressButton(w.postCard(ordersChannel, "1:card"), "reject")
	click := receiveOrFail(t, w.handler.accepted, "the click").Click
	if click.Button != "reject" || click.Token != "token-1" || click.Who.User != "U0LEE" {
		t.Errorf("click = %+v, want Lee's reject with token-1", click)
	}
	_, viewJSON := w.waitForForm()
	for _, words := range []string{"Reject request #1", "asked by Ana", "Why?", "Everybody reads it.", "Go back"} {
		if !strings.Contains(viewJSON, words) {
			t.Errorf("want %q in the form, got %s", words, viewJSON)
		}
	}
	if reply := w.submitForm(" "); !strings.Contains(reply, `"errors":{"answer":"Say why, in a word or two."}`) {
		t.Errorf("ack = %s, want the refusal below the field", reply)
	}
	first := receiveOrFail(t, w.handler.accepted, "the first try").Submission
	if reply := w.submitForm("the nightly load runs"); reply != "" && reply != "null" {
		t.Errorf("ack = %s, want it empty", reply)
	}
	second := receiveOrFail(t, w.handler.accepted, "the second try").Submission
	if second.Form != "reject" || second.Metadata != rejectForm.Metadata || second.Text != "the nightly load runs" ||
		second.Who.User != "U0LEE" || second.IdempotencyKey == first.IdempotencyKey {
		t.Errorf("submissions = %+v and %+v, want Lee's text with a new key in the second", first, second)
	}
	if n := len(w.Views("U0LEE")); n != 0 {
		t.Errorf("%d forms are still open, want 0", n)
	}
}

func TestOpenFormFailsWithUsedOrExpiredTrigger(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	w.acceptWith(func(context.Context, bot.UserAction) bot.Acceptance { return bot.Acceptance{} })
	at := w.postCard(ordersChannel, "1:card")
	press := func() ops.Secret {
		w.pressButton(at, "reject")
		return receiveOrFail(t, w.handler.accepted, "the click").Click.Location.TriggerID
	}
	trigger := press()
	if err := w.client.OpenForm(t.Context(), trigger, rejectForm); err != nil {
		t.Fatal(err)
	}
	if e := asUserError(t, w.client.OpenForm(t.Context(), trigger, rejectForm)); !strings.Contains(e.Hint, "again") {
		t.Errorf("used trigger: %q %q, want a hint to try again", e.Message, e.Hint)
	}
	trigger = press()
	w.ExpireTriggers()
	if e := asUserError(t, w.client.OpenForm(t.Context(), trigger, rejectForm)); !strings.Contains(e.Hint, "again") {
		t.Errorf("expired trigger: %q %q, want a hint to try again", e.Message, e.Hint)
	}
	w.FailCalls(workspace.CallFault{Method: "views.open", DropBefore: true})
	if err := w.client.OpenForm(t.Context(), press(), rejectForm); !errors.Is(err, chat.ErrOutcomeUnknown) {
		t.Errorf("dropped call: %v, want ErrOutcomeUnknown", err)
	}
}

// Buttons work in a home tab as they do on a card. Each has the token of its own section.
func TestHomeTabButtonsCarryTheirSectionsToken(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	w.acceptWith(func(context.Context, bot.UserAction) bot.Acceptance { return bot.Acceptance{} })
	waiting := func(title, token string) answer.Part {
		return answer.Part{Section: &answer.Section{Title: title, Buttons: []answer.Button{{Name: "Approve", Token: token}, {Name: "Reject", Token: token}}}}
	}
	home := chat.Post{
		View: answer.View{
			Title: "What waits for you",
			Parts: []answer.Part{waiting("#1", "token-1"), waiting("#2", "token-2")},
		},
	}
	if err := w.client.ShowHomeTab(t.Context(), ops.PersonID{Team: "T0DEMO", User: "U0LEE"}, home); err != nil {
		t.Fatal(err)
	}
	var view struct{ ID string }
	if err := json.Unmarshal(w.Home("U0LEE", ""), &view); err != nil {
		t.Fatal(err)
	}
	for action, want := range map[string]bot.Click{
		"approve":   {Button: "approve", Token: "token-1"},
		"reject:2":  {Button: "reject", Token: "token-2"},
		"approve:2": {Button: "approve", Token: "token-2"},
	} {
		if a, err := w.ActInView(t.Context(), "U0LEE", view.ID, map[string]any{"action_id": action}, nil); err != nil ||
			a.Outcome != workspace.Acked {
			t.Fatalf("outcome = %s, %v; want an ack", a.Outcome, err)
		}
		c := receiveOrFail(t, w.handler.accepted, "the click").Click
		if c.Button != want.Button || c.Token != want.Token || c.Location.Channel != "" ||
			c.Location.MessageTimestamp != "" || c.Location.TriggerID == "" {
			t.Errorf("click on %s = %+v, want %s with %s", action, c, want.Button, want.Token)
		}
	}
}

// A click that is delivered again has the same key, even in another envelope. A second click has another key.
func TestRedeliveredClickKeepsIdempotencyKeyButNewClickDoesNot(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	w.acceptWith(func(context.Context, bot.UserAction) bot.Acceptance { return bot.Acceptance{} })
	at := w.postCard(ordersChannel, "1:card")
	a, err := w.Click(t.Context(), "U0LEE", at.Channel, at.Timestamp, "approve")
	if err != nil {
		t.Fatal(err)
	}
	first := receiveOrFail(t, w.handler.accepted, "the click").Click.IdempotencyKey
	for _, newID := range []bool{false, true} {
		if err := w.Redeliver(a.Envelope, newID); err != nil {
			t.Fatal(err)
		}
		if again := receiveOrFail(t, w.handler.accepted, "the same click").Click.IdempotencyKey; again != first {
			t.Errorf("key of the redelivery = %s, want %s", again, first)
		}
	}
	w.pressButton(at, "approve")
	if other := receiveOrFail(t, w.handler.accepted, "another click").Click.IdempotencyKey; other == first {
		t.Errorf("key of a second click = %s, want another one", other)
	}
}

// A forged click reaches the handler unchanged, because only the handler can check its token. Only the person who pressed sees the refusal.
func TestForgedClickReachesHandlerAndRefusalIsPrivate(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	w.acceptWith(func(context.Context, bot.UserAction) bot.Acceptance {
		return bot.Acceptance{Refusal: "This button belongs to no request."}
	})
	at := w.postCard(ordersChannel, "1:card")
	forged := strings.NewReplacer(`"token"`, `"forged"`, `"1.5"`, `"`+at.Timestamp+`"`,
		`"is_ephemeral":true,"thread_ts":"1.1"`, `"is_ephemeral":false`,
		`"https://hooks.slack.com/actions/1/2"`, `""`).Replace(goodClick)
	w.sendRawEnvelope("interactive", forged)
	if c := receiveOrFail(t, w.handler.accepted, "the click").Click; c.Token != "forged" ||
		c.Location.MessageTimestamp != at.Timestamp {
		t.Errorf("click = %+v, want the forged token on the card", c)
	}
	waitUntil(t, "Ana is told", func() bool {
		m := w.lastMessage("U0ANA", "C0ORDERS", "")
		return m.Ephemeral && strings.Contains(m.Text, "belongs to no request")
	})
	if m := w.lastMessage("U0BEN", "C0ORDERS", ""); m.Ephemeral {
		t.Errorf("Ben sees %+v, want no refusal", m)
	}
}
