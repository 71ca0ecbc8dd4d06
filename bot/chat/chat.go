// Package chat has the messages and forms that dbbot shows, their locations, and the interfaces that deliver them.
// Package bot decides what to show, blockkit converts it, and slack sends it. Read chat.go first.
package chat

import (
	"io"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

type Post struct {
	View        answer.View
	ButtonToken string `json:"Token"` // random; empty if the view has no buttons
	SharedBy    string `json:"By"`    // id of the person who shared or refreshed it; empty otherwise

	// FullView has the details if View is a short answer. dbbot sends it as text if Slack refuses the blocks, because
	// there is no button for the details then.
	FullView *answer.View `json:"Whole,omitempty"`
}

// Form is a modal with one input field, or with only a text to read before it is sent. It has no field if FieldLabel is
// empty.
type Form struct {
	Name           string       // comes back in FormSubmission
	Metadata       string       // comes back in FormSubmission; users cannot change it. At most 2,000 characters
	Title          string       // at most 24 characters
	SubmitLabel    string       // label of the button that sends the form
	Lead           string       // first sentence, plain text
	ViewToRead     *answer.View // shown completely above the field
	FieldLabel     string
	FieldHint      string
	IsMultiline    bool
	MaxInputLength int
}

type Attachment struct {
	Name    string // with its extension, which names the type
	Title   string
	Content []byte

	// Stream replaces Content for a large file. It has StreamSize bytes, and is read once.
	Stream     io.Reader
	StreamSize int
}

// Location says where somebody typed a command or pressed a button. dbbot answers there.
type Location struct {
	Team             string
	Channel          string
	Thread           string     // timestamp of the thread's first message; empty outside threads
	MessageTimestamp string     // timestamp of the message whose button was pressed; empty for typed commands
	IsEphemeral      bool       // only one person sees the message whose button was pressed
	IsDirectMessage  bool       // a direct message with the bot
	ResponseURL      ops.Secret // Slack's response URL: five uses in thirty minutes; empty for mentions
	TriggerID        ops.Secret // opens a modal within three seconds; empty for mentions
}

// Destination says where to post a message: in a channel, in a thread, or to a person.
type Destination struct {
	Channel   string // or the id of a person, for their direct messages with the bot
	Thread    string
	Broadcast bool // Slack shows the reply in the channel, too
}

type MessageLocation struct {
	Channel   string
	Timestamp string `json:"Stamp"`
	Link      string // permalink for people; empty if Slack gave none

	// HasLostThread marks a new reply that Slack has put into the channel, because its parent was deleted.
	HasLostThread bool `json:"-"`
}
