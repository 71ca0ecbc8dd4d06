package slack

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

var (
	ordersChannel = chat.Destination{Channel: "C0ORDERS"}
	cardPost      = chat.Post{ButtonToken: "token-1", View: answer.View{
		Title: "Request #1", Lead: answer.PlainText("terminate 42 orders"),
		Buttons: []answer.Button{{Name: "Approve", Style: answer.Primary}, {Name: "Reject"}},
	}}
)

// postCard posts the card, which must succeed.
func (f *fakeSlack) postCard(to chat.Destination, key string) chat.MessageLocation {
	f.Helper()
	at, err := f.client.PostMessage(f.Context(), to, key, cardPost)
	if err != nil {
		f.Fatal(err)
	}
	return at
}

// locateMessage searches for a key, which must succeed.
func (f *fakeSlack) locateMessage(to chat.Destination, key string) (chat.MessageLocation, bool) {
	f.Helper()
	at, found, err := f.client.LocateMessage(f.Context(), to, key, time.Now())
	if err != nil {
		f.Fatal(err)
	}
	return at, found
}

// callWebAPI calls the Web API directly, for things that the client never does.
func (f *fakeSlack) callWebAPI(method string, args url.Values) {
	f.Helper()
	args.Set("token", "xoxb-demo-1111")
	answer, err := http.PostForm(f.client.config.APIURL+method, args)
	if err != nil {
		f.Fatal(err)
	}
	defer answer.Body.Close()
	var result struct {
		OK    bool
		Error string
	}
	if err := json.NewDecoder(answer.Body).Decode(&result); err != nil || !result.OK {
		f.Fatalf("%s: %s %v", method, result.Error, err)
	}
}

func TestMessageCanBePostedUpdatedAndLocated(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	at := w.postCard(ordersChannel, "1:card")
	if at.Channel != "C0ORDERS" || at.Timestamp == "" ||
		!strings.HasSuffix(at.Link, "/archives/C0ORDERS/p"+strings.ReplaceAll(at.Timestamp, ".", "")) {
		t.Errorf("location = %+v, want C0ORDERS with a timestamp and a link", at)
	}
	over := chat.Post{View: answer.View{Title: "Request #1", Lead: answer.PlainText("It was approved.")}}
	if err := w.client.UpdateMessage(t.Context(), at, over); err != nil {
		t.Fatal(err)
	}
	m := w.lastMessage("U0ANA", "C0ORDERS", "")
	if m.TS != at.Timestamp || !strings.Contains(m.Text, "It was approved.") || strings.Contains(string(m.Blocks), "actions") {
		t.Errorf("Ana sees %s %s, want the edited message without buttons", m.Text, m.Blocks)
	}
	if found, ok := w.locateMessage(ordersChannel, "1:card"); !ok || found != at {
		t.Errorf("found %+v, %v; want %+v", found, ok, at)
	}
	if _, ok := w.locateMessage(ordersChannel, "2:card"); ok {
		t.Error("found a key that was never posted, want no message")
	}
}

func TestThreadReplyIsLocatedOnlyInItsThread(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	at := w.postCard(ordersChannel, "1:card")
	thread := chat.Destination{Channel: at.Channel, Thread: at.Timestamp}
	reply := w.postCard(thread, "1:reply")
	if m := w.lastMessage("U0ANA", "C0ORDERS", at.Timestamp); m.TS != reply.Timestamp || m.ThreadTS != at.Timestamp {
		t.Errorf("Ana sees %+v, want the reply in the thread", m)
	}
	if found, ok := w.locateMessage(thread, "1:reply"); !ok || found != reply {
		t.Errorf("found %+v, %v; want %+v", found, ok, reply)
	}
	if _, ok := w.locateMessage(ordersChannel, "1:reply"); ok {
		t.Error("a reply was found outside its thread, want no message")
	}
}

