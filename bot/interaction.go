package bot

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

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
	ctx         context.Context // ends at the deadline for the answer
	cancel      context.CancelFunc
	baseCtx     context.Context // parent of ctx, without its deadline
	who         ops.PersonID
	rateLimitID ops.PersonID // who, except for agents
	location    chat.Location
	reference   string // in the log and in error messages, so that a user can quote it
	log         *slog.Logger
	receivedAt  time.Time // when the event arrived; the deadline counts from here
	stateDB     StateDB   // nil for questions
	commandPath string    // empty until the command is parsed
	err         error     // nil if the user got an answer

	builds buildCheck // only for an approval

	sendWaitingMessage sendFunc       // nil for terminals and agents, which simply wait
	hasWaited          bool           // a waiting message was sent
	canSendFiles       bool           // the person has asked a question in Slack, and gets a private answer
	exportsTables      bool           // the person has asked for the long tables of an answer as files
	waitingMessage     *chat.Location // the next reply replaces it; nil if none was sent, or if Slack cannot replace it
}

// sendFunc is the common signature of the Responder's methods.
type sendFunc func(ctx context.Context, who ops.PersonID, location chat.Location, post chat.Post) error

func (b *Bot) newInteraction(
	ctx context.Context, kind string, who ops.PersonID, location chat.Location, receivedAt time.Time,
) *interaction {
	return b.newInteractionWithTimeout(ctx, AnswerTimeout, kind, who, location, receivedAt)
}

func (b *Bot) newInteractionWithTimeout(
	ctx context.Context,
	timeout time.Duration,
	kind string,
	who ops.PersonID,
	location chat.Location,
	receivedAt time.Time,
) *interaction {
	r := &interaction{
		bot: b, baseCtx: ctx, who: who, rateLimitID: who, location: location, receivedAt: receivedAt,
		reference: ops.NewReference(),
	}
	r.ctx, r.cancel = context.WithDeadline(ctx, receivedAt.Add(timeout))
	r.log = b.Log.With("reference", r.reference, "act", kind, "team", who.Team, "user", who.User, "channel", location.Channel)
	return r
}

// buildAndSend calls build and sends its post with send. If either fails, buildAndSend explains the error to the user with sendError, and
// if that fails, too, logs it. A duplicate gets no reply, since the first delivery got one.
func (i *interaction) buildAndSend(build func() (chat.Post, error), send, sendError sendFunc) {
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
	err := i.sendPost(send, chat.Post{View: i.withCallTokens(ctx, view)})
	if err != nil {
		i.log.Error("the answer could not be sent", "error", errorForLog(err))
	}
	return err == nil
}

// sendPost has its own timeout and continues while the program stops, because people wait for their answer.
func (i *interaction) sendPost(send sendFunc, post chat.Post) error {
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

// checkDuplicateAndRate refuses a repeated delivery, and a person who sends too many commands.
func (i *interaction) checkDuplicateAndRate(key string) error {
	if !i.bot.Coordinator.TryClaimKey(i.ctx, key) {
		return errDuplicate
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
