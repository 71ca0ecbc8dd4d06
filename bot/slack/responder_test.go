package slack

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

var statusPost = chat.Post{View: answer.View{Title: "Status of orders", Lead: answer.PlainText("All checks OK.")}}

// This test shows which way an answer takes if others fail.
func TestReplyFallsBackFromResponseURLToEphemeralToDirectMessage(t *testing.T) {
	t.Parallel()
	spent := respondWith(http.StatusNotFound, `{"ok":false,"error":"used_url"}`)
	outside := respondWith(http.StatusOK, `{"ok":false,"error":"not_in_channel"}`)
	down := respondWith(http.StatusServiceUnavailable, "")
	for name, c := range map[string]struct {
		location chat.Location
		set      map[string]http.HandlerFunc
		want     string // the methods called, in order
	}{
		"a command": {
			location: chat.Location{Channel: "C0ORDERS", ResponseURL: "here"},
			want:     "answer",
		},
		"a command, its URL used up": {
			location: chat.Location{Channel: "C0ORDERS", ResponseURL: "here"},
			set:      map[string]http.HandlerFunc{"answer": spent},
			want:     "answer chat.postEphemeral",
		},
		"a command, its URL unreachable": {
			location: chat.Location{Channel: "C0ORDERS", ResponseURL: "here"},
			set:      map[string]http.HandlerFunc{"answer": down},
			want:     "answer chat.postEphemeral",
		},
		"a mention": {
			location: chat.Location{Channel: "C0ORDERS", Thread: "1.1"},
			want:     "chat.postEphemeral",
		},
		"a mention where we are not": {
			location: chat.Location{Channel: "C0ORDERS", Thread: "1.1"},
			set:      map[string]http.HandlerFunc{"chat.postEphemeral": outside},
			want:     "chat.postEphemeral chat.postMessage",
		},
		"in the direct channel": {
			location: chat.Location{Channel: "D0ANA", IsDirectMessage: true},
			want:     "chat.postMessage",
		},
		"all of it fails": {
			location: chat.Location{Channel: "C0ORDERS", ResponseURL: "here"},
			set: map[string]http.HandlerFunc{
				"answer":             spent,
				"chat.postEphemeral": outside,
				"chat.postMessage":   outside,
			},
			want: "answer chat.postEphemeral chat.postMessage error",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptedClient(t, nil)
			for method, answer := range c.set {
				r.setResponse(method, answer)
			}
			if c.location.ResponseURL != "" {
				c.location.ResponseURL = ops.Secret(r.url + "/answer")
			}
			err := r.ReplyPrivately(t.Context(), ana, c.location, statusPost)
			if got := r.listTriedMethods(err); got != c.want {
				t.Errorf("took %q, want %q (%v)", got, c.want, err)
			}
		})
	}
}

// If the time for an answer is over before it can be sent, that is an error, not a panic.
func TestReplyWithCancelledContextReturnsError(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	origin := chat.Location{Channel: "C0ORDERS"}
	err := newScriptedClient(t, nil).ReplyPrivately(ctx, ana, origin, statusPost)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}

// listTriedMethods lists the ways in which the client tried to answer, and whether the last one failed.
func (s *scriptedClient) listTriedMethods(err error) string {
	var out []string
	for _, method := range []string{"answer", "chat.postEphemeral", "chat.update", "chat.postMessage", "views.publish"} {
		if s.countCalls(method) > 0 {
			out = append(out, method)
		}
	}
	if err != nil {
		out = append(out, "error")
	}
	return strings.Join(out, " ")
}

func TestEphemeralReplyNamesChannelUserAndThread(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	origin := chat.Location{Channel: "C0ORDERS", Thread: "1.1"}
	if err := r.ReplyPrivately(t.Context(), ana, origin, statusPost); err != nil {
		t.Fatal(err)
	}
	form := r.lastForm("chat.postEphemeral")
	for field, want := range map[string]string{"channel": "C0ORDERS", "user": "U0ANA", "thread_ts": "1.1", "unfurl_links": "false", "unfurl_media": "false"} {
		if got := form.Get(field); got != want {
			t.Errorf("%s is %q, want %q", field, got, want)
		}
	}
	if !strings.Contains(form.Get("text"), "All checks OK.") || !strings.Contains(form.Get("blocks"), "All checks OK.") {
		t.Errorf("text and blocks are %q and %q, want the answer in both", form.Get("text"), form.Get("blocks"))
	}
}

