package slack

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/dbbot/dbbot/bot"
)

// startFullClient has one worker and one place in the queue. Both are taken until release is closed, and further
// actions wait for them. The command "terminate" must be accepted before its ack, and so must clicks.
func startFullClient(t *testing.T) (r *scriptedClient, p *socketPeer, release chan struct{}) {
	r = newScriptedClient(t, func(c *Config, l *limits) {
		c.Workers, c.QueueLength = 1, 1
		l.slotTimeout, l.acceptTimeout, l.latestAckTimeout = time.Hour, time.Hour, time.Hour
	})
	release = make(chan struct{})
	r.handler.onHandle = func(context.Context) { <-release }
	r.handler.mustAccept = func(a bot.UserAction) bool { return a.Click != nil || a.Invocation.Text == "terminate" }
	r.handler.accept = func(context.Context, bot.UserAction) bot.Acceptance { return bot.Acceptance{} }
	r.startClient()

	p = r.waitForSocket()
	for _, id := range []string{"running", "queued"} {
		p.sendCommand(id, "status")
		p.waitForAck()
	}
	return r, p, release
}

// expectOnlyClickIsAcked shows that dbbot has read all earlier commands, and that they block no decision.
func (s *socketPeer) expectOnlyClickIsAcked() {
	s.Helper()
	s.sendClick("click", "1.1")
	if a := s.waitForAck(); a.ID != "click" {
		s.Errorf("acked %+v, want the click", a)
	}
}

func TestBurstOfCommandsWaitsForSlotsAndIsNotRefused(t *testing.T) {
	t.Parallel()
	r, p, release := startFullClient(t)
	const burst = 16
	for n := range burst {
		p.sendCommand(fmt.Sprint("e", n), []string{"status", "terminate"}[n%2])
	}
	p.expectOnlyClickIsAcked()
	if n := testutil.ToFloat64(r.metrics.queueDepth); n != 2 {
		t.Errorf("%v slots are taken, want 2", n)
	}

	close(release)
	for range burst {
		if a := p.waitForAck(); a.Answer != nil {
			t.Errorf("the ack of %s says %q, want no refusal", a.ID, a.Answer.Text)
		}
	}
	for range 2 + burst/2 {
		receiveOrFail(t, r.handler.invocations, "a question")
	}
}

func TestCommandIsRefusedIfTooManyWaitForSlots(t *testing.T) {
	t.Parallel()
	_, p, release := startFullClient(t)
	for n := range waiterCount {
		p.sendCommand(fmt.Sprint("e", n), "status")
	}

	p.sendCommand("last", "status")
	if a := p.waitForAck(); a.ID != "last" || a.Answer == nil || a.Answer.Text != busyText {
		t.Errorf("acked %+v, want the last command with the busy text", a)
	}

	close(release)
	for range waiterCount {
		p.waitForAck()
	}
}

func TestStoppingSlackClientRefusesCommandThatWaitsForSlot(t *testing.T) {
	t.Parallel()
	r, p, release := startFullClient(t)
	p.sendCommand("waiting", "status")
	p.expectOnlyClickIsAcked()

	stopped := make(chan error, 1)
	go func() { stopped <- r.stop() }()
	if a := p.waitForAck(); a.ID != "waiting" || a.Answer == nil || a.Answer.Text != stoppingText {
		t.Errorf("acked %+v, want the waiting command with the stopping text", a)
	}

	close(release)
	if err := receiveOrFail(t, stopped, "the end"); err != nil {
		t.Errorf("Run returned %v, want nil", err)
	}
}

func TestActionDoesNotWaitForWorkersThatHang(t *testing.T) {
	t.Parallel()
	r := newReceiver(t.Context(), newScriptedClient(t, nil).Client, nil, ownIdentity{})
	for r.workers.tryReserveSlot() {
		defer r.workers.releaseSlot()
	}
	r.workers.lastReservedAt = time.Now().Add(-time.Minute)

	isRefused := false
	r.reserveWorker(func() { t.Error("got a slot, want none") }, func() { isRefused = true })
	if !isRefused {
		t.Error("the action waits, want it refused at once")
	}
}
