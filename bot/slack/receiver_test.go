package slack

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestCommandIsAckedBeforeHandlerFinishes(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	acked := make(chan struct{})
	r.handler.onHandle = func(context.Context) { receiveOrFail(t, acked, "the ack, while the handler runs") }
	r.startClient()
	p := r.waitForSocket()
	p.sendCommand("e1", "status orders")
	p.waitForAck()
	close(acked)
	i := receiveOrFail(t, r.handler.invocations, "the command")
	if i.Text != "status orders" || i.IdempotencyKey != "command:t-e1" || i.ReceivedAt.IsZero() {
		t.Errorf("command = %+v, want \"status orders\" with its key and time", i)
	}
	if n := testutil.CollectAndCount(r.metrics.ackSeconds); n != 1 {
		t.Errorf("the histogram has %d series, want 1", n)
	}
}

// Frames that Slack never sends cost neither the socket nor a command.
func TestMalformedFramesAreRefusedWithoutLosingSocket(t *testing.T) {
	t.Parallel()
	huge := strings.Repeat("x", 10<<20)
	for name, c := range map[string]struct {
		frame  string
		acked  bool
		reason string
	}{
		"no JSON":              {frame: `{"envelope_id":`, reason: reasonMalformed},
		"not an object":        {frame: `[1,2]`, reason: reasonMalformed},
		"null":                 {frame: `null`, reason: reasonMalformed},
		"empty":                {frame: ``, reason: reasonMalformed},
		"no id":                {frame: `{"type":"slash_commands","payload":{}}`, reason: reasonMalformed},
		"null payload":         {frame: `{"envelope_id":"e","type":"slash_commands","payload":null}`, acked: true, reason: reasonMalformed},
		"no payload":           {frame: `{"envelope_id":"e","type":"interactive"}`, acked: true, reason: reasonMalformed},
		"payload of a kind":    {frame: `{"envelope_id":"e","type":"events_api","payload":"text"}`, acked: true, reason: reasonMalformed},
		"unknown type":         {frame: `{"envelope_id":"e","type":"telepathy","payload":{}}`, acked: true, reason: reasonUnknownType},
		"deep nesting":         {frame: `{"envelope_id":"e","type":"interactive","payload":` + strings.Repeat("[", 20000) + strings.Repeat("]", 20000) + `}`, reason: reasonMalformed},
		"10 MB, id first":      {frame: `{"envelope_id":"e","accepts_response_payload":true,"type":"slash_commands","payload":{"text":"` + huge + `"}}`, acked: true, reason: reasonOversized},
		"10 MB, id afterwards": {frame: `{"payload":"` + huge + `","envelope_id":"e"}`, reason: reasonOversized},
		"10 MB of nothing":     {frame: huge, reason: reasonOversized},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptedClient(t, nil).startClient()
			p := r.waitForSocket()
			p.sendFrame(c.frame)
			if c.acked {
				if a := p.waitForAck(); a.ID != "e" {
					t.Errorf("acked %+v, want envelope e", a)
				}
			}
			p.sendCommand("next", "status")
			if a := p.waitForAck(); a.ID != "next" {
				t.Errorf("acked %+v, want the command that followed", a)
			}
			receiveOrFail(t, r.handler.invocations, "the command that followed")
			if n := testutil.ToFloat64(r.metrics.refusals.WithLabelValues(c.reason)); n != 1 {
				t.Errorf("counted %v times as %s, want once", n, c.reason)
			}
		})
	}
}

func TestBusySlackClientRefusesCommandInAck(t *testing.T) {
	t.Parallel()
	r, p, release := startBusyClient(t)
	p.sendCommand("e9", "status")
	a := p.waitForAck()
	if a.Answer == nil || a.Answer.Text != busyText || a.Answer.Type != "ephemeral" {
		t.Errorf("the ack is %+v, want the ephemeral busy text", a)
	}
	if n := testutil.ToFloat64(r.metrics.busyRefusals); n != 1 {
		t.Errorf("counted %v refusals, want 1", n)
	}
	if n := testutil.ToFloat64(r.metrics.queueDepth); n != 2 {
		t.Errorf("the queue's depth is shown as %v, want 2", n)
	}
	close(release)
	waitUntil(t, "there is room again", func() bool { return testutil.ToFloat64(r.metrics.queueDepth) == 0 })
	p.sendCommand("e10", "status")
	if a := p.waitForAck(); a.Answer != nil {
		t.Errorf("ack with a free slot = %+v, want no refusal", a.Answer)
	}
}

