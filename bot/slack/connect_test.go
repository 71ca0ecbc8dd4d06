package slack

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestSlackSocketStaysInUseBesideSuccessorAfterDisconnectWarning(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil).startClient()
	old := r.waitForSocket()
	old.sendFrame(`{"type":"disconnect","reason":"warning"}`)
	next := r.waitForSocket()
	old.sendCommand("late", "status")
	if a := old.waitForAck(); a.ID != "late" {
		t.Errorf("the old socket acked %q, want \"late\"", a.ID)
	}
	next.sendCommand("new", "status")
	if a := next.waitForAck(); a.ID != "new" {
		t.Errorf("the new socket acked %q, want \"new\"", a.ID)
	}
	receiveOrFail(t, r.handler.invocations, "the first command")
	receiveOrFail(t, r.handler.invocations, "the second command")
	if len(old.closeCodes) != 0 {
		t.Error("the client closed the warned socket, want it open until Slack closes it")
	}
	r.stop()
	if strings.Contains(r.log.String(), "no connection") {
		t.Errorf("log = %s, want no fault for a recycled socket", r.log)
	}
}

func TestSlackSocketWithDisconnectWarningIsClosedAfterTimeout(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, func(_ *Config, b *limits) { b.closeTimeout = time.Millisecond }).startClient()
	old := r.waitForSocket()
	old.sendFrame(`{"type":"disconnect","reason":"warning"}`)
	r.waitForSocket()
	if status := receiveOrFail(t, old.closeCodes, "the end"); status != websocket.StatusNormalClosure {
		t.Errorf("closed with %v, want a close frame", status)
	}
}

func TestSlackClientReplacesLostSocket(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*socketPeer){
		"without a close frame": func(p *socketPeer) { p.conn.CloseNow() },
		"with a close frame":    func(p *socketPeer) { p.conn.Close(websocket.StatusGoingAway, "") },
		"with link_disabled":    func(p *socketPeer) { p.sendFrame(`{"type":"disconnect","reason":"link_disabled"}`) },
		"with a broken frame":   func(p *socketPeer) { p.conn.Write(t.Context(), websocket.MessageText, make([]byte, maxFrameBytes+1)) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptedClient(t, nil).startClient()
			lose(r.waitForSocket())
			next := r.waitForSocket()
			next.sendCommand("e1", "status")
			next.waitForAck()
			receiveOrFail(t, r.handler.invocations, "the command")
			waitUntil(t, "the fault is over", func() bool { s := r.ConnectionState(); return s.OpenSockets >= 1 && s.Fault == "" })
		})
	}
}

func TestSlackClientDropsAndReplacesSilentSocket(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, func(_ *Config, b *limits) { b.silenceTimeout = 30 * time.Millisecond }).startClient()
	first := r.waitForSocket()
	if status := receiveOrFail(t, first.closeCodes, "the end of the silent socket"); status != -1 {
		t.Errorf("closed with %v, want no close frame", status)
	}
	r.waitForSocket()
	r.stop()
	if !strings.Contains(r.log.String(), "went silent") {
		t.Errorf("log = %s, want \"went silent\"", r.log)
	}
}

func TestPingsKeepSlackSocketOpen(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const silence = 1500 * time.Millisecond
	r := newScriptedClient(t, func(_ *Config, b *limits) { b.silenceTimeout = silence }).startClient()
	p := r.waitForSocket()
	for began := time.Now(); time.Since(began) < 2*silence; {
		if err := p.conn.Ping(t.Context()); err != nil {
			t.Fatalf("ping: %v, want the socket to stay open", err)
		}
	}
}

func TestSlackClientReplacesSocketWithoutHello(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, func(_ *Config, b *limits) { b.connectTimeout = 30 * time.Millisecond })
	r.sendsHello = false
	r.startClient()
	receiveOrFail(t, r.waitForSocket().closeCodes, "the end of the first")
	r.waitForSocket()
	// ConnectionState has only the last fault, which may be another one on a slow machine.
	waitUntil(t, "the fault is logged", func() bool { return strings.Contains(r.log.String(), "did not respond") })
	if s := r.ConnectionState(); s.OpenSockets != 0 || s.Fault == "" {
		t.Errorf("state = %+v, want a fault and no open socket", s)
	}
}

func TestHangingConnectionsOpenTimesOutAndIsRetried(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, func(_ *Config, b *limits) { b.connectTimeout = 30 * time.Millisecond })
	r.setResponses("apps.connections.open", func(_ http.ResponseWriter, q *http.Request) { <-q.Context().Done() },
		func(w http.ResponseWriter, q *http.Request) {
			r.setResponse("apps.connections.open", nil)
			r.ServeHTTP(w, q)
		})
	r.startClient()
	r.waitForSocket()
	r.stop()
	if log := r.log.String(); !strings.Contains(log, `could not be reached." cause="apps.connections.open: `) {
		t.Errorf("log = %s, want the failure of apps.connections.open", log)
	}
}

