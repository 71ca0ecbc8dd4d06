package clock

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

type fakeCompute struct {
	activity neon.Activity
	err      error
}

func (fc *fakeCompute) ReadActivity(context.Context) (neon.Activity, error) {
	return fc.activity, fc.err
}

// newComputeFixture puts both databases on one active compute.
func newComputeFixture(t *testing.T) (*schedulerFixture, *fakeCompute) {
	n := newSchedulerFixture(t)
	compute := &fakeCompute{activity: neon.Activity{Host: "ep-1", IsActive: true, SuspendTimeout: 5 * minute}}
	n.Backups = nil
	for i := range n.Databases {
		n.Databases[i].OnlyOnRequest, n.Databases[i].Activity = true, compute
	}
	n.advanceAndTick(t, 0)
	return n, compute
}

func TestSleepingDatabasesAreCheckedOnlyAfterSomebodyElsesQuery(t *testing.T) {
	n, compute := newComputeFixture(t)
	for _, step := range []struct {
		name        string
		lastQuery   time.Duration // after the previous tick
		err         error
		wantSamples int
	}{
		{"the application queries", 50 * time.Second, nil, 2},
		{"only dbbot has queried", 2 * time.Second, nil, 0},
		{"the provider does not answer", 50 * time.Second, ops.ErrUnavailable, 0},
		{"the application queries again", 50 * time.Second, nil, 2},
	} {
		options := n.Options
		options.Registry = prometheus.NewRegistry()
		n.Scheduler = New(options) // another instance
		compute.activity.LastActiveAt, compute.err = n.now.Add(step.lastQuery), step.err

		n.advanceAndTick(t, minute)
		if len(n.samples) != step.wantSamples {
			t.Errorf("%s: read %d databases, want %d", step.name, len(n.samples), step.wantSamples)
		}
	}
}

func TestAlarmAboutSessionsEndsWhenDatabaseIsSuspended(t *testing.T) {
	n, compute := newComputeFixture(t)
	blocked := problem.Problem{Database: "orders", Kind: problem.SessionsBlocked, Summary: "3 sessions wait"}
	if err := n.updateAlarms(t.Context(), alarm.CheckResult{Observations: []problem.Problem{blocked}}); err != nil {
		t.Fatal(err)
	}

	compute.activity = neon.Activity{IsSuspended: true}
	for range 4 {
		n.advanceAndTick(t, minute)
	}
	if len(n.alarms.Open) != 0 || len(n.samples) != 0 {
		t.Errorf("got the incidents %+v and %d reads, want none of both", n.alarms.Open, len(n.samples))
	}
}

func TestNearLimitIsAnnouncedOnceAndReachedLimitAgain(t *testing.T) {
	n := newSchedulerFixture(t)
	n.Backups = nil
	readCount, condition := 0, problem.LimitNear
	n.Databases[0].ObserveLimits = func(context.Context) ([]problem.Problem, error) {
		readCount++
		return []problem.Problem{{Database: "orders", Kind: condition, Summary: "Neon's storage limit"}}, nil
	}

	if got := n.advanceAndTick(t, 0); !strings.Contains(got, "orders is close to a limit of its provider") {
		t.Errorf("first messages = %q, want the warning", got)
	}
	if got := n.advanceAndTick(t, minute) + n.advanceAndTick(t, 2*time.Hour); got != "" || readCount != 2 {
		t.Errorf("later: got %q after %d reads, want no message after 2", got, readCount)
	}

	condition = problem.LimitReached
	if got := n.advanceAndTick(t, time.Hour); !strings.Contains(got, "C0ORDERS: orders has reached a limit of its provider") {
		t.Errorf("messages at the limit = %q, want a new alarm", got)
	}
}

// newBlockedStatus returns a status in which a request has waited for two seconds for a transaction that began at startedAt.
func newBlockedStatus(startedAt time.Time) postgres.Status {
	s := postgres.Status{ReportHeader: postgres.ReportHeader{Target: orders, Thresholds: postgres.DefaultThresholds()}}
	s.LatentRisks = commandtest.HealthyStatus(orders).LatentRisks
	s.Activity.Value.UnusedFor = new(ops.Duration)
	s.Locks.Value = postgres.Locks{
		WaitingSessions: 1,
		Waits:           []postgres.LockWait{{PID: 2, LockType: "relation", Waited: ops.Duration(2 * time.Second), BlockerPIDs: []int{1}}},
		Sessions:        []postgres.Session{{PID: 1, TransactionStart: &startedAt}, {PID: 2, WaitEventType: "Lock"}},
	}
	return s
}

func TestLockRaisesAlarmOnlyIfTheSameTransactionKeepsBlocking(t *testing.T) {
	const nobodyWaits = 0
	for name, tt := range map[string]struct {
		transactions []int // the one that blocks at each check
		wantOpen     bool
	}{
		"requests time out behind one lock":      {[]int{1, 1}, true},
		"no request waits during one check":      {[]int{1, nobodyWaits, 1}, true},
		"one check sees a wait":                  {[]int{1, nobodyWaits, nobodyWaits}, false},
		"a busy table has many short waits":      {[]int{1, 2, 3, 4, 5}, false},
		"short waits follow the end of the lock": {[]int{1, 1, 2, 3, 4, 5}, false},
	} {
		n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
		for _, transaction := range tt.transactions {
			status := newBlockedStatus(time.Unix(int64(transaction), 0))
			if transaction == nobodyWaits {
				status.Locks.Value = postgres.Locks{}
			}
			n.Databases[0].ReadStatus = func(context.Context) postgres.Status { return status }
			n.advanceAndTick(t, minute)
		}
		if got := n.alarms.OpenAlarms("orders"); (len(got) > 0) != tt.wantOpen {
			t.Errorf("%s: alarms = %+v, want one = %t", name, got, tt.wantOpen)
		}
	}
}

func TestAlarmComesAtNeonAlthoughLastActivityStandsStill(t *testing.T) {
	for name, tt := range map[string]struct {
		unusedFor  *ops.Duration // before the lock
		maxMinutes int
	}{
		"checks see the application": {new(ops.Duration(time.Second)), 2},
		"checks saw nobody before":   {nil, 8},
	} {
		n, _ := newComputeFixture(t)
		status := newBlockedStatus(testStart)
		quiet := postgres.Status{ReportHeader: status.ReportHeader}
		quiet.Activity.Value.UnusedFor = tt.unusedFor
		n.Databases[0].ReadStatus = func(context.Context) postgres.Status { return quiet }
		n.tickEachMinute(t, 3)

		n.Databases[0].ReadStatus = func(context.Context) postgres.Status { return status }
		if got := n.tickEachMinute(t, tt.maxMinutes); !strings.Contains(got, "Sessions are blocked on orders") {
			t.Errorf("%s: messages of %d minutes = %q, want the alarm", name, tt.maxMinutes, got)
		}
	}
}

func TestChecksAtNeonEndWhenTheyNoLongerSeeTheApplication(t *testing.T) {
	n, _ := newComputeFixture(t)
	n.Databases[0].ReadStatus = func(context.Context) postgres.Status {
		status := postgres.Status{ReportHeader: postgres.ReportHeader{Target: orders, Thresholds: postgres.DefaultThresholds()}}
		status.Activity.Value.UnusedFor = new(ops.Duration(n.now.Sub(testStart)))
		return status
	}
	n.tickEachMinute(t, 1)

	for range 6 { // longer than the timeout of the compute
		if n.tickEachMinute(t, 1); len(n.samples) > 0 {
			t.Fatalf("dbbot read the database at %s, want no check", n.now)
		}
	}
}
