package alarm

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

func TestFurtherLossBeginsItsOwnIncident(t *testing.T) {
	wipe := withProblem("shop", problem.DataWiped) // without a time, as an older version has stored it
	shrunk := withProblem("shop", problem.BackupUnusual)
	shrunk.Topic = problem.LostRowsTopic

	for _, first := range []problem.Problem{wipe, shrunk} {
		for _, second := range []problem.Problem{wipe, shrunk} {
			t.Run(string(first.Kind+" "+second.Kind), func(t *testing.T) { expectOwnIncident(t, first, second) })
		}
	}
}

func expectOwnIncident(t *testing.T, first, second problem.Problem) {
	now := time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	check := func(state State, observations ...problem.Problem) Evaluation {
		return state.Evaluate(CheckResult{
			Observations: observations,
			IsWatched:    func(string, problem.Kind) bool { return true },
			ChannelOf:    func(string) string { return "C0ORDERS" },
			NewToken:     func() string { return "token" },
		}, now)
	}

	second.LossFoundAt = now

	open := check(State{}, first).State
	acknowledged, _, _ := open.Acknowledge("token", Response{At: now})
	snoozed, _, _ := open.Snooze("token", Response{At: now}, time.Hour)

	for name, state := range map[string]State{
		"open":              open,
		"acknowledged":      acknowledged,
		"snoozed":           snoozed,
		"snoozed and ended": check(snoozed, withoutProblem("shop", first.Kind)).State,
	} {
		t.Run(name, func(t *testing.T) {
			updates := check(state, second).Updates
			if len(updates) != 1 || updates[0].Kind != IncidentBegan {
				t.Errorf("updates = %+v, want a new incident", updates)
			}
		})
	}
}

func TestAnsweredLossReturnsOnlyIfItsAnswerWasNotStoredInTime(t *testing.T) {
	now := time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	wipe := withProblem("shop", problem.DataWiped)
	wipe.LossFoundAt = now
	result := CheckResult{
		Observations: []problem.Problem{wipe},
		IsWatched:    func(string, problem.Kind) bool { return true },
		ChannelOf:    func(string) string { return "C0ORDERS" },
		NewToken:     func() string { return "token" },
	}
	answer := Response{Who: ops.PersonID{User: "U0LEE"}, At: now}
	answered := State{}.Evaluate(result, now).State.CloseAsIntended(wipe, answer).State

	for delay, want := range map[time.Duration]int{time.Second: 0, time.Minute: 1} {
		if raised := answered.Evaluate(result, now.Add(delay)).RaisedAlarms; len(raised) != want {
			t.Errorf("after %s: raised = %+v, want %d", delay, raised, want)
		}
	}
}
