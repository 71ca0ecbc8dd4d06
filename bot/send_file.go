package bot

import (
	"context"
	"errors"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// sendFileToAsker puts a file into the person's direct messages with dbbot, wherever they have asked for it. Slack
// shows nothing before it has the whole file.
func (i *interaction) sendFileToAsker(ctx context.Context, file command.File) error {
	attachment := chat.Attachment{Name: file.Name, Title: file.Title, Stream: file.Content, StreamSize: file.Size}
	err := i.bot.Messenger.AttachFiles(ctx, chat.MessageLocation{Channel: i.who.User}, attachment)
	if err != nil {
		return explainUploadError(err, file.Alternative)
	}
	return nil
}

// explainUploadError shows Slack's reason and its fix. It asks for another attempt only if that can succeed.
// alternative says how to get the data without Slack.
func explainUploadError(err error, alternative string) error {
	if errors.Is(err, chat.ErrOutcomeUnknown) {
		return &ops.Error{
			Message: "Slack did not confirm the file.",
			Hint:    "If it does not appear, press the button again.", Cause: err,
		}
	}

	reason, isFromSlack := errors.AsType[*ops.Error](err)
	if !isFromSlack {
		reason = &ops.Error{}
	}

	fix := reason.Hint
	_, isTemporary := errors.AsType[*chat.RetryLaterError](err)
	if fix == "" && (isTemporary || !isFromSlack) {
		fix = "Press the button again."
	}
	return &ops.Error{
		Message: answer.JoinNonEmpty(" ", "Slack did not accept the file.", reason.Message),
		Hint:    answer.JoinNonEmpty(" ", fix, alternative), Cause: err,
	}
}
