package preflight

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
)

// compareTablesWithBackup finds the tables that one side lacks or has with another number of rows. Only the first
// exactlyCounted tables of live have exact row counts. It omits dbbot's record of migrations, which is no data of the
// application.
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

func difference(t restore.TableChange) int64 {
	if t.LiveRows == inventory.UnknownRows {
		return 0
	}
	return max(t.LiveRows-t.BackupRows, t.BackupRows-t.LiveRows)
}
