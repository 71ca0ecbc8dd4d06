package clock

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestScheduledBackupIsRequestedOncePerDueTime(t *testing.T) {
	n := newSchedulerFixture(t)
	for _, later := range []time.Duration{0, minute, 88 * minute} { // until one minute before three
		n.advanceAndTick(t, later)
	}
	if got := n.formatRequests(t); got != "" {
		t.Fatalf("requests before the due time = %s, want none", got)
	}
	if messages := n.advanceAndTick(t, 90*time.Second); messages != "" {
		t.Errorf("messages = %s, want none", messages)
	}
	want := `approved backup now orders by dbbot in "C0ORDERS": 0 3 * * * Europe/Berlin (schedule/orders/2026-11-23T02:00:00Z)`
	if got := n.formatRequests(t); got != want {
		t.Fatalf("requests = %s\nwant\n%s", got, want)
	}
	if q, err := n.FindRequest(t.Context(), 1); err != nil || q.ExpiresAt.Sub(q.RequestedAt) < 23*time.Hour { // a hundred may begin at three o'clock
		t.Errorf("expiry = %s, %v, want at least 23 hours after the request", q.ExpiresAt, err)
	}
	for range 3 {
		n.advanceAndTick(t, minute)
	}
	n.finishNewestRequest(t, approval.Succeeded)
	n.advanceAndTick(t, minute)
	if got := strings.Count(n.formatRequests(t), "\n"); got != 0 {
		t.Errorf("requests = %s, want only one", n.formatRequests(t))
	}
	n.advanceAndTick(t, 24*time.Hour)
	if got := n.formatRequests(t); !strings.HasPrefix(got, `approved backup now orders by dbbot in "C0ORDERS": 0 3 * * * Europe/Berlin (schedule/orders/2026-11-24T02:00:00Z)`) {
		t.Errorf("requests = %s, want one for the next night", got)
	}
}

func TestBackupsThatExceedTheTransferAreSkippedWithOneNotice(t *testing.T) {
	n := newSchedulerFixture(t)
	pause := &limits.BackupPause{Notice: *answer.NewShort(ops.Warning, "dbbot takes fewer backups")}
	n.Backups[0].FindPause = func(context.Context, ops.Target) *limits.BackupPause { return pause }
	n.advanceAndTick(t, 0)

	messages := n.advanceAndTick(t, 91*minute) + n.advanceAndTick(t, 24*time.Hour)
	pause = nil
	messages += n.advanceAndTick(t, minute)
	if got := n.formatRequests(t); got != "" || strings.Count(messages, "C0ORDERS: dbbot takes fewer") != 1 {
		t.Errorf("requests = %q, messages = %q, want no request and one notice", got, messages)
	}

	n.advanceAndTick(t, 24*time.Hour)
	if got := n.formatRequests(t); !strings.HasPrefix(got, "approved backup now orders") {
		t.Errorf("requests = %q, want a backup after the pause", got)
	}
}

// Stores that hang, of any number of databases, delay the backup of another database by at most a minute.
func TestHangingBackupStoresDoNotBlockOtherScheduledBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSchedulerFixture(t)
		n.advanceAndTick(t, 0)
		due := n.Backups[0]
		n.Backups = nil
		for i := range 4 * maxConcurrentTasks {
			hangs := func(ctx context.Context) (service.StoreContents, error) {
				<-ctx.Done()
				return service.StoreContents{}, ctx.Err()
			}
			n.Backups = append(n.Backups, BackupSettings{Target: ops.Target{Database: fmt.Sprint("db", i)}, ReadStore: hangs})
		}
		n.Backups = append(n.Backups, due, n.Backups[0])
		n.advanceAndTick(t, 91*minute)
		n.advanceAndTick(t, minute)
		if got := n.formatRequests(t); !strings.HasPrefix(got, "approved backup now orders") {
			t.Errorf("requests after two minutes = %q, want the backup of orders", got)
		}
	})
}

