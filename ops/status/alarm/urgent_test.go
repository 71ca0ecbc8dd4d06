package alarm

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/problem"
)

// A response covers only what is known at that time. For a more urgent problem, dbbot notifies people again, once.
func TestMoreUrgentAlarmNotifiesOnceDespiteSnoozeOrAcknowledge(t *testing.T) {
	acknowledge := func(b State, c Response) (State, IncidentUpdate, bool) { return b.Acknowledge("token 1", c) }
	snooze := func(b State, c Response) (State, IncidentUpdate, bool) { return b.Snooze("token 1", c, time.Hour) }
	for name, test := range map[string]struct {
		first, then problem.Kind
		respond     func(State, Response) (State, IncidentUpdate, bool)
		kind        UpdateKind
	}{
		"acknowledged, then unreachable": {
			problem.IdleInTransaction, problem.Unreachable, acknowledge, IncidentWorsened,
		},
		"acknowledged, then blocked": {
			problem.IdleInTransaction, problem.SessionsBlocked, acknowledge, IncidentWorsened,
		},
		"acknowledged, then less urgent": {
			problem.SessionsBlocked, problem.IdleInTransaction, acknowledge, IncidentChanged,
		},
		"snoozed, then unreachable": {
			problem.IdleInTransaction, problem.Unreachable, snooze, IncidentWorsened,
		},
		"snoozed, then blocked": {
			problem.IdleInTransaction, problem.SessionsBlocked, snooze, IncidentChanged,
		},
		"snoozed while unreachable, then blocked": {
			problem.Unreachable, problem.SessionsBlocked, snooze, IncidentChanged,
		},
		"unanswered, then unreachable": {
			problem.IdleInTransaction, problem.Unreachable, nil, IncidentWorsened,
		},
		"unanswered, then blocked": {
			problem.IdleInTransaction, problem.SessionsBlocked, nil, IncidentWorsened,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newAlarmTest()
			w.evaluate(withProblem("orders", test.first))
			if test.respond != nil {
				w.state, _, _ = test.respond(w.state, Response{At: w.now})
			}
			w.now = w.now.Add(5 * time.Minute)
			if got := w.evaluate(withProblem("orders", test.then)); !strings.HasPrefix(got, string(test.kind)+" 1: ") {
				t.Errorf("%q, want %s", got, test.kind)
			}
			i := w.state.Open[0]
			if isUnanswered := i.AcknowledgedBy == nil &&
				i.SnoozedBy == nil; isUnanswered != (test.kind == IncidentWorsened || test.respond == nil) {
				t.Errorf("incident = %+v, want the response cleared only if it worsened", i)
			}
			for range 3 * 60 { // the condition comes and goes
				w.now = w.now.Add(time.Minute)
				observation := withoutProblem("orders", test.then)
				if w.now.Minute()%5 == 0 {
					observation = withProblem("orders", test.then)
				}
				if got := w.evaluate(withProblem("orders", test.first), observation); strings.HasPrefix(got, "worse") ||
					strings.HasPrefix(got, "began") {
					t.Errorf("updates = %q, want no further notification", got)
				}
			}
		})
	}
}

// A snooze that continues after the end of its problem does not cover that the database is unreachable.
func TestSnoozeOfEndedIncidentDoesNotHideUnreachableDatabase(t *testing.T) {
	w := newAlarmTest()
	w.evaluate(withProblem("orders", problem.SessionsBlocked))
	w.state, _, _ = w.state.Snooze("token 1", Response{At: w.now}, time.Hour)
	for range 4 {
		w.now = w.now.Add(time.Minute)
		w.evaluate(withoutProblem("orders", problem.SessionsBlocked))
	}
	if got := w.evaluate(withProblem("orders", problem.Unreachable)); got != "back 1: orders unreachable" {
		t.Errorf("updates = %q, want incident 1 to recur", got)
	}
}

// A snooze because of one unreachable database does not cover another one that becomes unreachable later.
func TestSnoozeDoesNotHideAnotherUnreachableDatabase(t *testing.T) {
	w := newAlarmTest()
	w.evaluate(withProblem("orders", problem.SessionsBlocked), withProblem("reporting", problem.SessionsBlocked))
	w.now = w.now.Add(5 * time.Minute)
	w.evaluate(withProblem("orders", problem.Unreachable))
	w.state, _, _ = w.state.Snooze("token 1", Response{At: w.now}, time.Hour)
	w.now = w.now.Add(15 * time.Minute)
	if got := w.evaluate(withProblem("reporting", problem.Unreachable)); !strings.HasPrefix(got, "worse 1: ") {
		t.Errorf("updates = %q, want incident 1 to worsen", got)
	}
}

// An incident that lasts for days beside a condition that comes and goes does not include new problems, which get their own message.
func TestLongRunningIncidentDoesNotAbsorbNewAlarm(t *testing.T) {
	w := newAlarmTest()
	for minute := range 3*60 + 30 {
		idle := withoutProblem("orders", problem.IdleInTransaction)
		if minute%5 == 0 {
			idle = withProblem("orders", problem.IdleInTransaction)
		}
		w.evaluate(withProblem("orders", problem.BackupTooOld), idle)
		w.now = w.now.Add(time.Minute)
	}
	if got := w.evaluate(withProblem("orders", problem.SessionsBlocked)); got != "began 2: orders blocked" {
		t.Errorf("updates = %q, want a new incident", got)
	}
}

// Customers who cannot use the application are urgent: people hear of them again after ten minutes, also during a snooze.
func TestFailingEndpointBreaksSnoozeAndRemindsAfterTenMinutes(t *testing.T) {
	w := newAlarmTest()
	w.evaluate(withProblem("orders", problem.BackupTooOld))
	w.state, _, _ = w.state.Snooze("token 1", Response{At: w.now}, time.Hour)
	w.evaluate(withProblem("orders", problem.EndpointFailing))
	w.now = w.now.Add(time.Minute)
	if got := w.evaluate(withProblem("orders", problem.EndpointFailing)); !strings.HasPrefix(got, "worse 1: ") {
		t.Errorf("during a snooze: got %q, want incident 1 to worsen", got)
	}
	w.now = w.now.Add(10 * time.Minute)
	if got := w.evaluate(withProblem("orders", problem.EndpointFailing)); !strings.HasPrefix(got, "again 1: ") {
		t.Errorf("after ten minutes: got %q, want a reminder", got)
	}
}
