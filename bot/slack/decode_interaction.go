package slack

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/ops"

	slackgo "github.com/slack-go/slack"
)

// rawInteraction is slack-go's type without its methods. Their decoder takes an action without a block_id for an old attachment and loses
// its action_id, and it rejects the whole click if one block of the message is malformed.
type rawInteraction slackgo.InteractionCallback

// interaction is slack-go's payload. Its own fields hide those of slack-go that are decoded too strictly.
type interaction struct {
	rawInteraction
	Actions         []slackgo.BlockAction `json:"actions"`
	AuthorizedUsers []string              `json:"authorized_users"` // slack-go has no such field
	Message         struct {
		Thread string `json:"thread_ts"`
	} `json:"message"`
	OriginalMessage json.RawMessage `json:"original_message"`
	View            json.RawMessage `json:"view"`
	RawState        json.RawMessage `json:"state"`
}

// decodeInteraction decodes a click or a form. The person's team is their own, not the bot's: in a channel that is shared with another
// organisation, its people can press buttons, too, and the policy must recognise them.
func decodeInteraction(payload json.RawMessage, self ownIdentity, receivedAt time.Time) (bot.UserAction, error) {
	var p interaction
	if err := decodePayload(payload, &p); err != nil {
		return bot.UserAction{}, err
	}
	if p.Type != slackgo.InteractionTypeBlockActions && p.Type != slackgo.InteractionTypeViewSubmission {
		return refuse(reasonIgnored, "interaction "+sanitizeSlackWord(string(p.Type)))
	}
	if err := p.checkSender(self); err != nil {
		return bot.UserAction{}, err
	}
	if p.Type == slackgo.InteractionTypeViewSubmission {
		return p.decodeForm(self, receivedAt)
	}
	return p.decodeClick(self, receivedAt)
}

// checkSender checks that the interaction comes from a person and is meant for this bot.
func (i *interaction) checkSender(self ownIdentity) error {
	if i.User.ID == "" || !areValidIDs(i.User.ID, i.User.TeamID) {
		return &envelopeRefusal{reason: reasonMalformed, detail: "an interaction without a person"}
	}
	if err := cmp.Or(self.checkApp(i.APIAppID), self.checkTeam(i.Team.ID, i.Enterprise.ID)); err != nil {
		return err
	}
	isListed := slices.Contains(i.AuthorizedUsers, i.User.ID) || slices.Contains(i.AuthorizedUsers, self.botUser)
	if len(i.AuthorizedUsers) > 0 && !isListed {
		return &envelopeRefusal{reason: reasonUnauthorized, detail: "an interaction by somebody whom Slack does not list as authorised"}
	}
	return nil
}

func (i *interaction) personID(self ownIdentity) ops.PersonID {
	return self.personID(i.User.ID, i.User.TeamID, i.Team.ID)
}

// maxButtonValueLength is Slack's limit, in characters.
const maxButtonValueLength = 2000

// decodeClick decodes a click on a button. Slack sends several actions only for inputs, so it refuses a click with more than one.
func (i *interaction) decodeClick(self ownIdentity, receivedAt time.Time) (bot.UserAction, error) {
	if len(i.Actions) == 0 {
		return refuse(reasonMalformed, "a click without an action")
	}
	if len(i.Actions) > 1 {
		return refuse(reasonMalformed, "a click with several actions")
	}
	action := i.Actions[0]
	if action.Type != "button" {
		return refuse(reasonIgnored, "action "+sanitizeSlackWord(string(action.Type)))
	}
	name, _, _ := strings.Cut(action.ActionID, ":")
	channel := cmp.Or(i.Channel.ID, i.Container.ChannelID)
	message := cmp.Or(i.Container.MessageTs, i.MessageTs, i.Container.ViewID)
	pressedAt := cmp.Or(action.ActionTs, i.ActionTs)
	thread := cmp.Or(i.Container.ThreadTs, i.Message.Thread)
	if thread == i.Container.MessageTs {
		// The message is the first one of a thread. People see it in the channel, so answers belong there, too.
		thread = ""
	}
	isValidName := len(name) <= maxIDLength && utf8.ValidString(name)
	if !areValidIDs(channel, message, pressedAt, thread) || !isValidName || len(action.Value) > maxButtonValueLength {
		return refuse(reasonMalformed, "a click with names that are none")
	}
	return bot.UserAction{Click: &bot.Click{
		IdempotencyKey: newIdempotencyKey("click", cmp.Or(channel, "home"), message, pressedAt, i.User.ID), ReceivedAt: receivedAt,
		Who: i.personID(self), Button: replaceNUL(name), Token: replaceNUL(action.Value),
		Location: chat.Location{
			Team: self.team, Channel: channel, IsDirectMessage: isDirectMessage(channel),
			Thread: thread, MessageTimestamp: i.Container.MessageTs, IsEphemeral: i.Container.IsEphemeral,
			ResponseURL: ops.Secret(i.ResponseURL), TriggerID: ops.Secret(i.TriggerID),
		},
	}}, nil
}

