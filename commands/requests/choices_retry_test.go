package requests

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestCancelledRequestHasRetryOnlyIfDbbotCancelledIt(t *testing.T) {
	for _, cancellation := range []*approval.Cancellation{nil, {By: ops.PersonID{User: "U0ANA"}}} {
		r := approval.Request{State: approval.Cancelled, Cancellation: cancellation, EncodedCall: "migrate up orders"}
		hasButton := slices.ContainsFunc(EndedRequestButtons(r), func(b answer.Button) bool { return b.Name == answer.Retry })
		hasCall := FindButtonCall(r, answer.Retry).String() == ops.ParseCommandCall(r.EncodedCall).String()
		if want := cancellation == nil; hasButton != want || hasCall != want {
			t.Errorf("cancellation %+v: button = %t, call = %t, want both %t", cancellation, hasButton, hasCall, want)
		}
	}
}
