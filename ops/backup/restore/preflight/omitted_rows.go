package preflight

import (
	"slices"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
)

// separateEmptiedTables sums the live rows of each table that the backup leaves out. In the returned inventory these
// tables have no rows, so that they are not listed as changed, too. Only its first exactlyCounted tables have exact
// counts.
func separateEmptiedTables(
	omitted backup.OmittedTables, live backup.Inventory, exactlyCounted int,
) (emptied []restore.TableChange, others backup.Inventory) {
	live.Tables = slices.Clone(live.Tables)
	for _, table := range omitted {
		sum := restore.TableChange{Name: table.Name}
		for i, part := range live.Tables {
			isPart := backup.OmittedTables{table}.Includes(part.QualifiedName()) || part.PartitionOf == table.Name
			if !isPart {
				continue
			}

			sum.IsEstimate = sum.IsEstimate || i >= exactlyCounted
			if part.Rows == inventory.UnknownRows || sum.LiveRows == inventory.UnknownRows {
				sum.LiveRows = inventory.UnknownRows
			} else {
				sum.LiveRows += part.Rows
			}
			live.Tables[i].Rows = 0
		}
		emptied = append(emptied, sum)
	}
	return emptied, live
}

// selectReplacedInPlace omits the tables that a restore in place leaves as they are.
func selectReplacedInPlace(b backup.Backup, otherSchemas []string) backup.OmittedTables {
	var names []string
	for _, table := range b.Contents.Tables {
		if isReplacedInPlace(table, otherSchemas) {
			names = append(names, table.QualifiedName())
		}
	}
	return b.WithoutRows.Select(names...)
}
