// Package restores brings earlier data back: from a backup or from the provider, into a copy or over the live database.
// Each file has the name of its command, such as copy.go for /db restore copy. Begin with restore.go.
package restores

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

type Tools struct {
	backups.Finder
	Restores        Restorer
	RequiredBackups backups.RequiredBackupTaker
	Alarms          command.AlarmReader // nil without a state database
	Losses          LossFinder
	Histories       command.HistoryReader
}

// LossFinder compares the live database with a copy, as a restore of rows does.
type LossFinder interface {
	// FindLosses takes an empty host if the copy is on the same server, and the LastFileNode of its backup or 0.
	FindLosses(
		ctx context.Context, database, copyName, host string, lastFileNode int64, scope fromcopy.Scope,
	) (fromcopy.Losses, error)
}

// Restorer restores backups. Its errors are *ops.Error, or wrap ops.ErrUnavailable, ops.ErrOutcomeUnclear or the
// context's cause.
type Restorer interface {
	// PreviewRestore says what a restore would do, and what prevents it.
	PreviewRestore(ctx context.Context, database string, id backup.ID, to service.Destination) (restore.Preview, error)
	Restore(
		ctx context.Context, database string, id backup.ID, to service.Destination, origin service.Origin,
		progress ops.Progress,
	) (restore.Report, error)
	// RecordRestore ends the losses that the provider has repaired, with its data from some time.
	RecordRestore(ctx context.Context, database string, from time.Time) error
	// ListReplacedDatabases lists the databases that a restore has replaced, the newest first. ListInspectionCopies
	// lists the copies that restore copy has made.
	ListReplacedDatabases(
		ctx context.Context, database string,
	) (replaced []restore.RetainedDatabase, identity approval.DatabaseIdentity, err error)
	ListInspectionCopies(ctx context.Context, database string) ([]restore.RetainedDatabase, error)
	// FindUnsavedRows says which rows of a replaced database the restore has not brought back.
	FindUnsavedRows(ctx context.Context, database string, replaced restore.RetainedDatabase) restore.UnsavedRows
	// DropRetainedDatabase drops a replaced database or a copy.
	DropRetainedDatabase(ctx context.Context, database, name string) error
	// CheckLiveReplaceable returns an error if no database may replace the live one.
	CheckLiveReplaceable(ctx context.Context, database string) error
	// UndoRestore makes a replaced database live again.
	UndoRestore(
		ctx context.Context, database, replaced string, origin service.Origin, progress ops.Progress,
	) (restore.Report, error)
	// CleanUpAndFindRestoreOutcome removes what an orphaned run left behind, and says whether the run had finished.
	CleanUpAndFindRestoreOutcome(
		ctx context.Context, database string, origin service.Origin,
	) (restore.OrphanedRunOutcome, error)
}
