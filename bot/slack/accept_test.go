package slack

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/dbbot/dbbot/bot"
)

// startAcceptingClient accepts every action before its ack, as the test tells it.
func startAcceptingClient(t *testing.T, accept func(context.Context, bot.UserAction) bot.Acceptance) (*scriptedClient, *socketPeer) {
	r := newScriptedClient(t, nil)
	r.handler.mustAccept = func(bot.UserAction) bool { return true }
	r.handler.accept = accept
	r.startClient()
	return r, r.waitForSocket()
}

func (s *socketPeer) sendForm(id string) {
	s.sendFrame(fmt.Sprintf(`{"envelope_id":%q,"type":"interactive","accepts_response_payload":true,"payload":%s}`, id, goodForm))
}

func TestSlackAckWaitsUntilHandlerAcceptsAction(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	then := make(chan struct{})
	r, p := startAcceptingClient(t, func(context.Context, bot.UserAction) bot.Acceptance {
		<-release
		return bot.Acceptance{AfterAck: func(context.Context) { <-then }}
	})
	for name, send := range map[string]func(){
		"command": func() { p.sendCommand("e", "terminate 7 orders") },
		"click":   func() { p.sendClick("e", "1.1") },
		"form":    func() { p.sendForm("e") },
	} {
		send()
		receiveOrFail(t, r.handler.accepted, name)
		if len(p.acks) != 0 {
			t.Errorf("a %s was acked before it was accepted, want no ack yet", name)
		}
		release <- struct{}{}
		if a := p.waitForAck(); a.Answer != nil {
			t.Errorf("the ack of a %s says %+v, want no reply", name, a.Answer)
		}
		then <- struct{}{} // AfterAck runs after the ack
	}
}

// People see a refusal: in the ack of a command, below the field of a form, or in a message after a click or a mention.
func TestRefusalsAreShownForCommandsFormsClicksAndMentions(t *testing.T) {
	t.Parallel()
	const fault = "Lee rejected this at 14:02; <!here> nothing runs."
	r, p := startAcceptingClient(t, func(context.Context, bot.UserAction) bot.Acceptance { return bot.Acceptance{Refusal: fault} })
	p.sendCommand("e1", "terminate 7 orders")
	if a := p.waitForAck(); a.Answer == nil || a.Answer.Type != "ephemeral" ||
		a.Answer.Text != strings.NewReplacer("<", "&lt;", ">", "&gt;").Replace(fault) {
		t.Errorf("the ack of a command says %+v, want the escaped refusal", a.Answer)
	}
	p.sendForm("e2")
	if a := p.waitForAck(); a.Answer == nil || a.Answer.Action != "errors" || a.Answer.Errors[formFieldID] != fault {
		t.Errorf("the ack of a form says %+v, want the refusal below the field", a.Answer)
	}
	p.sendClick("e3", "1.1")
	if a := p.waitForAck(); a.Answer != nil {
		t.Errorf("the ack of a click says %+v, want no reply", a.Answer)
	}
	waitUntil(t, "the click is answered", func() bool { return r.countCalls("answer") == 1 })
	p.sendFrame(envelopeOf(typeEvent, goodMention))
	if a := p.waitForAck(); a.Answer != nil {
		t.Errorf("the ack of a mention says %+v, want no reply", a.Answer)
	}
	waitUntil(t, "the mention is answered", func() bool { return r.countCalls("chat.postEphemeral") == 1 })
	for _, text := range []string{r.sentBodies("answer")[0], r.sentBodies("chat.postEphemeral")[0]} {
		if !strings.Contains(text, "Lee+rejected") && !strings.Contains(text, "Lee rejected") || strings.Contains(text, "<!here>") {
			t.Errorf("sent %s, want the escaped refusal", text)
		}
	}
}

