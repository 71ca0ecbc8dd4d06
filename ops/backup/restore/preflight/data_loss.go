package preflight

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// maxCountedBytes limits the total size of the tables that are counted for a preview, which takes half a second. The
// rows of larger tables are estimated.
const maxCountedBytes = 256 << 20

// unknownRows means that a table was too large to count and has no estimate.
const unknownRows = -1

// countSmallEstimateLargeTables sorts the tables by size and sets their row counts. It counts the first tables, whose number it
// returns, and estimates the others.
func countSmallEstimateLargeTables(ctx context.Context, tx pgx.Tx, tables []backup.Table) (countedTables int, err error) {
	slices.SortStableFunc(tables, func(a, b backup.Table) int { return cmp.Compare(a.Bytes, b.Bytes) })
	for total := int64(0); countedTables < len(tables) && total+tables[countedTables].Bytes <= maxCountedBytes; countedTables++ {
		total += tables[countedTables].Bytes
	}
	if err := inventory.CountRows(ctx, tx, tables[:countedTables], func(int64, int64) {}); err != nil {
		return countedTables, err
	}
	return countedTables, estimateRows(ctx, tx, tables[countedTables:])
}

// estimateRows estimates row counts like PostgreSQL's planner: it scales the number from the last ANALYZE or VACUUM to
// the current size of the table. It uses the activity statistics only if their number is higher, since they may have
// been reset.
func estimateRows(ctx context.Context, tx pgx.Tx, tables []backup.Table) error {
	const estimateSQL = `SELECT CASE WHEN reltuples < 0 THEN -1 ELSE greatest(pg_stat_get_live_tuples(oid),
			(reltuples / greatest(relpages, 1) * (pg_relation_size(oid) / current_setting('block_size')::int))::bigint) END
		FROM pg_catalog.pg_class WHERE oid = $1::text::regclass`
	for i, t := range tables {
		name := connect.QuoteIdent(t.Schema) + "." + connect.QuoteIdent(t.Name)
		err := tx.QueryRow(ctx, estimateSQL, name).Scan(&tables[i].Rows)
		if err != nil {
			return err
		}
	}
	return nil
}

// compareTablesWithBackup finds the tables that one side lacks or has with another number of rows. Only the first exactlyCounted
// tables of live have exact row counts. It omits dbbot's record of migrations, which is no data of the application.
func compareTablesWithBackup(d *restore.DataLoss, saved, live backup.Inventory, exactlyCounted int) {
	hasEqualTotal := inventory.PartitionsWithEqualParentTotal(saved.Tables, live.Tables)
	backupRows := map[[2]string]int64{}
	for _, t := range saved.Tables {
		if !ownership.IsRecordOfDbbot(t.Schema, t.Name) {
			backupRows[[2]string{t.Schema, t.Name}] = t.Rows
		}
	}
	for i, t := range live.Tables {
		if ownership.IsRecordOfDbbot(t.Schema, t.Name) {
			continue
		}
		name := ops.PrintableName(t.Schema) + "." + ops.PrintableName(t.Name)
		rows, exists := backupRows[[2]string{t.Schema, t.Name}]
		delete(backupRows, [2]string{t.Schema, t.Name})
		if !exists {
			d.MissingTables = append(d.MissingTables, name)
		} else if rows != t.Rows && !hasEqualTotal[name] {
			d.ChangedTables = append(d.ChangedTables,
				restore.TableChange{Name: name, BackupRows: rows, LiveRows: t.Rows, IsEstimate: i >= exactlyCounted})
		}
	}
	for name := range backupRows {
		d.DroppedTables = append(d.DroppedTables, ops.PrintableName(name[0])+"."+ops.PrintableName(name[1]))
	}
	slices.Sort(d.DroppedTables)
	slices.Sort(d.MissingTables)
	slices.SortStableFunc(d.ChangedTables, func(a, b restore.TableChange) int {
		return cmp.Compare(difference(b), difference(a))
	})
	d.ChangedTables = restore.TruncateList(d.ChangedTables)
	d.MissingTables = restore.TruncateList(d.MissingTables)
	d.DroppedTables = restore.TruncateList(d.DroppedTables)
}

// cascadedTablesSQL selects the tables with ON DELETE CASCADE from one of the tables in $1.
const cascadedTablesSQL = `SELECT ARRAY(SELECT child_schema.nspname || '.' || child.relname FROM pg_catalog.pg_constraint
	JOIN pg_catalog.pg_class child ON child.oid = conrelid JOIN pg_catalog.pg_namespace child_schema ON child_schema.oid = child.relnamespace
	JOIN pg_catalog.pg_class parent ON parent.oid = confrelid JOIN pg_catalog.pg_namespace parent_schema ON parent_schema.oid = parent.relnamespace
	WHERE confdeltype = 'c' AND conrelid <> confrelid AND parent_schema.nspname || '.' || parent.relname = ANY ($1::text[]))`

func markCascadedTables(ctx context.Context, d *restore.DataLoss, tx pgx.Tx) error {
	smaller := ops.Map(ops.Filter(d.ChangedTables, restore.TableChange.HasLostRows),
		func(t restore.TableChange) string { return t.Name })
	var cascaded []string
	err := tx.QueryRow(ctx, cascadedTablesSQL, append([]string{}, smaller...)).Scan(&cascaded)

	for i, t := range d.ChangedTables {
		d.ChangedTables[i].IsCascaded = slices.Contains(cascaded, t.Name)
	}
	return err
}

func difference(t restore.TableChange) int64 {
	if t.LiveRows == unknownRows {
		return 0
	}
	return max(t.LiveRows-t.BackupRows, t.BackupRows-t.LiveRows)
}
