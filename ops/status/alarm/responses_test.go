package alarm

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// dbbot sends no reminders while somebody takes care of the incident. After a snooze it sends one, and problems that start during the
// snooze belong to the same incident.
func TestSnoozeAndAcknowledgeDelayIncidentReminders(t *testing.T) {
	ana := ops.PersonID{Team: "T0DEMO", User: "U0ANA"}
	w := newAlarmTest()
	w.evaluate(withProblem("orders", problem.SessionsBlocked))
	w.now = w.now.Add(20 * time.Minute)
	var n IncidentUpdate
	var ok bool
	if w.state, n, ok = w.state.Snooze("token 1", Response{ana, w.now}, time.Hour); !ok || n.String() != "changed 1: orders blocked" {
		t.Errorf("Snooze = %v, %v; want incident 1 changed", n, ok)
	}
	w.now = w.now.Add(59 * time.Minute)
	got := w.evaluate(withProblem("orders", problem.EndpointFailing), withProblem("orders", problem.IdleInTransaction))
	if got != "changed 1: orders blocked, orders idle_in_transaction" {
		t.Errorf("during the snooze: got %q, want the new alarm to join incident 1", got)
	}
	w.now = w.now.Add(time.Minute)
	if got := w.evaluate(); got != "again 1: orders blocked, orders idle_in_transaction" {
		t.Errorf("after the snooze: got %q, want a reminder", got)
	}
	if w.state, _, ok = w.state.Acknowledge("token 1", Response{ana, w.now}); !ok || w.state.Open[0].AcknowledgedBy.Who != ana {
		t.Errorf("Acknowledge = %v, state = %+v; want incident 1 acknowledged by Ana", ok, w.state)
	}
	w.now = w.now.Add(acknowledgedReminderDelay - time.Minute)
	if got := w.evaluate(); got != "" {
		t.Errorf("after the acknowledgement: got %q, want no update", got)
	}
	w.now = w.now.Add(time.Minute)
	if got := w.evaluate(); got != "again 1: orders blocked, orders idle_in_transaction" {
		t.Errorf("after the reminder delay: got %q, want a reminder", got)
	}
	if _, _, ok = w.state.Acknowledge("token 2", Response{ana, w.now}); ok {
		t.Error("Acknowledge accepted an unknown token, want false")
	}
}

// A response covers only the databases of its incident, because the person may have no rights on others.
func TestSnoozeAndAcknowledgeCoverOnlyDatabasesOfTheirIncident(t *testing.T) {
	for name, respond := range map[string]func(State, Response) (State, IncidentUpdate, bool){
		"acknowledged": func(b State, c Response) (State, IncidentUpdate, bool) { return b.Acknowledge("token 1", c) },
		"snoozed":      func(b State, c Response) (State, IncidentUpdate, bool) { return b.Snooze("token 1", c, time.Hour) },
	} {
		w := newAlarmTest()
		w.evaluate(withProblem("sandbox", problem.Unreachable))
		w.state, _, _ = respond(w.state, Response{At: w.now})
		w.now = w.now.Add(time.Minute)
		if got := w.evaluate(withProblem("orders", problem.Unreachable)); got != "began 2: orders unreachable" {
			t.Errorf("%s: got %q, want a new incident for another database", name, got)
		}
		got := w.evaluate(withProblem("sandbox", problem.SessionsBlocked))
		if got != "changed 1: sandbox unreachable, sandbox blocked" {
			t.Errorf("%s: got %q, want the alarm to join incident 1", name, got)
		}
	}
}
