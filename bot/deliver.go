package bot

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/alarm"
)

// Outbox stores the messages to send, and where they were posted. ops/state/storage documents the methods.
type Outbox interface {
	LeaseMessage(ctx context.Context, message int64, lease time.Duration) (m storage.Message, r approval.Request, ok bool, err error)
	RecordDelivery(ctx context.Context, m storage.Message, sentVersion int64) (sendAgain bool, err error)
	PostponeMessage(ctx context.Context, m storage.Message, reason string) error
	GiveUpMessage(ctx context.Context, m storage.Message, reason string) error
	RedirectMessage(ctx context.Context, m storage.Message, recipient string) error
	FindCard(ctx context.Context, id approval.RequestID) (storage.Message, error)
	FindMessage(ctx context.Context, key string) (storage.Message, error)
	SupplementCard(ctx context.Context, card storage.Message, body []byte, replies ...storage.Message) error
	UpdateAlarms(ctx context.Context, update func(alarm.State, time.Time) storage.AlarmUpdate) error
}

// Limits of one delivery. The lease is longer than everything that an instance does while it has the lease. So when another instance gets the
// message, the first one sends nothing more, and an old state never replaces a newer one.
const (
	messageLeaseTTL  = 30 * time.Second
	deliveryTimeout  = 20 * time.Second
	stateDBTimeout   = 5 * time.Second // for recording the result, in addition to deliveryTimeout
	maxUpdatesInARow = 8               // how many new versions of a message one call sends while the request keeps changing

	// A reply is stored together with its card, so a worker may take the reply first. It waits up to two seconds for the card to be posted;
	// otherwise people would read later messages before the reply.
	maxCardReads, cardReadInterval = 40, 50 * time.Millisecond
)

// DeliverMessage posts or updates one message of the outbox. If retryAfter is positive, the caller must call DeliverMessage again after
// that time. Only the state database causes an error.
func (b *Bot) DeliverMessage(ctx context.Context, messageID int64) (retryAfter time.Duration, err error) {
	state, err := b.StateDB()
	if err != nil {
		return 0, err
	}
	var lastShown *approval.Request
	for range maxUpdatesInARow {
		m, r, ok, err := state.LeaseMessage(ctx, messageID, messageLeaseTTL)
		if err != nil || !ok {
			return 0, err
		}
		d := &delivery{bot: b, outbox: state, message: m, request: r, lastShown: lastShown, now: time.Now()}
		if err := d.readRequestAndCard(ctx, state); err != nil {
			return 0, err
		}
		sendAgain, retryAfter, err := d.deliverOnce(ctx)
		if err != nil || !sendAgain {
			return retryAfter, err
		}
		lastShown = &d.request
	}
	return time.Second, nil
}

// delivery is one attempt to send one message.
type delivery struct {
	bot     *Bot
	outbox  Outbox
	message storage.Message
	request approval.Request
	now     time.Time

	lastShown *approval.Request // the request as the previous loop of DeliverMessage showed it; nil in the first loop
	card      storage.Message   // the card of the message's request; zero if the message itself is a card
}

// readRequestAndCard reads the request and its card, for every message but the card itself: LeaseMessage returns the request only with
// cards. A message without a request has neither, but a reply without a request has the message to which it replies as its card.
func (d *delivery) readRequestAndCard(ctx context.Context, state StateDB) (err error) {
	isReply := d.message.Kind == storage.ReplyMessage
	switch {
	case d.message.Kind == storage.CardMessage, d.message.RequestID == 0 && !isReply:
		return nil
	case d.message.RequestID == 0:
		d.card, err = state.FindMessage(ctx, d.message.Thread)
	default:
		d.request, err = state.FindRequest(ctx, d.message.RequestID)
		if err != nil {
			return err
		}
		mustWaitForCard := isReply && d.message.Attempts == 0
		d.card, err = waitForCard(ctx, state, d.message.RequestID, func(card storage.Message) bool {
			return card.Timestamp != "" || !mustWaitForCard
		})
	}
	if errors.Is(err, approval.ErrNotFound) {
		return nil
	}
	return err
}

