package slack

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/dbbot/dbbot/bot"
)

func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "8"); err != nil { // the tests mostly wait; the command line can override this
		panic(err)
	}
	goleak.VerifyTestMain(m)
}

// testTimeout is how long a test waits before it fails. Nothing should take that long.
const testTimeout = 20 * time.Second

const (
	testBotToken = "xoxb-demo-1"
	testAppToken = "xapp-demo-1"
)

// scriptedSlack is a Slack that does exactly what a test tells it, frame by frame, including what the real Slack never does. Tests of complete
// conversations use bot/workspace instead.
type scriptedSlack struct {
	testing.TB
	url   string
	peers chan *socketPeer // gets each new socket

	mu         sync.Mutex
	calls      map[string]int
	bodies     map[string][]string
	methods    map[string]http.HandlerFunc // instead of the standard answers
	openTimes  []time.Time
	sendsHello bool
}

// defaultResponses has the usual responses of the Web API.
var defaultResponses = map[string]string{
	"auth.test":             `{"ok":true,"team_id":"T0DEMO","team":"Corner Shop","user_id":"U0DBBOT"}`,
	"users.info":            `{"ok":true,"user":{"id":"U0ANA","team_id":"T0DEMO","profile":{"display_name":"ana"}}}`,
	"conversations.info":    `{"ok":true,"channel":{"id":"C0ORDERS"}}`,
	"usergroups.users.list": `{"ok":true,"users":["U0ANA","U0BEN"]}`,
	"chat.postMessage":      `{"ok":true,"channel":"C0ORDERS","ts":"1.1"}`,
	"chat.postEphemeral":    `{"ok":true,"message_ts":"1.2"}`,
	"chat.update":           `{"ok":true,"channel":"C0ORDERS","ts":"1.1"}`,
	"views.publish":         `{"ok":true}`,
	"answer":                `{"ok":true}`, // the response URL
}

func newScriptedSlack(t testing.TB) *scriptedSlack {
	f := &scriptedSlack{TB: t, peers: make(chan *socketPeer, 4096), calls: map[string]int{}, bodies: map[string][]string{}, methods: map[string]http.HandlerFunc{}, sendsHello: true}
	server := httptest.NewServer(f)
	f.url = server.URL
	t.Cleanup(server.Close)
	return f
}

func (s *scriptedSlack) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	method := path.Base(r.URL.Path)
	var body bytes.Buffer
	body.ReadFrom(r.Body)
	s.mu.Lock()
	s.calls[method]++
	s.bodies[method] = append(s.bodies[method], body.String())
	special := s.methods[method]
	if method == "apps.connections.open" {
		s.openTimes = append(s.openTimes, time.Now())
	}
	s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	switch {
	case special != nil:
		special(w, r)
	case method == "apps.connections.open":
		w.Header().Set("X-OAuth-Scopes", "connections:write") // scopes of the app-level token, as in Slack's responses
		fmt.Fprintf(w, `{"ok":true,"url":"ws%s/link?ticket=top-secret"}`, strings.TrimPrefix(s.url, "http"))
	case method == "link":
		s.serveSocket(w, r)
	default:
		w.Header().Set("X-OAuth-Scopes", strings.Join(RequiredScopes(), ","))
		fmt.Fprint(w, defaultResponses[method])
	}
}

// setResponses sets the responses of a method. They are sent one after the other; the last one is repeated.
func (s *scriptedSlack) setResponses(method string, answers ...http.HandlerFunc) {
	next := 0
	s.setResponse(method, func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		answer := answers[min(next, len(answers)-1)]
		next++
		s.mu.Unlock()
		answer(w, r)
	})
}

func (s *scriptedSlack) setResponse(method string, answer http.HandlerFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.methods[method] = answer
}

func respondWith(status int, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

// respondByDefault sends the usual response, whatever does has set.
func respondByDefault(method string) http.HandlerFunc {
	return respondWith(http.StatusOK, defaultResponses[method])
}

func (s *scriptedSlack) countCalls(method string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls[method]
}

// sentBodies returns the bodies that a method has received.
func (s *scriptedSlack) sentBodies(method string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.bodies[method]...)
}

// socketPeer is Slack's end of a socket.
type socketPeer struct {
	*scriptedSlack
	conn       *websocket.Conn
	acks       chan ack
	closeCodes chan websocket.StatusCode // close code of the client; -1 without a close frame
}

func (s *scriptedSlack) serveSocket(w http.ResponseWriter, r *http.Request) {
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}
	defer conn.CloseNow()
	p := &socketPeer{scriptedSlack: s, conn: conn, acks: make(chan ack, 1024), closeCodes: make(chan websocket.StatusCode, 1)}
	if s.sendsHello {
		p.sendFrame(`{"type":"hello","num_connections":1,"connection_info":{"app_id":"A0DBBOT"}}`)
	}
	s.peers <- p
	for {
		_, data, err := conn.Read(context.Background())
		if err != nil {
			p.closeCodes <- websocket.CloseStatus(err)
			return
		}
		var a ack
		if json.Unmarshal(data, &a) == nil {
			p.acks <- a
		}
	}
}

// sendFrame writes a frame. It ignores a closed socket, because the tests check what the client does about it.
func (s *socketPeer) sendFrame(frame string) {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	s.conn.Write(ctx, websocket.MessageText, []byte(frame))
}

