// Package bot is dbbot's user interface in Slack. This file receives what users do and calls the file that handles it:
//
//	question.go     answers a question: parse, check permissions, read, reply
//	waiting.go      waits for a question or a plan, and shows people what dbbot has so far
//	answer.go       the buttons of an answer: refresh, share, details, CSV
//	change.go       turns a Change into a request: check permissions, plan, store
//	offer.go        the message about merged migrations, until it becomes the card of their request
//	decide.go       the buttons of a request: approve, reject, withdraw, cancel, and their forms
//	break_glass.go  when one approver can approve alone, and how people learn of that
//	plan.go         lets people approve a request only if they can read its complete plan
//	run.go          runs an approved request on a worker: check again, run, inspect after a crash
//	announce.go     builds the messages about a request, and its card
//	deliver.go      posts and updates messages; retry.go decides what happens after a failure
//	ratelimit.go    limits how many messages this process sends
//	home.go         the home tab; home_requests.go chooses its requests
//	incident.go     the messages of an incident, and their buttons
//	interaction.go  what all of these share: time limit, reply, log line, metrics
//	outcome.go      the outcomes of an interaction: error texts, log words, metrics
//	agent.go        answers coding agents with the rights of their owners
//	people.go       looks up people: cached for questions, read anew for decisions
//	interfaces.go   what users do, the stored messages, and the stores that this package needs
//
// From a click on Approve to the end of a migration, the code runs through these 20 files, in this order. Each file names the next one
// where it calls it:
//
//	bot/slack/receiver.go             receives the click and has it stored before the ack
//	bot/bot.go, bot/interaction.go    choose the handler and set the time limit
//	bot/decide.go, bot/people.go      find out what the button does and who pressed it
//	ops/state/storage/update_request.go     stores the request, audit entry, messages and work in one transaction
//	ops/rules/approval/votes.go             decides whether the vote counts
//	ops/rules/approval/transitions.go       approves the request when it has enough votes; has all later states, too
//	ops/state/storage/messages.go           marks the card as outdated
//	ops/state/job/tasks.go                  tells every instance about the work; one instance starts it
//	ops/state/job/run_request.go            claims the request, so that it runs once: check, start, run, finish
//	bot/run.go                        checks everything again, then runs the command
//	commands/migrations/run.go        runs the command with the approved files
//	ops/migrations/runner/service.go           connects to the approved server and takes the locks
//	ops/migrations/apply/apply.go        applies the files one after the other
//	ops/migrations/apply/transaction.go  applies one file and adds its row to the migration history
//	bot/announce.go                   builds the messages about the result, and the card
//	bot/deliver.go                    posts a message or updates it
//	bot/slack/messenger.go            calls Slack's API
//	bot/blockkit/message.go           converts the message to Slack's blocks
//
// Before the card, commands/migrations/propose.go asks ops/migrations/review what the files will do.
//
// Below this package, chat has the types of messages and forms, blockkit converts messages, slack connects to Slack,
// agent serves coding agents, and clock starts work on a schedule. workspace is a local Slack for tests and demos.
package bot

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/state/storage"

	"golang.org/x/sync/singleflight"
)

// Bot answers questions, turns Changes into requests, and runs approved requests.
type Bot struct {
	Options
	people         *peopleLookup
	metrics        *metrics
	answerSlots    chan struct{} // holds one element for each answer that is being read
	answeredCount  atomic.Int64  // answers since the start
	messageLimiter *messageLimiter
	backupPlans    singleflight.Group // plans of scheduled backups
	shownHomeTabs  sync.Map           // a *shownHomeTab for each person
}

// New does no I/O.
func New(o Options) *Bot {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Bot{
		Options: o, people: newPeopleLookup(o), metrics: newMetrics(o.Registry),
		answerSlots: make(chan struct{}, maxConcurrentAnswers), messageLimiter: newMessageLimiter(),
	}
}

