package rows

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// recordRestoredTables follows an undo, or a restore from a copy. If it fails, the loss stays open with its alarm.
func (t Tools) recordRestoredTables(
	ctx context.Context, plan rowChangePlan, source copySource, inserted []saved.InsertedRows,
) error {
	if len(inserted) == 0 || t.Databases[plan.Alias].Backups == nil {
		return nil
	}

	isBack := func(kept loss.Backup, lost loss.LostTable) bool {
		table := string(lost.Name)
		returned, hasReturned := ops.Find(inserted, func(r saved.InsertedRows) bool { return r.Table == table })
		areEnough := returned.Rows >= lost.RowsBefore-lost.Rows

		switch {
		case !hasReturned:
			return false
		case plan.CopyName == "":
			return areEnough && plan.UndoTable.RequestedAt.Before(lost.FoundAt)
		case source.isAtProvider: // dbbot does not know whether that copy is from before the loss
			return areEnough && t.hasAllRowsOfCopy(ctx, plan.Alias, source, table)
		}
		return string(source.backup.ID) == kept.ID && t.hasAllRowsOfCopy(ctx, plan.Alias, source, table)
	}
	_, err := t.BackupEditor.UpdateLosses(ctx, plan.Alias, func(record *loss.Record) { record.EndRestored(isBack) })
	return err
}

// hasAllRowsOfCopy compares the keys, because a restore may select or skip rows, and new rows hide that in a count.
func (t Tools) hasAllRowsOfCopy(ctx context.Context, database string, source copySource, table string) bool {
	var preview fromcopy.Preview
	compare := source.PreviewRestore(fromcopy.Selection{Table: table})
	if _, err := t.Statements.RunReadOnly(ctx, database, relation.StoreResult(&preview, compare)); err != nil {
		return false
	}

	isSelected := func(d relation.TableDifference) bool { return !d.IsRelated }
	difference, isCompared := ops.Find(preview.Differences, isSelected)
	return isCompared && difference.SkipReason == "" && difference.MissingRows == 0
}
