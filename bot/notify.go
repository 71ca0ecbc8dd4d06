package bot

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

const maxNotifiedMembers = 50

// sendToUserGroupMembers sends the message to each member of a Slack user group, in direct messages. It leaves out the requester, the person who
// decided, and the people whom the policy names: they have messages of their own.
func (d *delivery) sendToUserGroupMembers(ctx context.Context) error {
	roster, err := d.bot.Directory.FetchRoster(ctx, d.message.Recipient)
	if err != nil {
		return errors.Join(errRosterUnavailable, err)
	}
	post, _, err := d.buildPost(ctx)
	if err != nil {
		return err
	}
	notified := []string{d.request.DecidedBy.User, d.request.Requester.User}
	for _, name := range d.request.RequiredApprovals.Groups {
		notified = append(notified, d.bot.Policy.Groups[name].Users...)
	}
	// Read MayBePosted before the loop: notifyMember sets it for the first member, but only members of an earlier attempt need a search.
	wasTriedBefore := d.message.MayBePosted
	for _, user := range roster[:min(len(roster), maxNotifiedMembers)] {
		if slices.Contains(notified, user) {
			continue
		}
		if err := d.notifyMember(ctx, user, post, wasTriedBefore); err != nil {
			return err
		}
	}
	d.message.Channel, d.message.Timestamp = d.message.Recipient, "all"
	return nil
}

// notifyMember sends the message to one member, unless an earlier attempt did. It returns only temporary errors: if Slack refuses one
// member, the others must still get the message.
func (d *delivery) notifyMember(ctx context.Context, user string, post chat.Post, wasTriedBefore bool) (err error) {
	to, key, found := chat.Destination{Channel: user}, d.message.Key+"-"+user, false
	err = d.checkRecipient(ctx, user)
	if errors.Is(err, errRecipientNotAdmitted) {
		return nil
	}
	if err == nil && wasTriedBefore {
		_, found, err = d.findEarlierPost(ctx, to, key)
	}
	if err == nil && !found {
		_, err = d.bot.Messenger.PostMessage(ctx, to, key, post)
		d.message.MayBePosted = d.message.MayBePosted || err == nil || isOutcomeUnknown(err)
	}
	if err != nil && isTemporary(err) {
		return err
	}
	if err != nil {
		d.logFailure("a member of a user group could not be notified", err)
	}
	return nil
}

// notifyAbsentPeople writes to the people whom a new message mentions and who are not in its channel, because Slack does not notify them.
func (d *delivery) notifyAbsentPeople(ctx context.Context, view answer.View) {
	view = view.FirstAnswer()
	sentence := view.Lead
	if view.Notification != nil {
		sentence = view.Notification
	}

	var mentioned []string
	for _, span := range sentence {
		if span.Kind == answer.Mention && span.Text != d.request.Requester.User {
			mentioned = append(mentioned, span.Text)
		}
	}

	asksApprovers := d.message.Kind == storage.CardMessage || strings.HasSuffix(d.message.Key, approversMessageSuffix)
	needsApproval := asksApprovers && d.request.State == approval.Pending
	isAlarm := d.message.RequestID == 0 && d.message.Kind != storage.DirectMessage
	if len(mentioned) == 0 || !needsApproval && !isAlarm || isPersonID(d.message.Recipient) {
		return
	}

	members, err := d.bot.Directory.ListChannelMembers(ctx, d.message.Channel)
	if err != nil {
		d.logFailure("the members of a channel could not be read", err)
		return
	}

	absent := slices.DeleteFunc(slices.Clone(mentioned), func(user string) bool { return slices.Contains(members, user) })
	hasEnoughApprovers := needsApproval && len(mentioned)-len(absent) >= d.request.RequiredApprovals.Count
	if hasEnoughApprovers || d.isAboutOffer() && len(absent) < len(mentioned) {
		return
	}

	advice := ""
	if needsApproval {
		advice = " Approve or reject it in dbbot's home tab."
	}

	channel := answer.Span{Kind: answer.Channel, Text: d.message.Channel}
	note := append(answer.Textf("Posted in %v, which you have not joined.", channel), answer.PlainText(advice)...)
	notice := answer.View{
		Title: view.Title, Severity: view.Severity, TitleIsSentence: view.TitleIsSentence, Lead: sentence, Notes: []answer.Text{note},
	}

	for _, user := range absent[:min(len(absent), maxNotifiedMembers)] {
		if d.checkRecipient(ctx, user) != nil {
			continue
		}
		destination := chat.Destination{Channel: user}
		_, err := d.bot.Messenger.PostMessage(ctx, destination, d.message.Key+"-absent-"+user, chat.Post{View: notice})
		if err != nil {
			d.logFailure("somebody who is not in the channel could not be notified", err)
		}
	}
}
