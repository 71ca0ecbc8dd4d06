package slack

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/text/hostvar"

	"github.com/slack-go/slack/slackevents"
)

// ownIdentity identifies this bot. decode refuses payloads that are meant for somebody else.
type ownIdentity struct {
	team       string
	enterprise string // id of the organisation if the app is installed for all of it; empty otherwise
	grid       string // id of the organisation on Enterprise Grid; empty otherwise
	appID      string // empty until the first hello
	botUser    string // user id of the bot
	botID      string // B…
}

type envelopeRefusal struct {
	reason string // one of the constants below, for the metric
	detail string
	isForm bool // the sender of a form must get an error text in the ack

	sender *bot.Invocation // who may be a person that wrote through another app, and where; otherwise nil
}

func (er *envelopeRefusal) Error() string { return er.reason + ": " + er.detail }

// Values of refusal.reason.
const (
	reasonMalformed    = "malformed"    // not what Slack's documentation describes
	reasonWrongTeam    = "wrong_team"   // for another workspace
	reasonWrongApp     = "wrong_app"    // for another app
	reasonUnauthorized = "unauthorized" // Slack's list of recipients has neither the bot nor the person
	reasonIgnored      = "ignored"      // nothing to answer: the bot's own messages, other tabs, other interactions
	reasonNoPerson     = "no_person"    // from a workflow or another bot
	reasonChannelMoved = "moved"        // a channel has got another id
	reasonUnknownType  = "unknown_type"
	reasonOversized    = "oversized"
	reasonStopping     = "stopping"
)

func refuse(reason, detail string) (bot.UserAction, error) {
	return bot.UserAction{}, &envelopeRefusal{reason: reason, detail: detail}
}

// decode turns an envelope into the action of a user, or returns a *refusal. It is pure and must not panic for any input.
func decode(e envelope, self ownIdentity, receivedAt time.Time) (bot.UserAction, error) {
	decodeAction, isKnown := decodersByType[e.Type]
	switch {
	case e.Type == typeOversized:
		return refuse(reasonOversized, "larger than 1 MiB")
	case !isKnown:
		return refuse(reasonUnknownType, sanitizeSlackWord(e.Type))
	case len(e.Payload) == 0 || string(e.Payload) == "null":
		return refuse(reasonMalformed, "no payload")
	}

	return decodeAction(e.Payload, self, receivedAt)
}

var decodersByType = map[string]func(json.RawMessage, ownIdentity, time.Time) (bot.UserAction, error){
	typeCommand: decodeCommand, typeInteraction: decodeInteraction, typeEvent: decodeEvent,
}

// decodePayload returns errors that say where the payload is wrong, but do not quote it: it contains people's words and a response URL.
func decodePayload(payload json.RawMessage, target any) error {
	if err := json.Unmarshal(payload, target); err != nil {
		return &envelopeRefusal{reason: reasonMalformed, detail: ops.RedactedExcerpt(err.Error())}
	}
	return nil
}

// checkApp compares the app's id, if both sides have one.
func (own ownIdentity) checkApp(id string) error {
	if own.appID != "" && id != "" && id != own.appID {
		return &envelopeRefusal{reason: reasonWrongApp, detail: ops.PrintableName(id)}
	}
	return nil
}

// checkTeam accepts only this bot's workspace. If the app is installed for an organisation, a payload may name only the organisation.
func (own ownIdentity) checkTeam(team, enterprise string) error {
	isOwnEnterprise := team == "" && enterprise != "" && enterprise == own.enterprise
	if team == own.team || isOwnEnterprise {
		return nil
	}
	return &envelopeRefusal{reason: reasonWrongTeam, detail: ops.PrintableName(team)}
}

// personID identifies a person by the first team that Slack names. On Enterprise Grid, Slack may name the organisation or another workspace
// even for a member of this workspace. So personID always uses this workspace there: each person then has one identity, whatever they do.
// Slack's directory tells later who is external.
func (own ownIdentity) personID(user string, teams ...string) ops.PersonID {
	team := cmp.Or(cmp.Or(teams...), own.team)
	if own.grid != "" {
		team = own.team
	}
	return ops.PersonID{Team: team, User: user}
}

// newIdempotencyKey builds a key from the data that identifies an action. If a part is missing, it returns a random key, so that the action
// counts as new. The parts must not contain the envelope's id, since that changes when Slack delivers the same action again.
func newIdempotencyKey(kind string, parts ...string) string {
	if slices.Contains(parts, "") {
		return kind + ":" + ops.NewReference() + ops.NewReference()
	}

	return kind + ":" + strings.Join(parts, ":")
}

// maxIDLength is far above the length of Slack's ids, which have a few dozen characters.
const maxIDLength = 255

// areValidIDs reports whether all ids are short and have only printable ASCII characters without blanks, as Slack's ids do.
func areValidIDs(ids ...string) bool {
	isInvalidRune := func(r rune) bool { return r <= ' ' || r >= 0x7f }
	for _, id := range ids {
		if len(id) > maxIDLength || strings.ContainsFunc(id, isInvalidRune) {
			return false
		}
	}
	return true
}