// waitForCard reads a request's card until isReady returns true, for at most two seconds. After that, it returns the card as it is.
func waitForCard(
	ctx context.Context, outbox Outbox, id approval.RequestID, isReady func(storage.Message) bool,
) (card storage.Message, err error) {
	for range maxCardReads {
		card, err = outbox.FindCard(ctx, id)
		if err != nil || isReady(card) || !ops.Sleep(ctx, cardReadInterval) {
			break
		}
	}
	return card, err
}

// deliverOnce sends the message and records the result. sendAgain means that there is a newer version to send at once. If retryAfter is
// positive, the message must be tried again after that time.
func (d *delivery) deliverOnce(ctx context.Context) (sendAgain bool, retryAfter time.Duration, err error) {
	delay := d.tryReserveSend()
	var sendErr error
	if delay == 0 {
		sendCtx, cancel := context.WithTimeout(ctx, deliveryTimeout)
		sendErr = d.postOrUpdate(sendCtx)
		cancel()
	}
	// What Slack did must be recorded even while the program stops.
	recordCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stateDBTimeout)
	defer cancel()
	switch {
	case delay > 0:
		return false, delay, d.outbox.PostponeMessage(recordCtx, d.message, "")
	case sendErr != nil:
		return d.postponeRedirectOrGiveUp(recordCtx, sendErr)
	}
	ops.MarkCrashPoint(ctx, "posted")
	sendAgain, err = d.outbox.RecordDelivery(recordCtx, d.message, d.message.WantedVersion)
	if err == nil {
		err = d.updateCardAfterPlan(recordCtx)
	}
	return sendAgain, 0, err
}

const (
	// maxClockSkew widens the search for an earlier post, because the clocks of Slack and PostgreSQL differ.
	maxClockSkew = time.Minute
	// maxFindAttempts limits how often dbbot retries if Slack does not say whether the message exists already. After that, dbbot posts it
	// with a note: a duplicate is better than no message.
	maxFindAttempts = 5
)

var (
	errExternalDestination  = errors.New("people from another organisation can read this channel")
	errCardNotPosted        = errors.New("the card is not posted yet")
	errRosterUnavailable    = errors.New("the members of a user group could not be read")
	errRecipientNotAdmitted = errors.New("the recipient is not a full member of the workspace")
	errInvalidBody          = errors.New("the stored message is invalid") // the stored body is no valid JSON
)

// postOrUpdate posts the message, or updates it if it was posted before. It sets the message's location in d.message.
func (d *delivery) postOrUpdate(ctx context.Context) error {
	if d.message.Kind == storage.DirectMessage && strings.HasPrefix(d.message.Recipient, "S") {
		return d.sendToUserGroupMembers(ctx)
	}
	if d.message.Kind == storage.DirectMessage && d.message.RequestID != 0 && isPersonID(d.message.Recipient) {
		if err := d.checkRecipient(ctx, d.message.Recipient); err != nil {
			return err
		}
	}
	if d.isCoveredByCard() {
		d.message.Channel, d.message.Timestamp, d.message.Link = d.card.Channel, d.card.Timestamp, d.card.Link
		return nil
	}
	to, err := d.chooseDestination(ctx)
	if err != nil {
		return err
	}
	post, file, err := d.buildPost(ctx)
	if err != nil {
		return err
	}
	if d.message.Timestamp != "" {
		return d.bot.Messenger.UpdateMessage(ctx, d.location(), post)
	}
	return d.postOrUpdateEarlierPost(ctx, to, post, file)
}

// isCoveredByCard reports whether a notice can be left out because the request's card is in the same channel.
func (d *delivery) isCoveredByCard() bool {
	isPostedInChannel := d.card.Timestamp != "" && d.card.Channel == d.message.Recipient
	return d.message.Kind == storage.NoticeMessage && isPostedInChannel && !d.request.Requester.IsDbbot()
}

