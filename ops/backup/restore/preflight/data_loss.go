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
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// compareTablesWithBackup finds the tables that one side lacks or has with another number of rows. Only the first
// exactlyCounted tables of live have exact row counts.
func compareTablesWithBackup(d *restore.DataLoss, saved, live backup.Inventory, exactlyCounted int) {
	for _, count := range backup.CompareCounts(saved.Tables, inventory.MarkEstimates(live.Tables, exactlyCounted)) {
		name := ops.PrintableName(string(count.Name))
		if count.IsUnknown {
			count.LiveRows = inventory.UnknownRows
		}

		switch {
		case len(count.Saved) == 0:
			d.MissingTables = append(d.MissingTables, name)
		case !count.IsLive:
			d.DroppedTables = append(d.DroppedTables, name)
		case count.LiveRows != count.SavedRows:
			d.ChangedTables = append(d.ChangedTables, restore.TableChange{
				Name:       name,
				BackupRows: count.SavedRows,
				LiveRows:   count.LiveRows,
				IsEstimate: count.IsEstimate,
			})
		}
	}
	slices.SortStableFunc(d.ChangedTables, func(a, b restore.TableChange) int {
		return cmp.Compare(difference(b), difference(a))
	})
	d.ChangedTables = restore.TruncateList(d.ChangedTables)
	d.MissingTables = restore.TruncateList(d.MissingTables)
	d.DroppedTables = restore.TruncateList(d.DroppedTables)
}

// omitRecords leaves the application's data. DataLoss.Migrations says how the records of migrations differ.
func omitRecords(b backup.Backup, tables []backup.Table) []backup.Table {
	return slices.DeleteFunc(slices.Clone(tables), b.IsRecord)
}

// compareMigrations compares the live histories with those of a backup.
func compareMigrations(ctx context.Context, live *pgx.Conn, b backup.Backup) (*toolhistory.Comparison, error) {
	source := history.AllTools{ReadsNames: true}
	if b.Migration != nil {
		source.Tool = planner.Tool(b.Migration.Tool)
		source.Table = b.Migration.Table
	}

	var present toolhistory.State
	err := inventory.ReadInSnapshot(ctx, live, func(tx pgx.Tx) (err error) {
		present, err = source.Read(ctx, tx)
		return err
	})
	if err != nil {
		return nil, err
	}
	return new(b.CompareHistories(present)), nil
}

func difference(t restore.TableChange) int64 {
	if t.LiveRows == inventory.UnknownRows {
		return 0
	}
	return max(t.LiveRows-t.BackupRows, t.BackupRows-t.LiveRows)
}
