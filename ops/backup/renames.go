package backup

import (
	"cmp"

	"github.com/dbbot/dbbot/ops/backup/loss"
)

// renames has the new names of tables by their old ones. A partition stands for its root.
type renames map[loss.TableName]loss.TableName

// CountedName is the name under which its rows count.
func (t Table) CountedName() loss.TableName {
	return cmp.Or(loss.TableName(t.PartitionOf), t.tableName())
}

// findRenames returns the tables of b that a newer backup has under other names. OIDs identify a table only within one
// database of one server.
func (b Backup) findRenames(newer Backup) renames {
	if b.Server.SystemID != newer.Server.SystemID || b.Server.DatabaseName != newer.Server.DatabaseName {
		return nil
	}

	namesByOID := map[uint32]loss.TableName{}
	stillExists := map[loss.TableName]bool{}
	for _, t := range newer.Contents.Tables {
		namesByOID[t.SourceOID] = t.CountedName()
		stillExists[t.CountedName()] = true
	}

	found := renames{}
	for _, t := range b.Contents.Tables {
		name, exists := namesByOID[t.SourceOID]
		if t.SourceOID != 0 && exists && !stillExists[t.CountedName()] {
			found[t.CountedName()] = name
		}
	}
	return found
}

// applyTo returns the counts under the tables' new names. A table keeps its name if another one had the new name.
func (r renames) applyTo(counts rowCounts) rowCounts {
	renamed := make(rowCounts, len(counts))
	for name, count := range counts {
		if _, isTaken := counts[r[name]]; !isTaken {
			name = cmp.Or(r[name], name)
		}
		renamed[name] = count
	}
	return renamed
}