func TestDirectMessageFallbackSuggestsInvitingBot(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.setResponse("chat.postEphemeral", respondWith(http.StatusOK, `{"ok":false,"error":"not_in_channel"}`))
	if err := r.ReplyPrivately(t.Context(), ana, chat.Location{Channel: "C0ORDERS"}, statusPost); err != nil {
		t.Fatal(err)
	}
	form := r.lastForm("chat.postMessage")
	if form.Get("channel") != "U0ANA" || !strings.Contains(form.Get("blocks"), "C0ORDERS") ||
		!strings.Contains(form.Get("blocks"), "/invite") {
		t.Errorf("sent to %s: %s; want a message to Ana that names the channel and /invite",
			form.Get("channel"), form.Get("blocks"))
	}
}

func TestRejectedBlocksAreResentAsPlainText(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.setResponses("chat.postEphemeral", respondWith(http.StatusOK, `{"ok":false,"error":"invalid_blocks","response_metadata":{"messages":["[ERROR] unsupported type: table [json-pointer:/blocks/2/type]"]}}`),
		respondByDefault("chat.postEphemeral"))
	if err := r.ReplyPrivately(t.Context(), ana, chat.Location{Channel: "C0ORDERS"}, statusPost); err != nil {
		t.Fatal(err)
	}
	form := r.lastForm("chat.postEphemeral")
	if form.Has("blocks") || !strings.Contains(form.Get("text"), "All checks OK.") {
		t.Errorf("sent %v, want the text without blocks", form)
	}
	if n := r.countCalls("chat.postEphemeral"); n != 2 {
		t.Errorf("sent %d times, want 2", n)
	}
	if !strings.Contains(r.log.String(), "json-pointer:/blocks/2/type") {
		t.Errorf("log = %s, want Slack's reason", r.log)
	}
}

func TestReplaceMessageFallsBackWhenResponseURLIsUnusable(t *testing.T) {
	t.Parallel()
	spent := respondWith(http.StatusNotFound, "expired_url")
	for name, c := range map[string]struct {
		at   chat.Location
		url  http.HandlerFunc
		want string
	}{
		"through the URL": {
			at:   chat.Location{Channel: "C0ORDERS", MessageTimestamp: "1.5", IsEphemeral: true, ResponseURL: "here"},
			want: "answer",
		},
		"a public one, its URL used up": {
			at:   chat.Location{Channel: "C0ORDERS", MessageTimestamp: "1.5", ResponseURL: "here"},
			url:  spent,
			want: "answer chat.update",
		},
		"a private one, its URL used up": {
			at:   chat.Location{Channel: "C0ORDERS", MessageTimestamp: "1.5", IsEphemeral: true, ResponseURL: "here"},
			url:  spent,
			want: "answer chat.postEphemeral",
		},
		"on the home tab": {want: "views.publish"},
		"a public one without a URL": {
			at:   chat.Location{Channel: "C0ORDERS", MessageTimestamp: "1.5"},
			want: "chat.update",
		},
		"without a message, as after a command": {at: chat.Location{Channel: "C0ORDERS"}, want: "chat.postEphemeral"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptedClient(t, nil)
			if c.url != nil {
				r.setResponse("answer", c.url)
			}
			if c.at.ResponseURL != "" {
				c.at.ResponseURL = ops.Secret(r.url + "/answer")
			}
			err := r.ReplaceMessage(t.Context(), ana, c.at, statusPost)
			if got := r.listTriedMethods(err); got != c.want {
				t.Errorf("took %q, want %q (%v)", got, c.want, err)
			}
			if c.at.ResponseURL != "" && r.lastResponseURLBody()["replace_original"] != true {
				t.Errorf("sent %v, want replace_original", r.lastResponseURLBody())
			}
		})
	}
}

