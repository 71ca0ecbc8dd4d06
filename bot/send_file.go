package bot

import (
	"context"
	"errors"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// sendFileToAsker puts a file into the person's direct messages with dbbot, wherever they have asked for it. Slack
// shows nothing before it has the whole file.
func (i *interaction) sendFileToAsker(ctx context.Context, file command.File) error {
	attachment := chat.Attachment{Name: file.Name, Title: file.Title, Stream: file.Content, StreamSize: file.Size}
	err := i.bot.Messenger.AttachFiles(ctx, chat.MessageLocation{Channel: i.who.User}, attachment)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, chat.ErrOutcomeUnknown):
		return &ops.Error{
			Message: "Slack did not confirm the file.",
			Hint:    "If it is not in your direct messages with dbbot, press the button again.", Cause: err,
		}
	}
	return &ops.Error{
		Message: "Slack did not accept the file.",
		Hint:    "Press the button again. In a terminal, you can run dbbot ask --csv with the same query.", Cause: err,
	}
}