func (d *delivery) postOrUpdateEarlierPost(
	ctx context.Context, to chat.Destination, post chat.Post, file *TextFile,
) error {
	location, found, err := d.findEarlierPost(ctx, to, d.message.Key)
	if err != nil {
		_, mustWait := errors.AsType[*chat.RetryLaterError](err)
		if mustWait || d.message.Attempts < maxFindAttempts {
			return err
		}
		note := answer.PlainText("This message may be a duplicate, because Slack did not confirm the first one.")
		post.View.Notes = append(slices.Clone(post.View.Notes), note)
	}
	if found {
		err = d.bot.Messenger.UpdateMessage(ctx, location, post) // the post may show an older state
	} else {
		location, err = d.bot.Messenger.PostMessage(ctx, to, d.message.Key, post) // bot/slack/messenger.go
	}
	if err != nil {
		d.message.MayBePosted = d.message.MayBePosted || isOutcomeUnknown(err)
		return err
	}
	d.message.MayBePosted = true
	if err := d.attachFileOrAddHint(ctx, to, location, post, file); err != nil {
		return err
	}
	d.message.Channel, d.message.Timestamp, d.message.Link = location.Channel, location.Timestamp, location.Link
	if !found {
		d.postCardLinkInDirectMessage(ctx)
		d.notifyAbsentPeople(ctx, post.View)
	}
	return nil
}

// findEarlierPost looks for a post of an earlier attempt whose result is unknown.
func (d *delivery) findEarlierPost(
	ctx context.Context, to chat.Destination, key string,
) (location chat.MessageLocation, found bool, err error) {
	if !d.message.MayBePosted {
		return chat.MessageLocation{}, false, nil
	}
	return d.bot.Messenger.LocateMessage(ctx, to, key, d.message.CreatedAt.Add(-maxClockSkew))
}

func (d *delivery) location() chat.MessageLocation {
	return chat.MessageLocation{Channel: d.message.Channel, Timestamp: d.message.Timestamp, Link: d.message.Link}
}

// attachFileOrAddHint attaches the file in the message's thread. If Slack refuses the file, attachFileOrAddHint adds to the message how to get the complete
// text.
func (d *delivery) attachFileOrAddHint(
	ctx context.Context, to chat.Destination, message chat.MessageLocation, post chat.Post, file *TextFile,
) error {
	if file == nil {
		return nil
	}
	thread := chat.MessageLocation{Channel: message.Channel, Timestamp: cmp.Or(to.Thread, message.Timestamp)}
	if message.HasLostThread {
		thread.Timestamp = message.Timestamp
	}
	attachment := chat.Attachment{Name: file.Name, Title: file.Title, Content: []byte(file.Text)}
	err := d.bot.Messenger.AttachFiles(ctx, thread, attachment)
	canRetry := isTemporary(err) && d.message.Attempts < maxFindAttempts
	if err == nil || canRetry {
		return err
	}
	d.logFailure("a file could not be attached", err)
	requestID := strings.TrimPrefix(d.request.ID.String(), "#")
	post.View.Notes = append(slices.Clone(post.View.Notes), answer.Text{
		{Text: "Slack did not accept the file. To see everything, run "},
		{Kind: answer.Literal, Text: "dbbot ask request " + requestID},
		{Text: " in a terminal."},
	})
	err = d.bot.Messenger.UpdateMessage(ctx, message, post)
	if err == nil && isPlanMessage(d.message, d.request) {
		return errPlanFileRefused
	}
	return err
}

// postCardLinkInDirectMessage tells the requester where the card is if it is not in the channel where they asked. This message is not retried: the
// requester also gets the decision and the result.
func (d *delivery) postCardLinkInDirectMessage(ctx context.Context) {
	if d.message.Kind != storage.CardMessage || d.request.Requester.IsDbbot() {
		return
	}
	if d.message.Recipient == d.request.Conversation.Channel || isPersonID(d.message.Recipient) {
		return
	}
	view := answer.View{Lead: answer.Text{
		{Text: "Your request " + d.request.ID.String() + " is in "},
		{Kind: answer.Channel, Text: d.message.Channel},
		{Text: ", because dbbot cannot post where you typed it. "},
	}}
	view.Lead = append(view.Lead, cardLink(d.message)...)
	requester := chat.Destination{Channel: d.request.Requester.User}
	content := chat.Post{View: view}
	if _, err := d.bot.Messenger.PostMessage(ctx, requester, d.message.Key+"-where", content); err != nil {
		d.logFailure("the link to the card could not be sent to the requester", err)
	}
}

