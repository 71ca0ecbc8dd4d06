package requests_test

import (
	"reflect"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestPlanFactsAreStoredWithThePlan(t *testing.T) {
	t.Parallel()
	want := approval.PlanFacts{Severity: ops.Critical, ValueQueries: []ops.CommandCall{{Path: "query"}}}
	r := approval.Request{PlanView: MarshalView(answer.View{Severity: want.Severity, ValueQueries: want.ValueQueries})}

	if got := r.ReadPlanFacts(); !reflect.DeepEqual(got, want) {
		t.Errorf("facts = %+v, want %+v", got, want)
	}
}
