package bot

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/statedb"
)

// MessagesFor returns the messages that a transition causes, apart from the card, which changes with every transition. It is pure: the
// state database stores the messages in the transaction of the transition, and deliver.go sends them. A message's key names the transition,
// so that dbbot sends it only once.
func (b *Bot) MessagesFor(m approval.Transition) []statedb.Message {
	a := transitionMessages{bot: b, transition: m}
	switch m.Event {
	case approval.EventRequested:
		a.addFullPlanIfTruncated()
	case approval.EventApproved: // the requester gets one message, when the run has ended
		if m.Before.ID == 0 { // no approval was needed, so EventRequested has not posted the plan
			a.addFullPlanIfTruncated()
		}
	case approval.EventGlassBroken:
		a.addMessageToRequesterUnlessActor()
		a.addBreakGlassMessagesToApprovers()
	case approval.EventRejected, approval.EventExpired, approval.EventInvalidated:
		a.addMessageToRequesterUnlessActor()
		a.addNoticeOfFailedDbbotRequest()
	case approval.EventReminded:
		a.addReminder()
	case approval.EventFinished:
		if m.After.SeriesID() != 0 && m.After.State == approval.Succeeded { // the card of the series counts its rows
			break
		}
		a.addMessageToRequesterUnlessActor()
		a.addNoticeOfFailedDbbotRequest()
		a.addOutcomeDetails()
		a.addOutcomeToDatabaseChannel()
	}
	return a.messages
}

type transitionMessages struct {
	bot        *Bot
	transition approval.Transition
	messages   []statedb.Message
}

// addMessage adds a message about the request. keySuffix distinguishes the messages of one transition.
func (t *transitionMessages) addMessage(keySuffix string, kind statedb.MessageKind, recipient string, body MessageBody) {
	r := t.transition.After
	t.messages = append(t.messages, statedb.Message{
		Key:       fmt.Sprintf("%d-%d-%s", r.ID, r.Version, keySuffix),
		RequestID: r.ID, Kind: kind, Recipient: recipient, Body: body.Encode(),
	})
}

func (t *transitionMessages) addMessageToRequesterUnlessActor() {
	r := t.transition.After
	if t.transition.Actor == r.Requester || r.Requester.IsDbbot() {
		return
	}
	t.addMessage("requester", statedb.DirectMessage, r.Requester.User, MessageBody{View: requests.RequestUpdateView(r)})
}

// addBreakGlassMessagesToApprovers tells everybody who could have approved that one person broke the glass and decided alone.
func (t *transitionMessages) addBreakGlassMessagesToApprovers() {
	r := t.transition.After
	view := requests.RequestUpdateView(r)
	view.Parts = requests.RequestView(r, nil).Parts
	notified := []string{t.transition.Actor.User, r.Requester.User}
	for _, name := range r.RequiredApprovals.Groups {
		group := t.bot.Policy.Groups[name]
		for _, recipient := range slices.Concat(group.Users, group.Usergroups) {
			if !slices.Contains(notified, recipient) {
				notified = append(notified, recipient)
				t.addMessage("lead-"+recipient, statedb.DirectMessage, recipient, MessageBody{View: view})
			}
		}
	}
}

// addOutcomeDetails posts the details of the outcome in the card's thread. The card has only its first sentence.
func (t *transitionMessages) addOutcomeDetails() {
	outcome, ok := answer.ParseView(t.transition.After.OutcomeView)
	if ok && len(outcome.Parts) > 0 {
		t.addThreadReply("details", "Outcome", outcome)
	}
}

// addThreadReply posts a view in the card's thread. If the view is too long for a message, the complete text is attached as a file.
func (t *transitionMessages) addThreadReply(keySuffix, title string, view answer.View) {
	r := t.transition.After
	hasNoThread := r.Requester.IsDbbot() && r.Conversation.Channel == ""
	if hasNoThread && !endedBadly(r) { // without a channel, a request gets a card only if it fails
		return
	}
	short, fullText := requests.OutcomeForThread(view)
	body := MessageBody{View: short}
	if fullText != "" {
		fileName := fmt.Sprintf("%s-%d.txt", strings.ToLower(title), r.ID)
		body.File = &TextFile{Name: fileName, Title: title + " of " + r.ID.String(), Text: fullText}
	}
	t.addMessage(keySuffix, statedb.ReplyMessage, r.Conversation.Channel, body)
}

