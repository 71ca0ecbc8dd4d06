package incidents

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// LaterChange has followed a request on the same database. Problems that begin after it do not count for the request.
type LaterChange struct {
	Name string    // such as "release 9115cc1"; empty in the zero value, which means that nothing has followed
	At   time.Time // from when it may have had an effect

	mayHaveUnknownPredecessors bool // releases that dbbot has no record of may lie between the request and At
	preventsUndo               bool // this change or a later one is a migration or an undo
}

// precedes reports whether the change may have caused what began at a time. Sentry reports whole seconds.
func (lc LaterChange) precedes(at time.Time) bool {
	return lc.Name != "" && !at.Before(lc.At.Truncate(time.Second))
}

// ChangeHistory has what has recently happened to a database.
type ChangeHistory struct {
	Succeeded []approval.Request // may include other databases
	Releases  []DatabaseChange   // of applications; may include other databases
	Watched   watched.Record
	Gate      release.Gate // the commit statuses, for releases outside Vercel
}

// ReadRecords sets Watched and Gate. It does nothing if the store is nil.
func (ch *ChangeHistory) ReadRecords(ctx context.Context, store task.Store, database string) (err error) {
	if store == nil {
		return nil
	}

	gates, gatesErr := release.Records.Read(ctx, store, database)
	ch.Gate = gates.Value.Gates[release.StatusGate]
	ch.Watched, err = watched.ReadRecord(ctx, store, database)
	return errors.Join(gatesErr, err)
}

// FindNextChange returns the first change after a request, or the zero value.
func (ch *ChangeHistory) FindNextChange(r approval.Request) LaterChange {
	later := ch.listLaterChanges(r)
	if len(later) == 0 {
		return LaterChange{}
	}

	next := later[0]
	next.mayHaveUnknownPredecessors = slices.ContainsFunc(later, func(c LaterChange) bool {
		return c.mayHaveUnknownPredecessors
	})
	next.preventsUndo = isUndoOutdated(r, ch.Succeeded)
	return next
}

// isUndoOutdated reports whether a migration or an undo has followed a request.
func isUndoOutdated(r approval.Request, succeeded []approval.Request) bool {
	return slices.ContainsFunc(succeeded, func(other approval.Request) bool {
		isLater := other.Target == r.Target && other.EndedAt.After(r.EndedAt)
		isUndo := other.Command == command.UndoInfo.Path
		return isLater && (isUndo || command.EffectOf(other) == command.RunsMigrations)
	})
}

// listLaterChanges returns the oldest change first. It omits the request's own release.
func (ch *ChangeHistory) listLaterChanges(r approval.Request) []LaterChange {
	later := ch.listLaterReleases(r)
	for _, other := range ch.Succeeded {
		isLater := other.Target == r.Target && other.EndedAt.After(r.EndedAt)
		if isLater && mayCauseFailures(other) && !HasBuiltIndex(other) {
			later = append(later, LaterChange{Name: "request " + other.ID.String(), At: other.StartedAt})
		}
	}

	for _, change := range ch.Watched.Changes {
		// A migration that dbbot sees right after a deployment belongs to it.
		if at := change.SeenAt.Add(-watched.NoticeDelay); at.After(r.EndedAt) {
			later = append(later, LaterChange{Name: change.Describe(), At: at})
		}
	}

	slices.SortStableFunc(later, func(a, b LaterChange) int { return a.At.Compare(b.At) })
	return later
}

func (ch *ChangeHistory) listLaterReleases(r approval.Request) (later []LaterChange) {
	change := RequestedChange(r)
	all := ops.Filter(ch.Releases, func(d DatabaseChange) bool { return d.Target == r.Target })
	for _, released := range all {
		if released.EndedAt.After(r.EndedAt) && !isOwnRelease(released, r, all) {
			later = append(later, LaterChange{Name: "release " + released.Name.Text, At: released.EndedAt})
		}
	}

	// The gate remembers only its newest commit.
	if len(all) == 0 && ch.Gate.ReleasedAt.After(r.EndedAt) && !strings.HasPrefix(ch.Gate.Released, change.Name.Text) {
		later = append(later, LaterChange{
			Name:                       "release " + planner.Commit{ID: ch.Gate.Released}.ShortID(),
			At:                         ch.Gate.ReleasedAt,
			mayHaveUnknownPredecessors: true,
		})
	}
	return later
}

// maxBuildWait tells a build that has waited for a migration from an old one, if no earlier release is known.
const maxBuildWait = 24 * time.Hour

// isOwnRelease is true for a release of the request's commit. Without an earlier one, it is also true for the first
// release of an application if its build has waited for the request. A rollback belongs to no migration, and
// neither does a later build of a commit that was live: it may have other variables.
func isOwnRelease(released DatabaseChange, r approval.Request, all []DatabaseChange) bool {
	change := RequestedChange(r)
	earlier := ops.Filter(all, func(other DatabaseChange) bool {
		return other.App == released.App && other.EndedAt.Before(released.EndedAt)
	})
	replacesNewer := slices.ContainsFunc(earlier, func(other DatabaseChange) bool {
		return other.StartedAt.After(released.StartedAt)
	})
	if released.Name.Text == change.Name.Text {
		isRedeployment := released.StartedAt.After(r.EndedAt) && hasOlderBuild(released, earlier)
		return !isRedeployment && (!replacesNewer || command.EffectOf(r).ConcernsReleases())
	}

	wasLive := slices.ContainsFunc(earlier, func(other DatabaseChange) bool { return other.Name == released.Name })
	isTooOld := len(earlier) == 0 && change.StartedAt.Sub(released.StartedAt) > maxBuildWait
	if replacesNewer || wasLive || isTooOld {
		return false
	}

	mayBeOwn := func(other DatabaseChange) bool {
		return other.Name.Text == change.Name.Text || other.EndedAt.After(change.StartedAt)
	}
	return released.Overlaps(change) && !slices.ContainsFunc(earlier, mayBeOwn)
}

// hasOlderBuild reports whether one of the other releases is an older build of the same commit.
func hasOlderBuild(released DatabaseChange, others []DatabaseChange) bool {
	return slices.ContainsFunc(others, func(other DatabaseChange) bool {
		return other.Name == released.Name && other.StartedAt.Before(released.StartedAt)
	})
}

// liveDataCommands change the live database, but have no follow-up.
var liveDataCommands = []string{
	command.RunInfo.Path, command.UndoInfo.Path, command.RestoreRowsInfo.Path,
	command.RestoreOverInfo.Path, command.RestoreUndoInfo.Path, command.RewindLiveInfo.Path,
}

// mayCauseFailures reports whether a request that has succeeded has changed the live code, schema or data.
func mayCauseFailures(r approval.Request) bool {
	return NeedsFollowUp(r) || slices.Contains(liveDataCommands, r.Command)
}
