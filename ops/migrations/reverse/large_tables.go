package reverse

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/lockwait"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// This file has the work that the saving of large tables needs before the file's transaction.

// nameUnfinishedIndex returns the index on the parts of the undo table. The file's transaction drops it, so it also
// marks a table whose file has not committed.
func (s *saver) nameUnfinishedIndex() string {
	return saved.NameTemporaryObject(s.table.String(), "parts")
}

// createEarlyTables runs in a transaction.
func (s *saver) createEarlyTables(ctx context.Context, tx *pgx.Conn) error {
	if err := s.createUndoTable(ctx, tx); err != nil {
		return err
	}

	statements := []string{
		saved.ProtectTemporaryObjectsSQL,
		fmt.Sprintf("CREATE INDEX %s ON %s (n)", s.nameUnfinishedIndex(), s.table),
		"SELECT /* dbbot */ pg_current_xact_id()::xid AS transaction_id",
	}
	for i, t := range s.Tables {
		if t.isCopiedEarly() {
			statements = append(statements, t.listEarlyTables(i)...)
		}
	}
	values, err := queryScript(ctx, tx, statements)
	s.firstTransaction = values["transaction_id"]
	return err
}

// listWork returns what precedes the file, in its order. Each work also runs inside the transaction of a proof.
func (s *saver) listWork(ctx context.Context, conn *pgx.Conn) []lockwait.Work {
	if !s.HasLargeTables() {
		return nil
	}

	const activity = "saving values"
	copyEarly := func(report func(string)) error {
		if err := s.commitEarlyTables(ctx, conn); err != nil {
			return err
		}
		return s.copyEarly(ctx, conn, report)
	}
	all := []lockwait.Work{{Activity: activity, Locks: s.listReadLocks(), Run: func(func(string)) error { return nil }}}
	all = append(all, lockwait.Work{Activity: activity, Run: copyEarly})

	for i, t := range s.Tables {
		addTriggers := func(func(string)) error {
			return connect.ExecScript(ctx, conn, connect.TransactionSettingsSQL(textSettings), s.buildTriggersSQL(t, i))
		}
		if t.hasOwnTriggers() {
			locks := []lockwait.Lock{{Relation: string(t.Name), Mode: "ShareRowExclusive"}}
			all = append(all, lockwait.Work{Activity: activity, Locks: locks, Run: addTriggers})
		}
	}
	return all
}

// listReadLocks lets the run wait for a session that blocks the readers of a table.
func (s *saver) listReadLocks() []lockwait.Lock {
	return ops.Map(ops.Filter(s.Tables, SavedTable.HasLargeSource), func(t SavedTable) lockwait.Lock {
		return lockwait.Lock{Relation: string(t.Name), Mode: "AccessShare"}
	})
}

// commitEarlyTables leaves the commit to a transaction that is already open.
func (s *saver) commitEarlyTables(ctx context.Context, conn *pgx.Conn) error {
	if conn.PgConn().TxStatus() != 'I' {
		return s.createEarlyTables(ctx, conn)
	}
	return pgx.BeginFunc(ctx, conn, func(pgx.Tx) error { return s.createEarlyTables(ctx, conn) })
}

// Prepare runs after BeforeFile. It returns an error only if the file must not begin.
func (r *Recorder) Prepare(ctx context.Context, conn *pgx.Conn, run lockwait.RunWork) error {
	for _, work := range r.listWork(ctx, conn) {
		if r.failure != nil {
			break
		}

		err := run(ctx, work)
		if err != nil && (conn.IsClosed() || ctx.Err() != nil || connect.SQLState(err) == "" && !isReason(err)) {
			return err
		}
		r.failure = explainSavingError(err)
	}
	return r.keepPromise(ctx, false)
}

// BeforeAttempt brings the early copies up to date, so that little is left for the time under the lock.
func (r *Recorder) BeforeAttempt(ctx context.Context, conn *pgx.Conn) error {
	catchUps := r.listCatchUps()
	if r.failure != nil || len(catchUps) == 0 {
		return nil
	}

	err := connect.ExecScript(ctx, conn, append(listLargeSettings(), catchUps...)...)
	if isFatal(ctx, conn, err) {
		return err
	}
	r.failure = explainSavingError(err)
	return r.keepPromise(ctx, false)
}
