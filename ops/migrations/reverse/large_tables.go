package reverse

import (
	"context"
	"fmt"
	"slices"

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

// listWork returns what must still precede the file, in its order. It also runs inside the transaction of a proof.
func (s *saver) listWork(ctx context.Context, conn *pgx.Conn) (all []lockwait.Work) {
	const activity = "saving values"
	if s.HasLargeTables() && s.firstTransaction == "" {
		createTables := func(func(string)) error { return s.commitEarlyTables(ctx, conn) }
		copyEarly := func(report func(string)) error { return s.copyEarly(ctx, conn, report) }
		all = []lockwait.Work{
			{Activity: activity, Locks: s.listReadLocks(), Run: createTables},
			{Activity: activity, Run: copyEarly},
		}
	}

	for i, t := range s.Tables {
		if t.hasOwnTriggers() && !slices.Contains(s.withTriggers, t.Name) {
			locks := []lockwait.Lock{{Relation: string(t.Name), Mode: "ShareRowExclusive"}}
			addTriggers := func(func(string)) error { return s.addTriggers(ctx, conn, i) }
			all = append(all, lockwait.Work{Activity: activity, Locks: locks, Run: addTriggers})
		}
	}
	return all
}

func (s *saver) addTriggers(ctx context.Context, conn *pgx.Conn, index int) error {
	t := s.Tables[index]
	err := connect.ExecScript(ctx, conn, connect.TransactionSettingsSQL(textSettings), s.buildTriggersSQL(t, index))
	if err == nil {
		s.withTriggers = append(s.withTriggers, t.Name)
	}
	return err
}

// useTriggersFor lets the next attempt save some tables by triggers, which no writer can make miss a row.
func (r *Reverse) useTriggersFor(isChosen func(SavedTable) bool) {
	for i, t := range r.Tables {
		if isChosen(t) && t.AllowsOwnTriggers {
			r.Tables[i].Method = byCopy
			r.Tables[i].Source = fromOwnTriggers
			r.Space.MaxBytes = max(r.Space.MaxBytes, saved.MaxUndoBytes)
		}
	}
	if !slices.ContainsFunc(r.Tables, SavedTable.isSavedByStatement) {
		r.SavedStatements = nil
	}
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

// Prepare runs after BeforeFile, and before a repeat. It returns an error only if the file must not begin.
func (r *Recorder) Prepare(ctx context.Context, conn *pgx.Conn, run lockwait.RunWork) error {
	for _, work := range r.listWork(ctx, conn) {
		if r.failure != nil {
			break
		}

		err := run(ctx, work)
		isRefusal := connect.SQLState(err) != "" || isReason(err)
		if err != nil && (conn.IsClosed() || ctx.Err() != nil || !isRefusal) {
			return err
		}
		r.failure = explainSavingError(err)
		ops.MarkCrashPoint(ctx, "saving work")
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
