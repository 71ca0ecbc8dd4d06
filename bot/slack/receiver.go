package slack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"

	"github.com/prometheus/client_golang/prometheus"
)

// receiver gets every envelope of one Run. It acks most of them at once and then passes the action to a worker, so that no ack waits for
// work and no work begins before its ack. Actions that must be accepted before the ack have workers of their own (see pendingAcceptance),
// so that a command that hangs cannot delay them.
type receiver struct {
	client     *Client
	handler    Handler
	self       ownIdentity
	workers    *workerPool
	waiters    *workerPool     // for actions that wait for a slot of workers, before their ack
	acceptors  *workerPool     // for Handler.AcceptBeforeAck
	notifiers  *workerPool     // for short messages while the other pools are full
	handlerCtx context.Context // parent context of all handlers
	isStopping atomic.Bool
	readers    sync.WaitGroup // one for each socket
}

const (
	waiterCount   = 64               // a larger burst is refused at once
	acceptorCount = 32               // each runs one short transaction; more would only wait for the state database
	acceptorQueue = 64               // an action that waits longer than acceptTimeout is refused
	notifierCount = 2                // enough to tell people that dbbot is busy
	notifierQueue = 32               // if this queue is full, too, the metrics count the person, who gets no message
	notifyTimeout = 10 * time.Second // for one message, including a delay that Slack asks for
)

// Texts for actions that dbbot did not accept. They also go into acks, which take only plain text.
const (
	busyText           = "dbbot is busy. Nothing was done. Try again in a few seconds."
	stoppingText       = "dbbot is restarting. Nothing was done. Try again in a minute."
	sentByAppText      = "Another app sent this message for you, so dbbot did nothing. Type the command in Slack yourself."
	unreadableFormText = "dbbot could not read this form. Nothing was done. Close it and press the button again."
)

func newReceiver(ctx context.Context, c *Client, h Handler, self ownIdentity) *receiver {
	reportPanic := func(panicValue any) { c.recordPanic("a worker", panicValue) }
	reportTo := func(gauge prometheus.Gauge) func(int) { return func(taken int) { gauge.Set(float64(taken)) } }
	return &receiver{
		client: c, handler: h, self: self, handlerCtx: ctx,
		workers:   newWorkerPool(c.config.Workers, c.config.QueueLength, reportTo(c.metrics.queueDepth), reportPanic),
		waiters:   newWorkerPool(waiterCount, 0, func(int) {}, reportPanic),
		acceptors: newWorkerPool(acceptorCount, acceptorQueue, reportTo(c.metrics.acceptQueueDepth), reportPanic),
		notifiers: newWorkerPool(notifierCount, notifierQueue, func(int) {}, reportPanic),
	}
}

// handleFrame handles one frame of a socket. The socket's reader calls it and also answers Slack's pings, so handleFrame must not block for
// long. A panic loses only this frame, not the socket.
func (r *receiver) handleFrame(s *socket, f frame) {
	defer func() {
		if panicValue := recover(); panicValue != nil {
			r.client.recordPanic("the reader", panicValue)
		}
	}()
	receivedAt := time.Now()
	e, err := f.decode()
	r.client.metrics.envelopes.WithLabelValues(envelopeTypeLabel(e.Type)).Inc()
	switch {
	case err != nil:
		r.client.recordRefusedEnvelope(&envelopeRefusal{reason: reasonMalformed, detail: "a frame that is not an envelope"})
	case e.Type == typeHello:
		r.client.handleHello(s, e)
	case e.Type == typeDisconnect:
		r.client.log.Info("slack: a connection is being recycled", "reason", ops.PrintableName(e.Reason))
		s.handleCloseWarning(cmp.Or(e.Reason, "disconnect"))
	case e.ID == "" && f.isOversized:
		r.client.recordRefusedEnvelope(&envelopeRefusal{reason: reasonOversized, detail: "larger than 1 MiB, and without an id before its payload"})
	case e.ID == "":
		r.client.recordRefusedEnvelope(&envelopeRefusal{reason: reasonMalformed, detail: "an envelope without an id"})
	default:
		r.handleEnvelope(s, e, receivedAt)
	}
}

