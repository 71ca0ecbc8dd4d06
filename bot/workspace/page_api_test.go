package workspace

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestPageShowsOnlyChannelsVisibleToUser(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	for user, want := range map[string][]string{
		"U0ANA": {"C0GENERAL", "C0QUIET", "C0OLD", "C0PARTNER", "D0ANA"},
		"U0LEE": {"C0GENERAL", "C0QUIET", "C0OLD", "C0PARTNER", "G0LEADS", "G0SECRET", "D0LEE"},
		"U0GUS": {"C0GENERAL", "D0GUS"},
		"U0EVE": {"C0PARTNER"},
	} {
		_, _, body := w.sendHTTP("GET", "/page/boot?as="+user, "")
		boot := mustDecodeJSON(t, []byte(body))
		if got := idsIn(valueAt(boot, "channels")); !slices.Equal(got, want) {
			t.Errorf("%s sees %v, want %v", user, got, want)
		}
		if valueAt(boot, "me") != user || valueAt(boot, "app", "bot_user") != "U0BOT" ||
			valueAt(boot, "commands", 0, "command") != "/db" {
			t.Errorf("boot of %s: %s, want the user, the bot and /db", user, body)
		}
	}
	_, _, body := w.sendHTTP("GET", "/page/boot", "")
	if got := valueAt(mustDecodeJSON(t, []byte(body)), "me"); got != "U0ANA" {
		t.Errorf("default user = %v, want U0ANA", got)
	}
	for path, want := range map[string]string{
		"/page/history?as=U0GUS&channel=C0QUIET": "channel_not_found",
		"/page/history?as=U0DAN&channel=C0QUIET": "account_inactive",
		"/page/history?as=U0X&channel=C0QUIET":   "user_not_found",
	} {
		_, _, body := w.sendHTTP("GET", path, "")
		if got := valueAt(mustDecodeJSON(t, []byte(body)), "error"); got != want {
			t.Errorf("%s: %s, want %s", path, body, want)
		}
	}
}

func TestWorkspaceRejectsUserMessageThatIsEmptyOrInClosedChannel(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) { cfg.Apps[0].MessagesTabReadOnly = true })
	for _, c := range []struct{ user, channel, text, want string }{
		{"U0ANA", "C0GENERAL", "hi", ""},
		{"U0ANA", "C0GENERAL", " ", "no_text"},
		{"U0BEN", "C0QUIET", "hi", "not_in_channel"},
		{"U0ANA", "C0OLD", "hi", "is_archived"},
		{"U0EVE", "C0GENERAL", "hi", "channel_not_found"},
		{"U0ANA", "D0ANA", "hi", "messages_tab_read_only"},
	} {
		if _, err := w.Say(c.user, c.channel, "", c.text); errorCode(err) != c.want {
			t.Errorf("%s says %q in %s: %v, want %q", c.user, c.text, c.channel, err, c.want)
		}
	}
	off := startWorkspace(t, func(cfg *Config) { cfg.Apps[0].MessagesTab = false })
	if got := off.callAPI("chat.postMessage", "channel", "D0ANA", "text", "hi"); got["error"] != "messages_tab_disabled" {
		t.Errorf("a direct message with the messages tab off: %v, want messages_tab_disabled", got)
	}
}

func TestEventStreamResumesFromLastIDOrAsksForReload(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	page := w.openStream("U0ANA", "")
	page.waitForEvent("ready")
	w.postAsBot("C0GENERAL", "text", "one")
	_, id := page.waitForEvent("message")
	w.postAsBot("C0GENERAL", "text", "two")
	w.postAsBot("G0LEADS", "text", "not for Ana")
	w.callAPI("chat.postEphemeral", "channel", "C0GENERAL", "user", "U0LEE", "text", "not for Ana either")
	w.postAsBot("C0GENERAL", "text", "three")
	again := w.openStream("U0ANA", id)
	for _, want := range []string{"two", "three"} {
		if m, _ := again.waitForEvent("message"); valueAt(m, "message", "text") != want {
			t.Errorf("the stream went on with %v, want %s", m, want)
		}
	}
	last, err := strconv.Atoi(id)
	if err != nil {
		t.Fatal(err)
	}
	for name, unknown := range map[string]string{"nonsense": "x", "an id of the future": strconv.Itoa(last + 1_000_000)} {
		w.openStream("U0ANA", unknown).waitForEvent("reload")
		_ = name
	}
	for i := range maxRecentEvents + 10 {
		w.postAsBot("C0GENERAL", "text", strconv.Itoa(i))
	}
	w.openStream("U0ANA", id).waitForEvent("reload") // too many events were missed
}

