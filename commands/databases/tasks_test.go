package databases

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

type fakeTasks []alarm.TaskRecord

func (f fakeTasks) ReadAlarmState(context.Context) (alarm.State, error) {
	return alarm.State{Tasks: f}, nil
}

func TestTaskProbeWarnsOnlyAboutLastingFailuresOfTheAskedDatabases(t *testing.T) {
	task := problem.Task{
		Name: "releases", Database: "orders", Activity: "Releasing web", Consequence: "No release of web can go live",
	}
	lasting := alarm.TaskRecord{Task: task, FailureCount: 11, NeedsPerson: true, LastError: "Vercel refuses.", Fix: "Renew it."}
	redis := alarm.TaskRecord{Task: problem.Task{Name: "redis"}, FailureCount: 11, NeedsPerson: true}
	for name, tt := range map[string]struct {
		database string
		record   alarm.TaskRecord
		severity ops.Severity
		want     string
	}{
		"it works":          {"orders", alarm.TaskRecord{Task: task}, ops.OK, "1 of 1 work"},
		"a short failure":   {"orders", alarm.TaskRecord{Task: task, FailureCount: 1}, ops.NoSeverity, "dbbot retries 1 of 1"},
		"a long failure":    {"orders", lasting, ops.Warning, "No release of web can go live [Vercel refuses. Renew it."},
		"another database":  {"reporting", lasting, ops.NoSeverity, "none has run yet"},
		"Redis has a probe": {"orders", redis, ops.NoSeverity, "none has run yet"},
	} {
		probes := Tools{Tasks: fakeTasks{tt.record}}.buildTaskProbes([]ops.Target{{Database: tt.database}})
		got := runProbes(t.Context(), probes)[0]
		if got.Severity != tt.severity || !strings.HasPrefix(fmt.Sprint(got.Summary, " ", got.Lines), tt.want) {
			t.Errorf("%s: got %s, %q, want %s, %q", name, got.Severity, got.Summary, tt.severity, tt.want)
		}
	}
}
