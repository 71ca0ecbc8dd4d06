package bot

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// timeouts limit how long dbbot works on an answer. dbbot promises every answer within three seconds, and an answer to a Change within ten:
// it is a request by then, or the requester reads why not. The rest of the time is for sending the answer.
type timeouts struct {
	read        time.Duration // the context of a question ends; a command that respects its context then returns what it has so far
	abandonRead time.Duration // dbbot stops waiting for a question that ignores its context
	change      time.Duration
	plan        time.Duration // the rest of change is for storing the request
	abandonPlan time.Duration
}

func newTimeouts(minTimeout time.Duration) timeouts {
	if minTimeout == 0 {
		return timeouts{2400 * time.Millisecond, 2600 * time.Millisecond, 9 * time.Second, 6 * time.Second, 6500 * time.Millisecond}
	}
	return timeouts{minTimeout, minTimeout, minTimeout, minTimeout * 2 / 3, minTimeout * 3 / 4}
}

const (
	// sendTimeout begins when the answer is ready, so that a slow command leaves enough time for Slack.
	sendTimeout = 5 * time.Second
	// maxConcurrentAnswers counts abandoned answers, too: if a database lets every question hang, the process must not run out of memory.
	maxConcurrentAnswers = 64
	// maxLoggedPanicBytes limits a panic's message and its stack, each.
	maxLoggedPanicBytes = 4096
)

// interaction is one action of one person while dbbot handles it.
type interaction struct {
	bot         *Bot
	ctx         context.Context // ends when the time for reading is over
	cancel      context.CancelFunc
	baseCtx     context.Context // parent of ctx, without its deadline
	who         ops.PersonID
	rateLimitID ops.PersonID // who, except for agents
	location    Location
	reference   string // in the log and in error messages, so that a user can quote it
	log         *slog.Logger
	receivedAt  time.Time // when the event arrived; all promised times count from here
	stateDB     StateDB   // nil for questions
	commandPath string    // empty until the command is parsed
	err         error     // nil if the user got an answer

	progress       *command.ReadProgress // what the question has read so far
	waitsForAll    bool                  // the question waits until all its databases are read
	completion     *completion           // nil if a partial answer cannot be completed later
	owesCompletion bool                  // the answer was partial, and has promised the rest
}

// sendFunc is the common signature of the Responder's methods.
type sendFunc func(ctx context.Context, who ops.PersonID, location Location, post Post) error

// newInteraction is for questions, for buttons of answers and for home tabs: their time limit is timeouts.read.
func (b *Bot) newInteraction(ctx context.Context, kind string, who ops.PersonID, location Location, receivedAt time.Time) *interaction {
	return b.newInteractionWithTimeout(ctx, b.timeouts.read, kind, who, location, receivedAt)
}

func (b *Bot) newInteractionWithTimeout(
	ctx context.Context, timeout time.Duration, kind string, who ops.PersonID, location Location, receivedAt time.Time,
) *interaction {
	r := &interaction{
		bot: b, baseCtx: ctx, who: who, rateLimitID: who, location: location, receivedAt: receivedAt,
		reference: ops.NewReference(), progress: command.NewReadProgress(),
	}
	r.ctx, r.cancel = context.WithDeadline(ctx, receivedAt.Add(timeout))
	r.log = b.Log.With("reference", r.reference, "act", kind, "team", who.Team, "user", who.User, "channel", location.Channel)
	return r
}

// buildAndSend calls build and sends its post with send. If either fails, buildAndSend explains the error to the user with sendError, and
// if that fails, too, logs it. A duplicate gets no reply, since the first delivery got one.
func (i *interaction) buildAndSend(build func() (Post, error), send, sendError sendFunc) {
	post, err := catchPanicWithResult(i.log, build)
	if err == nil {
		err = i.sendPost(send, post)
	}
	i.err = err
	if err == nil || errors.Is(err, errDuplicate) {
		return
	}
	i.sendView(sendError, errorView(i.err, i.reference))
}

// sendView sends a view that is not stored, so its buttons can only call commands. If sending fails, sendView logs the error.
func (i *interaction) sendView(send sendFunc, view answer.View) (sent bool) {
	ctx, cancel := i.sendContext()
	defer cancel()
	err := i.sendPost(send, Post{View: i.withCallTokens(ctx, view)})
	if err != nil {
		i.log.Error("the answer could not be sent", "error", errorForLog(err))
	}
	return err == nil
}

