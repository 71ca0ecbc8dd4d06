package check

import (
	"errors"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
)

func TestVerdictOfServiceUsersCheckReachesCaller(t *testing.T) {
	t.Parallel()
	for _, want := range []ops.Severity{ops.OK, ops.Unknown, ops.Warning} {
		if got, err := decodeVerdict(encodeVerdict(want)); got != want || err != nil {
			t.Errorf("got %s, %v, want %s and no error", got, err, want)
		}
	}

	for _, failure := range []error{terminal.ExitFailure, terminal.ExitUnknown, errors.New("no such program")} {
		if got, err := decodeVerdict(failure); got != ops.Critical || !errors.Is(err, failure) {
			t.Errorf("%v: got %s, %v, want critical and the same error", failure, got, err)
		}
	}
}
