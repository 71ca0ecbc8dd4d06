package requests

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func newRowFix(t *testing.T, sql string, state approval.State) approval.Request {
	t.Helper()
	plan := answer.View{Title: "UPDATE on shop", Short: answer.NewShort(ops.NoSeverity, "Update 1 row of users")}
	plan.Short.AddCode("", sql)
	planView, err := json.Marshal(plan)
	if err != nil {
		t.Fatal(err)
	}

	return approval.Request{
		ID: 7, State: state, Command: command.RunInfo.Path, EncodedCall: command.RunInfo.Call(sql, "shop").String(),
		Target: ops.Target{Database: "shop"}, Requester: ops.PersonID{Team: "T1", User: "U0ANA"},
		Reason: "paid by invoice", PlanView: planView,
	}
}

func TestEndedRowFixShowsStatementAndReasonExceptInNotices(t *testing.T) {
	const sql = "UPDATE users SET plan = 'PRO' WHERE id = 17"
	for _, state := range []approval.State{approval.Succeeded, approval.Failed, approval.Expired} {
		r := newRowFix(t, sql, state)
		for place, view := range map[string]answer.View{
			"card":    CardView(r, CardFacts{}),
			"list":    *requestListShort(allRequests, []approval.Request{r}, nil),
			"request": *requestDetailView(r, "", false).Short,
		} {
			text := view.FormatText()
			if strings.Count(text, sql) != 1 || strings.Count(text, r.Reason) != 1 {
				t.Errorf("%s, %s: want statement and reason once in:\n%s", state, place, text)
			}
		}

		if text := NoticeView(r).FormatText(); strings.Contains(text, "PRO") || strings.Contains(text, r.Reason) {
			t.Errorf("%s: want neither statement nor reason in the notice:\n%s", state, text)
		}
	}
}

func TestListMarksStatementThatItShortens(t *testing.T) {
	for _, sql := range []string{
		"DELETE FROM users\nWHERE id = 17", "DELETE FROM users WHERE id IN (" + strings.Repeat("1, ", 100) + "17)",
	} {
		lines := listStatementLines(newRowFix(t, sql, approval.Succeeded))
		if got := lines[len(lines)-1].String(); !strings.HasSuffix(got, "… More: /db request 7") {
			t.Errorf("line = %q, want a reference to the request", got)
		}
	}
}