// addReminder mentions the approvers shortly before the request expires.
func (t *transitionMessages) addReminder() {
	r := t.transition.After
	view := answer.View{Lead: append(answer.PlainText("Reminder: "), requests.RequestUpdateView(r).Lead...)}
	t.addMessage("reminder", statedb.ReplyMessage, r.Conversation.Channel, MessageBody{View: view, MentionedGroups: r.RequiredApprovals.Groups})
}

// addOutcomeToDatabaseChannel tells the database's channel about the outcome if the request was made in another channel.
func (t *transitionMessages) addOutcomeToDatabaseChannel() {
	r := t.transition.After
	channel := t.bot.configuredChannel(r.Target.Database)
	if channel == "" || channel == r.Conversation.Channel || r.Requester.IsDbbot() {
		return
	}
	t.addMessage("notice", statedb.NoticeMessage, channel, MessageBody{View: requests.RequestView(r, nil)})
}

// addNoticeOfFailedDbbotRequest tells the database's channel that a request of dbbot itself failed, because nobody watches its card. A request without a
// channel has no card yet; it gets one now.
func (t *transitionMessages) addNoticeOfFailedDbbotRequest() {
	r := t.transition.After
	channel := t.bot.configuredChannel(r.Target.Database)
	defaultChannel := t.bot.configuredChannel("")
	switch {
	case !r.Requester.IsDbbot() || !endedBadly(r) || defaultChannel == "" && channel == "":
	case channel == "": // the database is private, and others read the default channel
		lead := answer.PlainText("Details: /db request " + strings.TrimPrefix(r.ID.String(), "#"))
		view := answer.View{Title: requests.RequestUpdateView(r).Title, Lead: lead}
		t.addMessage("failed", statedb.NoticeMessage, defaultChannel, MessageBody{View: view})
	case r.Conversation.Channel == "":
		card := statedb.Message{Key: "card " + r.ID.String(), RequestID: r.ID, Kind: statedb.CardMessage, Recipient: channel}
		t.messages = append(t.messages, card)
	default:
		t.addMessage("failed", statedb.NoticeMessage, channel, MessageBody{View: requests.RequestUpdateView(r)})
	}
}

// endedBadly reports whether a request ended in a way that nobody wanted. A cancellation by a person is wanted.
func endedBadly(r approval.Request) bool {
	switch r.State {
	case approval.Failed, approval.Interrupted, approval.Invalidated, approval.Expired:
		return true
	case approval.Cancelled:
		return r.Cancellation == nil || r.Cancellation.By.User == ""
	}
	return false
}

// configuredChannel returns the channel for notices about a database; "" if none is configured.
func (b *Bot) configuredChannel(database string) string {
	if b.ChannelOf == nil {
		return ""
	}
	return b.ChannelOf(database)
}

// buildRequestCard builds the card of a request: its one message, which dbbot updates at every transition.
func (b *Bot) buildRequestCard(ctx context.Context, m statedb.Message, r approval.Request) Post {
	var approvers []string
	if r.State == approval.Pending {
		approvers = b.people.listMembers(ctx, r.RequiredApprovals.Groups, r.Requester.User)
	}
	choices := requests.PartsWithButtons(r)
	view, _ := requests.CardView(r, approvers)
	supplement := ParseCardSupplement(m.Body)
	view.Parts = slices.Concat(view.Parts, supplement.parts(), choices)
	supplement.addRehearsal(&view, r)
	view.Buttons = cardButtons(r)
	b.addApproversToConfirmations(ctx, r.Requester.User, view.Buttons)
	if m.Recipient != r.Conversation.Channel && r.Conversation.Channel != "" {
		view.Notes = append(view.Notes, cardInOtherChannelNote(m.Recipient, r.Conversation.Channel))
	}
	post := Post{View: view}
	if r.State.IsOpen() {
		fullView := requests.RequestView(r, approvers)
		fullView.Parts = append(fullView.Parts, requests.PartsWithButtons(r)...)
		supplement.addRehearsal(&fullView, r)
		post.FullView = &fullView
	}
	if len(view.Buttons) > 0 || len(choices) > 0 {
		post.ButtonToken = m.ButtonToken
	}
	return post
}

// CardSupplement is what has become known since the last transition of a request. Below the card of an ended request, a section shows how the
// database has been doing since then.
type CardSupplement struct {
	Rehearsal  *CardRehearsal `json:",omitempty"` // at the top of the card of a pending request; nil if it was not rehearsed on rows
	Section    answer.Section `json:"Line"`
	CheckCount int            `json:"Looks"` // how many of the planned checks have been made
}

