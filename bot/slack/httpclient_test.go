package slack

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	slackgo "github.com/slack-go/slack"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// This test counts how often a call is sent after different responses of Slack.
func TestPostsAreRetriedOnlyAfter429AndReadsAlsoAfterDisconnect(t *testing.T) {
	t.Parallel()
	cut := func(w http.ResponseWriter, _ *http.Request) { // takes the request and hangs up: it may have been done
		conn, _, err := w.(http.Hijacker).Hijack()
		if err == nil {
			conn.Close()
		}
	}
	limited := respondWith(http.StatusTooManyRequests, "", "Retry-After", "0")
	post := func(c *Client) error { _, _, err := c.web.PostMessage("C0ORDERS"); return err }
	read := func(c *Client) error { _, err := c.web.GetUserInfo("U0ANA"); return err }
	outsiders := func(c *Client) error { _, err := c.IsExternallyShared(context.Background(), "C0ORDERS"); return err }
	for name, c := range map[string]struct {
		method string
		call   func(*Client) error
		first  http.HandlerFunc
		times  int
		fails  bool
	}{
		"a post after a 429":                {method: "chat.postMessage", call: post, first: limited, times: 2},
		"a post that was cut off":           {method: "chat.postMessage", call: post, first: cut, times: 1, fails: true},
		"a post that failed inside":         {method: "chat.postMessage", call: post, first: respondWith(http.StatusBadGateway, ""), times: 1, fails: true},
		"a post that may be half done":      {method: "chat.postMessage", call: post, first: respondWith(200, `{"ok":false,"error":"fatal_error"}`), times: 1, fails: true},
		"a question after a 429":            {method: "users.info", call: read, first: limited, times: 2},
		"a question that was cut off":       {method: "users.info", call: read, first: cut, times: 2},
		"a channel lookup that was cut off": {method: "conversations.info", call: outsiders, first: cut, times: 2},
		"a question that failed inside":     {method: "users.info", call: read, first: respondWith(http.StatusBadGateway, ""), times: 1, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptedClient(t, nil)
			r.setResponses(c.method, c.first, respondByDefault(c.method))
			if err := c.call(r.Client); (err != nil) != c.fails {
				t.Errorf("error = %v, want failure = %v", err, c.fails)
			}
			if n := r.countCalls(c.method); n != c.times {
				t.Errorf("sent %d times, want %d", n, c.times)
			}
			if bodies := r.sentBodies(c.method); bodies[0] != bodies[len(bodies)-1] {
				t.Errorf("sent %q, then %q; want the same body", bodies[0], bodies[1])
			}
		})
	}
}

func TestSlackCallFailsImmediatelyIfRetryAfterExceedsDeadline(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.setResponse("chat.postMessage", respondWith(http.StatusTooManyRequests, "", "Retry-After", "25"))
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	err := r.sendMessage(ctx, "C0ORDERS", "", message{text: "hello"})
	if ctx.Err() != nil || RefusalCode(err) != "ratelimited" || !strings.Contains(asUserError(t, err).Hint, "25s") {
		t.Errorf("error = %v, want an immediate \"ratelimited\" with 25s in the hint", err)
	}
}

// slack-go treats a 429 without Retry-After as a server error, and fails if the header is no number.
func TestSlackCallUsesDefaultDelayAfter429WithoutValidRetryAfter(t *testing.T) {
	t.Parallel()
	for _, header := range []string{"", "soon", "-5", "Wed, 21 Oct 2026 07:28:00 GMT"} {
		r := newScriptedClient(t, nil)
		r.setResponse("chat.postMessage", respondWith(http.StatusTooManyRequests, "", "Retry-After", header))
		ctx, cancel := context.WithTimeout(t.Context(), defaultRetryDelay-time.Second)
		_, _, err := r.web.PostMessageContext(ctx, "C0ORDERS")
		cancel()
		limited, ok := errors.AsType[*slackgo.RateLimitedError](err)
		if !ok || limited.RetryAfter != defaultRetryDelay {
			t.Errorf("Retry-After %q: error = %v, want a rate limit with the default delay", header, err)
		}
	}
}

func TestIsNotSentIsTrueOnlyWithoutConnection(t *testing.T) {
	t.Parallel()
	hangsUp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		conn.Close()
	}))
	t.Cleanup(hangsUp.Close)
	past, cancel := context.WithDeadline(t.Context(), time.Now().Add(-time.Second))
	t.Cleanup(cancel)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for _, c := range []struct {
		name string
		ctx  context.Context
		url  string
		want bool
	}{
		{"nobody there", t.Context(), "http://" + clustertest.UnusedAddress(t), true},
		{"too late to connect", past, hangsUp.URL, true},
		{"hung up", t.Context(), hangsUp.URL, false},
		{"dbbot stops", stopped, hangsUp.URL, false},
	} {
		request, err := http.NewRequestWithContext(c.ctx, http.MethodPost, c.url, strings.NewReader("hello"))
		if err != nil {
			t.Fatal(err)
		}
		response, err := newHTTPClient().Do(request)
		if err == nil {
			response.Body.Close()
		}
		if err == nil || isNotSent(err) != c.want {
			t.Errorf("%s: error = %v, want one with isNotSent = %v", c.name, err, c.want)
		}
	}
}

func TestHTTPClientRejectsOversizedResponsesAndRedirects(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.setResponse("users.info", respondWith(http.StatusOK, `{"ok":true,"user":{"id":"`+strings.Repeat("x", maxResponseBytes)+`"}}`))
	if _, err := r.web.GetUserInfo("U0ANA"); err == nil {
		t.Error("an oversized response was accepted, want an error")
	}
	r.setResponse("auth.test", respondWith(http.StatusFound, "", "Location", "/elsewhere"))
	if _, err := r.web.AuthTest(); err == nil || r.countCalls("elsewhere") != 0 {
		t.Errorf("a redirect gave %v and %d calls elsewhere, want an error and no call", err, r.countCalls("elsewhere"))
	}
}

func TestResponseURLAnswerIsParsedIntoErrorCode(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status     int
		body, code string
		fails      bool
	}{
		{200, "ok", "", false},
		{200, "", "", false},
		{200, `{"ok":true}`, "", false},
		{200, `{"ok":false,"error":"invalid_blocks"}`, "invalid_blocks", true},
		{400, "invalid_blocks", "invalid_blocks", true},
		{404, `{"ok":false,"error":"used_url"}`, "used_url", true},
		{404, "expired_url\n", "expired_url", true},
		{500, "server_error", "", true},
		{502, "<html>bad gateway</html>", "", true},
		{302, "", "", true},
	} {
		err := explainError("response_url", parseResponseURLAnswer(c.status, c.body))
		if (err != nil) != c.fails || RefusalCode(err) != c.code {
			t.Errorf("%d %q: %v with the code %q; want failure = %v, code %q",
				c.status, c.body, err, RefusalCode(err), c.fails, c.code)
		}
	}
}

func TestSlackHTTPErrorsOmitResponseURL(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	for _, address := range []string{"http://" + clustertest.UnusedAddress(t) + "/commands/secret", "http://bad host/commands/secret", "gopher://x/commands/secret"} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		err := r.callResponseURL(ctx, ops.Secret(address), responseBody{Text: "x"})
		cancel()
		for e := err; e != nil; e = errors.Unwrap(e) {
			if strings.Contains(e.Error(), "secret") {
				t.Errorf("%s: error = %q, want it without the URL", address, e)
			}
		}
		if err == nil {
			t.Errorf("%s: no error, want one", address)
		}
	}
}
