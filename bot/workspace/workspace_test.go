package workspace

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"go.uber.org/goleak"
)

const (
	testBotToken = "xoxb-shop-1"
	testAppToken = "xapp-shop-1"
)

// shopConfig is a workspace with all kinds of people and channels.
func shopConfig() Config {
	everybody := []string{"U0ANA", "U0BEN", "U0LEE", "U0BOT"}
	return Config{
		Team: Team{ID: "T0SHOP", Name: "Corner Shop"}, Teams: []Team{{ID: "T0OTHER", Name: "Other"}},
		People: []Person{
			{ID: "U0ANA", Name: "ana", RealName: "Ana", Email: "ana@shop.example"},
			{ID: "U0BEN", Name: "ben", RealName: "Ben"},
			{ID: "U0LEE", Name: "lee", RealName: "Lee"},
			{ID: "U0GUS", Name: "gus", Kind: Guest},
			{ID: "U0SIA", Name: "sia", Kind: SingleChannelGuest},
			{ID: "U0DAN", Name: "dan", Kind: Deleted},
			{ID: "U0EVE", Name: "eve", Kind: External, TeamID: "T0OTHER"},
		},
		Usergroups: []Usergroup{{ID: "S0LEADS", Handle: "leads", Name: "Leads", Users: []string{"U0LEE", "U0DAN"}}},
		Channels: []Channel{
			{ID: "C0GENERAL", Name: "general", Members: append([]string{"U0GUS", "U0SIA"}, everybody...)},
			{ID: "C0QUIET", Name: "quiet", Members: []string{"U0ANA"}},
			{ID: "C0OLD", Name: "old", Members: everybody, Archived: true},
			{ID: "C0PARTNER", Name: "partner", Members: append([]string{"U0EVE"}, everybody...), SharedWith: []string{"T0OTHER"}},
			{ID: "G0LEADS", Name: "leads", Kind: Private, Members: []string{"U0LEE", "U0BOT"}},
			{ID: "G0SECRET", Name: "secret", Kind: Private, Members: []string{"U0LEE"}},
		},
		Apps: []App{{
			ID: "A0BOT", Name: "Shopbot", BotUser: "U0BOT", BotToken: testBotToken, AppToken: testAppToken,
			Scopes: []string{
				"chat:write", "commands", "users:read", "usergroups:read", "channels:read", "groups:read", "im:read",
				"channels:history", "groups:history", "im:history", "files:write", "files:read", "app_mentions:read", "reactions:write",
				"reactions:read", "im:write", "channels:join",
			},
			Commands:      []Command{{Command: "/db", UsageHint: "status"}, {Command: "/esc", ShouldEscape: true}},
			Events:        []string{"app_mention", "message.im", "app_home_opened", "reaction_added", "subteam_members_changed", "user_change"},
			Interactivity: true, HomeTab: true, MessagesTab: true,
		}},
	}
}

// fakeClock is a time that only tests change.
type fakeClock struct {
	mu  sync.Mutex
	now time.Time
}

func newFakeClock() *fakeClock { return &fakeClock{now: time.Date(2026, 11, 1, 9, 0, 0, 0, time.UTC)} }

func (f *fakeClock) Now() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.now
}

func (f *fakeClock) advance(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.now = f.now.Add(d)
}

// testWorkspace is a running workspace for one test.
type testWorkspace struct {
	testing.TB
	*Server
	url  string
	http *http.Client
}

func startWorkspace(t testing.TB, change func(*Config)) *testWorkspace {
	t.Helper()
	cfg := shopConfig()
	if change != nil {
		change(&cfg)
	}
	s := New(cfg)
	listener := httptest.NewServer(s.Handler())
	client := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(func() {
		s.Close()
		client.CloseIdleConnections()
		listener.Close()
	})
	return &testWorkspace{TB: t, Server: s, url: listener.URL, http: client}
}

// withoutRateLimits removes the rate limits for tests about other topics.
func withoutRateLimits(cfg *Config) {
	cfg.Limits.MessagesPerSecond, cfg.Limits.WorkspacePerMin, cfg.Limits.TierBurst = -1, -1, 1000
}

