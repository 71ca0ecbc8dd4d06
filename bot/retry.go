package bot

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/alarm"
)

const (
	// maxRefusedAttempts limits how often dbbot retries after a refusal by Slack. Then it tries another channel, since a refusal is seldom
	// temporary.
	maxRefusedAttempts = 3
	// maxAttemptsUntilReady is the same limit for things that usually appear by themselves: the card above a reply, the members of a user
	// group.
	maxAttemptsUntilReady = 8
	// maxDeliveryTime is how long dbbot retries while Slack does not answer. After that, the message is out of date; the card, the home tab
	// and /db request show the facts.
	maxDeliveryTime = 24 * time.Hour
	// The delay doubles after each attempt, from minRetryDelay to maxRetryDelay. If Slack asks for a longer delay, maxRequestedDelay limits
	// it.
	minRetryDelay, maxRetryDelay, maxRequestedDelay = time.Second, time.Minute, 5 * time.Minute
)

// postponeRedirectOrGiveUp retries a message that could not be sent, redirects it to another channel or gives it up. Its results are those of
// deliverOnce.
func (d *delivery) postponeRedirectOrGiveUp(ctx context.Context, err error) (sendAgain bool, retryAfter time.Duration, _ error) {
	d.logFailure("a message could not be delivered", err)
	if d.isOverdue() {
		return false, 0, d.outbox.GiveUpMessage(ctx, d.message, "Slack did not accept the message for a day")
	}
	later, mustWait := errors.AsType[*chat.RetryLaterError](err)
	isWrongChannel := errors.Is(err, chat.ErrDestinationGone) || errors.Is(err, errExternalDestination)
	switch {
	case mustWait:
		pause := min(max(later.Delay, minRetryDelay), maxRequestedDelay)
		if !later.OnlyThisMessage {
			d.bot.messageLimiter.pause(d.now, pause)
		}
		return false, pause, d.outbox.PostponeMessage(ctx, d.message, errorForLog(err))
	case errors.Is(err, errInvalidBody), errors.Is(err, errPlanFileRefused), errors.Is(err, errRecipientNotAdmitted):
		return false, 0, d.outbox.GiveUpMessage(ctx, d.message, err.Error())
	case isOutcomeUnknown(err):
		return false, d.retryDelay(), d.outbox.PostponeMessage(ctx, d.message, errorForLog(err))
	case !isWrongChannel && d.message.Attempts < maxAttemptsAfter(err):
		return false, d.retryDelay(), d.outbox.PostponeMessage(ctx, d.message, errorForLog(err))
	}
	return d.redirectToNextChannelOrGiveUp(ctx, err)
}

// isOverdue reports whether dbbot has tried for a day. A message that was sent before may be much older than its latest change, so
// isOverdue counts its attempts instead; after the first few, there is one in each minute.
func (d *delivery) isOverdue() bool {
	if !d.message.SentAt.IsZero() {
		return d.message.Attempts > int(maxDeliveryTime/maxRetryDelay)
	}
	return !d.message.CreatedAt.IsZero() && d.now.Sub(d.message.CreatedAt) > maxDeliveryTime
}

func isTemporary(err error) bool {
	_, mustWait := errors.AsType[*chat.RetryLaterError](err)
	return mustWait || isOutcomeUnknown(err)
}

// isOutcomeUnknown reports whether Slack may have done what it was asked, despite the error.
func isOutcomeUnknown(err error) bool {
	return errors.Is(err, chat.ErrOutcomeUnknown) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, context.Canceled)
}

func maxAttemptsAfter(err error) int {
	if errors.Is(err, errCardNotPosted) || errors.Is(err, errRosterUnavailable) {
		return maxAttemptsUntilReady
	}
	return maxRefusedAttempts
}

// retryDelay returns the delay before the next attempt. Even the first is long enough for Slack to show a message whose posting it did not
// confirm.
func (d *delivery) retryDelay() time.Duration {
	return ops.Backoff(minRetryDelay, maxRetryDelay, d.message.Attempts)
}