// A plan that ignores its context, for example on a file system that hangs, does not delay the clock. dbbot requests the backup when the
// file system works again.
func TestHangingBackupPlanRaisesAlarmWithoutBlockingScheduler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSchedulerFixture(t)
		n.advanceAndTick(t, 0)
		n.planGate = make(chan struct{})
		n.advanceAndTick(t, 91*minute)
		if messages := n.advanceAndTick(t, 10*minute); !strings.Contains(messages, "has not started: The plan was not ready in time.") {
			t.Errorf("messages = %s, want that the plan was not ready in time", messages)
		}
		close(n.planGate)
		n.advanceAndTick(t, minute)
		if got := n.formatRequests(t); !strings.HasPrefix(got, "approved backup now orders") {
			t.Errorf("requests after the plan has ended = %q, want the backup of orders", got)
		}
	})
}

// Missed backups run once, late, and the request says so, even with OnlyFailures.
func TestMissedScheduledBackupsRunOnceMarkedAsLate(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.OnlyFailures = true })
	n.advanceAndTick(t, 0)
	n.advanceAndTick(t, 2*time.Hour)
	n.finishNewestRequest(t, approval.Succeeded)
	if got := n.formatRequests(t); !strings.Contains(got, `by dbbot in "C0ORDERS": 0 3 * * * Europe/Berlin, 30 min late (`) {
		t.Errorf("requests = %s, want one that is marked as late", got)
	}
	n.advanceAndTick(t, 70*time.Hour+30*minute)
	n.advanceAndTick(t, minute)
	got := strings.Split(n.formatRequests(t), "\n")
	if len(got) != 2 || !strings.Contains(got[0], " late, 2 times before it did not run (schedule/orders/2026-11-26T02:00:00Z)") && !strings.Contains(got[0], "2026-11-25") {
		t.Errorf("requests after three nights = %q, want 2, the newer one for the missed nights", got)
	}
}

// With OnlyFailures, the request for a backup that runs in time has no channel.
func TestOnTimeBackupRequestHasNoChannelIfOnlyFailuresArePosted(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.OnlyFailures = true })
	n.advanceAndTick(t, 0)
	n.advanceAndTick(t, 91*minute)
	if got := n.formatRequests(t); !strings.Contains(got, `by dbbot in ""`) {
		t.Errorf("requests = %s, want one without a channel", got)
	}
}

// dbbot tries every minute to request a due backup. It posts once when the backup is late, and once when the problem is over.
func TestBackupThatCannotStartRaisesOneAlarmAndIsRetried(t *testing.T) {
	n := newSchedulerFixture(t)
	n.advanceAndTick(t, 0)
	n.planErr = &ops.Error{Message: "PostgreSQL 15's pg_dump is not installed here.", Hint: "Install it."}
	for range 9 {
		if messages := n.advanceAndTick(t, 10*minute); !strings.HasPrefix(messages, " [") && messages != "" {
			t.Errorf("messages before the backup is late = %s, want none", messages)
		}
	}
	messages := n.advanceAndTick(t, 10*minute)
	want := "C0ORDERS: The backup of orders is overdue: critical / The scheduled backup of orders has not started: PostgreSQL 15's pg_dump is not installed here. Install it. dbbot keeps trying. Detected 2026-11-23 02:10:00 UTC."
	if !strings.HasPrefix(messages, want) {
		t.Errorf("messages = %s\nwant\n%s", messages, want)
	}
	if messages := n.advanceAndTick(t, minute); !strings.HasPrefix(messages, " [") {
		t.Errorf("result a minute later = %s, want an error and no message", messages)
	}
	n.planErr = nil
	if messages := n.advanceAndTick(t, minute); messages != "" {
		t.Errorf("messages when the backup begins = %s, want none", messages)
	}
	if messages := n.advanceAndTick(t, minute); !strings.HasPrefix(messages, "C0ORDERS, update: This alarm on orders is resolved: OK / The backup was overdue for 3 min, until 2026-11-23 02:13:00 UTC.") {
		t.Errorf("messages = %s, want that the alarm is resolved", messages)
	}
	if messages := n.advanceAndTick(t, minute); messages != "" || n.formatRequests(t) == "" {
		t.Errorf("messages = %q, requests = %q, want no message and a request", messages, n.formatRequests(t))
	}
}

