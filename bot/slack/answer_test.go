package slack

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestSlashCommandReplyIsVisibleOnlyToRequester(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	i := w.invokeCommand("U0ANA", "C0ORDERS", "/db status orders")
	if i.Who != ana || i.Text != "status orders" || i.Location.Channel != "C0ORDERS" || i.Location.IsDirectMessage {
		t.Errorf("command = %+v, want Ana's \"status orders\" in C0ORDERS", i)
	}
	if err := w.client.ReplyPrivately(t.Context(), i.Who, i.Location, postWithButtons); err != nil {
		t.Fatal(err)
	}
	if m := w.lastMessage("U0ANA", "C0ORDERS", ""); !m.Ephemeral || !strings.Contains(m.Text, "All checks OK.") {
		t.Errorf("Ana sees %+v, want the ephemeral answer", m)
	}
	if n := len(w.Messages("C0ORDERS", "U0BEN")); n != 0 {
		t.Errorf("Ben sees %d messages, want 0", n)
	}
}

func TestClickedAnswerCanBeReplacedAndShared(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	i := w.invokeCommand("U0ANA", "C0ORDERS", "/db status orders")
	if err := w.client.ReplyPrivately(t.Context(), i.Who, i.Location, postWithButtons); err != nil {
		t.Fatal(err)
	}
	shown := w.lastMessage("U0ANA", "C0ORDERS", "")
	if a, err := w.Click(t.Context(), "U0ANA", "C0ORDERS", shown.TS, "refresh"); err != nil || a.Outcome != workspace.Acked {
		t.Fatalf("outcome = %s, %v; want an ack", a.Outcome, err)
	}
	c := receiveOrFail(t, w.handler.clicks, "the click")
	if c.Who != ana || c.Button != "refresh" || c.Token != "token-1" || !c.Location.IsEphemeral ||
		c.Location.Channel != "C0ORDERS" || c.Location.MessageTimestamp == "" {
		t.Errorf("click = %+v, want Ana's refresh with token-1 on an ephemeral message", c)
	}
	newer := postWithButtons
	newer.View.Title = "Status of orders, again"
	if err := w.client.ReplaceMessage(t.Context(), c.Who, c.Location, newer); err != nil {
		t.Fatal(err)
	}
	if m := w.lastMessage("U0ANA", "C0ORDERS", ""); len(w.Messages("C0ORDERS", "U0ANA")) != 1 ||
		!strings.Contains(m.Text, "again") || !m.Ephemeral {
		t.Errorf("Ana sees %+v, want only the replaced ephemeral answer", m)
	}
	newer.View.Buttons = nil
	if err := w.client.ShareInChannel(t.Context(), c.Location, newer); err != nil {
		t.Fatal(err)
	}
	if m := w.lastMessage("U0BEN", "C0ORDERS", ""); m.Ephemeral || !strings.Contains(m.Text, "again") {
		t.Errorf("Ben sees %+v, want the shared answer", m)
	}
}

func TestMentionInThreadIsAnsweredInThatThread(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	root, err := w.Say("U0BEN", "C0ORDERS", "", "orders is slow")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Say("U0ANA", "C0ORDERS", root, "<@U0DBBOT> status orders"); err != nil {
		t.Fatal(err)
	}
	i := receiveOrFail(t, w.handler.invocations, "the mention")
	if i.Who != ana || i.Text != "status orders" || i.Location.Thread != root || i.Location.ResponseURL != "" {
		t.Errorf("mention = %+v, want Ana's \"status orders\" in the thread", i)
	}
	if err := w.client.ReplyPrivately(t.Context(), i.Who, i.Location, postWithButtons); err != nil {
		t.Fatal(err)
	}
	if m := w.lastMessage("U0ANA", "C0ORDERS", root); !m.Ephemeral || !strings.Contains(m.Text, "All checks OK.") {
		t.Errorf("Ana sees %+v, want the ephemeral answer", m)
	}
	if err := w.client.ShareInChannel(t.Context(), i.Location, statusPost); err != nil {
		t.Fatal(err)
	}
	if m := w.lastMessage("U0BEN", "C0ORDERS", root); m.Ephemeral || m.ThreadTS != root {
		t.Errorf("Ben sees %+v, want a public reply in the thread", m)
	}
}

// A slash command works in channels where the bot is no member. When its response URL has expired, the answer goes to the person's direct
// messages.
func TestReplyIsEphemeralOrDirectMessageAfterResponseURLExpires(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, func(slack *workspace.Config, _ *Config, _ *limits) {
		slack.Channels = append(slack.Channels, workspace.Channel{ID: "C0ELSE", Name: "else", Members: []string{"U0ANA"}})
	})
	inside, outside := w.invokeCommand("U0ANA", "C0ORDERS", "/db status"), w.invokeCommand("U0ANA", "C0ELSE", "/db status")
	w.Jump(31 * time.Minute)
	for _, i := range []bot.Invocation{inside, outside} {
		if err := w.client.ReplyPrivately(t.Context(), i.Who, i.Location, statusPost); err != nil {
			t.Fatal(err)
		}
	}
	if m := w.lastMessage("U0ANA", "C0ORDERS", ""); !m.Ephemeral || !strings.Contains(m.Text, "All checks OK.") {
		t.Errorf("in the channel Ana sees %+v, want the ephemeral answer", m)
	}
	if m := w.lastMessage("U0ANA", "D0ANA", ""); !strings.Contains(m.Text, "All checks OK.") ||
		!strings.Contains(string(m.Blocks), "/invite @dbbot") {
		t.Errorf("direct message = %+v, want the answer with a hint to invite the bot", m)
	}
}

