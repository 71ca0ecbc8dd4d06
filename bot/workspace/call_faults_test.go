package workspace

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestInjectedFaultFailsOnlyNextSlackAPICall(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fault  CallFault
		status int // of the next call; 0 means that the connection broke
		code   string
		retry  string
		posted int
	}{
		"an error code":       {fault: CallFault{Error: "internal_error"}, status: 200, code: "internal_error"},
		"a server error":      {fault: CallFault{Status: 503}, status: 503},
		"too many requests":   {fault: CallFault{Status: 429, RetryAfter: "7"}, status: 429, code: "ratelimited", retry: "7"},
		"invalid Retry-After": {fault: CallFault{Status: 429, RetryAfter: "soon"}, status: 429, code: "ratelimited", retry: "soon"},
		"broken before":       {fault: CallFault{DropBefore: true}, status: 0},
		"broken after":        {fault: CallFault{DropAfter: true}, status: 0, posted: 1},
		"only late":           {fault: CallFault{DelayMS: 1}, status: 200, posted: 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := startWorkspace(t, withoutRateLimits)
			c.fault.Method = "chat.postMessage"
			w.FailCalls(c.fault)
			status, header, body := w.sendHTTP("POST", "/api/chat.postMessage?channel=C0GENERAL&text=hi", "",
				"Authorization", "Bearer "+testBotToken)
			if status != c.status || status != 0 && header.Get("Retry-After") != c.retry {
				t.Errorf("HTTP status %d, want %d; headers %v", status, c.status, header)
			}
			if c.code != "" && valueAt(mustDecodeJSON(t, []byte(body)), "error") != c.code {
				t.Errorf("the answer is %s, want %s", body, c.code)
			}
			if got := len(w.Messages("C0GENERAL", "")); got != c.posted {
				t.Errorf("%d messages were posted, want %d", got, c.posted)
			}
			w.postAsBot("C0GENERAL", "text", "the next call is well")
		})
	}
}

func TestInjectedSlackAPIFaultsAreConsumedInOrder(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	w.FailCalls(CallFault{Method: "auth.test", Error: "one", Times: 2})
	w.FailCalls(CallFault{Method: "*", Error: "two", App: "A0BOT"})
	w.FailCalls(CallFault{Method: "auth.test", Error: "three", App: "A0OTHER", Times: -1})
	for _, want := range []any{"one", "one", "two", nil} {
		if got := w.callAPI("auth.test")["error"]; got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	w.FailCalls(CallFault{Method: "auth.test", Error: "four", Times: -1})
	w.ClearFaults()
	if got := w.callAPI("auth.test"); got["ok"] != true {
		t.Errorf("after the faults were cleared: %v, want ok", got)
	}
}

func TestInjectedHangLeavesSlackAPICallUnanswered(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	w.FailCalls(CallFault{Method: "apps.connections.open", Hang: true})
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "POST", w.url+"/api/apps.connections.open", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+testAppToken)
	if res, err := w.http.Do(req); err == nil {
		res.Body.Close()
		t.Errorf("got %s, want no response", res.Status)
	}
	w.connect()
}

func TestInjectedFaultFailsResponseURLOnce(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	b := w.connect()
	link := b.newResponseURL("U0ANA", "C0GENERAL")
	w.FailCalls(CallFault{Method: "response_url", Status: 500})
	if status, _, _ := w.sendHTTP("POST", link, `{"text":"hi"}`, "Content-Type", "application/json"); status != 500 {
		t.Errorf("HTTP status %d, want 500", status)
	}
	if got := w.postJSON(link, fields{"text": "hi"}); got["status"] != 200 {
		t.Errorf("second call: %v, want 200", got)
	}
}

