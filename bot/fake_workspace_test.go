package bot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
)

// fakeWorkspace is a Slack workspace in memory in which every call can fail.
type fakeWorkspace struct {
	*fakeMessenger
	messages []*postedMessage
	files    []string
	calls    int
	errorFor func(call, channel string) error // nil if every call succeeds. See errDoneUnconfirmed
}

// postedMessage is a message in the fakeWorkspace.
type postedMessage struct {
	chat.Destination
	key, timestamp, text string
	buttons              []string
	token                string
	edits                []time.Time
	postedAt             time.Time
	deleted              bool
}

// errDoneUnconfirmed is ErrOutcomeUnknown after Slack has done what it was asked.
var errDoneUnconfirmed = fmt.Errorf("done, but not confirmed: %w", chat.ErrOutcomeUnknown)

func (f *fakeWorkspace) recordCall(call, channel string) error {
	f.calls++
	if f.errorFor == nil {
		return nil
	}
	return f.errorFor(call, channel)
}

func (p *postedMessage) setContent(post chat.Post) {
	p.text, p.token, p.buttons = post.View.FormatText(), post.ButtonToken, nil
	for _, b := range post.View.Buttons {
		p.buttons = append(p.buttons, b.Name)
	}
}

func (f *fakeWorkspace) PostMessage(
	_ context.Context, to chat.Destination, key string, post chat.Post,
) (chat.MessageLocation, error) {
	err := f.recordCall("post", to.Channel)
	if err != nil && !errors.Is(err, errDoneUnconfirmed) {
		return chat.MessageLocation{}, err
	}
	n := &postedMessage{Destination: to, key: key, timestamp: fmt.Sprintf("%d.0", len(f.messages)+1), postedAt: time.Now().Add(-slackClockLag)}
	n.setContent(post)
	f.messages = append(f.messages, n)
	return f.locationOf(n), err
}

func (f *fakeWorkspace) locationOf(n *postedMessage) chat.MessageLocation {
	return chat.MessageLocation{
		Channel:   n.Channel,
		Timestamp: n.timestamp,
		Link:      "https://demo.example/" + n.Channel + "/" + n.timestamp,
	}
}

func (f *fakeWorkspace) UpdateMessage(_ context.Context, at chat.MessageLocation, post chat.Post) error {
	err := f.recordCall("edit", at.Channel)
	if errors.Is(err, chat.ErrDestinationGone) {
		f.deleteMessage(at)
	}
	if err != nil && !errors.Is(err, errDoneUnconfirmed) {
		return err
	}
	for _, n := range f.messages {
		if n.Channel == at.Channel && n.timestamp == at.Timestamp && !n.deleted {
			n.setContent(post)
			n.edits = append(n.edits, time.Now())
			return err
		}
	}
	return chat.ErrDestinationGone
}

// slackClockLag is how much Slack's clock is behind in these tests.
const slackClockLag = 30 * time.Second

func (f *fakeWorkspace) LocateMessage(
	_ context.Context, to chat.Destination, key string, since time.Time,
) (chat.MessageLocation, bool, error) {
	if err := f.recordCall("find", to.Channel); err != nil {
		return chat.MessageLocation{}, false, err
	}
	for _, n := range slices.Backward(f.messages) { // newest first, as Slack returns a channel
		if n.Channel == to.Channel && n.key == key && !n.deleted && !n.postedAt.Before(since) {
			return f.locationOf(n), true, nil
		}
	}
	return chat.MessageLocation{}, false, nil
}

// deleteMessage deletes a message, as a user can do in Slack.
func (f *fakeWorkspace) deleteMessage(at chat.MessageLocation) {
	for _, n := range f.messages {
		n.deleted = n.deleted || n.Channel == at.Channel && n.timestamp == at.Timestamp
	}
}

func (f *fakeWorkspace) AttachFiles(_ context.Context, to chat.MessageLocation, files ...chat.Attachment) error {
	err := f.recordCall("attach", to.Channel)
	for _, attachment := range files {
		if err == nil {
			f.files = append(f.files, fmt.Sprintf("%s %s (%s), %d bytes", to.Timestamp, attachment.Name, attachment.Title, len(attachment.Content)))
		}
	}
	return err
}

// findByKey returns the messages with a key, oldest first.
func (f *fakeWorkspace) findByKey(key string) (all []*postedMessage) {
	for _, n := range f.messages {
		if n.key == key && !n.deleted {
			all = append(all, n)
		}
	}
	return all
}

// allTextOfChannel returns the messages of a channel with all their lines, including the small print.
func (f *fakeWorkspace) allTextOfChannel(channel string) (text string) {
	for _, n := range f.messages {
		if n.Channel == channel && !n.deleted {
			text += n.text + "\n"
		}
	}
	return text
}

// formatChannel returns the content of a channel: the first two lines of each message, and its buttons.
func (f *fakeWorkspace) formatChannel(channel string) string {
	var all []string
	for _, n := range f.messages {
		if n.Channel != channel || n.deleted {
			continue
		}
		lines := strings.SplitN(strings.ReplaceAll(n.text, "\n\n", "\n"), "\n", 3)
		line := strings.Join(lines[:min(len(lines), 2)], " / ")
		if n.Thread != "" {
			line = "in thread " + n.Thread + ": " + line
		}
		if len(n.buttons) > 0 {
			line += " [" + strings.Join(n.buttons, "] [") + "]"
		}
		all = append(all, line)
	}
	return strings.Join(all, "\n")
}
