package workspace

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
)

func TestUsedExpiredAndForeignSocketTicketsAreRejected(t *testing.T) {
	t.Parallel()
	c := newFakeClock()
	w := startWorkspace(t, func(cfg *Config) { cfg.Now = c.Now })
	link := func() string { return w.callAPIAs(testAppToken, "apps.connections.open")["url"].(string) }
	status := func(link string) int {
		//nolint:bodyclose // the library closes it
		_, res, err := websocket.Dial(t.Context(), link, nil)
		if err == nil {
			return http.StatusSwitchingProtocols
		}
		return res.StatusCode
	}
	used := link()
	w.dialURL(used)
	late := link()
	c.advance(31 * time.Second)
	for name, bad := range map[string]string{
		"used": used, "expired": late, "of another app": strings.Replace(link(), "A0BOT", "A0ELSE", 1), "made up": w.url + "/link/?ticket=1&app_id=A0BOT",
	} {
		if got := status(bad); got != http.StatusForbidden {
			t.Errorf("a ticket that is %s got %d, want 403", name, got)
		}
	}
}

func TestSocketModeHelloReportsConnectionCountAndLifetime(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	for n := 1; n <= 2; n++ {
		hello := w.dial().readFrame()
		if valueAt(hello, "num_connections") != float64(n) || valueAt(hello, "connection_info", "app_id") != "A0BOT" ||
			valueAt(hello, "debug_info", "approximate_connection_time") != float64(18060) {
			t.Errorf("hello %d is %v, want that many connections of A0BOT, lasting 18060 s", n, hello)
		}
	}
	b := w.dialURL(w.callAPIAs(testAppToken, "apps.connections.open")["url"].(string) + "&debug_reconnects=true")
	if hello := b.readFrame(); valueAt(hello, "debug_info", "approximate_connection_time") != float64(360) {
		t.Errorf("with debug_reconnects hello is %v, want a lifetime of 360 s", hello)
	}
}

func TestWorkspaceDisconnectsEleventhSocket(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	for range 10 {
		w.connect()
	}
	b := w.dial()
	if received := b.readFrame(); received["type"] != "disconnect" || received["reason"] != "too_many_websockets" ||
		received["num_connections"] != float64(10) {
		t.Errorf("the eleventh socket was told %v, want too_many_websockets", received)
	}
	if _, err := b.tryReadFrame(); websocket.CloseStatus(err) != websocket.StatusNormalClosure {
		t.Errorf("the eleventh socket ended with %v, want a normal close", err)
	}
}

func TestEnvelopesAreSpreadOverAllSockets(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	for range 3 {
		b := w.connect()
		go func() {
			for {
				e, err := b.tryReadFrame()
				if err != nil {
					return
				}
				frame, _ := json.Marshal(fields{"envelope_id": e["envelope_id"]})
				_ = b.conn.Write(context.Background(), websocket.MessageText, frame) // fails when the test ends
			}
		}()
	}
	for range 100 {
		if a, err := w.Slash(t.Context(), "U0ANA", "C0GENERAL", "/db ping"); err != nil || a.Outcome != Acked {
			t.Fatalf("answer = %+v, %v; want an ack", a, err)
		}
	}
	for _, k := range w.Sockets() {
		if k.Sent < 10 || k.Unacked != 0 { // by chance, a socket gets fewer than 10 of 100 envelopes once in a hundred thousand runs
			t.Errorf("socket %s got %d envelopes, %d unacked; want at least 10, all acked", k.ID, k.Sent, k.Unacked)
		}
	}
}

func TestSocketAcceptsAcksBetweenDisconnectWarningAndClose(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) { cfg.Periods.Warning = time.Second }) // the command must arrive within this time
	b := w.connect()
	if err := w.Warn(""); err != nil {
		t.Fatal(err)
	}
	if received := b.readFrame(); received["reason"] != "warning" {
		t.Fatalf("first frame = %v, want a warning", received)
	}
	answer := make(chan Answer, 1)
	go func() {
		a, _ := w.Slash(t.Context(), "U0ANA", "C0GENERAL", "/db ping")
		answer <- a
	}()
	e := b.readFrame()
	if received := b.readFrame(); received["reason"] != "refresh_requested" {
		t.Fatalf("second frame = %v, want refresh_requested", received)
	}
	b.ack(e, nil) // this ack comes after the disconnect message and before the close, and must not be lost
	if a := <-answer; a.Outcome != Acked {
		t.Errorf("the command on the warned socket is %v, want an ack", a.Outcome)
	}
	if _, err := b.tryReadFrame(); websocket.CloseStatus(err) != websocket.StatusNormalClosure {
		t.Errorf("it ended with %v, want a normal close", err)
	}
	if a, err := w.Slash(t.Context(), "U0ANA", "C0GENERAL", "/db ping"); err != nil || a.Outcome != NoSocket {
		t.Errorf("with no socket a command is %v, %v; want NoSocket", a.Outcome, err)
	}
}