// controlTests use each control endpoint once. The test below proves that none is missing.
var controlTests = map[string]struct {
	body fields
	want string // the error code
}{
	"POST /control/warn":            {fields{}, ""},
	"POST /control/disconnect":      {fields{"socket": "W0NONE", "reason": "refresh_requested"}, "socket_not_found"},
	"POST /control/kill":            {fields{"socket": "W0NONE"}, "socket_not_found"},
	"POST /control/stop-pings":      {fields{}, ""},
	"POST /control/deliver-on":      {fields{"socket": "W0NONE"}, "socket_not_found"},
	"POST /control/link":            {fields{"app": "A0NONE", "on": false}, "app_not_found"},
	"POST /control/fail":            {fields{"fault": fields{"method": "users.list", "error": "broken"}}, ""},
	"POST /control/clear-faults":    {fields{}, ""},
	"POST /control/send":            {fields{"type": "strange", "filler": 100}, ""},
	"POST /control/frame":           {fields{"frame": "{nonsense"}, ""},
	"POST /control/redeliver":       {fields{"envelope": "none"}, "envelope_not_found"},
	"POST /control/expire-triggers": {fields{}, ""},
	"POST /control/jump":            {fields{"seconds": 60}, ""},
	"POST /control/person":          {fields{"user": "U0BEN", "kind": "guest"}, ""},
	"POST /control/membership":      {fields{"channel": "C0QUIET", "user": "U0BOT", "on": true}, ""},
	"POST /control/archive":         {fields{"channel": "C0QUIET", "on": true}, ""},
	"POST /control/usergroup":       {fields{"usergroup": "S0LEADS", "users": []string{"U0ANA"}}, ""},
	"POST /control/token":           {fields{"token": "bot", "on": false}, ""},
	"POST /control/scope":           {fields{"scope": "chat:write", "on": false}, ""},
	"POST /control/say":             {fields{"user": "U0ANA", "channel": "C0GENERAL", "text": "hi"}, ""},
	"POST /control/slash":           {fields{"user": "U0ANA", "channel": "C0GENERAL", "text": "/none"}, "unknown_command"},
	"POST /control/click":           {fields{"user": "U0ANA", "channel": "C0GENERAL", "ts": "1.1", "action_id": "x"}, "message_not_found"},
	"POST /control/act":             {fields{"user": "U0ANA", "view_id": "V0", "action": fields{"action_id": "x"}}, "view_not_found"},
	"POST /control/submit":          {fields{"user": "U0ANA", "view_id": "V0"}, "view_not_found"},
	"POST /control/open-home":       {fields{"user": "U0ANA"}, ""},
	"POST /control/react":           {fields{"user": "U0ANA", "channel": "C0GENERAL", "ts": "1.1", "name": "eyes", "on": true}, "message_not_found"},
	"GET /control/messages":         {nil, ""},
	"GET /control/envelopes":        {nil, ""},
	"GET /control/calls":            {nil, ""},
	"GET /control/sockets":          {nil, ""},
	"GET /control/notices":          {nil, ""},
	"GET /control/views":            {nil, ""},
	"GET /control/home":             {nil, ""},
	"GET /control/counts":           {nil, ""},
}

func TestEveryControlEndpointIsDocumentedAndResponds(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	_, _, words := w.sendHTTP("GET", "/control/", "")
	if len(controlEndpoints) != len(controlTests) {
		t.Errorf("%d endpoints, want the %d in controlTests", len(controlEndpoints), len(controlTests))
	}
	for _, c := range controlEndpoints {
		test, found := controlTests[c.pattern]
		if !found {
			t.Errorf("%s is not tested", c.pattern)
			continue
		}
		if !strings.Contains(words, c.pattern) || !strings.Contains(words, c.description) {
			t.Errorf("GET /control/ does not explain %s", c.pattern)
		}
		w := startWorkspace(t, nil)
		w.connect()
		verb, path, _ := strings.Cut(c.pattern, " ")
		body := ""
		if verb == "POST" {
			body = asJSON(t, test.body)
		}
		_, _, text := w.sendHTTP(verb, path, body)
		answer := mustDecodeJSON(t, []byte(text))
		if got, _ := valueAt(answer, "error").(string); got != test.want || valueAt(answer, "ok") != (test.want == "") {
			t.Errorf("%s: %s, want %q", c.pattern, text, test.want)
		}
	}
}

func TestControlEndpointsRejectInvalidFields(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	if status, _, body := w.sendHTTP("POST", "/control/fail", `{"fault":{"methode":"users.list"}}`); status != 400 {
		t.Errorf("HTTP status %d: %s; want 400", status, body)
	}
	for _, c := range []struct {
		path string
		body fields
		want string
	}{
		{"fail", fields{"fault": fields{"error": "x"}}, "fault_method_missing"},
		{"fail", fields{"fault": fields{"method": "chat.postmessage", "error": "x"}}, "fault_method_unknown"},
		{"fail", fields{"fault": fields{"method": "chat.postMessage"}}, "fault_says_nothing"},
		{"fail", fields{"fault": fields{"method": "chat.postMessage", "hang": true, "error": "x"}}, "fault_ambiguous"},
		{"fail", fields{"fault": fields{"method": "chat.postMessage", "hang": true, "error": "x", "status": 500}}, "fault_ambiguous"},
		{"person", fields{"user": "U0BEN", "kind": "banana"}, "unknown_kind"},
		{"token", fields{"token": "banana"}, "unknown_token_kind"},
	} {
		if got := w.postJSON("/control/"+c.path, c.body); got["error"] != c.want {
			t.Errorf("%s %v: %v, want %s", c.path, c.body, got, c.want)
		}
	}
	for _, fault := range []fields{
		{"method": "*", "error": "x", "status": 500}, {"method": "response_url", "drop_after": true}, {"method": "chat.update", "delay_ms": 1},
	} {
		if got := w.postJSON("/control/fail", fields{"fault": fault}); got["ok"] != true {
			t.Errorf("%v: %v, want ok", fault, got)
		}
	}
}

