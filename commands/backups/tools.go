// Package backups lists, takes, verifies, keeps and deletes backups. Begin with list.go.
package backups

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/dump"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

type Tools struct {
	Finder
	BackupTaker  BackupTaker
	BackupEditor BackupEditor
}

// BackupReader reads the backups of the configured databases. Its errors are *ops.Error. They wrap ops.ErrUnavailable if a later attempt
// may succeed.
type BackupReader interface {
	// ReadBackupStore lists all backups of a database. TryReadBackupStore does the same, but returns when ctx ends, even if the
	// store hangs.
	ReadBackupStore(ctx context.Context, database string) (service.StoreContents, error)
	TryReadBackupStore(ctx context.Context, database string) (service.StoreContents, error)
	// Get reads a backup with its contents. service.StoreContents has the contents of the newest backup only.
	Get(ctx context.Context, database string, id backup.ID) (backup.Backup, error)
	// ReadLiveTables counts the rows of the live database, for a comparison with a backup.
	ReadLiveTables(ctx context.Context, database string) ([]backup.LiveTable, error)
}

// BackupTaker takes and verifies backups. Its errors are *ops.Error. They wrap ops.ErrUnavailable if a later attempt may succeed, and the
// context's cause if somebody stopped the work.
type BackupTaker interface {
	// Preflight previews the backup of a database. Its error lists everything that prevents the backup.
	Preflight(ctx context.Context, database string) (dump.Preview, error)
	// TakeAndVerify takes a backup and verifies it as configured. With an error, the backup has no ID if nothing remains in the
	// store, and no LastVerification if there is no result.
	TakeAndVerify(ctx context.Context, database string, origin service.Origin, progress ops.Progress) (backup.Backup, error)
	// VerifyAndRecord checks whether a backup can be restored, and stores the result next to the backup.
	VerifyAndRecord(ctx context.Context, database string, id backup.ID, method backup.VerifyMethod, origin service.Origin,
		progress ops.Progress) (backup.Verification, error)
	// Prune deletes the backups that the retention rules no longer keep, except the needed ones. It returns a sentence for each
	// backup that it could not delete.
	Prune(ctx context.Context, database string, needed []backup.ID) (deleted []backup.ID, spared []string, err error)
	// CleanUpOrphanedJob removes what a dead process left of a request: sessions, scratch databases and unfinished files.
	CleanUpOrphanedJob(ctx context.Context, database string, origin service.Origin) (removed []string, err error)
}

// BackupEditor changes the backups in a store. Its errors are *ops.Error.
type BackupEditor interface {
	Keep(ctx context.Context, database string, id backup.ID, reason backup.KeepReason) error
	StopKeeping(ctx context.Context, database string, id backup.ID) error
	// UpdateLosses and UpdateExpectedChanges change what is recorded beside the backups.
	UpdateLosses(ctx context.Context, database string, steps ...func(*loss.Record)) ([]backup.Backup, error)
	UpdateExpectedChanges(ctx context.Context, database string, edit func(*backup.ExpectedChanges)) error
	// Delete refuses to delete the newest verified backup of a database, kept backups, and backups that are in use.
	Delete(ctx context.Context, database string, id backup.ID) error
}

// RequiredBackupTaker reads and takes the backups that the policy requires before a migration. Its errors are *ops.Error. They wrap the
// context's cause if somebody stopped the work.
type RequiredBackupTaker interface {
	// NewestVerified returns the newest backup that passed its verification, or nil. configured is false if the database has no
	// backup store.
	NewestVerified(ctx context.Context, database string) (newest *backup.Backup, configured bool, err error)
	// CheckLocalCopy returns why dbbot's own folder cannot take a backup of a database without a store now, or else
	// the older copies that would be deleted for room.
	CheckLocalCopy(ctx context.Context, database string) (displaced []backup.ID, _ error)
	// PruneLocalCopies follows the change. It deletes taken if that is a local copy and the change had no effect.
	PruneLocalCopies(ctx context.Context, taken backup.Backup, hadEffect bool) (isDeleted bool)
	// TakeBackupBeforeMigration takes and verifies a backup as a part of a request. It holds no lock after it returns.
	TakeBackupBeforeMigration(
		ctx context.Context, database string, r approval.Request, progress ops.Progress,
	) (backup.Backup, error)
}