func TestDirectMessageCanBePostedLocatedAndUpdated(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	ana := chat.Destination{Channel: "U0ANA"}
	at := w.postCard(ana, "1:told")
	if !strings.HasPrefix(at.Channel, "D") {
		t.Errorf("location = %+v, want a direct channel", at)
	}
	if found, ok := w.locateMessage(ana, "1:told"); !ok || found != at {
		t.Errorf("found %+v, %v; want %+v", found, ok, at)
	}
	if err := w.client.UpdateMessage(t.Context(), at, cardPost); err != nil {
		t.Error(err)
	}
}

// LocateMessage does not search posts from before the given time, however many posts there are.
func TestLocateMessageSearchesLimitedPagesSinceGivenTime(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	at := w.postCard(ordersChannel, "1:card")
	for range 2*findPageSize + 1 {
		if _, err := w.Say("U0ANA", "C0ORDERS", "", "hello"); err != nil {
			t.Fatal(err)
		}
	}
	if found, ok := w.locateMessage(ordersChannel, "1:card"); !ok || found != at {
		t.Errorf("found %+v, %v; want %+v", found, ok, at)
	}
	if _, ok, err := w.client.LocateMessage(t.Context(), ordersChannel, "1:card", time.Now().Add(maxClockSkew+time.Minute)); ok || err != nil {
		t.Errorf("search from a later time: found = %v, %v; want nothing", ok, err)
	}
	for range (maxFindPages - 2) * findPageSize {
		if _, err := w.Say("U0ANA", "C0ORDERS", "", "hello"); err != nil {
			t.Fatal(err)
		}
	}
	if _, ok, err := w.client.LocateMessage(t.Context(), ordersChannel, "1:card", time.Now()); ok ||
		!errors.Is(err, chat.ErrOutcomeUnknown) {
		t.Errorf("beyond the page limit: found = %v, %v; want ErrOutcomeUnknown", ok, err)
	}
}

// Each of these errors says what to do, and it is correct about whether the post exists.
func TestAmbiguousPostFailureReturnsErrOutcomeUnknown(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fault    workspace.CallFault
		isPosted bool
	}{
		"broken off after":  {workspace.CallFault{DropAfter: true}, true},
		"broken off before": {workspace.CallFault{DropBefore: true}, false},
		"503":               {workspace.CallFault{Status: 503}, false},
		"fatal_error":       {workspace.CallFault{Error: "fatal_error"}, false},
		"internal_error":    {workspace.CallFault{Error: "internal_error"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeSlack(t, nil)
			c.fault.Method = "chat.postMessage"
			destinations := map[string]chat.Destination{
				"in a channel": ordersChannel,
				"to a person":  {Channel: "U0ANA"},
			}
			for where, to := range destinations {
				w.FailCalls(c.fault)
				_, err := w.client.PostMessage(t.Context(), to, "1:card", cardPost)
				if !errors.Is(err, chat.ErrOutcomeUnknown) {
					t.Errorf("%s: error = %v, want ErrOutcomeUnknown", where, err)
				}
				if _, ok := w.locateMessage(to, "1:card"); ok != c.isPosted {
					t.Errorf("%s: found %v, want %v", where, ok, c.isPosted)
				}
			}
		})
	}
}