// chooseDestination returns where to post the message. It refuses a channel that people of another organisation read.
func (d *delivery) chooseDestination(ctx context.Context) (to chat.Destination, err error) {
	switch {
	case d.message.Timestamp != "":
		return chat.Destination{}, nil // posted already: postOrUpdate updates it
	case isPersonID(d.message.Recipient):
		return chat.Destination{Channel: d.message.Recipient}, nil
	case d.message.Kind == storage.ReplyMessage:
		to, err = d.threadDestination()
		if err != nil {
			return to, err
		}
	default:
		to.Channel = d.message.Recipient
		if d.message.Kind == storage.CardMessage && d.message.Recipient == d.request.Conversation.Channel {
			to.Thread = d.request.Conversation.Thread
		}
	}
	isDirectMessage := strings.HasPrefix(to.Channel, "D")
	if isDirectMessage {
		return to, nil
	}
	isShared, err := d.bot.Directory.IsExternallyShared(ctx, to.Channel)
	if err == nil && isShared {
		err = errExternalDestination
	}
	return to, err
}

// threadDestination returns the thread of the card. If the request was made in a thread, the card is in that thread, and the replies go
// there, too.
func (d *delivery) threadDestination() (chat.Destination, error) {
	switch {
	case d.card.Timestamp == "" && d.card.ID != 0 && !d.card.IsGivenUp: // the reply waits as long as its card
		return chat.Destination{}, errors.Join(
			errCardNotPosted,
			&chat.RetryLaterError{Delay: d.retryDelay(), OnlyThisMessage: true},
		)
	case d.card.Timestamp == "":
		return chat.Destination{}, errCardNotPosted
	case d.card.Recipient == d.request.Conversation.Channel && d.request.Conversation.Thread != "":
		return chat.Destination{Channel: d.card.Channel, Thread: d.request.Conversation.Thread}, nil
	}
	return chat.Destination{
		Channel:   d.card.Channel,
		Thread:    d.card.Timestamp,
		Broadcast: d.message.RequestID == 0 && !d.isAboutOffer() && !strings.HasPrefix(d.message.Key, HoldKeyPrefix),
	}, nil
}

func (d *delivery) isAboutOffer() bool {
	return d.message.RequestID == 0 && strings.HasPrefix(d.message.Key, OfferKeyPrefix)
}

// buildPost builds a card from the current state of its request. The content of every other message was fixed when it was queued.
func (d *delivery) buildPost(ctx context.Context) (chat.Post, *TextFile, error) {
	if d.message.Kind == storage.CardMessage {
		return d.hideApproveWithoutPlan(ctx, d.bot.buildRequestCard(ctx, d.message, d.request)), nil, nil
	}
	var body MessageBody
	if err := json.Unmarshal(d.message.Body, &body); err != nil {
		return chat.Post{}, nil, errInvalidBody
	}
	view := body.View
	if body.PublicView != nil && cmp.Or(d.card.Channel, d.message.Recipient) != body.IntendedChannel {
		view = *body.PublicView
	}
	notAwaited := []string{d.request.Requester.User}
	for _, vote := range d.request.Votes {
		notAwaited = append(notAwaited, vote.By.User)
	}
	mentions := answer.Mentions(d.bot.people.listMembers(ctx, body.MentionedGroups, notAwaited...))
	if mentions != nil {
		view.Lead = slices.Concat(view.Lead, answer.PlainText(" "), mentions)
	}
	if len(body.MentionedGroups) > 0 && d.request.State == approval.Pending {
		view.Lead = answer.JoinTexts(" ", view.Lead, d.bot.describeDeactivatedApprovers(ctx, d.request))
	}
	isInCardThread := d.message.Kind == storage.ReplyMessage && !isPersonID(d.message.Recipient)
	if d.card.Link != "" && !isInCardThread {
		view.Notes = append(slices.Clone(view.Notes), cardLink(d.card))
	}
	if body.IntendedChannel != "" && body.IntendedChannel != d.message.Recipient {
		view.Notes = append(slices.Clone(view.Notes), incidents.UnwritableChannelNote(body.IntendedChannel))
	}
	return chat.Post{View: view, ButtonToken: body.ButtonToken}, body.File, nil
}

// cardLink returns nil if Slack gave no permalink.
func cardLink(card storage.Message) answer.Text {
	if card.Link == "" {
		return nil
	}
	return answer.Text{{Kind: answer.Link, Text: "Open card " + card.RequestID.String(), URL: card.Link}}
}

func (d *delivery) logFailure(problem string, err error) {
	d.bot.Log.Warn(problem, "request", int64(d.request.ID), "message", d.message.ID, "kind", string(d.message.Kind),
		"attempts", d.message.Attempts, "error", errorForLog(err))
}
