package service

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/catalogue"
	"github.com/dbbot/dbbot/ops/backup/dump"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/backup/roles"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

type Destination struct {
	Name         string // the database's name on the server; may be empty only if ReplacesLive is set
	ReplacesLive bool   // replace the live database: the one with this name, or the configured one if Name is empty

	DropAt time.Time // when a new database is dropped again; zero: never
	Tables []string  // see restore.Target

	FreedBytes      int64 // see restore.Target
	MaxRemovedUsers int64 // see restore.Target

	OwnerRole       string // see restore.Target
	IsOtherDatabase bool   // see restore.Target
}

func (s *Service) PreviewRestore(ctx context.Context, database string, id backup.ID, destination Destination) (restore.Preview, error) {
	target, err := s.resolveRestoreTarget(ctx, database, Origin{}, destination)
	if err != nil {
		return restore.Preview{}, err
	}
	config, o, err := s.openStore(ctx, database)
	if err != nil {
		return restore.Preview{}, err
	}
	b, err := o.Get(ctx, id)
	if err != nil {
		return restore.Preview{}, err
	}
	preview, err := procedure.PreviewRestore(ctx, restore.Source{Backup: b, Store: o.store, Identity: config.Identity},
		target)
	return preview, markRetryableIfUnreachable(err)
}

// CheckRestorability checks whether a backup that is taken now could be restored. preview is the result of Preflight.
func (s *Service) CheckRestorability(ctx context.Context, database string, preview dump.Preview) ([]ops.Finding, error) {
	manifest := newExpectedManifest(database, preview)
	findings, err := preflight.CheckRestorability(ctx, manifest, s.restoreTarget(database, Origin{}))
	if err != nil {
		return findings, err
	}

	live, err := s.resolveRestoreTarget(ctx, database, Origin{}, Destination{ReplacesLive: true})
	var replaceFindings []ops.Finding
	if err == nil && live.URL != s.databases[database].RestoreURL {
		replaceFindings, err = preflight.CheckReplaceability(ctx, manifest, live)
	}
	if refusal, isRefused := errors.AsType[*ops.Error](err); isRefused {
		replaceFindings = []ops.Finding{{Summary: "cannot replace the live database: " + refusal.Message, Fix: refusal.HintText()}}
	}
	return append(findings, replaceFindings...), nil
}

func (s *Service) Restore(
	ctx context.Context, database string, id backup.ID, destination Destination, origin Origin, progress ops.Progress,
) (restore.Report, error) {
	target, err := s.resolveRestoreTarget(ctx, database, origin, destination)
	if err != nil {
		return restore.Report{}, err
	}
	leased, err := s.leaseBackup(ctx, database, id, "restore of "+readerName(origin))
	if err != nil {
		return restore.Report{}, err
	}
	defer leased.release()

	target.MaxRemovedUsers = destination.MaxRemovedUsers
	report, err := procedure.Restore(ctx, leased.Source, target, progress)
	report.Notes = append(report.Notes, leased.notes...)

	if err == nil && !leased.Backup.FailedVerification() && s.databases[database].isLive(ctx, destination, target.URL) {
		recordErr := s.RecordRestore(ctx, database, leased.Backup.Started)
		report.Notes = append(report.Notes, backup.DescribeUnrecordedRestore(recordErr)...)
	}
	return report, err
}

// RestoreRoles gives the roles of a backup their logins, passwords and memberships. It changes no role that dbbot has not created.
func (s *Service) RestoreRoles(ctx context.Context, database string, id backup.ID, origin Origin, isPreview bool) (roles.Result, error) {
	leased, err := s.leaseBackup(ctx, database, id, "restore of "+readerName(origin))
	if err != nil {
		return roles.Result{}, err
	}
	defer leased.release()
	return procedure.RestoreRoles(ctx, leased.Source, s.restoreTarget(database, origin), isPreview)
}

// leasedBackup is a backup that nobody can delete before release is called.
type leasedBackup struct {
	restore.Source
	notes   []string
	release func()
}

// readerName returns the name under which other users see the reader of a backup.
func readerName(origin Origin) string {
	if origin.Request != 0 {
		return "#" + strconv.FormatInt(origin.Request, 10)
	}
	return origin.By
}

