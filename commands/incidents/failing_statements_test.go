package incidents_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

var refusedSelect = postgres.Refusals{Latest: []postgres.Refusal{{Name: "SELECT … FROM carts"}}, ReadCount: 3}

func TestAlarmClaimsFailureOnlyWithErrorOrRefusal(t *testing.T) {
	for _, tt := range []struct {
		message  string
		refusals postgres.Refusals
		severity ops.Severity
		title    string
	}{
		{"", postgres.Refusals{}, ops.Warning, "Statements may be failing on orders"},
		{`column "note" does not exist`, postgres.Refusals{}, ops.Critical, "Statements fail on orders"},
		{"", refusedSelect, ops.Critical, "Statements fail on orders"},
	} {
		status := commandtest.HealthyStatus(ops.Target{Database: "orders"})
		check := postgres.StatementCheck{Query: "SELECT note FROM carts", Error: tt.message}
		status.Failures.Statements = []postgres.StoppedStatement{{StatementCheck: check, NewRefusals: tt.refusals}}

		open := ops.Filter(bareTools.ObserveStatus(status), problem.Problem.IsOpen)
		if len(open) != 1 || open[0].Kind != problem.StatementsFailing {
			t.Fatalf("problems = %+v, want failing statements", open)
		}

		for _, shown := range []problem.Problem{open[0], incidents.WithoutDetails(open[0])} {
			view := incidents.IncidentView(alarm.Incident{Alarms: []alarm.Alarm{{Problem: shown}}})
			if view.Title != tt.title || view.Severity != tt.severity {
				t.Errorf("got %s\nwant %s: %s", view.FormatText(), tt.title, tt.severity)
			}
		}
	}
}

func TestWarningAboutRefusalsEndsOnlyInProcessWithHistory(t *testing.T) {
	observe := func(failures postgres.Failures) []problem.Problem {
		status := commandtest.HealthyStatus(ops.Target{Database: "orders"})
		status.Failures = failures
		return bareTools.ObserveStatus(status)
	}

	stored := ops.Filter(observe(postgres.Failures{Refusals: refusedSelect}), problem.Problem.IsOpen)
	if len(stored) != 1 || stored[0].Kind.Definition().Urgency != problem.Silent {
		t.Fatalf("problems = %+v, want one that stays out of the channel", stored)
	}

	for lacksHistory, want := range map[bool]int{true: 1, false: 0} {
		open := problem.Recheck(stored, observe(postgres.Failures{LacksRefusalHistory: lacksHistory}))
		if len(open) != want {
			t.Errorf("lacks history: %t: %d problems stay open, want %d", lacksHistory, len(open), want)
		}
	}
}
