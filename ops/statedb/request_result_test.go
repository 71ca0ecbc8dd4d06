package statedb

import (
	"reflect"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestResultIsStoredWithItsVersionAndOtherVersionsAreIgnored(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	older := ops.RequestResult{FinishedSteps: 2, IsRetried: true, CanUndoRows: true}
	result := older
	result.Rows = &ops.RowBalance{Deleted: map[string]int64{"public.Order": 200}, MaybeDeleted: 3}
	finish := func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Finish(r.Fence, approval.Failed, "It failed.", approval.Outcome{Result: result}, now)
	}

	id := mustCreate(t, s, withoutApprovals).ID
	mustUpdate(t, s, id, claimBy(1), startRun, finish)
	if got := mustFind(t, s, id).Result; !reflect.DeepEqual(got, &result) {
		t.Errorf("result = %+v, want %+v", got, result)
	}

	for stored, want := range map[string]*ops.RequestResult{
		`{"version": 1, "finished_steps": 2, "is_retried": true, "can_undo_rows": true}`: &older,

		`{"version": 1, "later_field": 1}`:      {},
		`{"version": 2, "finished_steps": 2}`:   nil,
		`{"version": 2, "finished_steps": [1]}`: nil,
		"":                                      nil,
	} {
		_, err := s.pool.Exec(t.Context(), "UPDATE dbbot.requests SET result = nullif($1, '')::jsonb", stored)
		testkit.FailOnError(t, err)

		if got := mustFind(t, s, id).Result; !reflect.DeepEqual(got, want) {
			t.Errorf("result of %q = %+v, want %+v", stored, got, want)
		}
	}
}
