package commands

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
)

type fakeAlarms alarm.State

func (b fakeAlarms) ReadAlarmState(context.Context) (alarm.State, error) { return alarm.State(b), nil }

// /db watch shows databases with an alarm first. It has the buttons of each incident once, for people who may press them.
func TestWatchListsAlarmsFirstWithPermittedButtons(t *testing.T) {
	at := time.Date(2026, 11, 23, 3, 0, 0, 0, time.UTC)
	down := func(database string) alarm.Alarm {
		return alarm.Alarm{FirstSeenAt: at, Observation: alarm.Observation{Database: database, Condition: alarm.Unreachable, Problem: database + " does not answer"}}
	}
	var targets []ops.Target
	for _, name := range []string{"billing", "orders", "reporting"} {
		targets = append(targets, ops.Target{Database: name, Environment: "production"})
	}
	call, err := All(Tools{Targets: targets, Alarms: fakeAlarms{Open: []alarm.Incident{
		{ID: 1, ButtonToken: "alarm-1", Alarms: []alarm.Alarm{down("orders"), down("reporting")}},
	}}}).ParseLine("watch")
	if err != nil {
		t.Fatal(err)
	}
	for _, may := range []bool{true, false} {
		view, err := call.Answer(t.Context(), command.Asker{CheckPermission: func(ops.Risk, ops.Target) (bool, string) { return may, "" }}, call.Targets)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, part := range view.Parts {
			got = append(got, part.Section.Title)
			for _, b := range part.Section.Buttons {
				got = append(got, b.Name+" "+b.Token)
			}
		}
		want := "orders, reporting, billing"
		if may {
			want = "orders, Acknowledge alarm-1, Snooze 1 h alarm-1, reporting, billing"
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("allowed = %v: got %q, want %s", may, got, want)
		}
	}
}