func TestSocketTicketIsNotLogged(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.setResponse("link", respondWith(http.StatusForbidden, "no"))
	r.startClient()
	waitUntil(t, "the fault is known", func() bool { return r.ConnectionState().Fault != "" })
	r.stop()
	if log := r.log.String(); strings.Contains(log, "top-secret") || !strings.Contains(log, "could not be opened") {
		t.Errorf("log = %s, want the failure without the ticket", log)
	}
}

// slack-go opened 2,159 connections in three seconds to a server that closes each connection after its hello.
func TestReconnectsToFlappingServerAreRateLimited(t *testing.T) {
	t.Parallel()
	const most, window = 10, 50 * time.Millisecond
	began := time.Now()
	r := newScriptedClient(t, func(c *Config, b *limits) {
		c.Sockets = 3
		b.maxConnectAttempts, b.connectWindow = most, window
	}).startClient()
	const flaps = 200
	for range flaps {
		p := r.waitForSocket()
		p.sendFrame(`{"type":"disconnect","reason":"warning"}`)
		p.conn.CloseNow()
	}
	r.stop()
	// All attempts were made between began and now, so this also holds on a slow machine.
	allowed := most * (int(time.Since(began)/window) + 1)
	if n := r.countCalls("apps.connections.open"); n < flaps || n > allowed {
		t.Errorf("%d attempts, want %d to %d", n, flaps, allowed)
	}
}

func TestSlackReconnectWaitsForRetryAfter(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.setResponses("apps.connections.open", respondWith(http.StatusTooManyRequests, "", "Retry-After", "1"), func(w http.ResponseWriter, q *http.Request) {
		r.setResponse("apps.connections.open", nil)
		r.ServeHTTP(w, q)
	})
	r.startClient()
	r.waitForSocket()
	r.mu.Lock()
	defer r.mu.Unlock()
	if gap := r.openTimes[1].Sub(r.openTimes[0]); gap < time.Second {
		t.Errorf("retried after %v, want at least 1s", gap)
	}
}

func TestFatalSlackErrorStopsClientWithoutRetry(t *testing.T) {
	t.Parallel()
	for word, r := range explanationsByCode {
		if !r.isFatal {
			continue
		}
		for _, method := range []string{"auth.test", "apps.connections.open"} {
			t.Run(method+" "+word, func(t *testing.T) {
				r := newScriptedClient(t, nil)
				r.setResponse(method, respondWith(http.StatusOK, `{"ok":false,"error":"`+word+`"}`))
				err := r.Run(t.Context(), r.handler)
				if e := asUserError(t, err); e.Hint == "" {
					t.Errorf("%q has no hint, want one", e.Message)
				}
				if n := r.countCalls(method); n != 1 {
					t.Errorf("called %d times, want 1", n)
				}
			})
		}
	}
}

func TestWrongAPIURLStopsSlackClientWithHint(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.setResponse("auth.test", respondWith(http.StatusNotFound, "nothing here"))
	if e := asUserError(t, r.Run(t.Context(), r.handler)); !strings.Contains(e.Hint, "SLACK_API_URL") {
		t.Errorf("hint = %q, want it to name SLACK_API_URL", e.Hint)
	}
}

func TestTokenOfAnotherWorkspaceStopsSlackClient(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, func(c *Config, _ *limits) { c.Team = "T0OTHER" })
	if e := asUserError(t, r.Run(t.Context(), r.handler)); !strings.Contains(e.Message, "T0DEMO") ||
		!strings.Contains(e.Message, "T0OTHER") {
		t.Errorf("message = %q, want both teams", e.Message)
	}
}

func TestSlackClientRetriesFailedAuthTest(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.setResponses("auth.test", respondWith(http.StatusInternalServerError, ""),
		respondWith(http.StatusOK, `{"ok":false}`), respondByDefault("auth.test"))
	r.startClient()
	r.waitForSocket()
}

func TestForeignConnectionsInHelloAreCountedAndLogged(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.sendsHello = false
	r.startClient()
	r.waitForSocket().sendFrame(`{"type":"hello","num_connections":3,"connection_info":{"app_id":"A0DBBOT"}}`)
	waitUntil(t, "the hello was read", func() bool { return r.ConnectionState().Connections == 3 })
	if s := r.ConnectionState(); s.ForeignConnections != 2 || s.AppID != "A0DBBOT" {
		t.Errorf("state = %+v, want 2 foreign connections of A0DBBOT", s)
	}
	r.stop()
	if !strings.Contains(r.log.String(), "another instance or program uses") {
		t.Errorf("log = %s, want a note about another program", r.log)
	}
}

func asUserError(t *testing.T, err error) *ops.Error {
	t.Helper()
	e, ok := errors.AsType[*ops.Error](err)
	if !ok {
		t.Fatalf("got %v (%T), want an *ops.Error", err, err)
	}
	return e
}
