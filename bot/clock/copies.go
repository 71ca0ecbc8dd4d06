package clock

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// finishedStates are the final states of requests that have run.
var finishedStates = []approval.State{approval.Succeeded, approval.Failed, approval.Interrupted, approval.Cancelled}

const (
	copyCleanupInterval = 5 * time.Minute
	copyCleanupTimeout  = 45 * time.Second // less than a minute, because the next run comes a minute later
	// maxCleanupAge is how long dbbot looks for a copy that it could not delete, or that a request may have left without our
	// knowledge.
	maxCleanupAge = 14 * 24 * time.Hour
)

// deleteExpiredCopies deletes the temporary copies of databases that people requested to look at earlier data, one day after the
// request. The stored requests say which copies may exist. So dbbot does not wake a sleeping database without need.
func (t *tick) deleteExpiredCopies(ctx context.Context) error {
	now := t.Now()
	expired, err := listRequestsWithExpiredCopies(ctx, t.state, now)
	if err != nil {
		return err
	}

	for database, ids := range expired {
		step := problem.Task{
			Name: "cleanup", Database: database, IsSecondary: true, Activity: "Deleting expired copies of " + database,
			Consequence: "Expired copies of " + database + " are not deleted",
		}
		t.runStep(step, func() error {
			last, err := copyCleanups.Read(ctx, t.state, database)
			isNew := func(id approval.RequestID) bool { return !slices.Contains(last.Value.Requests, id) }
			if err != nil || !slices.ContainsFunc(ids, isNew) {
				return err
			}

			if err := t.deleteExpiredCopiesAndUndoTables(ctx, t.state, database, now); err != nil {
				return err
			}
			return copyCleanups.Write(ctx, t.state, database, copyCleanup{Requests: ids})
		})
	}
	return nil
}

// copyCleanups has the last successful cleanup of each database.
var copyCleanups = task.Kind[copyCleanup]{Name: "copy_cleanup", Version: 1, TTL: maxCleanupAge}

type copyCleanup struct {
	Requests []approval.RequestID // whose copies are gone
}

func listRequestsWithExpiredCopies(
	ctx context.Context, state StateDB, now time.Time,
) (byDatabase map[string][]approval.RequestID, _ error) {
	requests, err := listRequestsThatMayHaveCopies(ctx, state, now)

	byDatabase = map[string][]approval.RequestID{}
	for _, r := range requests {
		ttl := restorepoint.TemporaryCopyTTL
		if mayHaveSavedRows(r) {
			ttl = saved.UndoTTL
		}
		if mayHaveCopy(r) && now.Sub(r.EndedAt) > ttl {
			byDatabase[r.Target.Database] = append(byDatabase[r.Target.Database], r.ID)
		}
	}
	return byDatabase, err
}

// listRequestsThatMayHaveCopies asks for each command, because a week of scheduled backups alone can fill one list.
func listRequestsThatMayHaveCopies(
	ctx context.Context, state StateDB, now time.Time,
) (all []approval.Request, _ error) {
	paths := append(rows.ListCommandsWithUndoTables(),
		command.MigrateUpInfo.Path, command.RewindLookInfo.Path, command.RewindLiveInfo.Path)

	for _, path := range paths {
		filter := approval.Filter{States: finishedStates, Command: path, Since: now.Add(-maxCleanupAge), Limit: 200}
		requests, err := state.ListRequests(ctx, filter)
		if err != nil {
			return nil, err
		}
		all = append(all, requests...)
	}
	return all, nil
}

func mayHaveSavedRows(r approval.Request) bool {
	return rows.MayHaveUndoTable(r) || r.Command == command.MigrateUpInfo.Path
}

// mayHaveCopy reports whether a finished request may have left a copy or an undo table. A rewind of the live database leaves
// its copy only if it did not succeed.
func mayHaveCopy(r approval.Request) bool {
	if mayHaveSavedRows(r) || r.Command == command.RewindLookInfo.Path {
		return true
	}
	return r.Command == command.RewindLiveInfo.Path && r.State != approval.Succeeded
}

// deleteExpiredCopiesAndUndoTables records the deletion of each copy before it happens.
func (s *Scheduler) deleteExpiredCopiesAndUndoTables(ctx context.Context, state StateDB, database string, now time.Time) error {
	copies, err := s.Copies.ListExpiredCopies(ctx, database, now)
	if err == nil {
		err = s.UndoTables.DropExpiredUndoTables(ctx, database, now)
	}
	if err != nil {
		return err
	}
	for _, expired := range copies {
		err := recordAuditEntryOnce(ctx, state, audit.Entry{Event: audit.CopyExpired, Database: database, Detail: ops.Printable(expired.Name, 100)})
		if err == nil {
			err = expired.Delete(ctx)
		}
		if err != nil {
			return err
		}
		s.Log.Info("a copy to look at is deleted: its day is over", "database", database, "copy", expired.Name)
	}
	return nil
}

// maxResumeAge is how long after the end of a rewind the provider may still have an unfinished restore.
const maxResumeAge = 6 * time.Hour

// resumeProviderRestores finishes restores at a provider that a dead process has begun. Until then, nobody can reach the database.
func (s *Scheduler) resumeProviderRestores(ctx context.Context, state StateDB) error {
	providers := s.Copies.ResumableRewindProviders()
	if len(providers) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, copyCleanupTimeout)
	defer cancel()
	requests, err := state.ListRequests(ctx, approval.Filter{
		States: finishedStates, Databases: slices.Collect(maps.Keys(providers)), Since: time.Now().Add(-maxResumeAge), Limit: 200,
	})
	for _, r := range requests {
		provider, isPending := providers[r.Target.Database]
		if isPending && r.Command == command.RewindLiveInfo.Path {
			delete(providers, r.Target.Database) // only the newest request of a database counts
			step := problem.Task{
				Name: "provider_restore", Database: r.Target.Database, Activity: "Finishing the restore of " + r.Target.Database,
				Consequence: "The restore of " + r.Target.Database + " may be unfinished",
			}
			s.runStep(step, func() error { return provider.ResumeRestore(ctx) })
		}
	}
	return err
}