func TestShareInChannelFallsBackWithoutPostingTwice(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		respond  bool
		url      http.HandlerFunc
		post     http.HandlerFunc
		want     string
		wantText string
	}{
		"through the URL":           {respond: true, want: "answer"},
		"its URL used up":           {respond: true, url: respondWith(404, "used_url"), want: "answer chat.postMessage"},
		"perhaps through the URL":   {respond: true, url: respondWith(503, ""), want: "answer error", wantText: "did not say whether"},
		"without a URL":             {want: "chat.postMessage"},
		"perhaps":                   {post: respondWith(503, ""), want: "chat.postMessage error", wantText: "did not say whether"},
		"where we are not":          {post: respondWith(200, `{"ok":false,"error":"not_in_channel"}`), want: "chat.postMessage error", wantText: "not in that channel"},
		"ok:false without a reason": {post: respondWith(200, `{"ok":false}`), want: "chat.postMessage error", wantText: "did not say whether"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptedClient(t, nil)
			to := chat.Location{Channel: "C0ORDERS", Thread: "1.1"}
			if c.respond {
				to.ResponseURL = ops.Secret(r.url + "/answer")
			}
			if c.url != nil {
				r.setResponse("answer", c.url)
			}
			if c.post != nil {
				r.setResponse("chat.postMessage", c.post)
			}
			err := r.ShareInChannel(t.Context(), to, statusPost)
			if got := r.listTriedMethods(err); got != c.want {
				t.Errorf("took %q, want %q", got, c.want)
			}
			if err != nil && !strings.Contains(asUserError(t, err).Message, c.wantText) {
				t.Errorf("error = %q, want %q", err, c.wantText)
			}
			if r.countCalls("chat.postMessage") > 1 {
				t.Errorf("posted %d times, want at most 1", r.countCalls("chat.postMessage"))
			}
			if c.respond {
				if body := r.lastResponseURLBody(); body["response_type"] != "in_channel" ||
					body["thread_ts"] != "1.1" || body["replace_original"] != false {
					t.Errorf("sent %v, want a new in_channel message in the thread", body)
				}
			}
		})
	}
}

func TestShowHomeTabFallsBackToPlainTextAndExplainsErrors(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	if err := r.ShowHomeTab(t.Context(), ana, statusPost); err != nil {
		t.Fatal(err)
	}
	if body := r.sentBodies("views.publish")[0]; !strings.Contains(body, `"user_id":"U0ANA"`) ||
		!strings.Contains(body, `"type":"home"`) {
		t.Errorf("sent %s, want Ana's home view", body)
	}
	r.setResponses("views.publish", respondWith(http.StatusOK, `{"ok":false,"error":"invalid_arguments","response_metadata":{"messages":["[ERROR] json-pointer:/view/blocks/1"]}}`),
		respondByDefault("views.publish"))
	if err := r.ShowHomeTab(t.Context(), ana, statusPost); err != nil ||
		!strings.Contains(r.sentBodies("views.publish")[2], "All checks OK.") {
		t.Errorf("plain fallback: %v, %s; want the answer", err, r.sentBodies("views.publish")[2])
	}
	if !strings.Contains(r.log.String(), "json-pointer:/view/blocks/1") {
		t.Errorf("log = %s, want Slack's reason", r.log)
	}
	r.setResponse("views.publish", respondWith(http.StatusOK, `{"ok":false,"error":"missing_scope","needed":"chat:write"}`))
	if e := asUserError(t, r.ShowHomeTab(t.Context(), ana, statusPost)); !strings.Contains(e.Message, "chat:write") {
		t.Errorf("error = %q, want it to name chat:write", e.Message)
	}
}

// lastForm returns the last request body of a method.
func (s *scriptedClient) lastForm(method string) url.Values {
	s.Helper()
	bodies := s.sentBodies(method)
	if len(bodies) == 0 {
		s.Fatalf("%s was not called", method)
	}
	form, err := url.ParseQuery(bodies[len(bodies)-1])
	if err != nil {
		s.Fatal(err)
	}
	return form
}

// lastResponseURLBody returns the last message to the response URL.
func (s *scriptedClient) lastResponseURLBody() (out map[string]any) {
	s.Helper()
	if bodies := s.sentBodies("answer"); len(bodies) > 0 {
		if err := json.Unmarshal([]byte(bodies[len(bodies)-1]), &out); err != nil {
			s.Fatal(err)
		}
	}
	return out
}
