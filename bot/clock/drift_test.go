package clock

import (
	"context"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/statedb"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// lastEntryStore remembers the audit entry of the last message.
type lastEntryStore struct {
	*fakeStateDB
	last []audit.Entry
}

func (l *lastEntryStore) AddMessageUnlessSlotHandled(ctx context.Context, slot statedb.ScheduleSlot, m statedb.Message, e audit.Entry) error {
	l.last = []audit.Entry{e}
	return l.fakeStateDB.AddMessageUnlessSlotHandled(ctx, slot, m, e)
}

func (l *lastEntryStore) ListAuditEntries(context.Context, audit.Filter) ([]audit.Entry, error) {
	return l.last, nil
}

func TestDriftIsPostedOnceAndWakesNoDatabase(t *testing.T) {
	n := newSchedulerFixture(t)
	state := &lastEntryStore{fakeStateDB: n.fakeStateDB}
	var summary string
	var checkCount int
	n.DriftDatabases = []ops.Target{orders}
	n.CheckDrift = func(context.Context, ops.Target) (migrations.DriftNotice, error) {
		checkCount++
		return migrations.DriftNotice{Summary: summary, View: answer.View{Title: "Drift"}}, nil
	}

	n.Databases = []Database{{Name: "orders", OnlyOnRequest: true, Watches: func(alarm.Condition) bool { return false }}}
	current := &tick{Scheduler: n.Scheduler, state: state}
	testkit.FailOnError(t, runTasksNamed(t.Context(), current, "statuses", "drift"))
	if checkCount != 0 {
		t.Errorf("%d checks of a sleeping database, want none", checkCount)
	}

	statuses := []postgres.Status{{ReportHeader: postgres.ReportHeader{Target: orders}}}
	current.readings.statuses = statuses
	for i, step := range []struct {
		summary          string
		posted, withEdit int
	}{{"", 0, 0}, {"a", 1, 1}, {"a", 1, 1}, {"a, b", 1, 2}, {"", 1, 3}, {"", 1, 3}, {"a", 2, 4}} {
		summary = step.summary
		for range ticksPerDriftCheck {
			n.now = n.now.Add(minute)
			testkit.FailOnError(t, runTasksNamed(t.Context(), current, "drift"))
		}
		if len(n.messageKeys) != step.posted || len(n.messages) != step.withEdit || checkCount != i+1 {
			t.Fatalf("step %d: %d checks and the messages %q, want %+v", i, checkCount, n.messages, step)
		}
	}

	checkCount = 0
	for _, version := range []string{"1", "1", "2", "2"} {
		statuses[0].MigrationHistory.Value = migrate.History{Tool: migrate.GolangMigrate, Rows: []migrate.HistoryRow{{Version: version}}}
		testkit.FailOnError(t, runTasksNamed(t.Context(), current, "drift"))
	}
	if checkCount != 2 {
		t.Errorf("%d checks after two migrations, want one for each", checkCount)
	}
}

func TestDriftCheckDoesNotFailBecauseOfALock(t *testing.T) {
	for code, wantsFailure := range map[string]bool{"55P03": false, "42501": true} {
		n := newSchedulerFixture(t)
		n.CheckDrift = func(context.Context, ops.Target) (migrations.DriftNotice, error) {
			return migrations.DriftNotice{}, &ops.Error{Cause: pgtest.NewServerError(code)}
		}
		if err := n.announceDrift(t.Context(), n.fakeStateDB, orders); (err != nil) != wantsFailure {
			t.Errorf("%s: error = %v, want one: %t", code, err, wantsFailure)
		}
	}
}
