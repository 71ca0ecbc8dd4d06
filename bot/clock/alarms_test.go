package clock

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

// newNearlyFullStatus returns the status of a database on which 95 of 97 connections are in use.
func newNearlyFullStatus(target ops.Target) postgres.Status {
	s := postgres.Status{ReportHeader: postgres.ReportHeader{Target: target, Thresholds: postgres.DefaultThresholds()}}
	s.Connections.Value = postgres.Connections{Used: 95, Max: 100, Reserved: 3}
	s.Wraparound.Value.XIDAge = 429_489_729
	s.Size.Fault = &ops.Error{Message: "not read in time"}
	return s
}

// Only the instance that read the databases exports the values, for a short time. Every instance exports the alarms.
func TestDatabaseAndAlarmGaugesAreExportedUntilTheyExpire(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	n.Databases[0].ReadStatus = func(context.Context) postgres.Status { return newNearlyFullStatus(orders) }
	n.disabledAlarms = []problem.Kind{problem.DatabaseTooLarge}
	n.advanceAndTick(t, 0)
	n.advanceAndTick(t, minute)
	n.RaiseAlarmsOrPostStateDBOutage(t.Context(), nil)
	for text, want := range map[string]int{
		`dbbot_database_connections{database="orders"} 95`:                  1,
		`dbbot_database_connections_usable{database="orders"} 97`:           1,
		`dbbot_database_transaction_ids_used_ratio{database="orders"} 0.20`: 1,
		`dbbot_database_size_bytes`:                                         0,
		`dbbot_alarm{database="orders",what="connections"} 1`:               1,
		`dbbot_alarm{database="orders",what="blocked"} 0`:                   1,
		`what="size"`: 0,
	} {
		if got := strings.Count(formatGauges(t, n), text); got != want {
			t.Errorf("%s appears %d times, want %d, in\n%s", text, got, want, formatGauges(t, n))
		}
	}
	n.now = n.now.Add(gaugeTTL)
	if got := formatGauges(t, n); got != "" {
		t.Errorf("gauges after gaugeTTL = %s, want none", got)
	}
	if problems, err := testutil.GatherAndLint(n.registry); err != nil || len(problems) > 0 {
		t.Errorf("lint of the metrics = %v, %v, want no problems", problems, err)
	}
}

// formatGauges returns the lines of our gauges.
func formatGauges(t *testing.T, n *schedulerFixture) string {
	t.Helper()
	families, err := n.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "dbbot_database_") && f.GetName() != "dbbot_alarm" && f.GetName() != "dbbot_task_failing" {
			continue
		}
		for _, m := range f.GetMetric() {
			var labels []string
			for _, l := range m.GetLabel() {
				labels = append(labels, fmt.Sprintf("%s=%q", l.GetName(), l.GetValue()))
			}
			lines = append(lines, fmt.Sprintf("%s{%s} %.4g", f.GetName(), strings.Join(labels, ","), m.GetGauge().GetValue()))
		}
	}
	return strings.Join(lines, "\n")
}

func TestFailingEndpointRaisesAlarmUntilItRecovers(t *testing.T) {
	summary, isKnown := "customers cannot use checkout. Likely cause: release 1a2b3c", true
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	n.Databases[0].ObserveApp = func(context.Context) (problem.Problem, bool) {
		return problem.Problem{
			Database: "orders", Kind: problem.EndpointFailing, Summary: summary,
			Suggestion: &ops.Suggestion{Name: "Roll back", Call: ops.CommandCall{Path: "deploy rollback"}},
		}, isKnown
	}
	if messages := n.advanceAndTick(t, 0); messages != "" {
		t.Errorf("messages after one failed check = %s, want none", messages)
	}
	want := "C0ORDERS: The application on orders fails: critical / Customers cannot use checkout. Likely cause: release 1a2b3c."
	if messages := n.advanceAndTick(t, minute); !strings.HasPrefix(messages, want) {
		t.Errorf("messages = %s\nwant\n%s", messages, want)
	}
	isKnown = false
	n.advanceAndTick(t, 10*minute)
	summary, isKnown = "", true
	if messages := n.advanceAndTick(t, minute); strings.Contains(messages, ": OK") {
		t.Errorf("messages after one good check = %s, want no OK yet", messages)
	}
	if messages := n.advanceAndTick(t, 2*minute); !strings.Contains(messages, "This alarm on orders is resolved") {
		t.Errorf("messages = %s, want the end of the alarm", messages)
	}
}