// If the state database fails between the plan and the request, the next check makes the request, once.
func TestScheduledBackupIsRequestedOnceAfterStateDatabaseFailure(t *testing.T) {
	n := newSchedulerFixture(t)
	n.advanceAndTick(t, 0)
	n.createErr = errors.New("it is away")
	n.advanceAndTick(t, 91*minute)
	if got := n.formatRequests(t); got != "" {
		t.Fatalf("requests = %s, want none", got)
	}
	n.advanceAndTick(t, minute)
	n.advanceAndTick(t, minute)
	if got := n.formatRequests(t); strings.Count(got, "schedule/orders/2026-11-23T02:00:00Z") != 1 {
		t.Errorf("requests = %s, want exactly one for the slot", got)
	}
}

func (s *schedulerFixture) requestBackupAsPerson(t *testing.T, required approval.RequiredApprovals) {
	t.Helper()
	_, _, err := s.CreateRequest(t.Context(), func(now time.Time) (approval.Transition, error) {
		return approval.NewRequest(approval.Request{
			IdempotencyKey: "typed", Command: "backup now", EncodedCall: "backup now orders", Risk: ops.RiskOperate, Target: orders,
			DatabaseIdentity: backupPlan.DatabaseIdentity, Requester: ops.PersonID{Team: testTeam, User: "U0ANA"}, Plan: backupPlan.Plan,
			Digest: approval.Digest("backup now", backupPlan.DatabaseIdentity, backupPlan.Plan), RequiredApprovals: required,
		}, now)
	})
	testkit.FailOnError(t, err)
}

func TestScheduledBackupReplacesUnapprovedRequest(t *testing.T) {
	n := newSchedulerFixture(t)
	n.advanceAndTick(t, 0)
	n.requestBackupAsPerson(t, approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1, Timeout: 3 * time.Hour})

	if messages := n.advanceAndTick(t, 91*minute); messages != "" {
		t.Errorf("messages = %s, want none", messages)
	}
	if got := n.formatRequests(t); !strings.HasPrefix(got, "approved backup now orders by dbbot") {
		t.Errorf("requests = %s, want the scheduled backup", got)
	}
	replaced, err := n.FindRequest(t.Context(), 1)
	if err != nil || replaced.State != approval.Withdrawn || replaced.StateReason != "Replaced by the scheduled backup." {
		t.Errorf("the person's request is %s (%q, %v), want it replaced", replaced.State, replaced.StateReason, err)
	}
}

func TestScheduledBackupFollowsApprovedRequestThatFails(t *testing.T) {
	n := newSchedulerFixture(t)
	n.advanceAndTick(t, 89*minute)
	n.requestBackupAsPerson(t, approval.RequiredApprovals{})

	if messages := n.advanceAndTick(t, 2*minute); messages != "" || strings.Contains(n.formatRequests(t), "by dbbot") {
		t.Errorf("messages = %q, requests = %s; want only the person's request", messages, n.formatRequests(t))
	}
	n.finishNewestRequest(t, approval.Failed)
	n.advanceAndTick(t, minute)
	if got := n.formatRequests(t); !strings.HasPrefix(got, "approved backup now orders by dbbot") {
		t.Errorf("requests = %s, want the scheduled backup", got)
	}
}

// temporaryFailure is the outcome of a backup that has lost its connection.
func temporaryFailure(r approval.Request) approval.Outcome {
	return bot.EncodeOutcome(backups.WithRetry(answer.View{Title: "No backup"}.WithShortTitle("No backup"), r))
}