// With the default limits, dbbot handles as many commands as bot can answer, queues a few, and tells everybody else that it is busy.
func TestDefaultLimitsAccept80CommandsAndRefuseTheNext(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	release := make(chan struct{})
	r.handler.onHandle = func(context.Context) { <-release }
	r.startClient()
	defer close(release)
	p := r.waitForSocket()
	const at, waiting = 64, 16
	for n := range at + waiting {
		p.sendCommand(fmt.Sprint("e", n), "status")
		if a := p.waitForAck(); a.Answer != nil {
			t.Fatalf("command %d was refused, want it accepted", n+1)
		}
	}
	for range at {
		receiveOrFail(t, r.handler.invocations, "a command that is handled at the same time")
	}
	p.sendCommand("last", "status")
	if a := p.waitForAck(); a.Answer == nil || a.Answer.Text != busyText {
		t.Errorf("the ack of the one too many is %+v, want the busy text", a)
	}
}

func TestBusySlackClientRefusesClickByMessage(t *testing.T) {
	t.Parallel()
	r, p, release := startBusyClient(t)
	defer close(release)
	p.sendClick("e9", "1.1")
	if a := p.waitForAck(); a.Answer != nil {
		t.Errorf("the ack of a click carries %+v, want no reply", a.Answer)
	}
	waitUntil(t, "the message was sent", func() bool { return r.countCalls("answer") == 1 })
	if text := r.sentBodies("answer")[0]; !strings.Contains(text, "busy") {
		t.Errorf("sent %s, want the busy text", text)
	}
}

func TestBusyNoticesAreDroppedWhenNotifierQueueIsFull(t *testing.T) {
	t.Parallel()
	r, p, release := startBusyClient(t)
	defer close(release)
	slow := make(chan struct{})
	r.setResponse("answer", func(http.ResponseWriter, *http.Request) { <-slow })
	defer close(slow)
	const flood = notifierCount + notifierQueue + 10
	for i := range flood {
		p.sendClick(fmt.Sprint("e", i), fmt.Sprint(i))
		p.waitForAck()
	}
	waitUntil(t, "the rest was given up", func() bool { return testutil.ToFloat64(r.metrics.droppedNotices) == 10 })
}

// startBusyClient has one worker and one place in the queue. Both are taken until free is closed.
func startBusyClient(t *testing.T) (*scriptedClient, *socketPeer, chan struct{}) {
	r := newScriptedClient(t, func(c *Config, _ *limits) { c.Workers, c.QueueLength = 1, 1 })
	release := make(chan struct{})
	r.handler.onHandle = func(context.Context) { <-release }
	r.startClient()
	p := r.waitForSocket()
	for _, id := range []string{"e1", "e2"} {
		p.sendCommand(id, "status")
		p.waitForAck()
	}
	return r, p, release
}

func TestHandlerPanicIsLoggedWithReferenceAndNextCommandRuns(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.handler.onHandle = func(context.Context) { panic("password=hunter2 in postgres://u:hunter2@h/db") }
	r.startClient()
	p := r.waitForSocket()
	p.sendCommand("e1", "status")
	p.waitForAck()
	waitUntil(t, "the person was told", func() bool { return r.countCalls("answer") == 1 })
	r.handler.onHandle = func(context.Context) {}
	p.sendCommand("e2", "status")
	p.waitForAck()
	receiveOrFail(t, r.handler.invocations, "the first command")
	receiveOrFail(t, r.handler.invocations, "the second command")
	r.stop()
	log := r.log.String()
	if strings.Contains(log, "hunter2") || !strings.Contains(log, "panicked") {
		t.Errorf("log = %s, want the panic without the secret", log)
	}
	_, after, _ := strings.Cut(log, "reference=")
	reference, _, _ := strings.Cut(after, " ")
	if text := r.sentBodies("answer")[0]; len(reference) != 8 || !strings.Contains(text, reference) {
		t.Errorf("want the reference %q in the reply, got %s", reference, text)
	}
}

