// Package procedure previews, runs and undoes restores, and restores roles. Read restore.go first.
//
// Its tests run whole restores and verifications, so they also cover the packages beside it.
package procedure

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/inplace"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

// PreviewRestore describes a restore without changing anything. Problems of the restore are in Preview.Faults, and an
// error means that the server could not be checked.
func PreviewRestore(ctx context.Context, s restore.Source, t restore.Target) (restore.Preview, error) {
	server, err := dbserver.Connect(ctx, t, dbserver.ApplicationName(t, s.Backup.ID))
	if err != nil {
		return restore.Preview{}, restore.WithContextCause(ctx, err)
	}
	defer server.Close()
	plan, err := preflight.PlanRestore(ctx, server, s)
	return plan.Preview, restore.WithContextCause(ctx, err)
}

// UndoReplacement makes a replaced database the live one again. The database that is live now is closed and retained
// with everything that was written since. Errors are *ops.Error or the cause of ctx. After an error, nothing has
// changed.
func UndoReplacement(
	ctx context.Context, t restore.Target, name string, progress ops.Progress,
) (restore.Report, error) {
	started := time.Now()
	s, report, err := dbserver.ConnectLockAndCleanUp(ctx, t, "of "+backup.ID(name))
	if err != nil {
		return report, err
	}
	defer s.Close()
	retained, err := s.FindRetainedDatabase(ctx, name)
	if err != nil {
		return report, restore.WithContextCause(ctx, err)
	}
	s.Target.Name = retained.LiveName
	err = s.RejoinRoles(ctx, retained)
	if err == nil {
		err = undoReplacement(ctx, s, retained, &report, progress)
	}
	leaveRoles(ctx, s, err, &report)
	if err != nil {
		return report, restore.WithContextCause(ctx, err)
	}
	report.Took = time.Since(started)
	return report, nil
}

// leaveRoles ends the memberships of a run. If that fails, the run keeps its result, and the report says what to do.
func leaveRoles(ctx context.Context, s *dbserver.Server, runErr error, report *restore.Report) {
	leftover := s.LeaveRoles(ctx, runErr)
	switch {
	case leftover == nil:
	case runErr == nil:
		report.Notes = append(report.Notes, leftover.Message+" "+leftover.Hint)
	default:
		report.Leftovers = append(report.Leftovers, leftover.Message+" "+leftover.Hint)
	}
}

func undoReplacement(
	ctx context.Context, s *dbserver.Server, retained restore.RetainedDatabase, report *restore.Report,
	progress ops.Progress,
) error {
	if s.Target.Name == s.Conn.Config().Database && !retained.IsInPlace {
		return &ops.Error{
			Message: ops.PrintableName(retained.LiveName) + " cannot be renamed, because restore_url connects to it.",
			Hint:    "Use another database of the server in restore_url.",
		}
	}
	var isLocked bool
	err := s.Conn.QueryRow(ctx, scratchdb.OwnerLockSQL("pg_try_advisory_lock", retained.Name)).Scan(&isLocked)
	if err != nil || !isLocked {
		return errors.Join(dbserver.ExplainServerError(err), &ops.Error{
			Message: "Another request is already using " + ops.PrintableName(retained.Name) + ".",
		})
	}
	guard, err := s.LockLiveDatabase(ctx, retained.LiveName, progress)
	if err != nil {
		return err
	}
	defer connect.Close(guard)
	newName, err := s.FindFreeDatabaseName(ctx, retained.LiveName+"_undone_"+time.Now().UTC().Format("20060102"))
	if err != nil {
		return dbserver.ExplainServerError(err)
	}
	d := &dbserver.Scratch{Server: s, Name: retained.Name, Mark: retained.Mark}
	d.Mark.IncompleteCount = 0
	d.Mark.Unsaved = retained.Mark.ListUnsavedAfterUndo()
	report.RetainedIsUndone = !retained.IsUndone
	if retained.IsInPlace {
		return inplace.Undo(ctx, d, guard, newName, report, progress)
	}
	oldLivePurpose := restore.PurposeUndone
	if retained.IsUndone {
		oldLivePurpose = restore.PurposeReplaced
	}
	report.RetainedName, err = swapWithLive(ctx, d, guard, newName, oldLivePurpose, report, progress)
	if errors.Is(err, dbserver.ErrLiveClosed) {
		return err // the mark must stay, so that others find the closed database
	}
	if err != nil {
		d.Mark = retained.Mark
		return errors.Join(err, d.WriteMark(context.WithoutCancel(ctx)))
	}
	report.Name = retained.LiveName
	return nil
}

// Restore restores a backup, compares the result with the manifest, and analyses its tables. Errors are *ops.Error or
// the cause of ctx. If Restore fails, nothing remains.
//
// By default it makes a new database with the settings, owner and privileges of the original. The database gets its
// name only when everything else has succeeded.
//
// If t.ReplacesLive is set, the result replaces the live database and gets the properties of mergeProperties.
// Restore ends the sessions and renames both databases in one transaction. The old database stays closed
// under a name with the date until DropRetainedDatabase drops it or UndoReplacement brings it back. At Supabase,
// the application is replaced inside the live database (package inplace).
func Restore(
	ctx context.Context, s restore.Source, t restore.Target, progress ops.Progress,
) (r restore.Report, err error) {
	started := time.Now()
	server, r, err := dbserver.ConnectLockAndCleanUp(ctx, t, s.Backup.ID)
	if err != nil {
		return r, err
	}
	defer server.Close()
	defer func() {
		r.Took = time.Since(started)
		err = restore.WithContextCause(ctx, err)
	}()
	plan, err := preflight.PlanRestore(ctx, server, s)
	err = errors.Join(err, plan.FaultsError())
	if err != nil {
		return r, err
	}

	defer func() {
		if err != nil || !t.IsCopy() { // dbbot reads a copy until it deletes it, and ends the memberships then
			leaveRoles(ctx, server, err, &r)
		}
	}()
	if err := server.JoinRoles(ctx, plan.RolesToJoin, s.Backup.ID); err != nil {
		return r, err
	}

	s.Backup = plan.OwnerChange.ApplyToBackup(s.Backup)
	r.WithoutRows = plan.WithoutRows
	switch {
	case server.RestoresInPlace():
		err = inplace.Restore(ctx, server, s, plan, &r, progress)
	case t.ReplacesLive:
		err = replaceLive(ctx, server, s, plan, &r, progress)
	default:
		r.CopiedTables = plan.CopiedTables
		finish := func(d *dbserver.Scratch) error {
			d.Mark.IsPartial = len(plan.CopiedTables) > 0
			if t.IsCopy() {
				d.Mark.WithoutRows = plan.WithoutRows
			}
			return load.RenameToTargetAndOpen(ctx, d, restore.OriginalComment(s.Backup.Comment), &r)
		}
		err = load.IntoScratch(ctx, server, s, plan, s.Backup.DatabaseProperties, &r, progress, finish)
	}
	if err != nil {
		return r, err
	}

	if failure := server.JoinRolesPermanently(ctx, plan.RolesToKeep); failure != nil {
		r.Notes = append(r.Notes, failure.MessageWithHint())
	}
	return r, nil
}