func TestWorkspaceWarnsAndRefreshesSocketAutomatically(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) {
		cfg.Periods.Refresh, cfg.Periods.Warning = 60*time.Millisecond, 20*time.Millisecond
	})
	b := w.connect()
	for _, want := range []string{"warning", "refresh_requested"} {
		if received := b.readFrame(); received["reason"] != want {
			t.Errorf("frame = %v, want %s", received, want)
		}
	}
}

func TestDisablingSocketModeDisconnectsAllSockets(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	bots := []*appSocket{w.connect(), w.connect()}
	w.DisableLink("", true)
	for _, b := range bots {
		if received := b.readFrame(); received["reason"] != "link_disabled" {
			t.Errorf("frame = %v, want link_disabled", received)
		}
	}
	if answer := w.callAPIAs(testAppToken, "apps.connections.open"); answer["ok"] != false {
		t.Errorf("apps.connections.open answers %v, want an error", answer)
	}
	w.DisableLink("", false)
	w.connect()
}

func TestKilledSocketEndsWithoutCloseFrame(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	b := w.connect()
	if err := w.Kill(""); err != nil {
		t.Fatal(err)
	}
	_, err := b.tryReadFrame()
	if websocket.CloseStatus(err) != -1 || !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("it ended with %v, want a bare end of the connection", err)
	}
	if err := w.Kill("W0NOBODY"); errorCode(err) != "socket_not_found" {
		t.Errorf("killing a socket that is not there: %v, want socket_not_found", err)
	}
}

func TestStopPingsSilencesOnlyOneSocket(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) { cfg.Periods.Ping = 5 * time.Millisecond })
	listen := func() <-chan struct{} {
		pings := make(chan struct{}, 1000)
		//nolint:bodyclose // the library closes it
		conn, _, err := websocket.Dial(t.Context(), w.callAPIAs(testAppToken, "apps.connections.open")["url"].(string),
			&websocket.DialOptions{
				OnPingReceived: func(context.Context, []byte) bool {
					pings <- struct{}{}
					return true
				},
			})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.CloseNow() })
		go func() {
			for {
				if _, _, err := conn.Read(context.Background()); err != nil {
					return
				}
			}
		}()
		return pings
	}
	silenced, other := listen(), listen()
	<-silenced
	w.waitUntil("both sockets", func() bool { return len(w.Sockets()) == 2 })
	if err := w.StopPings(""); err != nil {
		t.Fatal(err)
	}
	for len(silenced) > 0 {
		<-silenced
	}
	for range 20 {
		<-other
	}
	if n := len(silenced); n > 1 { // one ping can have been sent before
		t.Errorf("the silenced socket got %d pings, want at most 1", n)
	}
}

func TestWorkspaceAnswersWebSocketPing(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	b := w.connect()
	go b.tryReadFrame() // the client answers pings only while it reads
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if err := b.conn.Ping(ctx); err != nil {
		t.Error(err)
	}
}

// ackTest types commands that the test acks itself, in a workspace with the given deadline for acks.
type ackTest struct {
	*testWorkspace
	bot *appSocket
}

func newAckTest(t *testing.T, ack time.Duration) ackTest {
	w := startWorkspace(t, func(cfg *Config) { cfg.Periods.Ack = ack })
	return ackTest{w, w.connect()}
}

func (a ackTest) startPing() (map[string]any, <-chan Answer) {
	answer := make(chan Answer, 1)
	go func() {
		received, _ := a.Slash(context.Background(), "U0ANA", "C0GENERAL", "/db ping")
		answer <- received
	}()
	return a.bot.readFrame(), answer
}

func (a ackTest) waitForCounts(want Counts) {
	a.Helper()
	a.waitUntil("the counts of acks", func() bool {
		got := a.Counts()
		got.Connects, got.Opened = 0, 0
		return got == want
	})
}