func (r *receiver) handleEnvelope(s *socket, e envelope, receivedAt time.Time) {
	self := r.self
	self.appID = r.client.status.appID()
	action, err := decode(e, self, receivedAt)
	e.Payload = nil // not needed any more; frees its memory while the action waits
	if refusal, ok := errors.AsType[*envelopeRefusal](err); ok {
		r.client.recordRefusedEnvelope(refusal)
		r.sendAck(s, e, receivedAt, refusal.ackReply(e))
		if refusal.sender != nil {
			content := chat.Post{View: answer.View{Lead: answer.PlainText(sentByAppText)}}
			r.notify(bot.UserAction{Invocation: refusal.sender}, content)
		}
		return
	}

	refuse := func() { r.refuseAction(s, e, action, receivedAt) }
	if action.Submission == nil && !r.handler.MustAcceptBeforeAck(action) {
		r.reserveWorker(func() { r.ackAndSubmit(s, e, action, receivedAt) }, refuse)
		return
	}

	pending := pendingAcceptance{receiver: r, socket: s, envelope: e, action: action, receivedAt: receivedAt}
	if action.Invocation != nil {
		r.reserveWorker(func() { r.queueForAcceptAndAck(pending) }, refuse)
		return
	}
	r.queueForAcceptAndAck(pending)
}

// ackAndSubmit acks an action for which the caller has reserved a worker, and passes it to that worker.
func (r *receiver) ackAndSubmit(s *socket, e envelope, action bot.UserAction, receivedAt time.Time) {
	// Submit even if sendAck panics: otherwise the reserved slot would stay taken forever.
	defer r.workers.submit(func() {
		r.runHandler(action, func(ctx context.Context) { dispatchAction(ctx, r.handler, action) })
	})
	r.sendAck(s, e, receivedAt, nil)
}

// ackReply returns the reply in the ack of a refused envelope. Only a form gets one: without an error, Slack would close the form as if
// dbbot had accepted it.
func (er *envelopeRefusal) ackReply(e envelope) *reply {
	if !er.isForm || !e.AcceptsReply {
		return nil
	}
	return newFormErrorReply(unreadableFormText)
}

// sendAck writes the ack on the socket of the envelope. If that socket has died in the meantime, another one can take the ack, because
// Slack identifies envelopes by their id.
func (r *receiver) sendAck(s *socket, e envelope, receivedAt time.Time, answer *reply) {
	a := ack{ID: e.ID, Answer: answer}
	err := s.writeAck(a)
	for _, other := range r.client.status.allSockets() {
		if err != nil && other != s && other.isLive() {
			err = other.writeAck(a)
		}
	}
	if err != nil {
		r.client.log.Warn("slack: an ack could not be written", "cause", ops.Redact(err.Error()))
		return
	}
	r.client.metrics.ackSeconds.Observe(time.Since(receivedAt).Seconds())
}

// refuseAction tells the person that dbbot will not handle the action, because the queue is full or the program is stopping.
func (r *receiver) refuseAction(s *socket, e envelope, a bot.UserAction, receivedAt time.Time) {
	text := busyText
	if r.isStopping.Load() {
		r.client.recordRefusedEnvelope(&envelopeRefusal{reason: reasonStopping, detail: "the program is being stopped"})
		text = stoppingText
	} else {
		r.client.metrics.busyRefusals.Inc()
		r.client.log.Warn("slack: busy", "type", envelopeTypeLabel(e.Type))
	}
	response := newAckReply(e, a, text)
	r.sendAck(s, e, receivedAt, response)
	if response == nil {
		r.notify(a, chat.Post{View: answer.View{Title: "Not now", Lead: answer.PlainText(text)}})
	}
}

// notify sends a message to the person outside of the handler. Its queue is limited, so that a flood of clicks does not become a flood of
// messages.
func (r *receiver) notify(a bot.UserAction, post chat.Post) {
	if !r.notifiers.tryReserveSlot() {
		r.client.metrics.droppedNotices.Inc()
		return
	}
	r.notifiers.submit(func() {
		ctx, cancel := context.WithTimeout(r.handlerCtx, notifyTimeout)
		defer cancel()
		if err := replyToAction(ctx, r.client, a, post); err != nil {
			r.client.log.Warn("slack: an error message could not be sent", "cause", ops.Redact(err.Error()))
		}
	})
}