// People can decide even if questions hang, or the work after typed Changes.
func TestHangingWorkersDoNotDelayClickAck(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	release := make(chan struct{})
	defer close(release)
	r.handler.onHandle = func(context.Context) { <-release }
	r.handler.mustAccept = func(a bot.UserAction) bool {
		return a.Invocation == nil || strings.HasPrefix(a.Invocation.Text, "terminate")
	}
	r.handler.accept = func(_ context.Context, a bot.UserAction) bot.Acceptance {
		if a.Invocation != nil {
			return bot.Acceptance{AfterAck: func(context.Context) { <-release }}
		}
		return bot.Acceptance{}
	}
	r.startClient()
	p := r.waitForSocket()
	for n := range 100 {
		p.sendCommand(fmt.Sprint("q", n), []string{"status", "terminate 7 orders"}[n%2])
		p.waitForAck()
	}
	p.sendClick("e", "1.1")
	if a := p.waitForAck(); a.ID != "e" || a.Answer != nil {
		t.Errorf("acked %+v, want the click without a reply", a)
	}
}

// People are told if dbbot refuses their click, and a slot that was only reserved is freed.
func TestFullAcceptQueueRefusesActionsAsBusy(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	r, p := startAcceptingClient(t, func(context.Context, bot.UserAction) bot.Acceptance { <-release; return bot.Acceptance{} })
	for n := range acceptorCount + acceptorQueue {
		p.sendClick(fmt.Sprint("c", n), fmt.Sprint(n))
	}
	waitUntil(t, "all slots are taken", func() bool { return testutil.ToFloat64(r.metrics.acceptQueueDepth) == acceptorCount+acceptorQueue })
	p.sendClick("one-too-many", "9")
	if a := p.waitForAck(); a.ID != "one-too-many" {
		t.Errorf("acked %+v, want the refused click", a)
	}
	waitUntil(t, "the person is notified", func() bool { return r.countCalls("answer") == 1 })
	p.sendForm("form-too-many")
	if a := p.waitForAck(); a.Answer == nil || a.Answer.Errors[formFieldID] != busyText {
		t.Errorf("the ack of a form says %+v, want the busy text", a.Answer)
	}
	p.sendCommand("command-too-many", "terminate 7 orders")
	if a := p.waitForAck(); a.Answer == nil || a.Answer.Text != busyText {
		t.Errorf("the ack of a command is %+v, want the busy text", a)
	}
	close(release)
	waitUntil(t, "both queues are empty", func() bool {
		return testutil.ToFloat64(r.metrics.acceptQueueDepth) == 0 && testutil.ToFloat64(r.metrics.queueDepth) == 0
	})
}

func TestHandlerPanicInOrAfterAcceptIsReportedToSlackUser(t *testing.T) {
	t.Parallel()
	r, p := startAcceptingClient(t, func(context.Context, bot.UserAction) bot.Acceptance { panic("password=hunter2") })
	p.sendForm("e1")
	a := p.waitForAck()
	if a.Answer == nil || !strings.HasPrefix(a.Answer.Errors[formFieldID], acceptFailedText) ||
		strings.Contains(fmt.Sprint(a.Answer), "hunter2") {
		t.Errorf("the ack says %+v, want acceptFailedText without the secret", a.Answer)
	}
	r.handler.accept = func(context.Context, bot.UserAction) bot.Acceptance {
		return bot.Acceptance{AfterAck: func(context.Context) { panic("after the ack") }}
	}
	p.sendClick("e2", "1.1")
	p.waitForAck()
	waitUntil(t, "the person is told", func() bool { return r.countCalls("answer") == 1 })
	if n := testutil.ToFloat64(r.metrics.panics); n != 2 {
		t.Errorf("counted %v panics, want 2", n)
	}
}

// newPendingForm is a pendingAcceptance of a form without a socket, for tests in a synctest bubble.
func newPendingForm(t *testing.T, accept func(context.Context, bot.UserAction) bot.Acceptance) pendingAcceptance {
	c := mustNewClient(t, Config{BotToken: testBotToken, AppToken: testAppToken}, defaultLimits)
	handler := newFakeHandler()
	handler.accept = accept
	in := newReceiver(t.Context(), c, handler, testIdentity)
	t.Cleanup(func() { in.drain(t.Context()); in.waitForWorkers(t.Context()) })
	return pendingAcceptance{receiver: in, action: bot.UserAction{Submission: &bot.FormSubmission{Who: ana}}, receivedAt: time.Now(), envelope: envelope{AcceptsReply: true}}
}