// leaseBackup protects a backup from deletion while it is read. In an emergency the store may be read-only. Then
// leaseBackup succeeds without a lease and adds a note.
func (s *Service) leaseBackup(ctx context.Context, database string, id backup.ID, reader string) (leased leasedBackup, err error) {
	config, o, err := s.openStore(ctx, database)
	if err != nil {
		return leased, err
	}
	leased.release, err = o.AcquireReadLease(ctx, id, reader)
	isCancelled := err != nil && ctx.Err() != nil
	if isCancelled || errors.Is(err, backup.ErrMissing) || errors.Is(err, catalogue.ErrBeingDeleted) {
		return leased, err
	}
	if err != nil {
		leased.notes = []string{"dbbot could not mark the backup as in use: " + ops.Redact(err.Error())}
		leased.release = func() {}
	}
	b, err := o.Get(ctx, id)
	if err != nil {
		leased.release()
		return leased, err
	}
	leased.Source = restore.Source{Backup: b, Store: o.store, Identity: config.Identity}
	return leased, nil
}

// restoreTarget returns the server on which backups of the database are restored, without the name of a database there.
func (s *Service) restoreTarget(database string, origin Origin) restore.Target {
	config := s.databases[database]
	return restore.Target{
		URL: config.RestoreURL, Sessions: config.RestoreSessions,
		Request: origin.Request, RequestedAt: origin.RequestedAt, By: origin.By,
		ReadLiveSpace: config.ReadLiveSpace, LiveDiskBytes: config.DiskBytes,
	}
}

// resolveRestoreTarget returns the server and database that the destination means. If it is the live database without a name,
// resolveRestoreTarget finds out its name and refuses to replace the database with dbbot's own tables.
func (s *Service) resolveRestoreTarget(ctx context.Context, database string, origin Origin, destination Destination) (restore.Target, error) {
	if destination.Name != "" {
		target := s.restoreTarget(database, origin)
		target.Name = destination.Name
		target.ReplacesLive = destination.ReplacesLive
		target.DropAt, target.Tables = destination.DropAt, destination.Tables
		target.FreedBytes = destination.FreedBytes
		target.DbbotRoles = s.databases[database].listRoles()
		target.IsOtherDatabase = destination.IsOtherDatabase
		target.OwnerRole = destination.OwnerRole
		if s.databases[database].isLiveName(target.Name) {
			target.OwnerRole = s.databases[database].OwnerRole()
		}
		if target.ReplacesLive && s.isOnlyOnLiveServer(ctx, database, target.Name) {
			target.URL = s.databases[database].ReplaceURL
		}
		return target, nil
	}
	target, live, err := s.resolveLiveTarget(ctx, database, origin)
	if err == nil {
		err = s.checkNotStateDatabase(ctx, database, live)
	}
	return target, err
}

// isOnlyOnLiveServer reports whether a name means the live database, because the other server of restore_url has no such database.
func (s *Service) isOnlyOnLiveServer(ctx context.Context, database, name string) bool {
	config := s.databases[database]
	if config.ReplaceURL == "" {
		return false
	}

	conn, err := connect.Open(ctx, connect.Options{URL: config.RestoreURL, Database: name})
	if err == nil {
		connect.Close(conn)
	}
	if connect.RefusalCode(err) != pgerrcode.InvalidCatalogName {
		return false
	}

	live, err := readRunningDatabase(ctx, config.ReplaceURL)
	return err == nil && live.Database == name
}

func (s *Service) CheckLiveReplaceable(ctx context.Context, database string) error {
	_, err := s.resolveRestoreTarget(ctx, database, Origin{}, Destination{ReplacesLive: true})
	return markRetryableIfUnreachable(err)
}

func (s *Service) ListReplacedDatabases(ctx context.Context, database string) (_ []restore.RetainedDatabase, liveDatabase approval.DatabaseIdentity, _ error) {
	target, live, err := s.resolveLiveTarget(ctx, database, Origin{})
	if err != nil {
		return nil, live, markRetryableIfUnreachable(err)
	}
	replaced, err := dbserver.ListReplacedDatabases(ctx, target.URL, target.Name)
	return replaced, live, markRetryableIfUnreachable(err)
}

