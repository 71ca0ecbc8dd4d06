package backup

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

// LiveTable is a table of the live database, with its present number of rows.
type LiveTable struct {
	Table
	IsEstimate bool  // it is too large to count
	Deletions  int64 // since its statistics began
}

// TableCount compares the rows of a table in a backup and in the live database.
type TableCount struct {
	Name                           loss.TableName
	Saved                          []Table // it, or its partitions; empty if the table is new
	SavedRows, LiveRows, Deletions int64
	IsLive, IsEstimate, IsUnknown  bool
	LostColumns                    int
}

// CompareCounts returns the tables of both sides, sorted by name. Hash partitions count under their root, because each
// database distributes their rows in its own way.
func CompareCounts(saved []Table, live []LiveTable) []TableCount {
	counts := map[string]TableCount{}
	roots := map[string]string{} // older manifests lack them
	for _, t := range live {
		name := cmp.Or(t.PartitionRoot, t.QualifiedName())
		roots[t.QualifiedName()] = name

		count := counts[name]
		count.Name = loss.TableName(name)
		count.IsLive = true
		count.IsEstimate = count.IsEstimate || t.IsEstimate
		count.IsUnknown = count.IsUnknown || t.Rows < 0 || t.CountError != ""
		count.LiveRows += t.Rows
		count.Deletions += t.Deletions
		count.LostColumns += t.DroppedColumns
		counts[name] = count
	}

	for _, t := range saved {
		name := cmp.Or(t.PartitionRoot, roots[t.QualifiedName()], t.QualifiedName())
		count := counts[name]
		count.Name = loss.TableName(name)
		count.Saved = append(count.Saved, t)
		count.SavedRows += t.Rows
		count.LostColumns -= t.DroppedColumns
		counts[name] = count
	}

	return slices.SortedFunc(maps.Values(counts), func(x, y TableCount) int { return cmp.Compare(x.Name, y.Name) })
}

// minEstimatedLossShare is the part of its rows that a table must lack if their number is only an estimate.
const minEstimatedLossShare = 0.1

// CountLostRows returns by how many rows the live table is known to be smaller.
func (t TableCount) CountLostRows() int64 {
	missing := max(0, t.SavedRows-t.LiveRows)
	if t.IsUnknown || (t.IsEstimate && float64(missing) < minEstimatedLossShare*float64(t.SavedRows)) {
		return 0
	}
	return missing
}

// ListLostRows returns the application's tables that have fewer rows now, the largest loss first. It compares only
// numbers, so it misses a loss if as many rows were added since. It omits tables such as sessions and jobs.
func (b Backup) ListLostRows(live []LiveTable) []TableCount {
	saved := ops.Filter(b.SavedTables(), func(t Table) bool {
		return !b.mayHaveRowsAfterReset(t) && ownership.IsApplicationObject(t.Schema, "", "")
	})
	live = ops.Filter(live, func(t LiveTable) bool { return !b.WithoutRows.Includes(t.QualifiedName()) })
	liveByOID := map[uint32]Table{}
	isLive := map[string]bool{}
	for _, t := range live {
		liveByOID[t.OID] = t.Table
		isLive[t.QualifiedName()] = true
	}
	for i, t := range saved {
		if renamed, exists := liveByOID[t.SourceOID]; exists && t.SourceOID != 0 && !isLive[t.QualifiedName()] {
			saved[i].Schema = renamed.Schema
			saved[i].Name = renamed.Name
			saved[i].PartitionRoot = renamed.PartitionRoot
		}
	}

	lost := ops.Filter(CompareCounts(saved, live), func(c TableCount) bool {
		schema, table, _ := strings.Cut(string(c.Name), ".")
		isRoutine := ownership.IsShortLived(schema, table, c.SavedRows, c.Deletions-c.CountLostRows())
		return c.CountLostRows() > 0 && !isRoutine
	})
	slices.SortStableFunc(lost, func(x, y TableCount) int { return cmp.Compare(y.CountLostRows(), x.CountLostRows()) })
	return lost
}
