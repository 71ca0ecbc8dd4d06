package incidents_test

import (
	"context"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/postgres/load"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// newFailingStatus blames request #13, the last one before the failure.
func newFailingStatus(message string, minute int) postgres.Status {
	statement := postgres.StoppedStatement{NoticedAt: afterNoon(minute)}
	statement.Error = message

	status := HealthyStatus(Orders)
	status.Failures.Statements = []postgres.StoppedStatement{statement}
	status.Failures.Change = "request #13"
	status.Failures.Undo = &ops.Suggestion{Name: "Undo #13"}
	return status
}

// laterRequestCases have a request in minute 1, between the migration that drops orders.note and the failure.
var laterRequestCases = []struct {
	path, message    string
	isBlamed, isUndo bool
}{
	{"run", `column "note" does not exist`, true, true},
	{"run", "column o.note does not exist", true, true},
	{"restore rows", `column "note" of relation "orders" does not exist`, true, true},
	{"migrate up", `column "note" does not exist`, true, false},
	{"run", `column "emial" does not exist`, false, false},
	{"run", "", false, false},
}

func TestFollowUpCountsLaterFailuresThatNameWhatWasDropped(t *testing.T) {
	t.Parallel()
	raised := newAlarmEvidence(problem.StatementsFailing, "", "SELECT fails", 2, 4)
	raised.alarm.Topic = checks.FailingStatementsTopic.ID
	raised.alarm.Failure = &problem.Failure{Statements: []problem.FailingStatement{{ID: 7}}}
	finding := ops.Finding{Topic: checks.FailingStatementsTopic, Severity: ops.Critical, Summary: "SELECT fails"}
	seen := evidence{failure: load.Failure{Finding: finding, Since: afterNoon(2)}}

	for _, tt := range laterRequestCases {
		history := incidents.ChangeHistory{Succeeded: []approval.Request{newSucceededRequest(13, tt.path, 1)}}
		next := history.FindNextChange(newSucceededRequest(12, "migrate up", 0))

		for name, e := range map[string]evidence{"alarm": raised, "failure": seen} {
			e.statementError = tt.message
			got := followMigration(t, e, next)
			if (got.CardSection.Severity == ops.Critical) != tt.isBlamed || hasUndo(got) != tt.isUndo {
				t.Errorf("%s, %+v: follow-up = %+v", name, tt, got)
			}
		}
	}
}

func TestStatusBlamesTheMigrationThatDroppedWhatTheErrorNames(t *testing.T) {
	t.Parallel()
	migration := NewUndoableMigration(12)
	migration.StartedAt = Noon
	migration.EndedAt = Noon

	for _, tt := range laterRequestCases {
		s, _ := newAppFixture(t)
		s.History.RecordedSteps = []planner.RecordedStep{{Request: 12, Name: "20261201_drop_note"}}
		s.Tools.Requests = listedRequests{list: []approval.Request{newSucceededRequest(13, tt.path, 1), migration}}
		read := func(context.Context, string) postgres.Status { return newFailingStatus(tt.message, 2) }

		got := s.Tools.WithBlameByError(read)(t.Context(), "orders").Failures

		wantChange := "request #13"
		if tt.isBlamed {
			wantChange = "request #12"
		}
		undoesBlamed := got.Undo != nil && got.Undo.Name == "Undo #12"
		if got.Change != wantChange || undoesBlamed != tt.isUndo || (tt.isBlamed && !tt.isUndo && got.Undo != nil) {
			t.Errorf("%+v: change = %q, undo = %+v", tt, got.Change, got.Undo)
		}
	}
}
