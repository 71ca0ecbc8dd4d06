// Package requesttest checks what a change stores for its request.
package requesttest

import (
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// ExpectResult checks the result of a run, and that an older version of dbbot finds the same one in the view.
func ExpectResult(t testing.TB, outcome answer.View, want ops.RequestResult) {
	t.Helper()
	inView := requests.ReadResult(approval.Request{OutcomeView: commandtest.MarshalView(outcome)})
	if outcome.Result != want || inView != want {
		t.Errorf("result = %+v, and %+v in the view, want %+v", outcome.Result, inView, want)
	}
}
