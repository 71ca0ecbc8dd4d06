package migrations

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
)

const unreadSeenFilesText = "dbbot could not read its state database, " +
	"so it may miss renumbered files and reused numbers."

// SeenFilesReading has the value for planner.History.Seen.
type SeenFilesReading struct {
	Files planner.SeenFiles
	Err   error
}

// ReadSeenFiles returns its error in the reading, because a question is answered without the state database.
func (t Tools) ReadSeenFiles(ctx context.Context, target ops.Target) SeenFilesReading {
	tool := t.Databases[target.Database].Migrations.Tool
	files, err := tool.ReadSeenFiles(ctx, t.TaskRecords, target.Database)
	return SeenFilesReading{Files: files, Err: err}
}

// compare compares a folder with a history and the seen files. It adds a note if those could not be read.
func (s SeenFilesReading) compare(set planner.MigrationSet, history planner.History) planner.Status {
	history.Seen = s.Files
	status := set.CompareWith(history)
	if s.Err != nil && status.HasUnseenVersions() {
		status.Notes = append(status.Notes, unreadSeenFilesText)
	}
	return status
}

// describeUnreadSeenFiles returns nil unless the comparison lacks seen files that it may need.
func (d DatabaseMigrations) describeUnreadSeenFiles() []answer.Text {
	if d.seen.Err == nil || !d.Status.HasUnseenVersions() {
		return nil
	}
	return answer.NonEmptyLines(unreadSeenFilesText)
}

// RememberAppliedFiles updates the seen files of a database whose merges dbbot does not check.
func (t Tools) RememberAppliedFiles(ctx context.Context, target ops.Target) error {
	if t.TaskRecords == nil || !t.Databases[target.Database].Migrations.Tool.MayLackChecksums() {
		return nil
	}

	d, err := t.ReadDatabaseMigrations(ctx, target)
	if err != nil {
		return err
	}
	_, err = t.updateSeenFiles(ctx, d)
	return err
}

// updateSeenFiles stores what d shows, and returns d as it is with the new record. Only background checks call it.
func (t Tools) updateSeenFiles(ctx context.Context, d DatabaseMigrations) (DatabaseMigrations, error) {
	if d.seen.Err != nil || t.TaskRecords == nil || !d.Status.CanUpdateSeenFiles() {
		return d, d.seen.Err
	}

	status := d.Status
	var sighting planner.Sighting
	if status.HasUnseenVersions() {
		// The tool may have applied a commit that was merged while dbbot read the folder and the history.
		files := t.ReadFilesOfCommit(ctx, d.Target, "")
		if files.Err != nil {
			return d, files.Err
		}
		status = status.CompareOtherFiles(files.Set)

		var err error
		sighting, err = t.readSighting(ctx, d)
		if err != nil || !status.CanUpdateSeenFiles() {
			return d, err
		}
	}

	next := status.UpdateSeenFiles(sighting)
	err := planner.SeenFileRecords.Update(ctx, t.TaskRecords, d.Target.Database,
		func(stored *planner.SeenFiles, _ time.Time) { *stored = next })
	d.Status = d.Status.CompareWithSeenFiles(next)
	return d, err
}

// readSighting reads what else dbbot knows about the files of new versions.
func (t Tools) readSighting(ctx context.Context, d DatabaseMigrations) (planner.Sighting, error) {
	if d.Set.Commit == nil { // a folder on this machine may get its files after they have run
		return planner.Sighting{}, nil
	}

	record, err := release.Records.Read(ctx, t.TaskRecords, d.Target.Database)
	if err != nil {
		return planner.Sighting{}, err
	}
	sighting := planner.Sighting{
		HeldNames:           record.Value.ListFilesThatNeverRun(t.Databases[d.Target.Database].ReleaseGates),
		RunsOnlyMergedFiles: d.Target.IsProduction(),
	}

	gate := record.Value.Gates[release.StatusGate]
	commit := cmp.Or(d.seen.Files.CommitID, gate.Released, gate.FirstSeen)
	if commit == "" {
		return sighting, nil
	}

	earlier := t.ReadFilesOfCommit(ctx, d.Target, commit)
	if errors.Is(earlier.Err, ops.ErrUnavailable) { // other errors mean that the commit or its folder is gone
		return sighting, earlier.Err
	}
	sighting.EarlierFiles = earlier.Set.Migrations
	return sighting, ctx.Err()
}
