package clock

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// newFixtureWithEmptyStore returns a scheduler after its first tick.
func newFixtureWithEmptyStore(t *testing.T, edits ...func(*BackupSettings)) *schedulerFixture {
	n := newSchedulerFixture(t, edits...)
	n.storedBackups, n.lastHandled = nil, map[string]time.Time{}
	n.advanceAndTick(t, 0)
	return n
}

func TestFirstBackupIsRequestedOnceAfterTenMinutesDespiteRestarts(t *testing.T) {
	n := newFixtureWithEmptyStore(t)
	for range 9 {
		n.restart()
		n.advanceAndTick(t, minute)
	}
	if got := n.formatRequests(t); got != "" {
		t.Fatalf("requests after nine minutes = %s, want none", got)
	}

	n.restart()
	n.advanceAndTick(t, minute)
	const want = `approved backup now orders by dbbot in "C0ORDERS": ` +
		"the first backup (schedule/orders/2026-11-23T00:40:00Z)"
	if got := n.formatRequests(t); got != want {
		t.Fatalf("requests = %s\nwant %s", got, want)
	}

	n.finishNewestRequest(t, approval.Failed) // the store stays empty
	for range 3 {
		n.restart()
		n.advanceAndTick(t, 20*minute)
	}
	if got := n.formatRequests(t); strings.Contains(got, "\n") {
		t.Errorf("requests = %s, want only one", got)
	}

	n.advanceAndTick(t, 21*minute)
	if got := n.formatRequests(t); !strings.Contains(got, "schedule/orders/2026-11-23T02:00:00Z") {
		t.Errorf("requests = %s, want also the scheduled one", got)
	}
}

func TestFirstBackupNeedsAScheduleAndAnEmptyStore(t *testing.T) {
	for name, change := range map[string]func(*schedulerFixture){
		"schedule removed": func(n *schedulerFixture) { n.Backups[0].Schedule = nil },
		"backup by hand":   func(n *schedulerFixture) { n.storedBackups = make([]backup.Backup, 1) },
		"store unreadable": func(n *schedulerFixture) { n.storeErr = ops.ErrUnavailable },
	} {
		n := newFixtureWithEmptyStore(t)
		change(n)
		n.advanceAndTick(t, 15*minute)
		if got := n.formatRequests(t); got != "" {
			t.Errorf("%s: requests = %s, want none", name, got)
		}
	}
}

func TestFirstBackupThatCannotStartRaisesOneAlarm(t *testing.T) {
	n := newFixtureWithEmptyStore(t)
	n.planErr = &ops.Error{Message: "pg_dump is not installed."}

	var messages string
	for range 25 {
		messages += n.advanceAndTickDespiteErrors(t, minute)
	}
	if strings.Count(messages, "has not started: pg_dump is not installed.") != 1 {
		t.Errorf("messages = %s, want one alarm", messages)
	}

	n.planErr = nil
	n.advanceAndTick(t, minute)
	if got := n.formatRequests(t); !strings.Contains(got, "the first backup, 16 min late") {
		t.Errorf("requests = %s, want the first backup", got)
	}
}

func TestScheduledBackupReplacesTheFirstOne(t *testing.T) {
	n := newFixtureWithEmptyStore(t)
	n.advanceAndTick(t, 91*minute) // dbbot was down when the first one was due
	n.finishNewestRequest(t, approval.Failed)
	n.advanceAndTick(t, minute)
	if got := n.formatRequests(t); got == "" || strings.Contains(got, "first") {
		t.Errorf("requests = %s, want only the scheduled one", got)
	}
}
