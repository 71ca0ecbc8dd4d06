package release

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release/oldercode"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Outage is what dbbot knows about a commit while it cannot read the migration history.
type Outage struct {
	HasReleasedFiles bool // its migrations and models are those of the last release

	ReleasedAt time.Time       // zero if unknown
	LastRun    Request         // the last request that has run migrations up or down, or is about to
	Waiting    []WaitingCommit // the last decisions of the gate
}

// decideDuringOutage releases a hotfix, which needs no more of the database than the live code does.
func decideDuringOutage(f Facts) Decision {
	mayBeUnfinished := f.Outage.HasReleasedFiles && (f.hasUncheckedRun() || f.hasKnownObstacle())
	if f.Outage.HasReleasedFiles && !mayBeUnfinished {
		return Decision{}
	}

	decision := Decision{Hold: UnreadDatabase, Detail: f.ReadError, Next: RestoreAccess}
	decision.MayBeUnfinished = mayBeUnfinished
	if f.IsBuild {
		decision.Next = Promote
	}
	return decision
}

// hasUncheckedRun reports whether a request may have left another schema than the last release needs.
func (f Facts) hasUncheckedRun() bool {
	run := f.Outage.LastRun
	switch {
	case run.State.IsOpen():
		return true
	case !run.EndedAt.After(f.Outage.ReleasedAt):
		return false
	case run.State == approval.Succeeded:
		return !f.hasAllFilesOf(run)
	}

	provesCleanEnd := func(c WaitingCommit) bool {
		return c.Hold == PendingMigration && c.Request.ID == run.ID && c.Request.HasEnded()
	}
	return !slices.ContainsFunc(f.Outage.Waiting, provesCleanEnd)
}

// hasAllFilesOf is false for a request that undoes migrations.
func (f Facts) hasAllFilesOf(run Request) bool {
	own := planner.Names(f.Files.Migrations)
	for name := range run.Sums {
		if !slices.Contains(own, name) {
			return false
		}
	}
	return len(run.Sums) > 0
}

// hasKnownObstacle reports whether the last readable history would hold the commit.
func (f Facts) hasKnownObstacle() bool {
	own := planner.Names(f.Files.Migrations)
	return slices.ContainsFunc(f.Outage.Waiting, func(c WaitingCommit) bool {
		isUnfinished := c.Hold == FailedMigration || c.Hold == RunningMigration
		lacksOwnFile := c.Hold == PendingMigration && slices.Contains(own, c.Names[0])
		return isUnfinished || lacksOwnFile || c.ID == f.Commit && c.isFromHistory()
	})
}

func (d Decision) isFromHistory() bool {
	return d.Hold.ConcernsDatabase() && d.Hold != UnreadDatabase && d.Hold != MissingFolder
}

// KeepKnownReason returns the last decision about a commit if an outage only hides its reason.
func (d Decision) KeepKnownReason(last Decision) Decision {
	if d.Hold == UnreadDatabase && last.isFromHistory() {
		return last
	}
	return d
}

// hasReleasedFiles reports whether a commit needs the schema of the last release. It is false if dbbot cannot tell, and
// for a harmful revert whose files were restored.
func (r *Reader) hasReleasedFiles(ctx context.Context, files planner.MigrationSet, releasedID string) bool {
	released, err := r.readOlderFiles(ctx, releasedID)
	if err != nil || released == nil || len(files.Faults) > 0 || !files.HasSameFiles(*released) {
		return false
	}

	if r.mayBeHarmfulRevert(ctx, files, releasedID) {
		return false
	}

	models, err := r.Source.ReadModelChange(ctx, files, releasedID)
	return err == nil && models.UncheckedReason == "" && slices.Equal(models.Before, models.After)
}

// mayBeHarmfulRevert judges the files that were restored alone. They have run, because the last release has them.
func (r *Reader) mayBeHarmfulRevert(ctx context.Context, files planner.MigrationSet, releasedID string) bool {
	restored, err := r.listRestoredAlone(ctx, files, releasedID)
	if err != nil || len(restored) == 0 {
		return err != nil
	}

	harms, err := r.ReadHarms(ctx)
	steps := ops.Map(restored, oldercode.NewStep)
	return err != nil || oldercode.Judge(omitByName(files.Migrations, restored), steps, harms).MayBreak()
}

// readOutage asks only the repository and dbbot's own records.
func (r *Reader) readOutage(ctx context.Context, candidate Candidate, files planner.MigrationSet) *Outage {
	if candidate.IsReleaseAssumed || !r.hasReleasedFiles(ctx, files, candidate.Released) {
		return &Outage{}
	}

	lastRun, err := r.Source.FindLastRun(ctx)
	return &Outage{
		HasReleasedFiles: err == nil, ReleasedAt: candidate.ReleasedAt, LastRun: lastRun, Waiting: r.Waiting,
	}
}
