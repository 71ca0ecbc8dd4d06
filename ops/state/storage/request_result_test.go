package storage

import (
	"reflect"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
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

func TestUpgradeFindsResultsInTheViewsOfOlderRequests(t *testing.T) {
	t.Parallel()
	const (
		finished = `{"Section": {"ID": "migration", "Verdict": "good"}}`
		failed   = `{"Section": {"ID": "failed_migration", "Verdict": "bad"}}, {"Code": {"Text": "SELECT 1/0"}}`
		retry    = `{"Section": {"ID": "next_attempt"}}`
		undoRows = `{"Section": {"ID": "kept", "Buttons": [{"Name": "Undo", "Call": {"command": "undo"}}]}}`
		undoSQL  = `{"Section": {"ID": "undo", "Buttons": [{"Name": "Undo", "Call": {"command": "run"}}]}}`
	)
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)

	results := map[approval.RequestID]*ops.RequestResult{}
	for parts, want := range map[string]*ops.RequestResult{
		finished + "," + finished + "," + failed: {FinishedSteps: 2},

		failed:     {},
		retry:      {IsRetried: true},
		undoRows:   {CanUndoRows: true},
		undoSQL:    {},
		"":         {},
		"no JSON":  nil,
		`"\u0000"`: nil,
	} {
		id := mustCreate(t, s, withoutApprovals).ID
		const storeSQL = "UPDATE dbbot.requests SET outcome = $2 WHERE id = $1"
		_, err := s.pool.Exec(t.Context(), storeSQL, id, []byte(`{"Parts": [`+parts+`]}`))
		testkit.FailOnError(t, err)
		results[id] = want
	}

	clustertest.Exec(t, databaseURL, "UPDATE dbbot.schema_migrations SET version = 11")
	upgraded := openStore(t, databaseURL)
	for id, want := range results {
		if r := mustFind(t, upgraded, id); !reflect.DeepEqual(r.Result, want) {
			t.Errorf("result of %s = %+v, want %+v", r.OutcomeView, r.Result, want)
		}
	}
}

func TestEndedRequestWithAFormerPathIsFoundByTodays(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	mustUpdate(t, s, mustCreate(t, s, withoutApprovals).ID, claimBy(1), startRun, finishRun)
	clustertest.Exec(t, databaseURL, `UPDATE dbbot.requests SET command = 'rewind look'`)

	found, err := s.ListRequests(t.Context(), approval.Filter{Command: "restore copy"})
	if err != nil || len(found) != 1 || found[0].Command != "restore copy" {
		t.Errorf("got %+v, %v, want one request for restore copy", found, err)
	}
}