// sendPost has its own timeout and continues while the program stops, because people wait for their answer.
func (i *interaction) sendPost(send sendFunc, post Post) error {
	ctx, cancel := i.sendContext()
	defer cancel()
	return CatchPanic(i.log, func() error { return send(ctx, i.who, i.location, post) })
}

// sendContext has its own timeout, because reading may have used up the time of ctx.
func (i *interaction) sendContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(i.baseCtx), sendTimeout)
}

// finishAndLog ends the interaction, logs it and counts it. It never logs typed words, which may contain a password.
func (i *interaction) finishAndLog() {
	i.cancel()
	result, duration := outcomeOf(i.err), time.Since(i.receivedAt)
	attrs := []any{"command", i.commandPath, "outcome", string(result), "took", duration}
	level := slog.LevelInfo
	if result == outcomeAnswered {
		i.bot.answeredCount.Add(1)
	}
	if i.err != nil && result != outcomeMisunderstood { // that error quotes the typed words
		attrs = append(attrs, "error", errorForLog(i.err))
	}
	if result == outcomeFailed || result == outcomeTimedOut || result == outcomeBusy {
		level = slog.LevelWarn
	}
	i.log.Log(i.baseCtx, level, "request", attrs...)
	i.bot.metrics.recordInteraction(i.commandPath, result, duration)
}

// errorForLog formats an error with the causes that users do not see. It returns "" for nil.
func errorForLog(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	userError, ok := errors.AsType[*ops.Error](err)
	for ok && userError.Cause != nil {
		text += ": " + userError.Cause.Error()
		userError, ok = errors.AsType[*ops.Error](userError.Cause)
	}
	return ops.Redact(text)
}

// checkDuplicateAgeAndRate refuses three things: a repeated delivery, an event that waited too long to be answered in time, and a person who
// sends too many commands.
func (i *interaction) checkDuplicateAgeAndRate(key string) error {
	if !i.bot.Coordinator.TryClaimKey(i.ctx, key) {
		return errDuplicate
	}
	if deadline, _ := i.ctx.Deadline(); time.Until(deadline) < questionLookupTimeout {
		return errQueuedTooLong // the rest does not even suffice to look up the person
	}
	return i.checkRateLimit()
}

func (i *interaction) checkRateLimit() error {
	if wait := i.bot.Coordinator.TakeCommandAllowance(i.ctx, i.rateLimitID); wait > 0 {
		seconds := (wait + time.Second - 1) / time.Second // rounded up
		return newOutcomeError(outcomeRateLimited, "Too many requests.", fmt.Sprintf("Try again in %d s.", seconds))
	}
	return nil
}

// runWithDeadline runs read and stops waiting for it at abandonAfter, counted from the arrival of the event, even if read ignores its
// context. The error then has the text timeoutText, as it has if read itself ends with a timeout.
func runWithDeadline[T any](r *interaction, abandonAfter time.Duration, timeoutText string, read func() (T, error)) (result T, err error) {
	select {
	case r.bot.answerSlots <- struct{}{}:
	default:
		return result, errBusy
	}
	type answer struct {
		result T
		err    error
	}
	done := make(chan answer, 1)
	go func() {
		defer func() { <-r.bot.answerSlots }()
		result, err := catchPanicWithResult(r.log, read)
		done <- answer{result, err}
	}()

	select {
	case a := <-done:
		switch {
		case errors.Is(a.err, context.DeadlineExceeded):
			return a.result, newTimeoutError(timeoutText, a.err)
		case errors.Is(a.err, context.Canceled):
			return a.result, errStopping
		}
		return a.result, a.err
	case <-time.After(time.Until(r.receivedAt.Add(abandonAfter))):
		return result, newTimeoutError(timeoutText, context.DeadlineExceeded)
	}
}

// catchPanicWithResult turns a panic into errPanic and logs the stack.
func catchPanicWithResult[T any](log *slog.Logger, do func() (T, error)) (result T, err error) {
	defer func() {
		if p := recover(); p != nil {
			log.Error("panic", "panic", redactAndTruncate(fmt.Sprint(p)), "stack", redactAndTruncate(string(debug.Stack())))
			err = errPanic
		}
	}()
	return do()
}

// CatchPanic is catchPanicWithResult for functions that return only an error.
func CatchPanic(log *slog.Logger, do func() error) error {
	_, err := catchPanicWithResult(log, func() (struct{}, error) { return struct{}{}, do() })
	return err
}

// redactAndTruncate redacts the text before it truncates it: Redact would not recognise half a secret.
func redactAndTruncate(text string) string {
	text = ops.Redact(text)
	return strings.ToValidUTF8(text[:min(len(text), maxLoggedPanicBytes)], "")
}
