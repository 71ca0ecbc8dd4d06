package rehearse

import (
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
)

// writeCounter adds up the rows that the committed transactions of a session have written, also through functions,
// triggers and foreign keys. A nil counter does nothing.
type writeCounter struct {
	byTable      map[string]lint.WrittenRows
	atBegin      map[uint32]lint.WrittenRows // by oid; nil outside a transaction
	isIncomplete bool                        // some code has committed by itself
}

// writtenRowsSQL names a partition's root. PostgreSQL's counters can include those of earlier transactions.
const writtenRowsSQL = `SELECT s.relid, root.oid, n.nspname || '.' || root.relname, n_tup_ins, n_tup_upd, n_tup_del
	FROM pg_catalog.pg_stat_xact_user_tables s
		JOIN pg_catalog.pg_class root ON root.oid = coalesce(pg_catalog.pg_partition_root(s.relid), s.relid)
		JOIN pg_catalog.pg_namespace n ON n.oid = root.relnamespace
	WHERE root.relkind IN ('r', 'p') AND root.relpersistence <> 't' AND (n_tup_ins + n_tup_upd + n_tup_del > 0
		OR s.relid IN (SELECT relation FROM pg_catalog.pg_locks
			WHERE pid = pg_catalog.pg_backend_pid() AND mode = 'RowExclusiveLock'))`

// writtenTable is a row of writtenRowsSQL.
type writtenTable struct {
	OID, RootOID uint32
	RootKey      string
	lint.WrittenRows
}

// queueBegin reads the counters with which a transaction begins, unless it has done that.
func (w *writeCounter) queueBegin(batch *pgx.Batch, isInTransaction bool) {
	switch {
	case w == nil:
	case !isInTransaction: // it may have been rolled back
		w.atBegin = nil
	case w.atBegin == nil:
		w.atBegin = map[uint32]lint.WrittenRows{}
		queueVisit(batch, writtenRowsSQL, func(t writtenTable) { w.atBegin[t.OID] = t.WrittenRows })
	}
}

// queueCommit adds the writes of the transaction. A table of oldRelations keeps its name from before the files.
func (w *writeCounter) queueCommit(batch *pgx.Batch, oldRelations map[uint32]*watchedRelation) {
	if w == nil || w.atBegin == nil {
		return
	}

	atBegin := w.atBegin
	w.atBegin = nil
	queueVisit(batch, writtenRowsSQL, func(t writtenTable) {
		if old := oldRelations[t.RootOID]; old != nil {
			t.RootKey = old.key
		}
		if isUndoTable(t.RootKey) {
			return
		}

		sum := w.byTable[t.RootKey]
		sum.Inserted += max(0, t.Inserted-atBegin[t.OID].Inserted)
		sum.Updated += max(0, t.Updated-atBegin[t.OID].Updated)
		sum.Deleted += max(0, t.Deleted-atBegin[t.OID].Deleted)
		w.byTable[t.RootKey] = sum
	})
}

func (w *writeCounter) markIncomplete() {
	if w != nil {
		w.isIncomplete = true
	}
}

// getCounts returns nil unless all writes were counted.
func (w *writeCounter) getCounts() map[string]lint.WrittenRows {
	if w == nil || w.isIncomplete {
		return nil
	}
	return w.byTable
}