// runHandler runs work with a timeout. If work panics, runHandler tells the person, and the program continues.
func (r *receiver) runHandler(a bot.UserAction, work func(context.Context)) {
	bot.GrowStack()
	ctx, cancel := context.WithTimeout(r.handlerCtx, r.client.limits.handlerTimeout)
	defer cancel()
	defer func() {
		if panicValue := recover(); panicValue != nil {
			explanation := ops.ExplainError(errors.New("panic"), r.client.recordPanic("a handler", panicValue))
			r.notify(a, chat.Post{View: answer.View{
				Title: "No answer", Severity: ops.Critical,
				Lead: answer.PlainText(explanation.Message), Notes: []answer.Text{answer.PlainText(explanation.Hint)},
			}})
		}
	}()
	work(ctx)
}

// recordPanic counts and logs a panic. People can quote the reference to the operator.
func (c *Client) recordPanic(where string, panicValue any) (reference string) {
	reference = ops.NewReference()
	c.metrics.panics.Inc()
	c.log.Error("slack: "+where+" panicked", "reference", reference,
		"panic", ops.Redact(fmt.Sprint(panicValue)), "stack", ops.Redact(string(debug.Stack())))
	return reference
}

// drain waits until the current work is done, and returns how many jobs were left when ctx ended. It waits for the acceptors first, because
// they still add jobs to the workers.
func (r *receiver) drain(ctx context.Context) (left int) {
	r.waiters.refuseNewJobs()
	r.acceptors.refuseNewJobs()
	r.workers.refuseNewJobs()
	left = r.waiters.drain(ctx) + r.acceptors.drain(ctx) + r.workers.drain(ctx)
	r.notifiers.refuseNewJobs()
	return left + r.notifiers.drain(ctx)
}

func (r *receiver) waitForWorkers(ctx context.Context) {
	for _, p := range []*workerPool{r.waiters, r.acceptors, r.workers, r.notifiers} {
		p.wait(ctx)
	}
}

// pendingAcceptance is an action that Handler.AcceptBeforeAck must store or decide before the ack. An ack without an error text tells the
// user that this is done.
type pendingAcceptance struct {
	receiver   *receiver
	socket     *socket
	envelope   envelope
	action     bot.UserAction
	receivedAt time.Time
}

// Texts about actions that must be accepted before the ack.
const (
	outcomeUnknownText = "dbbot does not know yet whether this was accepted, because its state database is slow. Check the request before you try again."
	tooLateText        = "dbbot was too busy to accept this in time. Nothing was done. Try again."
	acceptedLateText   = "This was accepted. It only took longer than Slack waits."
	maxRefusalLength   = 600 // characters
	acceptFailedText   = "dbbot had an internal error. It is not known whether this was accepted. Check the request before you try again."
)

// queueForAcceptAndAck passes an action to the acceptors. For a typed Change, the caller has reserved a worker, because
// its plan reads from the database after the ack, like a question. After a click or a form, only a call or two to Slack
// are left. queueForAcceptAndAck makes them at once, because Slack opens a form only within three seconds of the click.
func (r *receiver) queueForAcceptAndAck(p pendingAcceptance) {
	isTyped := p.action.Invocation != nil
	if !r.acceptors.tryReserveSlot() {
		if isTyped {
			r.workers.releaseSlot()
		}
		r.refuseAction(p.socket, p.envelope, p.action, p.receivedAt)
		return
	}
	r.acceptors.submit(func() {
		remainingWork := func() {}
		if isTyped {
			defer func() { r.workers.submit(remainingWork) }() // always, to free the reserved slot
		}
		afterAck := p.acceptAndAck()
		if afterAck == nil {
			return
		}
		remainingWork = func() { r.runHandler(p.action, afterAck) }
		if !isTyped {
			remainingWork()
		}
	})
}

// acceptAndAck calls Handler.AcceptBeforeAck, sends the ack and returns the work that is left. Slack waits three seconds for the ack. If
// the handler has not returned by then, the ack says that the result is unknown, and a message with the result follows.
func (p pendingAcceptance) acceptAndAck() (afterAck func(context.Context)) {
	var once sync.Once
	isInTime := false
	latestAck := p.receivedAt.Add(p.receiver.client.limits.latestAckTimeout)
	lateAckTimer := time.AfterFunc(time.Until(latestAck), func() {
		once.Do(func() { p.sendAck(outcomeUnknownText) })
	})
	acceptance := p.accept()
	lateAckTimer.Stop()
	once.Do(func() {
		isInTime = true
		p.sendAck(acceptance.Refusal)
	})
	if !isInTime {
		p.receiver.client.metrics.lateAcks.Inc()
		text := cmp.Or(ops.Printable(acceptance.Refusal, maxRefusalLength), acceptedLateText)
		p.notify(answer.View{Title: "About what you just did", Lead: answer.PlainText(text)})
	}
	return acceptance.AfterAck
}