func TestFailedScheduledBackupIsRetriedThreeTimesAcrossRestarts(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.OnlyFailures = true })
	n.advanceAndTick(t, 0)
	n.advanceAndTick(t, 91*minute)

	for i, delay := range []time.Duration{2 * minute, 10 * minute, 30 * minute} {
		n.finishNewestRequestWithOutcome(t, approval.Failed, temporaryFailure)
		n.Registry = prometheus.NewRegistry()
		n.Scheduler = New(n.Options)

		n.advanceAndTick(t, delay-minute)
		if got := n.formatRequests(t); !strings.HasPrefix(got, "failed") {
			t.Fatalf("requests before %s have passed = %s, want no retry", delay, got)
		}
		n.advanceAndTick(t, minute)
		n.advanceAndTick(t, minute)
		want := fmt.Sprintf(`approved backup now orders by dbbot in "C0ORDERS": 0 3 * * * Europe/Berlin, attempt %d (`, i+2)
		if got := n.formatRequests(t); !strings.HasPrefix(got, want) || strings.Count(got, "\n") != i+1 {
			t.Fatalf("requests after %s = %s, want one more: %s", delay, got, want)
		}
	}

	n.finishNewestRequestWithOutcome(t, approval.Failed, temporaryFailure)
	n.advanceAndTick(t, 12*time.Hour)
	if got := n.formatRequests(t); !strings.HasPrefix(got, "failed") {
		t.Errorf("requests = %s, want no fifth attempt", got)
	}
	n.advanceAndTick(t, 12*time.Hour)
	if got, _, _ := strings.Cut(n.formatRequests(t), "\n"); !strings.HasSuffix(got, "(schedule/orders/2026-11-24T02:00:00Z)") {
		t.Errorf("newest request = %s, want the first attempt of the next night", got)
	}
}

func TestScheduledBackupIsRetriedOnlyIfThatMayHelp(t *testing.T) {
	for state, wantsRetry := range map[approval.State]bool{
		approval.Succeeded: false, approval.Failed: false, approval.Cancelled: true, approval.Interrupted: true,
	} {
		n := newSchedulerFixture(t)
		n.advanceAndTick(t, 0)
		n.advanceAndTick(t, 91*minute)
		n.finishNewestRequest(t, state)
		n.advanceAndTick(t, 5*minute)
		if got := n.formatRequests(t); strings.Contains(got, "attempt 2") != wantsRetry {
			t.Errorf("requests = %s, want a retry: %t", got, wantsRetry)
		}
	}
}

// If the plan of one backup panics, the others still run.
func TestTickReturnsPanicOfBackupCheckAsError(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.ReadStore = nil })
	if messages := n.advanceAndTick(t, 0); !strings.Contains(messages, "panic") {
		t.Errorf("result = %s, want an error about the panic", messages)
	}
}

func TestFailedBackupKeepsOneCardUntilALaterOneSucceeds(t *testing.T) {
	n := newSchedulerFixture(t)
	n.advanceAndTick(t, 0)
	n.advanceAndTick(t, 91*minute)
	n.finishNewestRequestWithOutcome(t, approval.Failed, temporaryFailure)
	check := backupCheck{clock: n.Scheduler, stateDB: n.fakeStateDB, BackupSettings: n.Backups[0]}

	for _, step := range []struct {
		later    time.Duration
		wantCard approval.RequestID
	}{{2 * minute, 1}, {24 * time.Hour, 0}} {
		n.now = n.now.Add(step.later)
		if work, err := check.findDueBackup(t.Context()); err != nil || work.Due.IsZero() || work.failedRequest != step.wantCard {
			t.Errorf("work after %s = %+v, %v, want a backup with the card of %d", step.later, work, err, step.wantCard)
		}
	}

	n.advanceAndTick(t, minute)
	if note := n.supplements[1]; note != nil {
		t.Errorf("note while the backup is missing = %s, want none", note)
	}
	n.finishNewestRequest(t, approval.Succeeded)
	n.advanceAndTick(t, minute)
	if note := string(n.supplements[1]); !strings.Contains(note, "a backup succeeded") {
		t.Errorf("note on the failed card = %q, want the later backup", note)
	}
}