func TestDuplicateUnknownAndMalformedAcksAreCounted(t *testing.T) {
	t.Parallel()
	w := newAckTest(t, testTimeout)
	e, answer := w.startPing()
	w.bot.ack(e, nil)
	if a := <-answer; a.Outcome != Acked || a.Latency <= 0 {
		t.Errorf("an ack in time: %+v, want Acked with a latency", a)
	}
	w.bot.ack(e, nil)
	w.waitForCounts(Counts{DuplicateAcks: 1})
	w.bot.writeFrame([]byte(`{"envelope_id":"made up"}`))
	w.waitForCounts(Counts{DuplicateAcks: 1, UnknownAcks: 1})
	w.bot.writeFrame([]byte(`{nonsense`))
	w.waitForCounts(Counts{DuplicateAcks: 1, UnknownAcks: 1, BadFrames: 1})
}

func TestOversizedAndLateAcksAreCountedAndIgnored(t *testing.T) {
	t.Parallel()
	const limit = 50 * time.Millisecond
	w := newAckTest(t, limit)
	e, answer := w.startPing()
	w.bot.ack(e, fields{"text": strings.Repeat("x", 20480)})
	if a := <-answer; a.Outcome != Timeout {
		t.Errorf("an ack of more than 20 KiB: %+v, want Timeout", a)
	}
	w.waitForCounts(Counts{OversizeAcks: 1})
	w.bot.ack(e, fields{"text": "too late"})
	w.waitForCounts(Counts{OversizeAcks: 1, LateAcks: 1})
	if got := w.Messages("C0GENERAL", "U0ANA"); len(got) != 0 {
		t.Errorf("messages after a late ack = %v, want none", got)
	}
	last := w.Deliveries()[0]
	if last.Outcome != Late || last.AckMS < float64(limit.Milliseconds()) {
		t.Errorf("the late envelope is logged as %+v, want Late with its delay", last)
	}
}

// waitUntil waits until a condition is true that another goroutine causes.
func (tw *testWorkspace) waitUntil(what string, done func() bool) {
	tw.Helper()
	for end := time.Now().Add(testTimeout); !done(); {
		if time.Now().After(end) {
			tw.Fatalf("timed out waiting for %s after %s", what, testTimeout)
		}
		<-time.After(time.Millisecond)
	}
}

func TestRawEnvelopesAreSentAndRedeliveredUnchanged(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	b := w.connect()
	for _, kind := range []string{"strange_type", "with \x01 and \"quotes\""} {
		if _, err := w.SendRaw("", kind, json.RawMessage("null")); err != nil {
			t.Fatal(err)
		}
		if e := b.readFrame(); e["type"] != kind || e["payload"] != nil {
			t.Errorf("the raw envelope is %v, want type %q without a payload", e, kind)
		}
	}
	if _, err := w.SendRaw("", "big", json.RawMessage(`"`+strings.Repeat("x", 10<<20)+`"`)); err != nil {
		t.Fatal(err)
	}
	if e := b.readFrame(); len(e["payload"].(string)) != 10<<20 {
		t.Errorf("the big envelope has %d bytes, want a payload of 10 MB", len(fmt.Sprint(e)))
	}
	if _, err := w.SendRaw("", "bad", json.RawMessage("{")); errorCode(err) != "invalid_json" {
		t.Errorf("a payload that is not JSON: %v, want invalid_json", err)
	}
	go w.Slash(context.Background(), "U0ANA", "C0GENERAL", "/db ping")
	first := b.readFrame()
	b.ack(first, nil)
	id := first["envelope_id"].(string)
	if err := w.Redeliver(id, false); err != nil {
		t.Fatal(err)
	}
	if again := b.readFrame(); again["envelope_id"] != id ||
		valueAt(again, "payload", "trigger_id") != valueAt(first, "payload", "trigger_id") {
		t.Errorf("redelivered: %v, want the same id and trigger", again)
	}
	if err := w.Redeliver(id, true); err != nil {
		t.Fatal(err)
	}
	if again := b.readFrame(); again["envelope_id"] == id ||
		valueAt(again, "payload", "trigger_id") != valueAt(first, "payload", "trigger_id") {
		t.Errorf("redelivered under a new id: %v, want another id and the same trigger", again)
	}
}