// decodeCommand decodes a slash command. Its location has no thread, because Slack does not run slash commands in threads.
func decodeCommand(payload json.RawMessage, self ownIdentity, receivedAt time.Time) (bot.UserAction, error) {
	var p slackgo.SlashCommand
	if err := decodePayload(payload, &p); err != nil {
		return bot.UserAction{}, err
	}
	if p.UserID == "" || p.Command == "" {
		return refuse(reasonMalformed, "a command without a name or a person")
	}
	if !areValidIDs(p.TriggerID, p.UserID, p.ChannelID) {
		return refuse(reasonMalformed, "a command with names that are none")
	}
	if err := cmp.Or(self.checkApp(p.APIAppID), self.checkTeam(p.TeamID, p.EnterpriseID)); err != nil {
		return bot.UserAction{}, err
	}
	return bot.UserAction{Invocation: &bot.Invocation{
		IdempotencyKey: newIdempotencyKey("command", p.TriggerID), ReceivedAt: receivedAt, Text: restoreEmoji(replaceNUL(p.Text)),
		Who: self.personID(p.UserID, p.TeamID),
		Location: chat.Location{
			Team: self.team, Channel: p.ChannelID, IsDirectMessage: isDirectMessage(p.ChannelID),
			ResponseURL: ops.Secret(p.ResponseURL), TriggerID: ops.Secret(p.TriggerID),
		},
	}}, nil
}

// isDirectMessage checks the first letter of the id. A slash command may come from direct messages between two people, which the bot cannot
// write to. The answer then goes to the person's direct messages with the bot.
func isDirectMessage(channel string) bool { return strings.HasPrefix(channel, "D") }

// formFieldID is the id of the one field in dbbot's forms.
const formFieldID = blockkit.FormFieldID

// maxInputBytes is Slack's limit of 3,000 characters, in bytes: a character has up to four.
const maxInputBytes = 4 * 3000

// submission has the fields of a form that dbbot reads. blockkit.FormView built the form.
type submission struct {
	ID    string `json:"id"`
	Hash  string `json:"hash"`
	Form  string `json:"callback_id"`
	State string `json:"private_metadata"`
	Input struct {
		Values map[string]map[string]struct {
			Value *string `json:"value"`
		} `json:"values"`
	} `json:"state"`
}

// decodeForm decodes a form. Its refusals have isForm set, so that the person sees an error: a form that closes looks accepted.
func (i *interaction) decodeForm(self ownIdentity, receivedAt time.Time) (bot.UserAction, error) {
	var f submission
	if json.Unmarshal(i.View, &f) != nil {
		return bot.UserAction{}, &envelopeRefusal{reason: reasonMalformed, detail: "a form that is none", isForm: true}
	}
	field, hasField := f.Input.Values[formFieldID][formFieldID]
	input := ""
	if hasField && field.Value != nil {
		input = *field.Value
	}
	if !f.isValid() || !areValidIDs(i.TriggerID) || len(input) > maxInputBytes {
		return bot.UserAction{}, &envelopeRefusal{reason: reasonMalformed, detail: "a form that is not one of ours", isForm: true}
	}
	// If a person corrects a form after an error and sends it again, its id and hash stay the same. The trigger differs; without a trigger,
	// the input does.
	sum := sha256.Sum256([]byte(input))
	attempt := cmp.Or(i.TriggerID, f.Hash+"."+hex.EncodeToString(sum[:8]))
	return bot.UserAction{Submission: &bot.FormSubmission{
		IdempotencyKey: newIdempotencyKey("form", f.ID, attempt, i.User.ID), ReceivedAt: receivedAt, Who: i.personID(self),
		Form: f.Form, Metadata: replaceNUL(f.State), Text: replaceNUL(input), HasNoField: !hasField,
	}}, nil
}

// isValid checks the ids, and that the form has either no field or exactly dbbot's field with a value.
func (s *submission) isValid() bool {
	field, hasField := s.Input.Values[formFieldID][formFieldID]
	isValidField := hasField && field.Value != nil || !hasField && len(s.Input.Values) == 0
	return isValidField && s.ID != "" && s.Form != "" && areValidIDs(s.ID, s.Hash, strings.ReplaceAll(s.Form, " ", "-"))
}