// sendCommand sends a slash command with a new trigger.
func (s *socketPeer) sendCommand(id, text string) {
	payload := fmt.Sprintf(`{"team_id":"T0DEMO","api_app_id":"A0DBBOT","user_id":"U0ANA","channel_id":"C0ORDERS","command":"/db","text":%q,"trigger_id":"t-%s","response_url":"%s/answer"}`, text, id, s.url)
	s.sendFrame(fmt.Sprintf(`{"envelope_id":%q,"type":"slash_commands","accepts_response_payload":true,"payload":%s}`, id, payload))
}

func (s *socketPeer) sendClick(id, message string) {
	payload := fmt.Sprintf(`{"type":"block_actions","team":{"id":"T0DEMO"},"api_app_id":"A0DBBOT","user":{"id":"U0ANA","team_id":"T0DEMO"},"channel":{"id":"C0ORDERS"},`+
		`"container":{"type":"message","message_ts":%q,"channel_id":"C0ORDERS","is_ephemeral":true},"response_url":"%s/answer",`+
		`"actions":[{"type":"button","action_id":"refresh","block_id":"b","value":"token","action_ts":"9.9"}]}`, message, s.url)
	s.sendFrame(fmt.Sprintf(`{"envelope_id":%q,"type":"interactive","accepts_response_payload":false,"payload":%s}`, id, payload))
}

// waitForAck waits for the next ack on this socket.
func (s *socketPeer) waitForAck() ack {
	s.Helper()
	return receiveOrFail(s, s.acks, "an ack")
}

// waitForSocket waits until the client opens the next socket.
func (s *scriptedSlack) waitForSocket() *socketPeer {
	s.Helper()
	return receiveOrFail(s, s.peers, "a socket")
}

func receiveOrFail[T any](t testing.TB, from <-chan T, what string) T {
	t.Helper()
	select {
	case v := <-from:
		return v
	case <-time.After(testTimeout):
		t.Fatalf("timed out waiting for %s", what)
		panic("unreachable")
	}
}

// waitUntil waits for a condition that another goroutine fulfils.
func waitUntil(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(testTimeout); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// fakeHandler is a Handler that records its calls and does what the test wants.
type fakeHandler struct {
	invocations chan bot.Invocation
	clicks      chan bot.Click
	homeVisits  chan bot.HomeVisit
	onHandle    func(context.Context)

	mustAccept func(bot.UserAction) bool // result of MustAcceptBeforeAck; nil for false
	accepted   chan bot.UserAction
	accept     func(context.Context, bot.UserAction) bot.Acceptance
}

func newFakeHandler() *fakeHandler {
	return &fakeHandler{
		invocations: make(chan bot.Invocation, 1024), clicks: make(chan bot.Click, 1024), homeVisits: make(chan bot.HomeVisit, 1024), onHandle: func(context.Context) {},
		accepted: make(chan bot.UserAction, 1024), accept: func(context.Context, bot.UserAction) bot.Acceptance { return bot.Acceptance{} },
	}
}

func (f *fakeHandler) AnswerQuestionPrivately(ctx context.Context, i bot.Invocation) {
	f.invocations <- i
	f.onHandle(ctx)
}

func (f *fakeHandler) HandleAnswerButton(ctx context.Context, c bot.Click) {
	f.clicks <- c
	f.onHandle(ctx)
}

func (f *fakeHandler) HandleHomeVisit(ctx context.Context, h bot.HomeVisit) {
	f.homeVisits <- h
	f.onHandle(ctx)
}

func (f *fakeHandler) MustAcceptBeforeAck(a bot.UserAction) bool {
	return f.mustAccept != nil && f.mustAccept(a)
}

func (f *fakeHandler) AcceptBeforeAck(ctx context.Context, a bot.UserAction) bot.Acceptance {
	f.accepted <- a
	return f.accept(ctx, a)
}

// scriptedClient is a Client that is connected to a fake.
type scriptedClient struct {
	*scriptedSlack
	*Client
	handler  *fakeHandler
	log      *syncBuffer
	registry *prometheus.Registry
	stop     func() error // ends Run and returns its error; may be called more than once
}

// newScriptedClient creates a client that does not run yet. change may shorten its limits.
func newScriptedClient(t testing.TB, change func(*Config, *limits)) *scriptedClient {
	t.Helper()
	f := newScriptedSlack(t)
	r := &scriptedClient{scriptedSlack: f, handler: newFakeHandler(), log: &syncBuffer{}, registry: prometheus.NewRegistry()}
	config := Config{
		APIURL: f.url + "/api/", BotToken: testBotToken, AppToken: testAppToken, Sockets: 1, Registry: r.registry,
		Log: slog.New(slog.NewTextHandler(r.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	b := defaultLimits
	b.maxConnectAttempts, b.connectWindow, b.maxRecycleDelay, b.maxReconnectDelay = 1000, time.Second, time.Millisecond, time.Millisecond
	if change != nil {
		change(&config, &b)
	}
	r.Client = mustNewClient(t, config, b)
	return r
}

// mustNewClient is New with other limits.
func mustNewClient(t testing.TB, config Config, b limits) *Client {
	t.Helper()
	c, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	c.limits = b
	c.connectLimiter.maxAttempts, c.connectLimiter.window = b.maxConnectAttempts, b.connectWindow
	t.Cleanup(c.http.client.CloseIdleConnections)
	return c
}

// startClient starts the client. It stops at the end of the test.
func (s *scriptedClient) startClient() *scriptedClient {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx, s.handler) }()
	s.stop = sync.OnceValue(func() error {
		cancel()
		return receiveOrFail(s.scriptedSlack, done, "Run to end")
	})
	s.Cleanup(func() { s.stop() })
	return s
}

// syncBuffer is a log that a test can read while the client writes to it.
type syncBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}
