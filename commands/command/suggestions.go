package command

import (
	"errors"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

const MaxSuggestionButtons = 5 // one row on a wide screen, and still readable on a phone

// CallSuggestions are buttons whose names are the commands as people type them.
func CallSuggestions(calls ...ops.CommandCall) []ops.Suggestion {
	return ops.Map(calls, func(call ops.CommandCall) ops.Suggestion {
		return ops.Suggestion{Name: answer.Capitalize(FormatCall(call)), Call: call}
	})
}

// WithSuggestions adds suggestions to an *ops.Error. It returns other errors as they are.
func WithSuggestions(err error, suggestions []ops.Suggestion) error {
	opsErr, ok := errors.AsType[*ops.Error](err)
	if !ok || len(suggestions) == 0 {
		return err
	}
	extended := *opsErr
	extended.Suggestions = slices.Concat(opsErr.Suggestions, suggestions)
	return &extended
}

// NewSuggestionButton asks for a confirmation if the suggestion has a warning.
func NewSuggestionButton(next ops.Suggestion) answer.Button {
	button := answer.Button{Name: next.Name, Call: next.Call}
	if next.Warning != "" {
		button.Style = answer.Danger
		button.Confirm = NewRequestConfirm(next.Name+"?", next.Warning)
	}
	return button
}