// accept calls Handler.AcceptBeforeAck with the time that is left. It turns a panic into a refusal.
func (p pendingAcceptance) accept() (acceptance bot.Acceptance) {
	ctx, cancel := context.WithDeadline(p.receiver.handlerCtx, p.receivedAt.Add(p.receiver.client.limits.acceptTimeout))
	defer cancel()
	defer func() {
		if panicValue := recover(); panicValue != nil {
			explanation := ops.ExplainError(errors.New("panic"), p.receiver.client.recordPanic("a handler", panicValue))
			acceptance = bot.Acceptance{Refusal: acceptFailedText + " " + explanation.Hint}
		}
	}()
	if ctx.Err() != nil { // the action has waited too long in the queue
		p.receiver.client.metrics.busyRefusals.Inc()
		return bot.Acceptance{Refusal: tooLateText}
	}
	return p.receiver.handler.AcceptBeforeAck(ctx, p.action) // bot/bot.go
}

// sendAck sends the ack. Slack shows the text of an ack only for commands and forms; for other actions, sendAck sends a refusal as a
// message.
func (p pendingAcceptance) sendAck(refusal string) {
	response := newAckReply(p.envelope, p.action, refusal)
	p.receiver.sendAck(p.socket, p.envelope, p.receivedAt, response)
	ops.MarkCrashPoint(p.receiver.handlerCtx, "acked")
	if response == nil && refusal != "" {
		p.notify(answer.View{Lead: answer.PlainText(ops.Printable(refusal, maxRefusalLength))})
	}
}

func (p pendingAcceptance) notify(v answer.View) { p.receiver.notify(p.action, chat.Post{View: v}) }

// dispatchAction calls the handler's method for an action, after the ack.
func dispatchAction(ctx context.Context, h Handler, a bot.UserAction) {
	switch {
	case a.Invocation != nil:
		h.AnswerQuestionPrivately(ctx, *a.Invocation)
	case a.Click != nil:
		h.HandleAnswerButton(ctx, *a.Click)
	case a.HomeVisit != nil:
		h.HandleHomeVisit(ctx, *a.HomeVisit)
	}
}

// replyToAction replies where the person acted. After a form, it replies in their direct messages with the bot.
func replyToAction(ctx context.Context, responder chat.Responder, a bot.UserAction, post chat.Post) error {
	switch {
	case a.Invocation != nil:
		return responder.ReplyPrivately(ctx, a.Invocation.Who, a.Invocation.Location, post)
	case a.Click != nil:
		return responder.ReplyPrivately(ctx, a.Click.Who, a.Click.Location, post)
	case a.Submission != nil:
		return responder.ReplyPrivately(ctx, a.Submission.Who, chat.Location{Team: a.Submission.Who.Team}, post)
	case a.HomeVisit != nil:
		return responder.ShowHomeTab(ctx, a.HomeVisit.Who, post)
	}
	return nil
}

// envelopeTypeLabel limits the values of a metric's label to the types that Slack documents.
func envelopeTypeLabel(envelopeType string) string {
	switch envelopeType {
	case typeHello, typeDisconnect, typeCommand, typeInteraction, typeEvent, typeOversized:
		return envelopeType
	}
	return typeUnknown
}

// maxFieldErrorLength is how much people read below a field, in characters.
const maxFieldErrorLength = 300

// newAckReply puts a text into an ack. It returns nil if Slack would not show the text.
func newAckReply(e envelope, a bot.UserAction, text string) *reply {
	switch {
	case text == "" || !e.AcceptsReply:
		return nil
	case a.Submission != nil && a.Submission.HasNoField:
		return nil
	case a.Submission != nil:
		return newFormErrorReply(text)
	case a.Invocation != nil && e.Type == typeCommand:
		return &reply{Type: "ephemeral", Text: blockkit.EscapeText(text)}
	}
	return nil
}

// newFormErrorReply keeps the form open and shows the text below its field.
func newFormErrorReply(text string) *reply {
	return &reply{Action: "errors", Errors: map[string]string{formFieldID: ops.Printable(text, maxFieldErrorLength)}}
}
