package chat

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Responder answers one person; Messenger posts for everybody. bot/slack implements both and documents each method. The
// context limits every call. If a call returns an error, nobody has seen the message.
type Responder interface {
	ReplyPrivately(ctx context.Context, who ops.PersonID, to Location, post Post) error
	ReplaceMessage(ctx context.Context, who ops.PersonID, at Location, post Post) error
	ShareInChannel(ctx context.Context, to Location, post Post) error
	ShowHomeTab(ctx context.Context, who ops.PersonID, post Post) error
}

// Directory reads people, user groups and channels from Slack at every call; package bot decides what may be cached.
type Directory interface {
	FetchPerson(ctx context.Context, id ops.PersonID) (ops.Person, error)
	FetchRoster(ctx context.Context, usergroup string) (users []string, err error)
	IsExternallyShared(ctx context.Context, channel string) (bool, error)
	ListChannelMembers(ctx context.Context, channel string) (users []string, err error)
	// FetchAlert returns the text of a thread's first message, if another app has posted it.
	FetchAlert(ctx context.Context, thread Location) (text string, isAlert bool, err error)
}

// Messenger posts and updates messages for everybody. An error tells the caller what to do: ErrDestinationGone,
// ErrOutcomeUnknown or a *RetryLaterError. Any other error means that Slack refused and posted nothing.
type Messenger interface {
	PostMessage(ctx context.Context, to Destination, key string, post Post) (MessageLocation, error)
	UpdateMessage(ctx context.Context, at MessageLocation, post Post) error
	LocateMessage(
		ctx context.Context,
		to Destination,
		key string,
		since time.Time,
	) (location MessageLocation, found bool, err error)
	AttachFiles(ctx context.Context, to MessageLocation, files ...Attachment) error
	OpenForm(ctx context.Context, trigger ops.Secret, form Form) error
}

// Errors that a Messenger returns besides Slack's refusals.
var (
	// deleted, archived, or the bot is no member: post elsewhere
	ErrDestinationGone = errors.New("the message or its channel no longer exists")
	// look for the message before posting it again
	ErrOutcomeUnknown = errors.New("the call was not confirmed by Slack")
)

type RetryLaterError struct {
	Delay           time.Duration
	OnlyThisMessage bool // a permission is missing that other messages may not need: they need not wait
}

func (r *RetryLaterError) Error() string { return fmt.Sprintf("Slack asks to wait %s", r.Delay) }
