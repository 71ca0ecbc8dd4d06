package clock

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// tickEachMinute returns the messages of several ticks, without their errors. Each tick runs in a new process.
func (s *schedulerFixture) tickEachMinute(t *testing.T, count int) (messages string) {
	t.Helper()
	for range count {
		s.restart()
		messages += s.advanceAndTickDespiteErrors(t, minute)
	}
	return messages
}

// newFailingReleaseFixture has an application whose release fails with *releaseErr, after its audit entry.
func newFailingReleaseFixture(t *testing.T, releaseErr *error) *schedulerFixture {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	n.Apps = []command.App{{Name: "web", Target: orders, Deployments: &rolledBackApp{}, ReleaseAfterMigrations: true}}
	n.merges.ReleaseApp = func(_ context.Context, _ command.App, before func(vercel.Deployment) error) (r releases.ReleaseOutcome, _ error) {
		return r, errors.Join(before(vercel.Deployment{ID: "dpl_1"}), *releaseErr)
	}
	return n
}

func TestFailingTaskRaisesOneAlarmAfterTenChecksAndEndsIt(t *testing.T) {
	var err error = &ops.Error{Message: "Vercel does not accept the token.", Hint: "Create a new one."}
	n := newFailingReleaseFixture(t, &err)
	if got := n.tickEachMinute(t, 10); got != "" {
		t.Errorf("messages in the first ten checks = %q, want none", got)
	}

	got := n.tickEachMinute(t, 90)
	for _, want := range []string{"C0ORDERS: Vercel does not accept the token", "No release of web can go live.", "Create a new one."} {
		if !strings.Contains(got, want) || strings.Count(got, "C0ORDERS") != 1 {
			t.Errorf("messages = %q, want one with %q", got, want)
		}
	}

	n.RaiseAlarmsOrPostStateDBOutage(t.Context(), nil)
	if got, want := formatGauges(t, n), `dbbot_task_failing{app="web",database="orders",task="releases"} 1`; !strings.Contains(got, want) {
		t.Errorf("metrics = %s, want %s", got, want)
	}
	if problems, err := testutil.GatherAndLint(n.registry); err != nil || len(problems) > 0 {
		t.Errorf("lint of the metrics = %v, %v, want no problems", problems, err)
	}

	err = nil
	if got := n.tickEachMinute(t, 1); !strings.Contains(got, "update: Releasing web works again") || len(n.alarms.Open) != 0 {
		t.Errorf("messages after a success = %q, want the end of the alarm", got)
	}
	if len(n.auditEntries) != 1 {
		t.Errorf("audit entries after a hundred attempts = %+v, want one", n.auditEntries)
	}
}

func TestTaskRaisesNoAlarmForFailuresThatAreShortOrExplained(t *testing.T) {
	for name, run := range map[string]func(*testing.T, *schedulerFixture, *error) string{
		"a success lies between the failures": func(t *testing.T, n *schedulerFixture, err *error) string {
			messages := n.tickEachMinute(t, 9)
			*err = nil
			messages += n.tickEachMinute(t, 1)
			*err = ops.ErrUnavailable
			return messages + n.tickEachMinute(t, 9)
		},
		"dbbot did not run between two failures": func(t *testing.T, n *schedulerFixture, _ *error) string {
			messages := n.tickEachMinute(t, 1)
			n.now = n.now.Add(time.Hour)
			return messages + n.tickEachMinute(t, 1)
		},
		"the rule is turned off": func(t *testing.T, n *schedulerFixture, _ *error) string {
			n.disabledAlarms = []problem.Kind{problem.TaskFailing}
			return n.tickEachMinute(t, 20)
		},
		"the database does not answer": func(t *testing.T, n *schedulerFixture, _ *error) string {
			down := problem.Problem{Database: "orders", Kind: problem.Unreachable, Summary: "refused"}
			n.RaiseAlarmsOrPostStateDBOutage(t.Context(), []problem.Problem{down})
			return n.tickEachMinute(t, 20)
		},
	} {
		t.Run(name, func(t *testing.T) {
			err := ops.ErrUnavailable
			if got := run(t, newFailingReleaseFixture(t, &err), &err); strings.Contains(got, "No release") {
				t.Errorf("messages = %q, want none about the release", got)
			}
		})
	}
}

func TestFrequentChecksLeaveTimeForAlarmAboutDownDatabase(t *testing.T) {
	err := ops.ErrUnavailable
	n := newFailingReleaseFixture(t, &err) // its database is down
	n.CheckInterval = 3 * time.Second

	for _, wantAlarm := range []bool{false, true} {
		messages := ""
		for range time.Minute / n.CheckInterval {
			messages += n.advanceAndTickDespiteErrors(t, n.CheckInterval)
		}
		if strings.Contains(messages, "No release") != wantAlarm {
			t.Errorf("messages of a minute = %q, want an alarm about the release = %t", messages, wantAlarm)
		}
	}
}

func TestAlarmOfTaskThatNoLongerRunsEndsSilently(t *testing.T) {
	err := ops.ErrUnavailable
	n := newFailingReleaseFixture(t, &err)
	n.tickEachMinute(t, 11)

	n.Apps = nil
	if got := n.tickEachMinute(t, 130); !strings.HasPrefix(got, "C0ORDERS, update: dbbot no longer checks this") || len(n.alarms.Open) != 0 {
		t.Errorf("messages = %q, want only an update of the alarm", got)
	}
}

func TestPanicOfDbbotsOwnTaskIsReportedInDefaultChannelWithoutItsText(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	run := func(context.Context) error { panic("password=secret") }
	n.MoreTasks = []Task{{Task: StateBackupTask, Timeout: minute, Run: run}}

	got := n.tickEachMinute(t, 11)
	if !strings.HasPrefix(got, "C0: Backing up dbbot's own tables fails") || strings.Contains(got, "secret") {
		t.Errorf("messages = %q, want an alarm in the default channel, without the text of the panic", got)
	}
}

func TestRefusedPasswordIsOneMessageForTasksAndBackup(t *testing.T) {
	n := newSchedulerFixture(t)
	n.advanceAndTick(t, 0)
	n.advanceAndTick(t, 50*minute)
	n.planErr = &ops.Error{Message: "orders refused dbbot's password.", Cause: pgtest.NewServerError("28P01")}

	var messages string
	for _, name := range []string{"drift", "merges"} { // the backup is due during the second half hour
		task := problem.Task{Name: name, Database: "orders", Consequence: "No " + name}
		run := func(context.Context) error { return n.planErr }
		n.MoreTasks = append(n.MoreTasks, Task{Task: task, Timeout: minute, Run: run})
		messages += n.tickEachMinute(t, 30)
	}
	n.planErr = nil
	messages += n.tickEachMinute(t, 3)

	for _, want := range []string{"C0ORDERS: orders refused dbbot's password", "No drift. No merges.", "is overdue", "is resolved"} {
		if !strings.Contains(messages, want) || len(n.messageKeys) != 1 {
			t.Fatalf("messages = %s\nwant only one, with %q in an update", messages, want)
		}
	}
}
