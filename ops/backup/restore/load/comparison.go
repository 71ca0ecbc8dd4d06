package load

import (
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// startHashingIfLarge hashes a table that has its rows, while other sessions still copy rows and build indexes. It does nothing if the table
// may still get columns. analyseAndReadInventory hashes all tables that have no hash by then.
func (r *restoreRun) startHashingIfLarge(ctx context.Context, e *archive.Entry) {
	saved, _ := r.findSavedTable(e)
	isCompared := r.selectedTables == nil
	if !isCompared || !r.isWorthSeveralSessions(saved) || len(r.missingParts) > 0 {
		return
	}
	r.runInIdleSession(ctx, func(conn *pgx.Conn) error {
		var hash string
		// The session has the encoding of the archive.
		begin := pgx.TxOptions{BeginQuery: "BEGIN READ ONLY; " + r.limitWorkersSQL() + "SET LOCAL client_encoding = UTF8"}
		err := pgx.BeginTxFunc(ctx, conn, begin, func(tx pgx.Tx) (err error) {
			hash, err = inventory.HashTable(ctx, tx, saved)
			return err
		})
		r.mu.Lock()
		defer r.mu.Unlock()
		key := [2]string{saved.Schema, saved.Name}
		if copied, hasAllRows := r.copiedTables[key]; hasAllRows {
			r.copiedTables[key] = backup.Table{Rows: copied.Rows, Hash: hash}
		}
		return err
	})
}

// analyseAndReadInventory reads the inventory of the restored database. If people will use the database, other sessions analyse
// its tables at the same time.
func (r *restoreRun) analyseAndReadInventory(ctx context.Context) (restored backup.Inventory, err error) {
	b := r.archive.Source.Backup
	err = r.runAndAwaitWorkers(ctx, func(ctx context.Context) error {
		if r.Mark.Purpose == restore.PurposeRestore {
			r.reportProgress("analysing", 0, 0)
			if err := r.analyseTables(ctx); err != nil {
				return err
			}
		}
		return r.readInSnapshot(ctx, func(tx pgx.Tx) error {
			restored, err = inventory.Read(ctx, tx)
			if err == nil {
				uncounted := r.applyCopiedCountsAndHashes(restored.Tables)
				err = inventory.CountRows(ctx, tx, uncounted, func(done, total int64) { r.reportProgress("comparing", done, total) })
			}
			if err == nil && len(b.Contents.ExtensionTables) > 0 {
				err = inventory.CountExtensionRowsOmittingEmpty(ctx, tx, &restored)
			}
			if err != nil {
				return err
			}
			return inventory.HashRows(ctx, tx, &restored, &b.Contents, func(done, total int64) { r.reportProgress("comparing all values", done, total) })
		})
	})
	return restored, err
}

// applyCopiedCountsAndHashes returns the tables that must still be counted.
func (r *restoreRun) applyCopiedCountsAndHashes(tables []backup.Table) (uncountedTables []backup.Table) {
	counted := 0
	for i, t := range tables {
		if copied, ok := r.copiedTables[[2]string{t.Schema, t.Name}]; ok {
			tables[i].Rows, tables[i].Hash = copied.Rows, copied.Hash
			tables[i], tables[counted] = tables[counted], tables[i]
			counted++
		}
	}
	return tables[counted:]
}

// readInSnapshot calls do with a read-only transaction in the scratch database.
func (r *restoreRun) readInSnapshot(ctx context.Context, do func(pgx.Tx) error) error {
	conn, err := r.OpenSession(ctx, r.Name)
	if err != nil {
		return err
	}
	defer connect.Close(conn)
	snapshot := pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}
	return dbserver.ExplainServerError(pgx.BeginTxFunc(ctx, conn, snapshot, func(tx pgx.Tx) error {
		if err := inventory.TreatAsLogged(ctx, tx, slices.Collect(maps.Values(r.unloggedTables))); err != nil {
			return err
		}
		return do(tx)
	}))
}

// addDifferences compares the inventories and adds all differences that the outcome does not contain yet. Missing rows
// are worse than other differences, so they are listed separately.
func (o *Outcome) addDifferences(want, got backup.Inventory) {
	rows := func(i backup.Inventory) backup.Inventory {
		return backup.Inventory{Tables: i.Tables, Sequences: i.Sequences, LargeObjects: i.LargeObjects}
	}
	o.IncompleteTables = append(o.IncompleteTables, inventory.Compare(rows(want), rows(got), o.refusedTables...)...)
	// The extension itself may have inserted the rows.
	notRestored := slices.DeleteFunc(slices.Clone(want.ExtensionTables), func(w backup.Table) bool {
		hasSameCount := func(g backup.Table) bool { return g.NameWithRowCount() == w.NameWithRowCount() }
		return w.CountError == "" && slices.ContainsFunc(got.ExtensionTables, hasSameCount)
	})
	o.ExcludedRows = backup.Inventory{ExtensionTables: notRestored}.DescribeExcludedExtensionRows()
	o.ExcludedTables = ops.Map(notRestored, func(t backup.Table) string { return t.Schema + "." + t.Name })
	objects := func(i backup.Inventory) backup.Inventory {
		return backup.Inventory{Extensions: i.Extensions, ObjectCounts: i.ObjectCounts, ObjectDigests: i.ObjectDigests}
	}
	// An inventory has no objects of extensions. Any other incomplete object explains the differences.
	changesInventory := func(i backup.IncompleteObject) bool { return !i.IsExtension || !i.IsOutsideApplication }
	if !slices.ContainsFunc(o.IncompleteObjects, changesInventory) {
		if len(o.IncompleteObjects) > 0 {
			want.Extensions = nil
		}
		o.Differences = inventory.Compare(objects(want), objects(got))
	}
	o.IncompleteObjects = append(o.IncompleteObjects, inventory.FindRecomputedObjects(want, got)...)
	if uncompared := inventory.OmitUncomparedHashes(want, got).DescribeUncomparedValues(); uncompared != "" {
		o.Notes = append(o.Notes, uncompared)
	}
}
