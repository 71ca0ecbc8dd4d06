package incidents_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

func TestForgottenTransactionIsOneItemWithTerminate(t *testing.T) {
	for name, tt := range map[string]struct {
		change  func(*postgres.Status)
		items   int
		buttons string
	}{
		"it blocks others": {func(*postgres.Status) {}, 1, "Terminate 4242"},
		"it blocks nobody": {func(s *postgres.Status) {
			s.Locks.Value = postgres.Locks{}
			s.Activity.Value.LongestIdle[0].StateAge = commandtest.Days
		}, 1, "Terminate 4242"},
		"another one is open too": {func(s *postgres.Status) {
			s.Activity.Value.LongestIdle[0].PID = 7
			s.Activity.Value.LongestIdle[0].StateAge = commandtest.Days
		}, 2, "Terminate 4242, Terminate 7"},
		"it is a backup": {func(s *postgres.Status) {
			s.Activity.Value.LongestIdle[0].IsBackup, s.Locks.Value.Sessions[0].IsBackup = true, true
		}, 1, ""},
	} {
		status := commandtest.IncidentStatus(ops.Target{Database: "orders"})
		session := &status.Locks.Value.Sessions[0]
		session.SessionStart, session.TransactionStart = &status.At, &status.At
		status.Activity.Value.LongestIdle[0] = *session
		tt.change(&status)

		var incident alarm.Incident
		for _, p := range bareTools.ObserveStatus(status) {
			if p.IsOpen() && (p.Kind == problem.SessionsBlocked || p.Kind == problem.IdleInTransaction) {
				incident.Alarms = append(incident.Alarms, alarm.Alarm{Problem: p})
			}
		}
		view := incidents.IncidentView(incident)

		var confirmed []string
		for _, button := range view.Buttons {
			if button.Confirm != nil {
				confirmed = append(confirmed, button.Name)
			}
		}
		if strings.Count(view.FormatText(), "Detected") != tt.items || strings.Join(confirmed, ", ") != tt.buttons {
			t.Errorf("%s: got %s%q\nwant %d items and %q", name, view.FormatText(), confirmed, tt.items, tt.buttons)
		}
	}
}
