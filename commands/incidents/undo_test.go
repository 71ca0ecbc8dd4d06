package incidents_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

func TestFollowUpAndAlarmOfferUndoOfBlamedMigration(t *testing.T) {
	t.Parallel()
	withoutUndo := NewUndoableMigration(12)
	withoutUndo.Result = &ops.RequestResult{}

	for canUndo, r := range map[bool]approval.Request{true: NewUndoableMigration(12), false: withoutUndo} {
		s, _ := newAppFixture(t)
		later := r.EndedAt.Add(2 * time.Minute)
		issue := sentry.Issue{Title: "TypeError", Level: "error", EventCount: 99}
		s.Tools.Apps[0].Issues = &FakeIssues{Issues: []sentry.Issue{issue}}
		followUp, _ := s.Tools.FindProblemsSinceChange(t.Context(), r, noChange, alarm.State{ReadAt: later})
		text := strings.Join(ListButtons(*followUp.ThreadView), "\n")
		if strings.Contains(text, "undo 12 orders") != canUndo {
			t.Errorf("want an undo: %t, in:\n%s", canUndo, text)
		}

		status := HealthyStatus(Orders)
		refused := postgres.StatementCheck{Query: "SELECT 1", Error: "division by zero"}
		status.Failures.Statements = []postgres.StoppedStatement{{StatementCheck: refused}}
		findChange := incidents.NewChangeFinder(listedRequests{list: []approval.Request{r}}, nil, listedReleases{})
		status.Failures.Change, status.Failures.Undo = findChange(t.Context(), "orders", later, noMigration)
		failing, _ := ops.Find(s.Tools.ObserveStatus(status), func(p problem.Problem) bool {
			return p.Kind == problem.StatementsFailing
		})

		offersUndo := failing.Suggestion != nil && command.FormatCall(failing.Suggestion.Call) == "undo 12 orders"
		if offersUndo != canUndo || !strings.Contains(failing.Summary, "after request #12") {
			t.Errorf("got %+v, want the request, and an undo: %t", failing, canUndo)
		}
	}
}
