package bot

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

const (
	// AnswerTimeout is the only deadline of a question or a plan. Slack needs just the ack within three seconds. The rehearsal
	// of 300 tables at a distance of 150 ms takes 72 seconds with the programs of PostgreSQL 17, and longer with older ones.
	AnswerTimeout = 5 * time.Minute
	// abandonDelay follows the deadline. Work that respects its context returns what it knows within this time.
	abandonDelay = time.Second
	// waitingDelay is how long people wait for an answer before they see what dbbot has, or what it is doing.
	waitingDelay = 2 * time.Second
	// minWaitingDelay applies if the time has passed before the work begins, so that a quick answer is the only message.
	minWaitingDelay = 300 * time.Millisecond

	// WaitingText is in every message that a complete answer follows. Slack cannot remove most of these messages.
	WaitingText = "dbbot is still"
	// PostedText ends the reply that follows such a message after a click, because the card may be further up.
	PostedText = "is posted."
)

// showProgress is the one way in which dbbot lets people wait: after waitingDelay they see the reports that partial has,
// or else waitingText. The caller must call stop before it sends the answer.
func (i *interaction) showProgress(partial *command.PartialAnswer, waitingText answer.Text) (stop func()) {
	if i.sendWaitingMessage == nil {
		return func() {}
	}

	ctx, cancel := context.WithCancel(i.ctx)
	var sender sync.WaitGroup
	sender.Add(1)
	timer := time.AfterFunc(max(time.Until(i.receivedAt.Add(waitingDelay)), minWaitingDelay), func() {
		defer sender.Done()
		_ = CatchPanic(i.log, func() error { // the answer does not depend on these messages
			i.sendWaitingMessages(ctx, partial, waitingText)
			return nil
		})
	})
	return func() {
		cancel()
		if !timer.Stop() {
			sender.Wait()
		}
	}
}

// sendWaitingMessages sends at most two, because Slack cannot replace every message.
func (i *interaction) sendWaitingMessages(ctx context.Context, partial *command.PartialAnswer, waitingText answer.Text) {
	if ctx.Err() != nil {
		return
	}

	select {
	case <-partial.HasReport():
	default:
		i.hasWaited = i.sendView(i.sendWaitingMessage, answer.View{Lead: waitingText})
		select {
		case <-partial.HasReport():
		case <-ctx.Done():
		}
		if !partial.HasPreview() && !ops.Sleep(ctx, waitingDelay) { // more reports may follow
			return
		}
	}

	note := answer.Textf("If you see no complete answer yet, %s reading.", WaitingText)
	i.hasWaited = i.sendView(i.sendWaitingMessage, partial.BuildView().WithNotes(note)) || i.hasWaited
}

// runWithDeadline stops waiting for a question or a plan after the interaction's deadline, even if it ignores its context.
// The error then has timeoutText.
func runWithDeadline[T any](i *interaction, timeoutText string, run func() (T, error)) (T, error) {
	var none T
	select {
	case i.bot.answerSlots <- struct{}{}:
	default:
		return none, errBusy
	}

	var result T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { <-i.bot.answerSlots }()
		GrowStack()
		result, err = catchPanicWithResult(i.log, run)
	}()

	deadline, _ := i.ctx.Deadline()
	select {
	case <-done:
	case <-time.After(time.Until(deadline) + abandonDelay):
		return none, newTimeoutError(timeoutText, context.DeadlineExceeded)
	}

	_, isExplained := errors.AsType[*ops.Error](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded) && (!isExplained || i.ctx.Err() != nil):
		return result, newTimeoutError(timeoutText, err)
	case errors.Is(err, context.Canceled):
		return result, errStopping
	}
	return result, err
}

// replyPrivately replaces the waiting message if there is one that Slack can replace. Otherwise it sends a new message.
func (i *interaction) replyPrivately(ctx context.Context, who ops.PersonID, to chat.Location, post chat.Post) error {
	if i.waitingMessage == nil {
		return i.bot.Responder.ReplyPrivately(ctx, who, to, post)
	}

	isStoredBySlack := i.waitingMessage.ResponseURL == ""
	if post.View.HasSecret && isStoredBySlack && to.ResponseURL != "" { // the reply to a command stays out of Slack's history
		return i.bot.Responder.ReplyPrivately(ctx, who, to, post)
	}
	return i.bot.Responder.ReplaceMessage(ctx, who, *i.waitingMessage, post)
}

// replyWhileWaiting sends the waiting message of a command, and remembers how to replace it. In direct messages with dbbot
// it is a normal message. Elsewhere, Slack cannot replace the private reply to a mention, and after a click it would
// replace the message with the button.
func (i *interaction) replyWhileWaiting(ctx context.Context, who ops.PersonID, to chat.Location, post chat.Post) error {
	if to.IsDirectMessage && i.waitingMessage == nil && i.bot.Messenger != nil {
		destination := chat.Destination{Channel: to.Channel, Thread: to.Thread}
		posted, err := i.bot.Messenger.PostMessage(ctx, destination, ops.NewReference(), post)
		if err == nil { // it fails in a conversation between two people
			i.waitingMessage = &chat.Location{
				Team:             to.Team,
				Channel:          posted.Channel,
				MessageTimestamp: posted.Timestamp,
			}
			return nil
		}
	}

	err := i.replyPrivately(ctx, who, to, post)
	isSlashCommand := to.ResponseURL != "" && to.MessageTimestamp == ""
	if isSlashCommand && i.waitingMessage == nil {
		i.waitingMessage = &to // where Slack ignores replace_original for a command, the answer appears below
	}
	return err
}

// replaceWhileWaiting shows the waiting message in place of the answer whose button was pressed.
func (i *interaction) replaceWhileWaiting(
	ctx context.Context, who ops.PersonID, at chat.Location, post chat.Post,
) error {
	i.waitingMessage = &at
	return i.replyPrivately(ctx, who, at, post)
}