// CardRehearsal is the result of a change on a copy of the rows.
type CardRehearsal struct {
	Section     answer.Section
	LeasedUntil time.Time `json:",omitzero"` // a process is rehearsing it and renews this time; zero when Section is the result
}

// Encode returns the JSON that the outbox stores with the card.
func (c CardSupplement) Encode() []byte {
	body, _ := json.Marshal(c) // fails only for a year above 9999; then the card has no supplement
	return body
}

// ParseCardSupplement parses the result of Encode. It returns the zero CardSupplement if there is none.
func ParseCardSupplement(body []byte) (s CardSupplement) {
	if json.Unmarshal(body, &s) != nil {
		return CardSupplement{}
	}
	return s
}

// addRehearsal shows the result of the rehearsal before everything else, because people must see a failure before they approve.
func (c CardSupplement) addRehearsal(card *answer.View, r approval.Request) {
	if c.Rehearsal == nil || r.State != approval.Pending {
		return
	}
	card.Parts = slices.Insert(slices.Clone(card.Parts), 0, answer.Part{Section: &c.Rehearsal.Section})
	if c.Rehearsal.Section.Severity == ops.Critical {
		card.Severity = ops.Critical
	}
}

func (c CardSupplement) parts() []answer.Part {
	if c.CheckCount == 0 {
		return nil
	}
	return []answer.Part{{Section: &c.Section}}
}

// cardButtons returns the buttons that fit the state of the request. dbbot checks the permissions of whoever presses one.
func cardButtons(r approval.Request) []answer.Button {
	button := func(name string, style answer.ButtonStyle) answer.Button {
		return answer.Button{Name: name, Style: style}
	}
	othersApprove := r.RequiredApprovals.Count > 0 && !r.RequiredApprovals.RequesterSuffices
	_, isTruncated := requests.CardView(r, nil)
	switch {
	case r.State == approval.Pending:
		buttons := []answer.Button{
			button(answer.Approve, answer.Primary), button(answer.Reject, ""), button(answer.Withdraw, ""),
		}
		if isTruncated {
			buttons = append(buttons, button(answer.WholePlan, ""))
		}
		if r.RequiredApprovals.AllowsBreakGlass {
			buttons = append(buttons, button(answer.BreakGlass, ""))
		}
		return buttons
	case r.State == approval.Approved && othersApprove:
		return []answer.Button{button(answer.Reject, ""), button(answer.Withdraw, "")}
	case r.State == approval.Approved && r.Requester.IsDbbot(): // nobody could withdraw it; whoever may request the same may reject it
		return []answer.Button{button(answer.Reject, "")}
	case r.State == approval.Approved:
		return []answer.Button{button(answer.Withdraw, "")}
	case r.IsOpenSeries():
		return []answer.Button{button(answer.EndSeries, answer.Danger)}
	case r.State == approval.Running && r.Cancellation == nil:
		return []answer.Button{button(answer.Cancel, answer.Danger)}
	}
	buttons := requests.EndedRequestButtons(r)
	AddCallTokens(buttons)
	return buttons
}

func usableButtonNames(r approval.Request, who ops.PersonID, canDecide bool) (names []string) {
	isRequester := r.Requester == who
	hasApproved := slices.ContainsFunc(r.Votes, func(v approval.Vote) bool { return v.By == who && v.Approves })
	for _, button := range cardButtons(r) {
		isUsable := canDecide && !isRequester
		switch button.Name {
		case answer.Approve:
			isUsable = isUsable && !hasApproved
		case answer.Withdraw:
			isUsable = isRequester
		case answer.Cancel, answer.EndSeries:
			isUsable = isRequester || canDecide
		case answer.BreakGlass:
			isUsable = false // dbbot announces it to everybody, so it is only on the card, where everybody sees it
		}
		if isUsable {
			names = append(names, button.Name)
		}
	}
	return names
}

func cardInOtherChannelNote(cardChannel, requestChannel string) answer.Text {
	note := answer.Text{{Text: "Requested in "}, {Kind: answer.Channel, Text: requestChannel}, {Text: ", where dbbot cannot post."}}
	if isPersonID(cardChannel) {
		note = append(note, answer.Span{Text: " Others can find it in dbbot's home tab."})
	}
	return note
}

// isPersonID checks the first letter: Slack's ids begin with U or W for people, S for user groups, and C, G or D for conversations.
func isPersonID(id string) bool { return strings.HasPrefix(id, "U") || strings.HasPrefix(id, "W") }