// FindUnsavedRows says which rows of a replaced database the restore has not brought back, and how to copy them.
func (s *Service) FindUnsavedRows(
	ctx context.Context, database string, replaced restore.RetainedDatabase,
) restore.UnsavedRows {
	config := s.databases[database]
	return dbserver.FindUnsavedRows(ctx, config.LiveURL, replaced, func(id backup.ID) (backup.Backup, error) {
		return s.Get(ctx, database, id)
	})
}

// UndoRestore makes a replaced database the live one again.
func (s *Service) UndoRestore(ctx context.Context, database, replaced string, origin Origin, progress ops.Progress) (restore.Report, error) {
	target, err := s.resolveRestoreTarget(ctx, database, origin, Destination{ReplacesLive: true})
	if err != nil {
		return restore.Report{}, err
	}
	return procedure.UndoReplacement(ctx, target, replaced, progress)
}

// DropRetainedDatabase drops a replaced database, or a copy that was made to inspect a backup.
func (s *Service) DropRetainedDatabase(ctx context.Context, database, name string) error {
	config, _, err := s.openStore(ctx, database)
	if err != nil {
		return err
	}

	target := s.restoreTarget(database, Origin{})
	_, err = dbserver.DropRetainedDatabase(ctx, target, name)
	if errors.Is(err, restore.ErrNotRetained) && config.ReplaceURL != "" {
		target.URL = config.ReplaceURL
		_, err = dbserver.DropRetainedDatabase(ctx, target, name)
	}
	return markRetryableIfUnreachable(err)
}

func (s *Service) CleanUpAndFindRestoreOutcome(ctx context.Context, database string, origin Origin) (restore.OrphanedRunOutcome, error) {
	config, _, err := s.openStore(ctx, database)
	if err != nil {
		return restore.OrphanedRunOutcome{}, err
	}

	var repairs []string
	target := s.restoreTarget(database, origin)
	if config.ReplaceURL != "" { // first, because the live database may be closed
		live := target
		live.URL = config.ReplaceURL
		run, err := dbserver.CleanUpAndFindRestoreOutcome(ctx, live)
		if run.IsFinished || err != nil {
			return run, markRetryableIfUnreachable(err)
		}
		repairs = run.Repairs
	}

	run, err := dbserver.CleanUpAndFindRestoreOutcome(ctx, target)
	run.Repairs = append(repairs, run.Repairs...)
	return run, markRetryableIfUnreachable(err)
}

// ListInspectionCopies returns the databases that were made to inspect backups of this database.
func (s *Service) ListInspectionCopies(ctx context.Context, database string) ([]restore.RetainedDatabase, error) {
	if _, _, err := s.openStore(ctx, database); err != nil {
		return nil, err
	}
	copies, err := dbserver.ListRestoredCopies(ctx, s.restoreTarget(database, Origin{}).URL)
	copies = slices.DeleteFunc(copies, func(c restore.RetainedDatabase) bool { return c.BackupID.Database() != database })
	return copies, markRetryableIfUnreachable(err)
}

// markRetryableIfUnreachable adds ops.ErrUnavailable to an error if a server or store did not answer, since a later attempt may
// succeed.
func markRetryableIfUnreachable(err error) error {
	if err == nil || !isUnreachable(err) {
		return err
	}
	if shown, ok := errors.AsType[*ops.Error](err); ok {
		return &ops.Error{Message: shown.Message, Hint: shown.Hint, Cause: errors.Join(ops.ErrUnavailable, err)}
	}
	return errors.Join(ops.ErrUnavailable, err)
}

// isUnreachable reports whether err means that a server or store could not be reached. If err contains several faults,
// each of them must mean that, because otherwise waiting does not help.
func isUnreachable(err error) bool {
	if faults, isList := errors.AsType[dump.Faults](err); isList {
		return !slices.ContainsFunc(faults, func(f *ops.Error) bool { return !isUnreachable(f.Cause) })
	}
	_, isConnectError := errors.AsType[*pgconn.ConnectError](err)
	_, isNetError := errors.AsType[net.Error](err)
	return isConnectError || isNetError
}
