package incidents_test

import (
	"context"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/postgres/checks"
	"github.com/dbbot/dbbot/ops/postgres/load"
	"github.com/dbbot/dbbot/ops/problem"
)

func TestFollowUpNamesAFailingStatementOnce(t *testing.T) {
	t.Parallel()
	const summary = "INSERT INTO orders has not succeeded"
	request := approval.Request{
		Command: "migrate up", State: approval.Succeeded, Target: Orders, Requester: Ana.Person.ID,
		StartedAt: Noon, EndedAt: Noon,
	}
	raised := alarm.Alarm{FirstSeenAt: Noon.Add(2 * time.Minute), Problem: problem.Problem{
		Database: Orders.Database, Kind: problem.StatementsFailing, Topic: checks.FailingStatementsTopic.ID,
		Summary: summary,
	}}

	for _, tt := range []struct {
		name      string
		since     time.Duration
		rollbacks int64
		alarms    []alarm.Alarm
		severity  ops.Severity
	}{
		{"no rollbacks are published", time.Minute, 0, nil, ops.Warning},
		{"with rollbacks", time.Minute, 400, nil, ops.Warning},
		{"PostgreSQL confirms the error", time.Minute, 400, nil, ops.Critical},
		{"with its alarm", time.Minute, 400, []alarm.Alarm{raised}, ops.Critical},
		{"it failed before", -time.Minute, 0, nil, ops.OK},
	} {
		s, _ := newAppFixture(t)
		s.Tools.Apps = nil
		s.Tools.Trends = &rollbackTrends{transactions: 1000, rollbacks: map[int]int64{-2: 0, 1: tt.rollbacks}}
		s.Tools.FindLastFailure = func(string) load.Failure {
			finding := ops.Finding{Topic: checks.FailingStatementsTopic, Severity: tt.severity, Summary: summary}
			return load.Failure{Finding: finding, Since: Noon.Add(tt.since)}
		}
		alarms := alarm.State{ReadAt: Noon.Add(10 * time.Minute), Open: []alarm.Incident{{Alarms: tt.alarms}}}

		got, _ := s.Tools.FindProblemsSinceChange(t.Context(), request, noChange, alarms)

		card := got.CardSection
		if card.Severity != tt.severity || (card.Summary.String() == summary) != (tt.severity > ops.OK) {
			t.Errorf("%s: card = %s, %q, want %s", tt.name, card.Severity, card.Summary, tt.severity)
		}
		if got.ThreadView != nil && !strings.Contains(got.ThreadView.FormatText(), summary) {
			t.Errorf("%s: reply = %q, want the statement", tt.name, got.ThreadView.FormatText())
		}
	}
}

type listedRequests struct {
	requests.RequestReader
	list []approval.Request
}

func (lr listedRequests) ListRequests(context.Context, approval.Filter) ([]approval.Request, error) {
	return lr.list, nil
}

func TestChangeFinderNamesTheLastChangeShortlyBefore(t *testing.T) {
	t.Parallel()
	succeed := func(id approval.RequestID, path string, minute time.Duration) approval.Request {
		at := Noon.Add(minute * time.Minute)
		return approval.Request{ID: id, Command: path, State: approval.Succeeded, StartedAt: at, EndedAt: at}
	}
	findChange := incidents.NewChangeFinder(listedRequests{list: []approval.Request{
		succeed(4, "run", 8), succeed(3, "backup now", 3), succeed(2, "migrate up", 2), succeed(1, "migrate up", 0),
	}}, nil, listedReleases{})

	for minute, want := range map[time.Duration]string{
		-1: "", 1: "request #1", 4: "request #2", 9: "request #4", 30: "",
	} {
		if got, _ := findChange(t.Context(), "orders", Noon.Add(minute*time.Minute)); got != want {
			t.Errorf("change before minute %d = %q, want %q", minute, got, want)
		}
	}
}