// CountAnswers returns how many answers are being read now, and how many were given since the start.
func (b *Bot) CountAnswers() (answering int, answered int64) {
	return len(b.answerSlots), b.answeredCount.Load()
}

// AnswerQuestionPrivately answers a question, visible only to the person who asked. It returns when the complete answer
// is sent.
func (b *Bot) AnswerQuestionPrivately(ctx context.Context, in Invocation) {
	r := b.newInteraction(ctx, "command", in.Who, in.Location, in.ReceivedAt)
	r.sendWaitingMessage, r.canSendFiles = r.replyWhileWaiting, b.Messenger != nil
	defer r.finishAndLog()

	r.buildAndSend(func() (chat.Post, error) {
		if err := r.checkDuplicateAndRate(in.IdempotencyKey); err != nil {
			return chat.Post{}, err
		}
		return r.buildPrivateAnswer(&in)
	}, r.replyPrivately, r.replyPrivately)
}

// buildPrivateAnswer runs a question, and stores its answer for its buttons.
func (i *interaction) buildPrivateAnswer(in *Invocation) (chat.Post, error) {
	result, err := i.authoriseAndAnswer(i.parseWithAlert(in))
	if err != nil {
		return chat.Post{}, err
	}
	if result.view.HasSecret {
		return chat.Post{View: i.withCallTokens(i.ctx, result.view)}, nil
	}

	answer := i.newPrivateAnswer(result, in.Who)
	answer.IsExpanded = in.ShowAll
	return i.storeAnswer(newToken(), answer), nil
}

// HandleAnswerButton handles a button of an answer. It checks the permissions of the person who pressed: the button itself grants nothing.
func (b *Bot) HandleAnswerButton(ctx context.Context, in Click) {
	if strings.HasPrefix(in.Token, callTokenPrefix) {
		b.answerCallButton(ctx, in)
		return
	}
	r := b.newInteraction(ctx, "click", in.Who, in.Location, in.ReceivedAt)
	defer r.finishAndLog()

	press, send := refuseUnknownButton, sendFunc(b.Responder.ReplaceMessage)
	switch {
	case strings.EqualFold(in.Button, answer.Refresh):
		press, r.sendWaitingMessage = r.refreshAnswer, r.replaceWhileWaiting
	case strings.EqualFold(in.Button, answer.Details):
		press = r.expandAnswer
	case strings.EqualFold(in.Button, answer.FewerDetails):
		press = r.collapseAnswer
	case strings.EqualFold(in.Button, answer.Share):
		press = r.buildSharedPost
		send = r.shareInChannel
	case strings.EqualFold(in.Button, answer.CSV):
		press, send = r.uploadTablesAsCSV, b.Responder.ReplyPrivately
	}
	r.buildAndSend(func() (chat.Post, error) {
		if err := r.checkDuplicateAndRate(in.IdempotencyKey); err != nil {
			return chat.Post{}, err
		}
		answer, err := r.loadOwnOrSharedAnswer(in.Token)
		if err != nil {
			return chat.Post{}, err
		}
		return press(in.Token, answer)
	}, send, r.replyPrivately)
}

// AnswerTerminalQuestion answers a question at the terminal. Whoever can start dbbot has its passwords, so dbbot trusts them as its operator.
// Errors are *ops.Error.
func (b *Bot) AnswerTerminalQuestion(ctx context.Context, person ops.Person, line string) (answer.View, error) {
	return b.AnswerTerminalCall(ctx, person, func() (command.BoundCall, error) { return b.Commands.ParseLine(line) })
}

