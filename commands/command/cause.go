package command

import (
	"context"
	"errors"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// ExplainCause returns the fault of an optional reading. source begins the sentence for an error that has no words
// for people: "The backup store".
func ExplainCause(err error, source string) *ops.Error {
	fallback := source + " did not answer."
	if errors.Is(err, context.DeadlineExceeded) {
		fallback = source + " did not answer in time."
	}
	return answer.ToOpsError(err, fallback)
}

// DescribeCause returns the message and the hint of ExplainCause.
func DescribeCause(err error, source string) answer.Text {
	cause := ExplainCause(err, source)
	return answer.JoinTexts(" ", cause.MessageText(), cause.HintText())
}
