package bot

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestRecheckComparesNeonTimeline(t *testing.T) {
	const moved = "orders now points to another server or database than at the approval."
	for name, tt := range map[string]struct{ stored, present, want string }{
		"a request without a timeline": {"73", "73/a1", moved},
		"that one in another project":  {"73", "731/a1", moved},
		"the same branch":              {"73/a1", "73/a1", ""},
		"another branch":               {"73/a1", "73/b2", moved},
		"a copy outside Neon":          {"73/a1", "73", moved},
	} {
		w, planned := newChangeFixture(t), newPlan("to version 7")
		w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) { return planned, nil }

		planned.DatabaseIdentity.System = tt.stored
		w.requestChangeAs("U0ANA", "up orders")
		planned.DatabaseIdentity.System = tt.present
		w.pressCardButton("U0LEE", "approve", 1)

		err := w.RecheckRequestBeforeRun(t.Context(), w.requireFirstRequest(t, approval.Approved))
		expectEqual(t, name, describeRecheckError(err), tt.want)
	}
}