func TestEventStreamReportsMessageChannelAndAppChanges(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	page := w.openStream("U0ANA", "")
	page.waitForEvent("ready")
	ts := w.postAsBot("C0GENERAL", "text", "one")
	w.callAPI("chat.update", "channel", "C0GENERAL", "ts", ts, "text", "two")
	if m, _ := page.waitForEvent("changed"); valueAt(m, "message", "text") != "two" {
		t.Errorf("changed: %v, want the text \"two\"", m)
	}
	reply := w.postAsBot("C0GENERAL", "text", "three", "thread_ts", ts)
	if m, _ := page.waitForEvent("changed"); valueAt(m, "message", "reply_count") != float64(1) {
		t.Errorf("the thread: %v, want one reply", m)
	}
	w.callAPI("chat.delete", "channel", "C0GENERAL", "ts", reply)
	if m, _ := page.waitForEvent("deleted"); valueAt(m, "ts") != reply || valueAt(m, "channel") != "C0GENERAL" {
		t.Errorf("deleted: %v, want the reply in C0GENERAL", m)
	}
	w.connect()
	if m, _ := page.waitForEvent("app"); valueAt(m, "sockets") != float64(1) {
		t.Errorf("app: %v, want one socket", m)
	}
	w.SetMember("C0QUIET", "U0ANA", false)
	if m, _ := page.waitForEvent("channel"); valueAt(m, "channel", "id") != "C0QUIET" || valueAt(m, "channel", "visible") != true {
		t.Errorf("a public channel that Ana left: %v, want C0QUIET still visible", m)
	}
	w.callAPI("auth.test")
	if m, _ := page.waitForEvent("call"); valueAt(m, "method") == nil || valueAt(m, "id") == nil {
		t.Errorf("call: %v, want a method and an id", m)
	}
}

func TestWorkspacePageRejectsCrossOriginPosts(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	for path, who := range map[string]string{"/page/say": "as", "/control/say": "user"} {
		body := asJSON(t, fields{who: "U0ANA", "channel": "C0GENERAL", "text": "hi"})
		for origin, want := range map[string]int{"https://evil.example": 403, w.url: 200} {
			if status, _, text := w.sendHTTP("POST", path, body, "Origin", origin, "Content-Type", "text/plain"); status != want {
				t.Errorf("%s from %s: %d %s, want %d", path, origin, status, text, want)
			}
		}
	}
	if got := len(w.Messages("C0GENERAL", "")); got != 2 {
		t.Errorf("%d messages were written, want the 2 of the page itself", got)
	}
}

// A permalink has Slack's path on this host, and leads to its message on the page.
func TestPermalinkRedirectsToMessageOnPage(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	card := w.callAPI("chat.postMessage", "channel", "C0GENERAL", "text", "a card")["ts"].(string)
	reply := w.callAPI("chat.postMessage", "channel", "C0GENERAL", "text", "a reply", "thread_ts", card)["ts"].(string)
	flat := func(ts string) string { return "/archives/C0GENERAL/p" + strings.ReplaceAll(ts, ".", "") }
	for ts, want := range map[string][2]string{
		card:  {flat(card), "/?channel=C0GENERAL#" + card},
		reply: {flat(reply) + "?thread_ts=" + card + "&cid=C0GENERAL", "/?channel=C0GENERAL&thread=" + card + "#" + reply},
	} {
		link, _ := w.callAPI("chat.getPermalink", "channel", "C0GENERAL", "message_ts", ts)["permalink"].(string)
		path, here := strings.CutPrefix(link, w.url)
		if !here || path != want[0] {
			t.Errorf("the link is %s, want %s", link, want[0])
		}
		w.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		status, header, _ := w.sendHTTP("GET", path, "")
		if status != http.StatusFound || header.Get("Location") != want[1] {
			t.Errorf("%s leads to %s (%d), want %s", path, header.Get("Location"), status, want[1])
		}
	}
	for _, path := range []string{"/archives/C0GENERAL/p1", "/archives/C0GENERAL/1764000000000100", "/archives/C0GENERAL"} {
		if status, _, _ := w.sendHTTP("GET", path, ""); status != http.StatusNotFound {
			t.Errorf("%s: %d, want 404", path, status)
		}
	}
}