// AnswerTerminalCall is AnswerTerminalQuestion for the call that bind returns.
func (b *Bot) AnswerTerminalCall(ctx context.Context, person ops.Person, bind func() (command.BoundCall, error)) (answer.View, error) {
	r := b.newInteraction(ctx, "ask", person.ID, chat.Location{}, time.Now())
	defer r.finishAndLog()

	view, err := catchPanicWithResult(r.log, func() (answer.View, error) {
		call, err := r.requireQuestion(bind())
		if err == nil && call.OnlyInSlack {
			err = errOnlyInSlack
		}
		if err != nil {
			return answer.View{}, err
		}
		return r.runQuestion(call, command.Asker{Person: person, AtTerminal: true, CheckPermission: checkTerminalPermission}, call.Targets)
	})
	return view, r.explainToProgram(err)
}

// explainToProgram returns an *ops.Error with the text that people in Slack would read.
func (i *interaction) explainToProgram(err error) error {
	i.err = err
	if err == nil {
		return nil
	}
	explanation := ops.ExplainError(err, i.reference)
	if visible, ok := errors.AsType[*ops.Error](err); ok && visible.SQL != "" {
		explanation.Hint += "\n" + visible.SQL
	}
	return &ops.Error{Message: explanation.Message, Hint: explanation.Hint, Cause: err}
}

// checkTerminalPermission allows only reading: a terminal has no approvers.
func checkTerminalPermission(risk ops.Risk, _ ops.Target) (allowed bool, reason string) {
	if !policy.IsForQuestions(risk) {
		return false, "In a terminal, dbbot only answers questions."
	}
	return true, ""
}

// MustAcceptBeforeAck reports whether AcceptBeforeAck must store or decide an action before Slack gets its ack: Changes, and decisions
// about them. It does no I/O.
func (b *Bot) MustAcceptBeforeAck(a UserAction) (mustAccept bool) {
	// After a panic, the handler after the ack panics in the same way, and tells the user.
	_ = ops.CapturePanic(func() { mustAccept = b.isChangeOrDecision(a) })
	return mustAccept
}

func (b *Bot) isChangeOrDecision(a UserAction) bool {
	switch {
	case b.StateDB == nil:
		return false
	case a.Click != nil && a.Click.hasCall():
		call, err := b.Commands.Bind(a.Click.parseCall())
		return err == nil && call.Change != nil
	case a.Click != nil:
		return !strings.HasPrefix(a.Click.Token, callTokenPrefix) && !isAnswerButton(a.Click.Button)
	case a.Invocation != nil:
		call, err := b.parseInvocation(a.Invocation)
		return err == nil && call.Change != nil
	}
	return a.Submission != nil
}

func isAnswerButton(name string) bool {
	answerButtons := []string{answer.Refresh, answer.Share, answer.CSV, answer.Details, answer.FewerDetails}
	return slices.ContainsFunc(answerButtons, func(button string) bool { return strings.EqualFold(button, name) })
}

// parseInvocation parses an invocation at the first call and returns the same result later. Nothing else parses typed text.
func (b *Bot) parseInvocation(in *Invocation) (command.BoundCall, error) {
	if in.parsed == nil {
		in.parsed = new(parseResult)
		commands := b.listCommandsIn(in.Location.Channel)
		if in.Call.IsZero() {
			in.parsed.BoundCall, in.parsed.err = parseMessage(commands, in.Text, in.Forwarded)
		} else {
			in.parsed.BoundCall, in.parsed.err = commands.Bind(in.Call)
		}
	}
	return in.parsed.BoundCall, in.parsed.err
}

func (b *Bot) listCommandsIn(channel string) Commands {
	if b.CommandsIn == nil {
		return b.Commands
	}
	return b.CommandsIn(channel)
}

// acceptFunc stores or decides an action. afterAck does the rest of the work; nil if nothing is left.
type acceptFunc func(*interaction) (afterAck func(context.Context), err error)

