package commands_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// rowRequest is a succeeded request that changed rows and kept the old ones.
func rowRequest(t *testing.T, id approval.RequestID, at time.Time) approval.Request {
	t.Helper()
	outcome := MarshalView(answer.View{Lead: answer.PlainText("396 rows changed.")})
	return approval.Request{
		ID: id, State: approval.Succeeded, Command: "run", EncodedCall: command.RunInfo.Call("DELETE FROM order_items", "orders").String(),
		Target: Orders, Requester: Ana.Person.ID, RequestedAt: at, EndedAt: at, OutcomeView: outcome,
		Result: &ops.RequestResult{CanUndoRows: true},
	}
}

// After a deletion, dbbot first offers the rows that it kept itself.
func TestUndoOfRecentRowChangeIsOfferedFirst(t *testing.T) {
	t.Parallel()
	now := time.Now()
	undone := rowRequest(t, 5, now.Add(-time.Hour))
	undo := approval.Request{
		ID: 6, State: approval.Succeeded, Command: "undo", Target: Orders, Requester: Ana.Person.ID, RequestedAt: now, EndedAt: now,
		EncodedCall: ops.CommandCall{Path: "undo", Args: ops.Args{"request": 5, "database": "orders"}}.String(),
	}
	tools := Tools{Targets: ShopTargets, Requests: &FakeRequestStore{Requests: []approval.Request{
		rowRequest(t, 16, now.Add(-time.Minute)), undo, undone, rowRequest(t, 4, now.Add(-8*24*time.Hour)),
	}}}
	tools.SetStatus(FakeStatus{"orders": HealthyStatus(Orders), "reporting": HealthyStatus(Reporting)})

	for line, wantFirst := range map[string]bool{"i deleted some orders by accident": true, "undo the last change": false} {
		view := Ask(t, tools, Ana, line)
		var buttons []string
		for _, part := range view.Parts {
			for _, button := range part.Section.Buttons {
				buttons = append(buttons, button.Name)
			}
		}
		if names := strings.Join(buttons, ", "); !strings.HasPrefix(names, "Undo #16") || strings.Contains(names, "#5") || strings.Contains(names, "#4") {
			t.Errorf("%s: buttons = %q, want Undo #16 first, and neither #5 nor #4", line, names)
		}
		if first := view.Parts[0].Section.Title; wantFirst && !strings.Contains(first, "#16") {
			t.Errorf("%s: first title = %q, want request #16", line, first)
		}
	}
}