func TestAckUsesAnotherSocketIfOriginalIsDead(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, func(c *Config, _ *limits) { c.Sockets = 2 }).startClient()
	one, two := r.waitForSocket(), r.waitForSocket()
	waitUntil(t, "both are open", func() bool { return r.ConnectionState().OpenSockets == 2 })
	dead := r.status.allSockets()[0]
	dead.conn.CloseNow()
	(&receiver{client: r.Client}).sendAck(dead, envelope{ID: "orphan"}, time.Now(), nil)
	select {
	case a := <-one.acks:
		if a.ID != "orphan" {
			t.Errorf("acked %q, want \"orphan\"", a.ID)
		}
	case a := <-two.acks:
		if a.ID != "orphan" {
			t.Errorf("acked %q, want \"orphan\"", a.ID)
		}
	case <-time.After(testTimeout):
		t.Error("timed out waiting for an ack on either socket")
	}
}

func TestStoppingSlackClientRefusesNewCommandsAndClosesSocketCleanly(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	release := make(chan struct{})
	r.handler.onHandle = func(context.Context) { <-release }
	r.startClient()
	p := r.waitForSocket()
	p.sendCommand("e1", "status")
	p.waitForAck()
	receiveOrFail(t, r.handler.invocations, "the command")
	stopped := make(chan error, 1)
	go func() { stopped <- r.stop() }()
	var isRefused bool
	for i := 0; !isRefused; i++ {
		p.sendCommand(fmt.Sprint("late", i), "status")
		a := p.waitForAck()
		isRefused = a.Answer != nil && a.Answer.Text == stoppingText
	}
	close(release)
	if err := receiveOrFail(t, stopped, "the end"); err != nil {
		t.Errorf("Run returned %v, want nil", err)
	}
	if status := receiveOrFail(t, p.closeCodes, "the end of the socket"); status != websocket.StatusNormalClosure {
		t.Errorf("closed with %v, want a close frame", status)
	}
}

func TestStoppingSlackClientCancelsHangingHandlerAfterDrainTimeout(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, func(_ *Config, b *limits) { b.drainTimeout = 0 })
	ended := make(chan error, 1)
	r.handler.onHandle = func(ctx context.Context) { <-ctx.Done(); ended <- ctx.Err() }
	r.startClient()
	p := r.waitForSocket()
	p.sendCommand("e1", "status")
	receiveOrFail(t, r.handler.invocations, "the command")
	if err := r.stop(); err != nil {
		t.Errorf("Run returned %v, want nil", err)
	}
	receiveOrFail(t, ended, "the handler's context to end")
}

func TestPersonWhoWritesThroughAnotherAppLearnsWhyNothingHappens(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.handler.onHandle = func(context.Context) { t.Error("the message was handled, want it refused") }
	r.startClient()
	p := r.waitForSocket()

	mention := strings.Replace(goodMention, `"user":"U0ANA"`, `"user":"U0ANA","bot_id":"B1"`, 1)
	direct := strings.NewReplacer(`"app_mention"`, `"message","channel_type":"im"`, "C0ORDERS", "D0ANA").Replace(mention)
	for i, payload := range []string{mention, direct} {
		p.sendFrame(fmt.Sprintf(`{"envelope_id":"e%d","type":"events_api","payload":%s}`, i, payload))
		p.waitForAck()
		waitUntil(t, "the person was told", func() bool { return r.countCalls("chat.postEphemeral") == i+1 })
		if body := r.sentBodies("chat.postEphemeral")[i]; !strings.Contains(body, "Another") || !strings.Contains(body, "U0ANA") {
			t.Errorf("sent %s, want the reason for U0ANA", body)
		}
	}
}
