package ops

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"strings"
)

// Error is an error that people may see. People see every other error as one fixed sentence and a reference (see ExplainError).
type Error struct {
	Message     string       // one sentence, no secret, no mark-up
	Hint        string       // what to do now; may be empty
	SQL         string       `json:",omitempty"` // a file to copy, which the hint announces; may be empty
	Cause       error        // for the log only
	Suggestions []Suggestion `json:"Next"` // commands that help instead; messages show them as buttons

	ListsChoices bool `json:"-"` // each line of the hint is one choice, which Slack shows as a paragraph

	typedMessage, typedHint Text // see NewError
}

// NewError returns an error whose message or hint has SQL or a time. Message and Hint get the plain texts.
func NewError(message, hint Text, cause error) *Error {
	return &Error{Message: message.Verbatim(), Hint: hint.Verbatim(), Cause: cause, typedMessage: message, typedHint: hint}
}

// MessageText returns the message with the types that NewError got.
func (e *Error) MessageText() Text { return chooseTypedText(e.typedMessage, e.Message) }

// HintText returns the hint with the types that NewError got.
func (e *Error) HintText() Text { return chooseTypedText(e.typedHint, e.Hint) }

// chooseTypedText returns the plain text as words if there is no typed text, or if a caller has replaced it.
func chooseTypedText(typed Text, plain string) Text {
	if typed.Verbatim() != plain {
		return Words(plain)
	}
	return typed
}

// These errors mark a cause, for errors.Is.
var (
	ErrUnavailable    = errors.New("it did not answer")                  // now; a retry may succeed
	ErrOutcomeUnclear = errors.New("whether it happened is not certain") // a person must check what happened
	ErrSecretTyped    = errors.New("a secret was typed")                 // the message says so
)

// Suggestion is a command that helps instead, with a short name for its button.
type Suggestion struct {
	Name    string
	Call    CommandCall
	Warning string // if set, people must confirm it after the press
}

// Error returns only the message, so that %v cannot reveal the cause.
func (e *Error) Error() string { return e.Message }

// Unwrap gives errors.Is and errors.As access to the hidden cause.
func (e *Error) Unwrap() error { return e.Cause }

func (e *Error) MessageWithHint() string { return strings.TrimSpace(e.Message + " " + e.Hint) }

// ErrorTexts has the text for the code of each known error: an SQLSTATE, an HTTP status, the code of a service, or one of
// ConnectionFailureCode. The text for the zero value is for all other errors.
type ErrorTexts[Code comparable] map[Code]struct{ Message, Hint string }

// Explain returns the text for a code as an error, or nil if there is none. placeholders are parts of the text, each followed by its
// replacement.
func (e ErrorTexts[Code]) Explain(code Code, cause error, placeholders ...string) *Error {
	text, isKnown := e[code]
	if !isKnown {
		var others Code
		text, isKnown = e[others]
	}
	if !isKnown {
		return nil
	}
	replacer := strings.NewReplacer(placeholders...)
	return &Error{Message: replacer.Replace(text.Message), Hint: replacer.Replace(text.Hint), Cause: cause}
}

// ErrorMessage returns the message of an *Error, and fallback for any other error.
func ErrorMessage(err error, fallback string) string {
	if visible, ok := errors.AsType[*Error](err); ok {
		return visible.Message
	}
	return fallback
}

func ErrorMessageWithHint(err error, fallback string) string {
	if visible, ok := errors.AsType[*Error](err); ok {
		return visible.MessageWithHint()
	}
	return fallback
}

type Explanation struct {
	Message     string
	Hint        string
	Suggestions []Suggestion // see Error
	Reference   string       // also in the log; only set if the error is not an *Error
}

// ExplainError describes any error to a person. An *Error has its own words. For any other error, Explain returns one fixed sentence and the
// reference under which the log has the cause.
func ExplainError(err error, reference string) Explanation {
	if visible, ok := errors.AsType[*Error](err); ok {
		return Explanation{Message: visible.Message, Hint: visible.Hint, Suggestions: visible.Suggestions}
	}
	return Explanation{
		Message:   "Something went wrong here, not with what you typed.",
		Hint:      "dbbot's operator finds the cause in its log under " + reference + ".",
		Reference: reference,
	}
}

// NewReference returns a short random id for one request. The log and the message to the person both contain it.
func NewReference() string {
	var b [4]byte
	rand.Read(b[:]) // never fails (crypto/rand, Go 1.24)
	return hex.EncodeToString(b[:])
}