func TestDelayedSlackAPICallIsLoggedWithItsDuration(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	const delay = 20
	w.FailCalls(CallFault{Method: "auth.test", DelayMS: delay, Error: "internal_error"})
	w.callAPI("auth.test")
	if got := w.Calls()[0]; got.MS < delay || got.Error != "internal_error" {
		t.Errorf("logged call = %+v, want at least 20 ms and internal_error", got)
	}
}

func TestControlEndpointsSendEnvelopesAndChangeUsersAndChannels(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	b := w.connect()
	if got := w.postJSON("/control/send", fields{"type": "strange"}); got["ok"] != true {
		t.Fatalf("response = %v, want ok", got)
	}
	if e := b.readFrame(); e["type"] != "strange" || e["payload"] != nil {
		t.Errorf("the raw envelope is %v, want type \"strange\" without a payload", e)
	}
	done := make(chan map[string]any, 1)
	go func() {
		done <- w.postJSON("/control/slash", fields{"user": "U0ANA", "channel": "C0GENERAL", "text": "/db ping"})
	}()
	b.ack(b.readFrame(), fields{"text": "pong"})
	if got := <-done; valueAt(got, "result", "outcome") != "acked" || valueAt(got, "result", "response", "text") != "pong" {
		t.Errorf("the command: %v, want an ack with \"pong\"", got)
	}
	w.postJSON("/control/person", fields{"user": "U0BEN", "kind": "deleted"})
	if got := w.callAPI("users.info", "user", "U0BEN"); valueAt(got, "user", "deleted") != true {
		t.Errorf("Ben is %v, want him deleted", got)
	}
	w.postJSON("/control/membership", fields{"channel": "C0GENERAL", "user": "U0BOT", "on": false})
	if got := w.callAPI("chat.postMessage", "channel", "C0GENERAL", "text", "hi"); got["error"] != "not_in_channel" {
		t.Errorf("post after removal: %v, want not_in_channel", got)
	}
	w.postJSON("/control/archive", fields{"channel": "C0PARTNER", "on": true})
	if got := w.callAPI("chat.postMessage", "channel", "C0PARTNER", "text", "hi"); got["error"] != "is_archived" {
		t.Errorf("post into an archived channel: %v, want is_archived", got)
	}
	_, _, text := w.sendHTTP("GET", "/control/messages?channel=C0GENERAL&user=U0ANA", "")
	var read struct{ Result []Message }
	if err := json.Unmarshal([]byte(text), &read); err != nil || len(read.Result) != 1 || read.Result[0].Text != "pong" {
		t.Errorf("Ana sees %s (%v), want only \"pong\"", text, err)
	}
	w.DeliverOn(w.Sockets()[0].ID)
	w.connect()
	for range 20 {
		if _, err := w.Say("U0ANA", "D0ANA", "", "hi"); err != nil {
			t.Fatal(err)
		}
		b.ack(b.readFrame(), nil)
	}
}

func TestTokensAreMaskedInCallLogs(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	w.callAPI("chat.postMessage", "channel", "C0GENERAL", "text", "my token is "+testBotToken, "token", testBotToken)
	w.callAPIAs("", "auth.test", "token", testAppToken)
	_, _, page := w.sendHTTP("GET", "/page/log", "")
	_, _, control := w.sendHTTP("GET", "/control/calls", "")
	for _, text := range []string{page, control} {
		if strings.Contains(text, testBotToken) || strings.Contains(text, testAppToken) || !strings.Contains(text, "xoxb-…") {
			t.Errorf("log = %s, want masked tokens", text)
		}
	}
	if calls := w.Calls(); len(calls) != 2 || !slices.ContainsFunc(calls, func(c Call) bool { return c.Method == "auth.test" && c.OK }) {
		t.Errorf("the calls are %+v, want 2, with a successful auth.test", calls)
	}
}
