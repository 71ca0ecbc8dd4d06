package clock

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// finishedRequestStore is a StateDB with finished requests.
type finishedRequestStore struct {
	StateDB
	requests []approval.Request
	record   func(audit.Entry)
	entries  []audit.Entry
}

func (f *finishedRequestStore) ListRequests(_ context.Context, filter approval.Filter) ([]approval.Request, error) {
	matches := func(r approval.Request) bool { return filter.Command == "" || r.Command == filter.Command }
	found := ops.Filter(f.requests, matches)
	return found[:min(len(found), cmp.Or(filter.Limit, 50))], nil
}

func (f *finishedRequestStore) RecordAuditEntry(_ context.Context, entry audit.Entry) error {
	f.record(entry)
	f.entries = append(f.entries, entry)
	return nil
}

func (f *finishedRequestStore) ListAuditEntries(_ context.Context, filter audit.Filter) ([]audit.Entry, error) {
	return ops.Filter(f.entries, func(e audit.Entry) bool { return slices.Contains(filter.Databases, e.Database) }), nil
}

// dbbot deletes temporary copies after a day, also after a restart. It records the deletion first, and does not connect to
// databases without expired copies.
func TestExpiredTemporaryCopiesAreAuditedThenDeleted(t *testing.T) {
	t.Parallel()
	startedAt := time.Now()
	now := startedAt
	var steps []string
	newRequest := func(id approval.RequestID, database string, ago time.Duration) approval.Request {
		return approval.Request{ID: id, Command: command.RewindLookInfo.Path, State: approval.Succeeded, EndedAt: startedAt.Add(-ago), Target: ops.Target{Database: database}}
	}
	var stateErr error
	n := newSchedulerFixture(t)
	state := &finishedRequestStore{
		StateDB: n.fakeStateDB,
		requests: []approval.Request{
			newRequest(1, "orders", 25*time.Hour), newRequest(2, "reporting", 23*time.Hour),
			{ID: 3, Command: "migrate up", EndedAt: startedAt.Add(-48 * time.Hour), Target: ops.Target{Database: "carts"}},
		},
		record: func(entry audit.Entry) { steps = append(steps, entry.Event+" "+entry.Detail) },
	}
	tools := fakeTools{&toolFuncs{
		ListExpiredCopies: func(_ context.Context, database string, _ time.Time) ([]restores.ExpiredCopy, error) {
			steps = append(steps, "list copies of "+database)
			return []restores.ExpiredCopy{
				{
					Name: "old", Delete: func(context.Context) error {
						steps = append(steps, "delete old")
						return stateErr
					},
				},
			}, nil
		},
	}}
	n.Options.Now = func() time.Time { return now }
	n.Copies = tools
	n.UndoTables = tools
	tick := func(want ...string) {
		t.Helper()
		steps = nil
		n.restart()
		err := runTasksNamed(t.Context(), &tick{Scheduler: n.Scheduler, state: state}, "copies")
		if !errors.Is(err, stateErr) || !slices.Equal(steps, want) {
			t.Errorf("got the steps %q and the error %v, want %q and %v", steps, err, want, stateErr)
		}
	}
	stateErr = errors.New("away")
	tick("list copies of orders", "copy expired old", "delete old")
	stateErr, now = nil, now.Add(copyCleanupInterval)
	tick("list copies of orders", "delete old") // a new attempt, without a second audit entry
	tick()                                      // it does not run every minute
	now = now.Add(copyCleanupInterval)
	tick() // the copy is gone, and dbbot no longer looks for it
	now = now.Add(time.Hour)
	tick("list copies of reporting", "copy expired old", "delete old")
}

func TestSavedRowsExpireAfterAWeekAlsoBehindManyNewerRequests(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	now := time.Now()
	newRequest := func(path, database string, age time.Duration) approval.Request {
		return approval.Request{Command: path, EndedAt: now.Add(-age), Target: ops.Target{Database: database}}
	}
	backups := slices.Repeat([]approval.Request{newRequest(command.BackupNowInfo.Path, "orders", day)}, 300)
	state := &finishedRequestStore{requests: append(backups,
		newRequest(command.MigrateUpInfo.Path, "carts", 6*day),
		newRequest(command.MigrateUpInfo.Path, "orders", 8*day),
		newRequest(command.RunInfo.Path, "reporting", 8*day))}

	expired, err := listRequestsWithExpiredCopies(t.Context(), state, now)
	if got := slices.Sorted(maps.Keys(expired)); err != nil || !slices.Equal(got, []string{"orders", "reporting"}) {
		t.Errorf("got %q and %v, want orders and reporting", got, err)
	}
}
