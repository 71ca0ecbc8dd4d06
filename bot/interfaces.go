package bot

import (
	"context"
	"encoding/json"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/alarm"
)

// Invocation is a command that somebody typed (/db … or @dbbot … in a thread), or that a pressed button calls.
type Invocation struct {
	IdempotencyKey string // the same for every delivery of the same event, so that dbbot handles it once
	Who            ops.PersonID
	Text           string          // the words after the command, as they arrived
	Call           ops.CommandCall // the call of a button; then Text is empty
	Location       chat.Location
	ReceivedAt     time.Time    // when the envelope arrived
	TypedAt        time.Time    // when the person sent the message; zero if Slack does not say that
	ShowAll        bool         // show the complete answer, not only its first screen
	IsEdit         bool         // an edited message; dbbot ignores it if it has handled the message before
	parsed         *parseResult // nil until parseInvocation has run

	// Forwarded is nil unless the person has forwarded a message. Its text is empty if Slack has sent none.
	Forwarded *ForwardedMessage
}

type parseResult struct {
	command.BoundCall
	err error
}

type Click struct {
	IdempotencyKey string
	Who            ops.PersonID
	Button         string // the button's name, as the view declared it
	Token          string // the button's value
	Location       chat.Location
	ReceivedAt     time.Time
}

type HomeVisit struct {
	IdempotencyKey string
	Who            ops.PersonID
	ReceivedAt     time.Time
}

// Coordinator shares data among all instances. Its data may be lost, so nothing that must be correct depends on it. See ops/state/coordination.
type Coordinator interface {
	TryClaimKey(ctx context.Context, key string) bool
	TakeCommandAllowance(ctx context.Context, who ops.PersonID) (wait time.Duration)
	StoreValue(ctx context.Context, token string, value []byte)
	LoadValue(ctx context.Context, token string) (value []byte, found bool)
}

// StateDB stores in PostgreSQL what must be correct. ops/state/storage implements it and documents each method. If a method returns an error, it
// has changed nothing and will not change anything later.
type StateDB interface {
	approval.Store
	FindAuditedRequest(ctx context.Context, id approval.RequestID) (approval.Request, error)
	Inbox
	Outbox
	HomeStore
	OfferStore
	task.Store
	HandleAlarmButton(ctx context.Context, press approval.ButtonPress, update func(alarm.State, time.Time) (storage.AlarmUpdate, error)) error
	RecordAuditEntry(ctx context.Context, entry audit.Entry) error
}

// Inbox stores a typed Change before Slack gets its ack, until the Change has become a request or was refused. So a crash in between does
// not lose it silently.
type Inbox interface {
	AddInvocation(ctx context.Context, in storage.Invocation) error
	SettleInvocation(ctx context.Context, key, outcome string) error
	SettleOrphanedInvocation(ctx context.Context, key string, notice storage.Message, entry audit.Entry) error
	FindInvocation(ctx context.Context, key string) (storage.Invocation, error)
}

// UserAction is one action of a user. Exactly one field is set.
type UserAction struct {
	Invocation *Invocation
	Click      *Click
	Submission *FormSubmission
	HomeVisit  *HomeVisit
}

type FormSubmission struct {
	IdempotencyKey string
	Who            ops.PersonID
	Form           string // Form.Name
	Metadata       string // Form.Metadata
	Text           string // what the user wrote
	HasNoField     bool   // the form had no input field, so Slack cannot show an error below one
	ReceivedAt     time.Time
}

type Acceptance struct {
	// Refusal tells the user why the action was not accepted; nothing happens later. Slack shows it in the ack of a command or form; for
	// other actions, dbbot sends a message.
	Refusal string
	// AfterAck does the rest of the work after the ack; nil if nothing is left.
	AfterAck func(context.Context)
}

// MessageBody is the content of a message in the outbox. The transaction that causes the message stores it. dbbot looks up the mentioned
// people and the link to the card only when it sends the message.
type MessageBody struct {
	View            answer.View
	MentionedGroups []string  `json:"Call,omitempty"` // groups of the policy whose members the message mentions, so that Slack notifies them
	File            *TextFile `json:",omitempty"`
	// IntendedChannel is the channel to which the message belongs, if it may be posted in another one rather than nowhere.
	IntendedChannel string `json:"Home,omitempty"`
	// PublicView replaces View in other channels than IntendedChannel; nil if everybody may read View.
	PublicView *answer.View `json:",omitempty"`
	// ButtonToken is the token of the view's buttons; empty if it has none.
	ButtonToken string `json:"Token,omitempty"`
	// Offer is set as long as the message can become the card of a request.
	Offer *Offer `json:",omitempty"`
}

// TextFile is a text that is too long for a message. dbbot attaches it in the message's thread.
type TextFile struct {
	Name  string
	Title string
	Text  string
}

// Encode returns the JSON that the outbox stores.
func (m MessageBody) Encode() []byte {
	body, _ := json.Marshal(m) // fails only for a year above 9999; then the message has no content
	return body
}