// The client waits for a short delay that Slack asks for. It returns a long one as an error at once.
func TestLongRateLimitReturnsRetryLaterError(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	w.FailCalls(workspace.CallFault{Method: "chat.postMessage", Status: 429, RetryAfter: "0"})
	at := w.postCard(ordersChannel, "1:card")
	for method, call := range map[string]func() error{
		"chat.postMessage": func() error {
			_, err := w.client.PostMessage(t.Context(), ordersChannel, "2:card", cardPost)
			return err
		},
		"chat.update": func() error { return w.client.UpdateMessage(t.Context(), at, cardPost) },
		"conversations.history": func() error {
			_, _, err := w.client.LocateMessage(t.Context(), ordersChannel, "1:card", time.Now())
			return err
		},
		"files.getUploadURLExternal": func() error {
			file := chat.Attachment{Name: "a.sql", Title: "a", Content: []byte("select 1")}
			return w.client.AttachFiles(t.Context(), at, file)
		},
		"views.open": func() error { return w.client.OpenForm(t.Context(), "1.1", chat.Form{Name: "reject"}) },
	} {
		w.FailCalls(workspace.CallFault{Method: method, Status: 429, RetryAfter: "120"})
		later, ok := errors.AsType[*chat.RetryLaterError](call())
		if !ok || later.Delay != 2*time.Minute {
			t.Errorf("%s: error = %v, want a retry after 2m", method, later)
		}
	}
	w.FailCalls(workspace.CallFault{Method: "chat.update", Error: "ratelimited"}) // without the status and the header
	if later, ok := errors.AsType[*chat.RetryLaterError](w.client.UpdateMessage(t.Context(), at, cardPost)); !ok ||
		later.Delay != defaultRetryDelay {
		t.Errorf("\"ratelimited\" without a header: %v, want a retry after the default delay", later)
	}
}

// If the message or its channel is gone, the error says that the message must be posted elsewhere.
func TestReplyToDeletedMessageAppearsInChannel(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	for _, isDeleted := range []bool{false, true} {
		parent := w.postCard(ordersChannel, "card")
		if isDeleted {
			w.callWebAPI("chat.delete", url.Values{"channel": {parent.Channel}, "ts": {parent.Timestamp}})
		}

		reply := w.postCard(chat.Destination{Channel: parent.Channel, Thread: parent.Timestamp}, "reply")
		_, isInChannel := w.locateMessage(ordersChannel, "reply")
		if reply.HasLostThread != isDeleted || isInChannel != isDeleted {
			t.Errorf("deleted: %t, got %+v, in the channel: %t", isDeleted, reply, isInChannel)
		}
	}
}

func TestUnreachableDestinationReturnsErrDestinationGone(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	at := w.postCard(ordersChannel, "1:card")
	post := func(to chat.Destination) func() error {
		return func() error { _, err := w.client.PostMessage(t.Context(), to, "2:card", cardPost); return err }
	}
	edit := func() error { return w.client.UpdateMessage(t.Context(), at, cardPost) }
	attach := func() error {
		attachment := chat.Attachment{Name: "a.sql", Title: "a", Content: []byte("select 1")}
		return w.client.AttachFiles(t.Context(), at, attachment)
	}
	find := func() error {
		_, _, err := w.client.LocateMessage(t.Context(), ordersChannel, "1:card", time.Now())
		return err
	}
	type attempt struct {
		name string
		do   func() error
	}
	for _, c := range []struct {
		name     string
		happens  func() error
		attempts []attempt
	}{
		{"the bot is removed", func() error { return w.SetMember("C0ORDERS", "U0DBBOT", false) }, []attempt{{"post", post(ordersChannel)}, {"attach", attach}, {"find", find}}},
		{"the channel is archived", func() error {
			return errors.Join(w.SetMember("C0ORDERS", "U0DBBOT", true), w.SetArchived("C0ORDERS", true))
		}, []attempt{{"post", post(ordersChannel)}, {"edit", edit}, {"attach", attach}}},
		{"the card is deleted", func() error {
			err := w.SetArchived("C0ORDERS", false)
			w.callWebAPI("chat.delete", url.Values{"channel": {at.Channel}, "ts": {at.Timestamp}})
			return err
		}, []attempt{{"edit", edit}, {"attach", attach}}},
		{
			"the person is deactivated",
			func() error { return w.SetKind("U0ANA", workspace.Deleted) },
			[]attempt{{"post", post(chat.Destination{Channel: "U0ANA"})}},
		},
		{
			"a private channel without the bot",
			func() error { return w.SetMember("G0LEADS", "U0DBBOT", false) },
			[]attempt{{"post", post(chat.Destination{Channel: "G0LEADS"})}},
		},
		{
			"no channel at all",
			func() error { return nil },
			[]attempt{{"post", post(chat.Destination{Channel: "C0NOWHERE"})}},
		},
	} {
		if err := c.happens(); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		for _, a := range c.attempts {
			err := a.do()
			result, ok := errors.AsType[*ops.Error](err)
			if !errors.Is(err, chat.ErrDestinationGone) || !ok || result.Message == "" {
				t.Errorf("%s: %s gave %v, want ErrDestinationGone with a message", c.name, a.name, err)
			}
		}
	}
}