// callAPI calls a method with the bot's token. Like most clients, it sends a form.
func (tw *testWorkspace) callAPI(method string, pairs ...string) map[string]any {
	tw.Helper()
	return tw.callAPIAs(testBotToken, method, pairs...)
}

func (tw *testWorkspace) callAPIAs(token, method string, pairs ...string) map[string]any {
	tw.Helper()
	form := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		form.Set(pairs[i], pairs[i+1])
	}
	status, _, body := tw.sendHTTP("POST", "/api/"+method, form.Encode(), "Content-Type",
		"application/x-www-form-urlencoded", "Authorization", "Bearer "+token)
	var out map[string]any
	if err := json.Unmarshal([]byte(body), &out); err != nil {
		tw.Fatalf("%s answered %d %q, which is not JSON", method, status, body)
	}
	return out
}

func (tw *testWorkspace) sendHTTP(verb, path, body string, headers ...string) (int, http.Header, string) {
	tw.Helper()
	if !strings.HasPrefix(path, "http") {
		path = tw.url + path
	}
	req, err := http.NewRequest(verb, path, strings.NewReader(body))
	if err != nil {
		tw.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := tw.http.Do(req)
	if err != nil {
		return 0, nil, err.Error()
	}
	defer res.Body.Close()
	var out bytes.Buffer
	out.ReadFrom(res.Body)
	return res.StatusCode, res.Header, out.String()
}

// postJSON posts JSON to a path or URL.
func (tw *testWorkspace) postJSON(path string, body any) map[string]any {
	tw.Helper()
	raw, err := json.Marshal(body)
	if err != nil {
		tw.Fatal(err)
	}
	status, _, text := tw.sendHTTP("POST", path, string(raw), "Content-Type", "application/json; charset=utf-8",
		"Authorization", "Bearer "+testBotToken)
	out := map[string]any{"status": status}
	if text != "ok" {
		if err := json.Unmarshal([]byte(text), &out); err != nil {
			tw.Fatalf("%s answered %d %q, which is not JSON", path, status, text)
		}
	}
	return out
}

// appSocket is the app's end of a socket.
type appSocket struct {
	*testWorkspace
	conn *websocket.Conn
}

const testTimeout = time.Minute // the time after which a waiting test gives up

// dial opens a socket and does not wait for its hello.
func (tw *testWorkspace) dial() *appSocket {
	tw.Helper()
	answer := tw.callAPIAs(testAppToken, "apps.connections.open")
	link, _ := answer["url"].(string)
	if link == "" {
		tw.Fatalf("apps.connections.open: %v, want a URL", answer)
	}
	return tw.dialURL(link)
}

func (tw *testWorkspace) dialURL(link string) *appSocket {
	tw.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	options := &websocket.DialOptions{CompressionMode: websocket.CompressionNoContextTakeover}
	//nolint:bodyclose // the library closes it
	conn, _, err := websocket.Dial(ctx, link, options)
	if err != nil {
		tw.Fatal(err)
	}
	conn.SetReadLimit(-1)
	tw.Cleanup(func() { conn.CloseNow() })
	return &appSocket{testWorkspace: tw, conn: conn}
}

// connect opens a socket and reads its hello.
func (tw *testWorkspace) connect() *appSocket {
	tw.Helper()
	b := tw.dial()
	if hello := b.readFrame(); hello["type"] != "hello" {
		tw.Fatalf("the first message is %v, want hello", hello)
	}
	return b
}

func (as *appSocket) readFrame() map[string]any {
	as.Helper()
	out, err := as.tryReadFrame()
	if err != nil {
		as.Fatal(err)
	}
	return out
}

func (as *appSocket) tryReadFrame() (map[string]any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	_, frame, err := as.conn.Read(ctx)
	if err != nil {
		return nil, err
	}
	var out map[string]any
	return out, json.Unmarshal(frame, &out)
}

// ack acks an envelope. The ack has no payload if payload is nil.
func (as *appSocket) ack(envelope map[string]any, payload any) {
	as.Helper()
	message := map[string]any{"envelope_id": envelope["envelope_id"]}
	if payload != nil {
		message["payload"] = payload
	}
	frame, err := json.Marshal(message)
	if err != nil {
		as.Fatal(err)
	}
	as.writeFrame(frame)
}

func (as *appSocket) writeFrame(frame []byte) {
	as.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if err := as.conn.Write(ctx, websocket.MessageText, frame); err != nil {
		as.Fatal(err)
	}
}

// eventStream reads the page's events.
type eventStream struct {
	*testWorkspace
	scan *bufio.Scanner
}

func (tw *testWorkspace) openStream(as string, last string) *eventStream {
	tw.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	tw.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, "GET", tw.url+"/page/stream?as="+as, nil)
	if err != nil {
		tw.Fatal(err)
	}
	req.Header.Set("Last-Event-ID", last)
	res, err := tw.http.Do(req)
	if err != nil {
		tw.Fatal(err)
	}
	tw.Cleanup(func() { res.Body.Close() })
	out := &eventStream{testWorkspace: tw, scan: bufio.NewScanner(res.Body)}
	out.scan.Buffer(nil, 1<<20)
	return out
}

