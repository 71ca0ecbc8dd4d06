package slack

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

// panickingLogHandler is a log handler that panics at one message. It stands for a bug anywhere in our code.
type panickingLogHandler struct {
	slog.Handler
	messagePrefix string
}

func (p panickingLogHandler) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, p.messagePrefix) {
		panic("password=hunter2")
	}
	return p.Handler.Handle(ctx, r)
}

// newPanickingClient has one worker and one place in the queue, and panics when it logs a certain message.
func newPanickingClient(t *testing.T, at string) *scriptedClient {
	return newScriptedClient(t, func(c *Config, _ *limits) {
		c.Workers, c.QueueLength = 1, 1
		c.Log = slog.New(panickingLogHandler{c.Log.Handler(), at})
	})
}

// expectPanics waits for a number of panics in the metrics and the log, each with a reference and without secrets.
func (s *scriptedClient) expectPanics(t *testing.T, times int, where string) {
	t.Helper()
	waitUntil(t, "the panics are counted", func() bool { return testutil.ToFloat64(s.metrics.panics) == float64(times) })
	s.stop()
	log := s.log.String()
	if n := strings.Count(log, where+" panicked\" reference="); n != times || strings.Contains(log, "hunter2") {
		t.Errorf("%d panics are logged, want %d and no secret:\n%s", n, times, log)
	}
}

func TestPanicInFrameReaderKeepsSocketOpen(t *testing.T) {
	t.Parallel()
	r := newPanickingClient(t, "slack: refused").startClient()
	p := r.waitForSocket()
	const frames = 3
	for range frames {
		p.sendFrame(`{"envelope_id":`)
	}
	p.sendCommand("e1", "status")
	p.waitForAck()
	receiveOrFail(t, r.handler.invocations, "the command that followed")
	if n := len(r.peers); n != 0 {
		t.Errorf("%d more sockets were opened, want 0", n)
	}
	r.expectPanics(t, frames, "the reader")
}

func TestSlackNotifiersKeepWorkingAfterPanic(t *testing.T) {
	t.Parallel()
	r := newPanickingClient(t, "slack: an error message")
	release := make(chan struct{})
	r.handler.onHandle = func(context.Context) { <-release }
	for _, way := range []string{"answer", "chat.postEphemeral", "chat.postMessage"} {
		r.setResponses(way, respondWith(http.StatusServiceUnavailable, ""),
			respondWith(http.StatusServiceUnavailable, ""), respondByDefault(way))
	}
	r.startClient()
	p := r.waitForSocket()
	for n := range 2 {
		p.sendCommand(fmt.Sprint("e", n), "status")
		p.waitForAck()
	}
	for n := range 3 { // the notifiers panic for the first two; the same notifiers must still work for the third
		p.sendClick(fmt.Sprint("c", n), fmt.Sprint(n))
		p.waitForAck()
		waitUntil(t, "the click is dealt with", func() bool {
			return r.countCalls("answer") == n+1 && (n == 2 || int(testutil.ToFloat64(r.metrics.panics)) == n+1)
		})
	}
	close(release)
	r.expectPanics(t, notifierCount, "a worker")
}

// A panic while writing an ack must free the slot: with one worker and one place in the queue, nothing would work any more.
func TestPanicWhileAckingReleasesWorkerSlot(t *testing.T) {
	t.Parallel()
	r := newPanickingClient(t, "slack: an ack could not").startClient()
	r.waitForSocket()
	waitUntil(t, "it is open", func() bool { return r.ConnectionState().OpenSockets == 1 })
	dead := r.status.allSockets()[0]
	r.stop()
	in := newReceiver(t.Context(), r.Client, r.handler, ownIdentity{team: "T0DEMO"})
	for range 5 {
		in.handleFrame(dead, frame{data: fmt.Appendf(nil, `{"envelope_id":"e","type":"slash_commands","payload":%s}`, goodCommand)})
		receiveOrFail(t, r.handler.invocations, "the command")
	}
	if left := in.drain(t.Context()); left != 0 {
		t.Errorf("%d slots are still taken, want 0", left)
	}
	in.waitForWorkers(t.Context())
	r.expectPanics(t, 5, "the reader")
}
