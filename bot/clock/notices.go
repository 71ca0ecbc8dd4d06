package clock

import (
	"context"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// postOrUpdateNotice posts a message in the channel of a database, or updates the message with the same key.
func (s *Scheduler) postOrUpdateNotice(
	ctx context.Context, state StateDB, target ops.Target, key string, view answer.View, event string,
) error {
	notice := storage.Message{Key: key, Kind: storage.NoticeMessage}
	return s.postOrUpdateMessage(ctx, state, target, notice, bot.MessageBody{View: view}, event)
}

// postOrUpdateMessage adds the recipient and the body to m.
func (s *Scheduler) postOrUpdateMessage(
	ctx context.Context, state StateDB, target ops.Target, m storage.Message, body bot.MessageBody, event string,
) error {
	bot.AddCallTokens(body.View.Buttons)
	m.Recipient = s.ChannelOf(target.Database)
	m.Body = body.Encode()
	return state.AddMessage(ctx, m, audit.Entry{Event: event, Database: target.Database, IdempotencyKey: m.Key})
}