// sanitizeSlackWord returns a word of Slack's API for the log. It replaces anything that cannot be such a word.
func sanitizeSlackWord(s string) string {
	if s == "" || len(s) > 40 || strings.Trim(s, "abcdefghijklmnopqrstuvwxyz_") != "" {
		return "that Slack does not have"
	}
	return s
}

// replaceNUL replaces the one character that PostgreSQL does not store.
func replaceNUL(text string) string { return strings.ReplaceAll(text, "\x00", "\uFFFD") }

// mentionEvent is slack-go's event, but it does not decode the blocks. They only repeat the text, and one malformed block would lose the
// event.
type mentionEvent struct {
	slackevents.AppMentionEvent
	Team    string `json:"team"` // the person's team, if slack-go's fields are empty
	Subtype string `json:"subtype"`
	Edited  struct {
		TimeStamp string `json:"ts"`
	} `json:"edited"`
	ChannelType string          `json:"channel_type"`
	Blocks      json.RawMessage `json:"blocks"`
	Attachments json.RawMessage `json:"attachments"`
	Files       json.RawMessage `json:"files"`
}

// homeOpenedEvent is slack-go's event, but it does not decode the view, for the same reason.
type homeOpenedEvent struct {
	slackevents.AppHomeOpenedEvent
	View json.RawMessage `json:"view"`
}

func decodeEvent(payload json.RawMessage, self ownIdentity, receivedAt time.Time) (bot.UserAction, error) {
	var outer slackevents.EventsAPICallbackEvent
	if err := decodePayload(payload, &outer); err != nil {
		return bot.UserAction{}, err
	}
	if outer.Type != slackevents.CallbackEvent {
		return refuse(reasonIgnored, "event "+sanitizeSlackWord(outer.Type))
	}
	if err := cmp.Or(self.checkApp(outer.APIAppID), self.checkAddressee(outer)); err != nil {
		return bot.UserAction{}, err
	}
	if outer.InnerEvent == nil {
		return refuse(reasonMalformed, "an event without its inside")
	}
	var kind struct{ Type string }
	if err := decodePayload(*outer.InnerEvent, &kind); err != nil {
		return bot.UserAction{}, err
	}
	switch slackevents.EventsAPIType(kind.Type) {
	case slackevents.AppMention, slackevents.Message:
		return decodeMessageToBot(*outer.InnerEvent, outer, self, receivedAt)
	case slackevents.AppHomeOpened:
		return decodeHome(*outer.InnerEvent, outer, self, receivedAt)
	case slackevents.ChannelIDChanged: // the channel is being shared with another organisation
		var p slackevents.ChannelIDChangedEvent
		if err := decodePayload(*outer.InnerEvent, &p); err != nil {
			return bot.UserAction{}, err
		}
		detail := fmt.Sprintf("channel %s is now %s, and people from another organisation can read it. "+
			"Set another channel for its databases in dbbot.yml or "+hostvar.Channel,
			ops.PrintableName(p.OldChannelID), ops.PrintableName(p.NewChannelID))
		return refuse(reasonChannelMoved, detail)
	default:
		return refuse(reasonIgnored, "event "+sanitizeSlackWord(kind.Type))
	}
}

// checkAddressee checks that the event is meant for this installation. In a channel that is shared with another organisation, team_id may
// be theirs; the authorizations say for which workspaces Slack sent the event.
func (own ownIdentity) checkAddressee(outer slackevents.EventsAPICallbackEvent) error {
	for _, a := range outer.Authorizations {
		if own.checkTeam(a.TeamID, a.EnterpriseID) == nil {
			return nil
		}
	}
	if len(outer.Authorizations) > 0 {
		return &envelopeRefusal{reason: reasonUnauthorized, detail: "no authorization of the event names our workspace"}
	}
	return own.checkTeam(outer.TeamID, outer.EnterpriseID)
}

// personSubtypes are the subtypes of messages that people write: plain ones, with a file, replies that are also shown in the channel, and
// /me. A workflow can have the same subtypes, but it has a bot id.
var personSubtypes = []string{"", "file_share", "thread_broadcast", "me_message"}

// refuseMessageOfApp names the sender, because a person's message also has a bot id if another app has sent it for them.
// The location is never a direct message, so that the reply is ephemeral and no app can react to it.
func refuseMessageOfApp(p mentionEvent, outer slackevents.EventsAPICallbackEvent, self ownIdentity) (bot.UserAction, error) {
	refusal := &envelopeRefusal{reason: reasonNoPerson, detail: "a workflow or another bot mentioned dbbot, which answers people alone"}
	if p.User != "" && p.Channel != "" && p.Edited.TimeStamp == "" && areValidIDs(p.TimeStamp, p.User, p.Channel, p.ThreadTimeStamp) {
		refusal.sender = &bot.Invocation{
			Who:      self.personID(p.User, p.UserTeam, p.SourceTeam, p.Team, outer.TeamID),
			Location: chat.Location{Team: self.team, Channel: p.Channel, Thread: p.ThreadTimeStamp},
		}
	}
	return bot.UserAction{}, refusal
}