// waitForEvent waits for the next event with a name, and returns its data and id.
func (e *eventStream) waitForEvent(name string) (map[string]any, string) {
	e.Helper()
	var event, id string
	for e.scan.Scan() {
		field, value, _ := strings.Cut(e.scan.Text(), ": ")
		switch field {
		case "id":
			id = value
		case "event":
			event = value
		case "data":
			if event == name {
				var out map[string]any
				if err := json.Unmarshal([]byte(value), &out); err != nil {
					e.Fatal(err)
				}
				return out, id
			}
		}
	}
	e.Fatalf("the stream ended without %s", name)
	return nil, ""
}

func valueAt(value any, path ...any) any {
	for _, step := range path {
		switch key := step.(type) {
		case string:
			object, _ := value.(map[string]any)
			value = object[key]
		case int:
			list, _ := value.([]any)
			if key >= len(list) {
				return nil
			}
			value = list[key]
		}
	}
	return value
}

func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "4"); err != nil { // an explicit flag on the command line has precedence
		panic(err)
	}
	code := m.Run()
	if chromium.stop != nil {
		chromium.stop()
	}
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func TestSlashCommandRoundTripsFromPageToAppAndBack(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	b := w.connect()
	page := w.openStream("U0ANA", "")
	page.waitForEvent("ready")

	response := w.postJSON("/page/say", fields{"as": "U0ANA", "channel": "C0GENERAL", "text": "/db status orders"})
	if response["ok"] != true {
		t.Fatalf("say: %v, want ok", response)
	}
	e := b.readFrame()
	payload := valueAt(e, "payload")
	for name, want := range map[string]string{
		"command": "/db", "text": "status orders", "user_id": "U0ANA", "team_id": "T0SHOP",
		"channel_id": "C0GENERAL", "api_app_id": "A0BOT", "is_enterprise_install": "false",
	} {
		if got := valueAt(payload, name); got != want {
			t.Errorf("%s is %v, want %q", name, got, want)
		}
	}
	if e["type"] != "slash_commands" || e["accepts_response_payload"] != true {
		t.Errorf("the envelope is %v, want \"slash_commands\" with a response payload", e)
	}
	b.ack(e, nil)
	link, _ := valueAt(payload, "response_url").(string)
	if answer := w.postJSON(link, fields{"text": "all good"}); answer["status"] != 200 {
		t.Fatalf("response_url: %v, want 200", answer)
	}
	message, _ := page.waitForEvent("message")
	if valueAt(message, "message", "text") != "all good" || valueAt(message, "message", "ephemeral") != true {
		t.Errorf("event = %v, want the ephemeral answer", message)
	}
	for person, want := range map[string]int{"U0ANA": 1, "U0BEN": 0} {
		if got := len(w.Messages("C0GENERAL", person)); got != want {
			t.Errorf("%s sees %d messages, want %d", person, got, want)
		}
	}
}
