package commands_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// parseFakeChange returns the Change of migrate up, as the bot gets it.
func parseFakeChange(t *testing.T, line string) *command.BoundChange {
	t.Helper()
	call, err := commands.NewSmallSet(ShopTargets...).ParseLine(line)
	if err != nil || call.Change == nil || call.Answer != nil {
		t.Fatalf("%q: got %+v, %v, want a change", line, call, err)
	}
	return call.Change
}

func TestBoundChangePassesPlanAsJSONToRunAndInspection(t *testing.T) {
	change := parseFakeChange(t, "migrate up orders 3 from=here -- it is time")
	planned, err := change.Plan(context.Background())
	if err != nil || string(planned.Plan) != `{"Database":"orders","From":"here","Count":3}` || planned.View.Title != "Forward" || planned.DatabaseIdentity.System != "7" {
		t.Fatalf("got %+v, %v, want a plan of 3 steps from here", planned, err)
	}
	var phase string
	view, err := change.Run(context.Background(), approval.Request{}, planned.Plan, func(p string, done, total int64) {
		if done == 3 && total == 10 {
			phase = p
		}
	})
	if err != nil || view.Title != "3 steps from here" || phase != "walking" {
		t.Errorf("run: got %q in phase %q, %v, want 3 steps in phase walking", view.Title, phase, err)
	}
	outcome, view, err := change.InspectOrphaned(context.Background(), approval.Request{}, planned.Plan)
	if err != nil || outcome != command.ChangeDone || view.Title != "came to 3" {
		t.Errorf("inspection: got %s, %q, %v, want done at 3", outcome, view.Title, err)
	}
}

func TestFailedPlanningReturnsErrorAndNoPlan(t *testing.T) {
	planned, err := parseFakeChange(t, "migrate up orders").Plan(context.Background())
	if err == nil || err.Error() != "Nothing to do." || planned.Plan != nil {
		t.Errorf("got %s, %v, want no plan and the error of Plan", planned.Plan, err)
	}
}

// A plan of another version may mean something else, so dbbot neither runs it nor looks for its outcome.
func TestChangePlanOfOtherVersionIsNeitherRunNorInspected(t *testing.T) {
	change := parseFakeChange(t, "migrate up orders 3")
	for _, body := range []string{
		``, `null`, `[]`, `{}`, `{"Database":"orders","From":"","Count":3,"Force":true}`,
		`{"Database":"orders","Count":3}`, `{"database":"orders","from":"","count":3}`, `{"Database":"orders","From":"","Count":3} `,
	} {
		_, err := change.Run(context.Background(), approval.Request{}, json.RawMessage(body), func(string, int64, int64) {})
		if marked, ok := errors.AsType[*ops.Error](err); !ok || marked.Hint != "Request it again to get a new plan." {
			t.Errorf("%s: run error = %v, want a refusal", body, err)
		}
		outcome, _, err := change.InspectOrphaned(context.Background(), approval.Request{}, json.RawMessage(body))
		if outcome != command.ChangeUnclear || err == nil {
			t.Errorf("%s: inspection = %s, %v, want unclear and an error", body, outcome, err)
		}
	}
}