// decodeMessageToBot decodes "@dbbot status orders" and direct messages to dbbot. It ignores messages of bots, because two bots could answer
// each other forever.
func decodeMessageToBot(
	inner json.RawMessage, outer slackevents.EventsAPICallbackEvent, self ownIdentity, receivedAt time.Time,
) (bot.UserAction, error) {
	var p mentionEvent
	if err := decodePayload(inner, &p); err != nil {
		return bot.UserAction{}, err
	}
	isMessage := p.Type == string(slackevents.Message)
	isDirectMessageByPerson := slices.Contains(personSubtypes, p.Subtype) && p.ChannelType == "im"
	isEdit := p.Edited.TimeStamp != ""
	switch {
	case p.User == self.botUser, p.BotID != "" && isMessage && !isDirectMessageByPerson:
		return refuse(reasonIgnored, "a message by a bot")
	case p.BotID != "":
		return refuseMessageOfApp(p, outer, self)
	case isMessage && !isDirectMessageByPerson:
		return refuse(reasonIgnored, "a message that is not written to dbbot")
	case isEdit && secondsBetween(p.TimeStamp, p.Edited.TimeStamp) > maxEditDelay.Seconds():
		return refuse(reasonIgnored, "an edit of an old message")
	case p.User == "" || p.Channel == "":
		return refuse(reasonMalformed, "a mention without a person or a channel")
	case !areValidIDs(p.TimeStamp, p.User, p.Channel, p.ThreadTimeStamp):
		return refuse(reasonMalformed, "a mention with names that are none")
	}
	return bot.UserAction{Invocation: &bot.Invocation{
		IdempotencyKey: newIdempotencyKey("event", p.Channel, p.TimeStamp),
		ReceivedAt:     receivedAt,
		TypedAt:        parseTimestamp(cmp.Or(p.Edited.TimeStamp, p.TimeStamp)),
		Text:           restoreEmoji(replaceNUL(textAfterOrBeforeMention(p.Text, self.botUser))),
		Who:            self.personID(p.User, p.UserTeam, p.SourceTeam, p.Team, outer.TeamID),
		IsEdit:         isEdit,
		Forwarded:      decodeForwarded(p.Attachments, self),
		Location: chat.Location{
			Team: self.team, Channel: p.Channel, IsDirectMessage: isDirectMessage(p.Channel), Thread: p.ThreadTimeStamp,
		},
	}}, nil
}

// maxEditDelay is how late an edit may add the mention of dbbot. An edit repeats the event of a message that had the mention before. dbbot
// recognizes that for ten minutes (deliveryTTL in ops/state/coordination).
const maxEditDelay = 5 * time.Minute

// secondsBetween returns the time between two of Slack's timestamps. It returns infinity if one is invalid.
func secondsBetween(first, second string) float64 {
	begin, beginErr := strconv.ParseFloat(first, 64)
	end, endErr := strconv.ParseFloat(second, 64)
	if beginErr != nil || endErr != nil {
		return math.Inf(1)
	}
	return end - begin
}

// parseTimestamp returns the time of a message from its timestamp, such as "1766484000.000200". It returns the zero time for other texts.
func parseTimestamp(timestamp string) time.Time {
	seconds, _, _ := strings.Cut(timestamp, ".")
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil || unix <= 0 {
		return time.Time{}
	}
	return time.Unix(unix, 0)
}

// textAfterOrBeforeMention returns the text after the first mention of the bot. If nothing follows, it returns the text before: "status orders,
// @dbbot!"
func textAfterOrBeforeMention(text, user string) string {
	mention := regexp.MustCompile(`<@` + regexp.QuoteMeta(user) + `(\|[^>]*)?>`).FindStringIndex(text)
	if mention == nil {
		return strings.TrimSpace(text)
	}
	before, after := strings.TrimSpace(text[:mention[0]]), strings.TrimSpace(text[mention[1]:])
	if strings.Trim(after, ".,;:!?… ") == "" {
		return cmp.Or(before, after)
	}
	return after
}

func decodeHome(
	inner json.RawMessage, outer slackevents.EventsAPICallbackEvent, self ownIdentity, receivedAt time.Time,
) (bot.UserAction, error) {
	var p homeOpenedEvent
	if err := decodePayload(inner, &p); err != nil {
		return bot.UserAction{}, err
	}
	switch {
	case p.Tab != "" && p.Tab != "home":
		return refuse(reasonIgnored, "another tab")
	case p.User == "":
		return refuse(reasonMalformed, "a home tab without a person")
	case !areValidIDs(outer.EventID, p.User):
		return refuse(reasonMalformed, "a home tab with names that are none")
	}
	return bot.UserAction{HomeVisit: &bot.HomeVisit{
		IdempotencyKey: newIdempotencyKey("event", outer.EventID), ReceivedAt: receivedAt,
		Who: self.personID(p.User, outer.TeamID),
	}}, nil
}