// A handler that respects its context returns before Slack's three seconds are over.
func TestSlackHandlersAcceptIsCancelledAtAcceptTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		p := newPendingForm(t, func(ctx context.Context, _ bot.UserAction) bot.Acceptance {
			<-ctx.Done()
			return bot.Acceptance{Refusal: "too slow"}
		})
		if taken := p.accept(); taken.Refusal != "too slow" || time.Since(began) != defaultLimits.acceptTimeout {
			t.Errorf("got %+v after %v, want the handler's refusal after acceptTimeout", taken, time.Since(began))
		}
		if taken := p.accept(); taken.Refusal != tooLateText { // now the deadline has passed before Accept begins
			t.Errorf("after the deadline: %+v, want tooLateText", taken)
		}
	})
}

// If a handler ignores its context, the ack is sent in time without the result, which follows in a message.
func TestSlowlyAcceptedSlackActionIsAckedInTimeAndAnsweredLater(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ fault, text string }{
		"accepted after all": {"", "This was accepted."},
		"refused after all":  {"Lee was faster.", "Lee was faster."},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptedClient(t, func(_ *Config, b *limits) { b.latestAckTimeout = time.Millisecond })
			release := make(chan struct{})
			r.handler.accept = func(context.Context, bot.UserAction) bot.Acceptance {
				<-release
				return bot.Acceptance{Refusal: c.fault}
			}
			r.setResponses("chat.postMessage", respondWith(http.StatusOK, defaultResponses["chat.postMessage"]))
			r.startClient()
			p := r.waitForSocket()
			p.sendForm("e1")
			if a := p.waitForAck(); a.Answer == nil || a.Answer.Errors[formFieldID] != outcomeUnknownText {
				t.Errorf("the ack says %+v, want outcomeUnknownText", a.Answer)
			}
			close(release)
			waitUntil(t, "the result is posted", func() bool { return r.countCalls("chat.postMessage") == 1 })
			if text := strings.ReplaceAll(r.sentBodies("chat.postMessage")[0], "+", " "); !strings.Contains(text, c.text) {
				t.Errorf("sent %s, want %q", text, c.text)
			}
			if n := testutil.ToFloat64(r.metrics.lateAcks); n != 1 || len(p.acks) != 0 {
				t.Errorf("%v late acks, %d more acks; want 1 and 0", n, len(p.acks))
			}
		})
	}
}

// While the program stops, dbbot still handles the decisions that it has accepted, and asks people with new ones to try again.
func TestStoppingSlackClientFinishesPendingAcceptsAndRefusesNewOnes(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	done := make(chan struct{})
	var first atomic.Bool
	r, p := startAcceptingClient(t, func(context.Context, bot.UserAction) bot.Acceptance {
		if first.Swap(true) { // a form that arrived before the stop
			return bot.Acceptance{}
		}
		<-release
		return bot.Acceptance{AfterAck: func(context.Context) { close(done) }}
	})
	p.sendCommand("e1", "terminate 7 orders")
	receiveOrFail(t, r.handler.accepted, "the command")
	stopped := make(chan error, 1)
	go func() { stopped <- r.stop() }()
	for isRefused := false; !isRefused; {
		p.sendForm("late")
		a := p.waitForAck()
		isRefused = a.Answer != nil && a.Answer.Errors[formFieldID] == stoppingText
	}
	close(release)
	if a := p.waitForAck(); a.ID != "e1" || a.Answer != nil {
		t.Errorf("acked %+v, want e1 without a reply", a)
	}
	receiveOrFail(t, done, "what was left to do")
	receiveOrFail(t, stopped, "the end")
}
