package requests_test

import (
	"reflect"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

func TestViewIsReadOnlyIfRequestHasNoResult(t *testing.T) {
	t.Parallel()
	const (
		finished = `{"Section": {"ID": "migration", "Verdict": "good"}}`
		failed   = `{"Section": {"ID": "failed_migration", "Verdict": "bad"}}, {"Code": {"Text": "SELECT 1/0"}}`
		retry    = `{"Section": {"ID": "next_attempt"}}`
		undoRows = `{"Section": {"ID": "kept", "Buttons": [{"Name": "Undo", "Call": {"command": "undo"}}]}}`
		undoSQL  = `{"Section": {"ID": "undo", "Buttons": [{"Name": "Undo", "Call": {"command": "run"}}]}}`
	)

	for parts, want := range map[string]ops.RequestResult{
		finished + "," + finished + "," + failed: {FinishedSteps: 2},

		failed:    {},
		retry:     {IsRetried: true},
		undoRows:  {CanUndoRows: true},
		undoSQL:   {},
		"no JSON": {},
	} {
		r := approval.Request{OutcomeView: []byte(`{"Parts": [` + parts + `]}`)}
		if got := requests.ReadResult(r); got != want {
			t.Errorf("result of the older view %s = %+v, want %+v", parts, got, want)
		}

		r.Result = &ops.RequestResult{FinishedSteps: 7}
		if got := requests.ReadResult(r); got != *r.Result {
			t.Errorf("result beside the view %s = %+v, want the stored one", parts, got)
		}
	}
}

func TestPlanFactsAreStoredWithThePlan(t *testing.T) {
	t.Parallel()
	want := approval.PlanFacts{Severity: ops.Critical, ValueQueries: []ops.CommandCall{{Path: "query"}}}
	r := approval.Request{PlanView: MarshalView(answer.View{Severity: want.Severity, ValueQueries: want.ValueQueries})}

	if got := r.ReadPlanFacts(); !reflect.DeepEqual(got, want) {
		t.Errorf("facts = %+v, want %+v", got, want)
	}
}
