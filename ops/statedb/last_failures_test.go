package statedb

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/approval"
)

func TestLastFailureEndsOnlyWithALaterRunOnItsDatabase(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	fail := func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Finish(r.Fence, approval.Failed, "It failed.", approval.Outcome{View: []byte(`{}`)}, now)
	}

	for i, step := range []struct {
		database string
		finish   approval.TransitionFunc
		want     int
	}{{"orders", fail, 1}, {"orders", fail, 1}, {"billing", finishRun, 1}, {"billing", fail, 2}, {"orders", finishRun, 1}} {
		onTarget := func(r *approval.Request) { r.Target.Database = step.database }
		mustUpdate(t, s, mustCreate(t, s, withoutApprovals, onTarget).ID, claimBy(1), startRun, step.finish)
		mustCreate(t, s, onTarget) // a pending request ends nothing

		found, err := s.ListLastFailures(t.Context(), []string{"orders", "billing"}, []string{"migrate down", "backup now"})
		if err != nil || len(found) != step.want {
			t.Errorf("step %d: got %d failures, %v; want %d", i, len(found), err, step.want)
		}
	}
}
