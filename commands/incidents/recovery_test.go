package incidents_test

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// failAllReadings sets the Fault of each reading in a struct.
func failAllReadings(value reflect.Value) {
	for i := range value.NumField() {
		switch field := value.Field(i); {
		case value.Type().Field(i).Name == "Fault":
			field.Set(reflect.ValueOf(&ops.Error{Message: "The query timed out."}))
		case field.Kind() == reflect.Struct && field.CanSet():
			failAllReadings(field)
		}
	}
}

// listProblemsOfEveryKind has one for each kind, and for each topic where that matters.
func listProblemsOfEveryKind(status postgres.Status) (all []problem.Problem) {
	topics := []string{checks.FailingStatementsTopic.ID}
	shown := checks.StatusFindings(status, status.Thresholds)
	for _, f := range slices.Concat(shown, checks.ListOmittedFindings(status)) {
		if f.Severity == ops.Unknown {
			topics = append(topics, f.ID)
		}
	}

	for _, kind := range problem.ListKinds() {
		p := problem.Problem{Database: status.Target.Database, Kind: kind.Kind, Summary: "open", Topic: kind.ShownBy}
		if !kind.IsPerTopic && kind.Kind != problem.StatementsFailing {
			all = append(all, p)
			continue
		}
		for _, p.Topic = range topics {
			all = append(all, p)
		}
	}
	return all
}

func TestUnreadDatabaseEndsNoKindOfProblem(t *testing.T) {
	target := ops.Target{Database: "orders"}
	unread := commandtest.HealthyStatus(target)
	unread.Load = postgres.Load{}
	failAllReadings(reflect.ValueOf(&unread).Elem())

	for _, status := range []postgres.Status{unread, commandtest.DownStatus(target)} {
		results := bareTools.ObserveStatus(status)
		for _, p := range listProblemsOfEveryKind(unread) {
			hasAnswered := p.Kind == problem.Unreachable && status.Down == nil
			if hasEnded := len(problem.Recheck([]problem.Problem{p}, results)) == 0; hasEnded != hasAnswered {
				t.Errorf("%s on %q: ended = %v, want %v", p.Kind, p.Topic, hasEnded, hasAnswered)
			}
		}
	}
}

func TestLostPrivilegeEndsNoProblemThatItHides(t *testing.T) {
	target := ops.Target{Database: "orders"}
	incident, healthy := commandtest.IncidentStatus(target), commandtest.HealthyStatus(target)
	isIdle := func(p problem.Problem) bool { return p.Kind == problem.IdleInTransaction && p.IsOpen() }

	for _, tt := range []struct{ sawAll, seesAll, wantsOpen bool }{
		{true, true, false}, {true, false, true}, {false, false, false},
	} {
		incident.Server.Value.SeesAllSessions, healthy.Server.Value.SeesAllSessions = tt.sawAll, tt.seesAll
		known := ops.Filter(bareTools.ObserveStatus(incident), isIdle)

		open := problem.Recheck(known, bareTools.ObserveStatus(healthy))

		if len(known) != 1 || slices.ContainsFunc(open, isIdle) != tt.wantsOpen {
			t.Errorf("%+v: %d of %d problems stay open", tt, len(open), len(known))
		}
	}
}

func TestHealthyEndpointEndsNoProblemOfAnUnreadOne(t *testing.T) {
	observe := func(checkout ops.Severity) []problem.Problem {
		var app incidents.AppFailure
		app.EndpointAnswers = []endpoint.CheckResult{
			{Address: "https://shop.example/health", Health: ops.Finding{Severity: ops.OK}},
			{Address: "https://checkout.example/health", Health: ops.Finding{Severity: checkout}},
		}
		return []problem.Problem{app.NewObservation(ops.Target{Database: "orders"})}
	}

	for severity, want := range map[ops.Severity]int{ops.Unknown: 1, ops.OK: 0} {
		if open := problem.Recheck(observe(ops.Critical), observe(severity)); len(open) != want {
			t.Errorf("%s: %d problems stay open, want %d", severity, len(open), want)
		}
	}
}

func TestStatementsWithOneBeginningAreOneProblemSinceThen(t *testing.T) {
	status := commandtest.HealthyStatus(ops.Target{Database: "orders"})
	began := status.At.Add(-3 * time.Minute)
	for _, sql := range []postgres.NormalizedSQL{"DELETE FROM carts", "DELETE FROM items"} {
		stopped := postgres.StoppedStatement{NoticedAt: began, StatementCheck: postgres.StatementCheck{Query: sql}}
		status.Failures.Statements = append(status.Failures.Statements, stopped)
	}

	open := ops.Filter(bareTools.ObserveStatus(status), problem.Problem.IsOpen)
	if len(open) != 1 || open[0].Kind != problem.StatementsFailing || !open[0].Since.Equal(began) {
		t.Errorf("got %+v, want failing statements since %s", open, began)
	}
}
