// Package rows runs statements outside of migrations, undoes them, and restores rows from a copy. Begin with run.go, then change.go.
package rows

import (
	"context"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/migrations/recovery"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/batch"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/rules/task"
)

const maxSQLRunes = 300 // of SQL inside a sentence

type Tools struct {
	Databases      map[string]command.Database // by name
	Policy         policy.Policy
	Statements     StatementRunner
	Requests       requests.RequestReader // nil if changes are not configured
	TaskRecords    task.Store             // nil like Requests
	Queries        *query.Service         // needed only for databases with a login for queries
	RecoveryPoints recovery.Taker
	Migrations     MigrationReader

	BackupReader backups.BackupReader
	BackupEditor backups.BackupEditor
	FindCopy     func(ctx context.Context, database, name string) (restores.TemporaryCopy, error)
}

// StatementRunner runs statements outside of migrations, with the same locks, retries and records. Its errors are *ops.Error, or
// wrap ops.ErrUnavailable or ops.ErrOutcomeUnclear.
type StatementRunner interface {
	// RunReadOnly calls read in a read-only transaction.
	RunReadOnly(ctx context.Context, database string, read relation.TxFunc) (apply.Server, error)
	// ConnectToCopy connects to a copy of the database that /db restore has made. host is empty if the copy is on the same server.
	ConnectToCopy(ctx context.Context, database, name, host string) (fromcopy.Connection, error)
	ReadHistoryOfCopy(ctx context.Context, database string, copied fromcopy.Connection) (planner.History, error)
	ReadLiveAndCopiedHistories(
		ctx context.Context, database string, copied fromcopy.Connection,
	) (live, earlier toolhistory.State, err error)
	NewSession(database string) runner.Session
	migrations.TableWaiter
	RunSteps(ctx context.Context, run runner.Run) (apply.Report, error)
	RunBatches(
		ctx context.Context, run runner.Run, batches batch.Run, remainingBytes func(passedKeys int64) int64,
	) (runner.BatchResult, error)
	DescribeShortage(ctx context.Context, database string, bytes int64) (string, error)
	InspectOrphanedRun(ctx context.Context, database string, request approval.Request, steps int) (apply.OrphanedRun, error)
}