// AcceptBeforeAck stores or decides an action before Slack gets its ack, within the deadline of ctx. If the result has a Refusal, nothing happened
// and nothing will. A panic leads to a Refusal, too.
func (b *Bot) AcceptBeforeAck(ctx context.Context, a UserAction) Acceptance {
	switch {
	case a.Invocation != nil:
		in := *a.Invocation
		accept := func(r *interaction) (func(context.Context), error) { return r.storeInvocation(in) }
		return b.acceptAction(ctx, "command", in.Who, in.Location, in.ReceivedAt, accept)
	case a.Click != nil:
		in := *a.Click
		accept := func(r *interaction) (func(context.Context), error) { return r.acceptClick(in) } // decide.go
		return b.acceptAction(ctx, "click", in.Who, in.Location, in.ReceivedAt, accept)
	case a.Submission != nil:
		in := *a.Submission
		press := in.toButtonPress()
		location := chat.Location{Team: in.Who.Team, Channel: press.Channel, MessageTimestamp: press.MessageTimestamp}
		accept := func(r *interaction) (func(context.Context), error) { return nil, r.acceptDecisionForm(in) }
		return b.acceptAction(ctx, "form", in.Who, location, in.ReceivedAt, accept)
	}
	return Acceptance{}
}

func (b *Bot) acceptAction(
	ctx context.Context, kind string, who ops.PersonID, location chat.Location, receivedAt time.Time, accept acceptFunc,
) Acceptance {
	r := b.newInteraction(ctx, kind, who, location, receivedAt)
	defer r.finishAndLog()
	afterAck, err := catchPanicWithResult(r.log, func() (afterAck func(context.Context), err error) {
		r.stateDB, err = b.StateDB()
		if err != nil {
			return nil, &outcomeError{outcomeBusy, err}
		}
		return accept(r)
	})
	r.err = r.explainStateError(err)
	if r.err == nil {
		return Acceptance{AfterAck: afterAck}
	}
	explanation := ops.ExplainError(r.err, r.reference)
	return Acceptance{Refusal: strings.TrimSpace(explanation.Message + " " + explanation.Hint)}
}

// explainStateError adds a text for the user to an error of the state database. The contract of StateDB guarantees that a failed call has
// changed nothing and never will, so the text may say so.
func (i *interaction) explainStateError(err error) error {
	if refusal, ok := errors.AsType[*approval.Refusal](err); ok {
		return &outcomeError{outcomeRefused, refusal}
	}
	_, hasUserText := errors.AsType[*ops.Error](err)
	switch {
	case err == nil, hasUserText, errors.Is(err, errPanic):
		return err
	case errors.Is(err, context.Canceled):
		return errStopping
	case errors.Is(err, approval.ErrNotFound):
		return errNoSuchRequest
	case errors.Is(err, approval.ErrDuplicate):
		return errAlreadyAccepted
	case errors.Is(err, approval.ErrConflict):
		return errPressConflict
	}
	return newTimeoutError("dbbot's own database did not answer in time. Nothing was done, and nothing will run later.", err)
}

// storeInvocation stores a command as the user typed it. After the ack, requestChange plans it and creates the request.
func (i *interaction) storeInvocation(in Invocation) (afterAck func(context.Context), _ error) {
	if in.IsEdit && !i.bot.Coordinator.TryClaimKey(i.ctx, in.IdempotencyKey) { // the message was a question before
		return nil, nil
	}
	err := i.stateDB.AddInvocation(i.ctx, newStoredInvocation(in))
	if in.IsEdit && errors.Is(err, approval.ErrDuplicate) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	ops.MarkCrashPoint(i.ctx, "received")
	state := i.stateDB
	return func(ctx context.Context) { i.bot.requestChange(ctx, state, in) }, nil
}

// maxStoredTextLength is in characters; Slack sends no more.
const maxStoredTextLength = 8000

func newStoredInvocation(in Invocation) storage.Invocation {
	text := cmp.Or(in.Text, command.FormatCall(in.Call))
	return storage.Invocation{
		IdempotencyKey: in.IdempotencyKey, Who: in.Who, Text: ops.Redact(ops.Printable(text, maxStoredTextLength)),
		Channel: in.Location.Channel, Thread: in.Location.Thread, ReceivedAt: in.ReceivedAt,
	}
}
