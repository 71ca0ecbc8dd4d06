package storage

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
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

func TestRejectionIsListedUntilItIsRequestedAgain(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	expectCount := func(want int) {
		t.Helper()
		found, err := s.ListLastFailures(t.Context(), []string{"orders"}, []string{"migrate down"})
		if err != nil || len(found) != want {
			t.Errorf("got %d requests, %v, want %d", len(found), err, want)
		}
	}

	mustUpdate(t, s, mustCreate(t, s).ID, func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Reject(mia, "no", now)
	})
	expectCount(1)

	again := mustCreate(t, s)
	expectCount(0)

	mustUpdate(t, s, again.ID, func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Withdraw(approval.Voter{ID: r.Requester}, now)
	})
	expectCount(1)
}