// redirectToNextChannelOrGiveUp sends the message to the next possible channel. A message that was deleted in Slack is posted again in the same channel.
func (d *delivery) redirectToNextChannelOrGiveUp(ctx context.Context, reason error) (sendAgain bool, retryAfter time.Duration, err error) {
	if d.message.Timestamp != "" {
		return true, 0, d.outbox.RedirectMessage(ctx, d.message, d.message.Recipient)
	}
	if err := d.notifyOperatorOfChannel(ctx, reason); err != nil {
		d.logFailure("the operator could not be told about the channel", err)
	}

	channels := d.possibleChannels()
	next := slices.Index(channels, d.message.Recipient) + 1
	switch {
	case next < len(channels):
		return true, 0, d.outbox.RedirectMessage(ctx, d.message, channels[next])
	// it arrives when somebody invites dbbot
	case d.isNoticeWithoutRequest() && errors.Is(reason, chat.ErrDestinationGone):
		return false, d.retryDelay(), d.outbox.PostponeMessage(ctx, d.message, errorForLog(reason))
	}
	return false, 0, d.outbox.GiveUpMessage(ctx, d.message, errorForLog(reason))
}

// notifyOperatorOfChannel sends one direct message for each configured channel in which dbbot cannot post. An alarm would go to
// that same channel.
func (d *delivery) notifyOperatorOfChannel(ctx context.Context, reason error) error {
	channel := d.message.Recipient
	usesChannel := func(t ops.Target) bool { return d.bot.configuredChannel(t.Database) == channel }
	isConfigured := d.isNoticeWithoutRequest() || d.bot.configuredChannel("") == channel || slices.ContainsFunc(d.bot.Databases, usesChannel)
	isInThread := d.message.Kind == storage.ReplyMessage || d.message.Thread != "" // only the thread may be gone
	if d.bot.Operator == "" || !isConfigured || isInThread || isPersonID(channel) {
		return nil
	}

	fix := "Type /invite @dbbot there. If it is archived, unarchive it or configure another channel."
	if errors.Is(reason, errExternalDestination) {
		fix = "People from another organisation can read it, so configure another channel."
	} else if !errors.Is(reason, chat.ErrDestinationGone) {
		return nil
	}
	key := "unwritable channel " + channel
	if _, err := d.outbox.FindMessage(ctx, key); !errors.Is(err, approval.ErrNotFound) {
		return err
	}

	view := answer.NewShort(ops.Warning, "dbbot cannot post in its channel")
	view.Lead = answer.Textf("Alarms and requests do not reach %v. %v", answer.Span{Kind: answer.Channel, Text: channel}, fix)
	message := storage.Message{Key: key, Kind: storage.DirectMessage, Recipient: d.bot.Operator, Body: MessageBody{View: *view}.Encode()}
	return d.outbox.UpdateAlarms(ctx, func(alarms alarm.State, _ time.Time) storage.AlarmUpdate {
		return storage.AlarmUpdate{State: alarms, Messages: []storage.Message{message}}
	})
}

// isNoticeWithoutRequest is true for alarms and announcements, which people would find nowhere else.
func (d *delivery) isNoticeWithoutRequest() bool {
	return d.message.RequestID == 0 && d.message.Kind == storage.NoticeMessage
}

// possibleChannels returns the channels in which the message may be posted, the best first. For a card or a reply, the last is the requester's
// direct messages.
func (d *delivery) possibleChannels() (channels []string) {
	candidates := []string{d.message.Recipient}
	if d.isNoticeWithoutRequest() {
		candidates = append(candidates, d.bot.configuredChannel(""))
	}
	switch d.message.Kind {
	case storage.CardMessage:
		candidates = []string{d.request.Conversation.Channel, d.bot.configuredChannel(d.request.Target.Database), d.request.Requester.User}
	case storage.ReplyMessage:
		candidates = []string{d.request.Conversation.Channel, d.request.Requester.User}
	}
	for _, channel := range candidates {
		if channel != "" && channel != ops.DbbotUser && !slices.Contains(channels, channel) {
			channels = append(channels, channel)
		}
	}
	return channels
}