func TestHomeTabVisitIsReceivedAndViewPublished(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	if _, err := w.OpenHome("U0ANA", ""); err != nil {
		t.Fatal(err)
	}
	h := receiveOrFail(t, w.handler.homeVisits, "the home tab")
	if h.Who != ana {
		t.Errorf("visit = %+v, want Ana's", h)
	}
	if err := w.client.ShowHomeTab(t.Context(), h.Who, statusPost); err != nil {
		t.Fatal(err)
	}
	if view := string(w.Home("U0ANA", "")); !strings.Contains(view, "All checks OK.") {
		t.Errorf("home tab = %s, want the answer", view)
	}
}

func TestFetchPersonAndRosterReadWorkspaceDirectory(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	for user, want := range map[string]ops.AccountKind{
		"U0ANA": ops.FullMember, "U0LEE": ops.FullMember, "U0GUS": ops.MultiChannelGuest, "U0SIA": ops.SingleChannelGuest, "U0DAN": ops.DeactivatedAccount,
		"U0EVE": ops.ExternalAccount, "U0DBBOT": ops.BotAccount, "USLACKBOT": ops.BotAccount, "U0NOBODY": ops.UnknownAccount,
	} {
		p, err := w.client.FetchPerson(t.Context(), ops.PersonID{Team: "T0DEMO", User: user})
		if err != nil || p.AccountKind != want {
			t.Errorf("%s is %q, %v; want %q", user, p.AccountKind, err, want)
		}
	}
	if users, err := w.client.FetchRoster(t.Context(), "S0LEADS"); err != nil || !slices.Equal(users, []string{"U0LEE", "U0MIA"}) {
		t.Errorf("leads = %v, %v; want Lee and Mia", users, err)
	}
	if _, err := w.client.FetchRoster(t.Context(), "S0NOBODY"); err == nil {
		t.Error("FetchRoster of an unknown group succeeded, want an error")
	}
}

// In a shared channel, people of the other organisation can press the buttons. The click then has their own team.
func TestExternalUsersClickCarriesTheirOwnTeam(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	if err := w.client.ShareInChannel(t.Context(), chat.Location{Channel: "C0PARTNER"}, postWithButtons); err != nil {
		t.Fatal(err)
	}
	shown := w.lastMessage("U0EVE", "C0PARTNER", "")
	if _, err := w.Click(t.Context(), "U0EVE", "C0PARTNER", shown.TS, "refresh"); err != nil {
		t.Fatal(err)
	}
	c := receiveOrFail(t, w.handler.clicks, "the click")
	if c.Who != (ops.PersonID{Team: "T0OTHER", User: "U0EVE"}) {
		t.Errorf("clicked by %+v, want Eve of T0OTHER", c.Who)
	}
	if p, err := w.client.FetchPerson(t.Context(), c.Who); err != nil || p.AccountKind != ops.ExternalAccount {
		t.Errorf("Eve is %+v, %v; want an external account", p, err)
	}
}

func TestShareRetriesAfterRateLimitButNotAfterLostReply(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	w.FailCalls(workspace.CallFault{Method: "chat.postMessage", DropAfter: true})
	err := w.client.ShareInChannel(t.Context(), chat.Location{Channel: "C0ORDERS"}, statusPost)
	if e := asUserError(t, err); !strings.Contains(e.Message, "did not say whether") {
		t.Errorf("error = %q, want an unknown outcome", e.Message)
	}
	if n := len(w.Messages("C0ORDERS", "U0BEN")); n != 1 {
		t.Errorf("Ben sees %d messages, want 1", n)
	}
	w.FailCalls(workspace.CallFault{Method: "chat.postMessage", Status: http.StatusTooManyRequests, RetryAfter: "1"})
	if err := w.client.ShareInChannel(t.Context(), chat.Location{Channel: "C0ORDERS"}, statusPost); err != nil {
		t.Fatal(err)
	}
	if n := len(w.Messages("C0ORDERS", "U0BEN")); n != 2 {
		t.Errorf("after a 429 Ben sees %d messages, want 2", n)
	}
}

// Slack accepts one message per second and channel. dbbot waits as long as Slack asks, and loses nothing.
func TestRateLimitedPostsAreAllDelivered(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	w := newFakeSlack(t, nil)
	for range 5 { // three at once are allowed
		if err := w.client.ShareInChannel(t.Context(), chat.Location{Channel: "C0ORDERS"}, statusPost); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(w.Messages("C0ORDERS", "U0BEN")); n != 5 {
		t.Errorf("Ben sees %d messages, want 5", n)
	}
}
