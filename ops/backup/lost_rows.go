package backup

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/catalog/ownership"
)

// LiveTable is a table of the live database, with its present number of rows.
type LiveTable struct {
	Table
	IsEstimate bool  // it is too large to count
	Deletions  int64 // since its statistics began
}

// LostRows is a table that has fewer rows than in a backup.
type LostRows struct {
	Table     string // with its schema
	Rows      int64
	IsDropped bool
}

// minEstimatedLossShare is the part of its rows that a table must lack if their number is only an estimate.
const minEstimatedLossShare = 0.1

// tableTotal has the numbers of a table, or of all partitions of one.
type tableTotal struct {
	savedRows, liveRows, deletions int64
	exists, isEstimate, isUnknown  bool
}

// ListLostRows returns the application's tables that have fewer rows now, the largest loss first. It compares only
// numbers, so it misses a loss if as many rows were added since. It omits tables such as sessions and jobs.
func (b Backup) ListLostRows(live []LiveTable) (lost []LostRows) {
	for name, total := range b.sumTables(live) {
		missing := total.savedRows - total.liveRows
		isWithinError := total.isEstimate && float64(missing) < minEstimatedLossShare*float64(total.savedRows)
		if missing <= 0 || total.isUnknown || isWithinError {
			continue
		}

		schema, table, _ := strings.Cut(name, ".")
		if !ownership.IsShortLived(schema, table, total.savedRows, total.deletions-missing) {
			lost = append(lost, LostRows{Table: name, Rows: missing, IsDropped: !total.exists})
		}
	}

	slices.SortFunc(lost, func(x, y LostRows) int {
		return cmp.Or(cmp.Compare(y.Rows, x.Rows), cmp.Compare(x.Table, y.Table))
	})
	return lost
}

// sumTables returns the application's tables of the backup, by their names.
func (b Backup) sumTables(live []LiveTable) map[string]*tableTotal {
	nameOf := func(t Table) string { return cmp.Or(t.PartitionRoot, t.Schema+"."+t.Name) }

	isLive := map[string]bool{}
	for _, t := range live {
		isLive[nameOf(t.Table)] = true
	}

	totals := map[string]*tableTotal{}
	missingByOID := map[uint32]*tableTotal{} // they may have been renamed
	for _, t := range b.SavedTables() {
		if b.mayHaveRowsAfterReset(t) || !ownership.IsApplicationObject(t.Schema, "", "") {
			continue
		}

		if totals[nameOf(t)] == nil {
			totals[nameOf(t)] = &tableTotal{}
		}
		totals[nameOf(t)].savedRows += t.Rows
		if t.SourceOID != 0 && !isLive[nameOf(t)] {
			missingByOID[t.SourceOID] = totals[nameOf(t)]
		}
	}

	for _, t := range live {
		total := cmp.Or(totals[nameOf(t.Table)], missingByOID[t.OID])
		if total == nil || b.WithoutRows.Includes(t.qualifiedName()) {
			continue
		}

		total.exists = true
		total.liveRows += t.Rows
		total.deletions += t.Deletions
		total.isEstimate = total.isEstimate || t.IsEstimate
		total.isUnknown = total.isUnknown || t.Rows < 0 || t.CountError != ""
	}
	return totals
}
