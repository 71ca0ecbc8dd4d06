package bot

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// orphanedTimeout is for one command.
const orphanedTimeout = 10 * time.Second

// NotifyOrphanedCommand handles a command whose process ended before it answered. If the command became a request, the card informs the
// requester. Otherwise, nothing happened, and NotifyOrphanedCommand tells the person so. The message goes through the outbox, so that the
// person gets it once, even if several instances find the command.
func (b *Bot) NotifyOrphanedCommand(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, orphanedTimeout)
	defer cancel()
	state, err := b.StateDB()
	if err != nil {
		return err
	}
	in, err := state.FindInvocation(ctx, key)
	if errors.Is(err, approval.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	requestID, err := findRequestOfInvocation(ctx, state, in)
	if err != nil {
		return err
	}
	if requestID != 0 {
		err = state.SettleInvocation(ctx, key, "request "+requestID.String())
	} else {
		err = state.SettleOrphanedInvocation(ctx, key, lostCommandMessage(in), audit.Entry{
			Team: in.Who.Team, User: in.Who.User, Event: audit.CommandDropped, Channel: in.Channel, IdempotencyKey: key,
			Detail: "the process that received the command has ended",
		})
	}
	if errors.Is(err, approval.ErrDuplicate) { // another instance was faster
		return nil
	}
	return err
}

// findRequestOfInvocation returns 0 if the command did not become a request.
func findRequestOfInvocation(ctx context.Context, state StateDB, in storage.Invocation) (approval.RequestID, error) {
	requests, err := state.ListRequests(ctx, approval.Filter{Requester: in.Who, Since: in.ReceivedAt.Add(-time.Minute), Limit: 200})
	for _, q := range requests {
		if q.IdempotencyKey == in.IdempotencyKey {
			return q.ID, nil
		}
	}
	return 0, err
}

// lostCommandMessage asks the person to type the command again.
func lostCommandMessage(in storage.Invocation) storage.Message {
	body := MessageBody{View: answer.View{
		Title: "A command was lost",
		Lead: answer.Text{
			{Text: "dbbot restarted before it could answer your command: "},
			{Kind: answer.Literal, Text: in.Text},
			{Text: ". Nothing was done. Type it again if you still need it."},
		},
	}}
	return storage.Message{Key: "lost " + in.IdempotencyKey, Kind: storage.DirectMessage, Recipient: in.Who.User, Body: body.Encode()}
}