// A revoked token does not end the retries, because somebody will replace it.
func TestPostIsRetriedLaterAfterRevokedTokenOrSlackOutage(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	expectRetry := func(what string, after time.Duration, err error) {
		t.Helper()
		later, ok := errors.AsType[*chat.RetryLaterError](err)
		if !ok || later.Delay != after || later.OnlyThisMessage {
			t.Errorf("%s: %v, want a retry of all messages after %v", what, err, after)
		}
	}
	if err := w.RevokeToken("", "bot", true); err != nil {
		t.Fatal(err)
	}
	_, err := w.client.PostMessage(t.Context(), ordersChannel, "1:card", cardPost)
	expectRetry("a revoked token", fatalErrorRetryDelay, err)

	away := mustNewClient(t, Config{APIURL: "http://" + clustertest.UnusedAddress(t) + "/api/", BotToken: testBotToken, AppToken: testAppToken}, defaultLimits)
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond*500)
	defer cancel()
	_, err = away.PostMessage(ctx, ordersChannel, "1:card", cardPost)
	expectRetry("Slack away", unreachableRetryDelay, err)
}

// Without the scope to search, a retry would not help, so the outcome counts as unknown.
func TestMissingScopeMakesMessageSearchOutcomeUnknownAndUploadRetryable(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	destinations := map[string]chat.Destination{
		"channels:history": ordersChannel,
		"im:history":       {Channel: "U0ANA"},
		"im:write":         {Channel: "U0ANA"},
	}
	for scope, to := range destinations {
		if err := w.SetScope("", scope, false); err != nil {
			t.Fatal(err)
		}
		_, _, err := w.client.LocateMessage(t.Context(), to, "1:card", time.Now())
		if _, waits := errors.AsType[*chat.RetryLaterError](err); waits || !errors.Is(err, chat.ErrOutcomeUnknown) ||
			!strings.Contains(err.Error(), scope) {
			t.Errorf("without %s: %v, want ErrOutcomeUnknown that names the scope", scope, err)
		}
		if err := w.SetScope("", scope, true); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.SetScope("", "files:write", false); err != nil { // messages without a file do not need this scope
		t.Fatal(err)
	}
	err := w.client.AttachFiles(t.Context(), w.postCard(ordersChannel, "2:card"),
		chat.Attachment{Name: "a.sql", Title: "a", Content: []byte("select 1")})
	if later, waits := errors.AsType[*chat.RetryLaterError](err); !waits || !later.OnlyThisMessage {
		t.Errorf("without files:write: %v, want a retry of only this message", err)
	}
}

// After a refusal, Slack has posted nothing and will not do so later.
func TestRefusedPostReturnsPermanentError(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	w.FailCalls(workspace.CallFault{Method: "chat.postMessage", Error: "msg_too_long"})
	_, err := w.client.PostMessage(t.Context(), ordersChannel, "1:card", cardPost)
	if _, later := errors.AsType[*chat.RetryLaterError](err); err == nil || later ||
		errors.Is(err, chat.ErrDestinationGone) || errors.Is(err, chat.ErrOutcomeUnknown) {
		t.Errorf("error = %v, want a permanent refusal", err)
	}
}
