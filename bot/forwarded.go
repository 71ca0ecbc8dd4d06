package bot

import (
	"context"
	"errors"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

// ForwardedMessage is a message that comes with the words of a person. Somebody else may have written it.
type ForwardedMessage struct{ Text string }

const pasteErrorHint = "If it has one, paste the error's text."

var (
	errNoForwardedError = &ops.Error{
		Message: "dbbot found no database error in the forwarded message.",
		Hint:    pasteErrorHint,
	}
	errNoErrorInAlert = &ops.Error{
		Message:     "dbbot found no database error in the first message of this thread.",
		Hint:        pasteErrorHint,
		Suggestions: []ops.Suggestion{{Name: "Show status", Call: command.StatusInfo.Call()}},
		Cause:       parse.ErrNoErrorInMessage,
	}
)

// parseMessage reads a forwarded error like a pasted one. No other command ever comes from a forwarded message.
func parseMessage(commands Commands, typed string, forwarded *ForwardedMessage) (command.BoundCall, error) {
	call, err := commands.ParseLine(typed)
	if forwarded == nil || call.Change != nil || parse.HasStatement(call.Call) {
		return call, err
	}
	if err != nil && !parse.RefersToMessage(typed, call, err) {
		return call, err
	}

	pasted, pastedErr := commands.BindErrorOfMessage(typed, forwarded.Text)
	if !errors.Is(pastedErr, parse.ErrNoErrorInMessage) {
		return pasted, pastedErr
	}
	return addReasonOrRefuse(call, err, errNoForwardedError)
}

// parseWithAlert is parseInvocation, but it reads another app's alert like a pasted error if a reply asks about it.
func (i *interaction) parseWithAlert(in *Invocation) (command.BoundCall, error) {
	call, err := i.bot.parseInvocation(in)
	isReply := in.Location.Thread != "" && in.Call.IsZero() && in.Forwarded == nil
	if !isReply || !parse.RefersToMessage(in.Text, call, err) {
		return call, err
	}
	if _, admission := i.bot.people.identifyAsker(i.ctx, i.who); !admission.Allowed {
		return call, err
	}

	ctx, cancel := context.WithTimeout(i.ctx, lookupTimeout)
	defer cancel()
	alert, isAlert, readErr := i.bot.Directory.FetchAlert(ctx, in.Location)
	if readErr != nil {
		i.log.Warn("the first message of a thread could not be read", "error", ops.Redact(readErr.Error()))
		cause := ops.ExplainError(readErr, i.reference)
		return addReasonOrRefuse(call, err, &ops.Error{
			Message: "dbbot could not read the first message of this thread. " + cause.Message,
			Hint:    answer.JoinNonEmpty(" ", "You can paste the error's text instead.", cause.Hint),
			Cause:   readErr,
		})
	}
	if !isAlert {
		return call, err
	}

	pasted, pastedErr := i.bot.listCommandsIn(in.Location.Channel).BindErrorOfMessage(in.Text, alert)
	if !errors.Is(pastedErr, parse.ErrNoErrorInMessage) {
		return pasted, pastedErr
	}
	return addReasonOrRefuse(call, err, errNoErrorInAlert)
}

// addReasonOrRefuse says why dbbot explains no error. If the typed words are a question, that is still answered.
func addReasonOrRefuse(typed command.BoundCall, parseErr, reason error) (command.BoundCall, error) {
	needsError := typed.Path == command.HelpInfo.Path || typed.Path == command.ExplainInfo.Path
	switch {
	case parseErr != nil, needsError:
		return command.BoundCall{}, reason
	case typed.Path == command.CauseInfo.Path:
		return typed, nil
	}
	return typed.WithAnswerNote(answer.PlainText(ops.ErrorMessageWithHint(reason, ""))), nil
}
