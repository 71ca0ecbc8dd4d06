package rehearse

import (
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
)

// tableVersions is a table before and after the files.
type tableVersions struct {
	before, after *comparedTable
	insertedRows  int64 // by PostgreSQL's counters, which include inserts that were undone
	writtenRows   int64 // inserted, updated or deleted, by the same counters
}

// compareRows uses the counts for added and removed rows, because a row with another key is neither.
func (t tableVersions) compareRows() lint.TableEffects {
	effects := lint.TableEffects{
		Key:         t.after.Key,
		AddedRows:   max(0, t.after.rowCount-t.before.rowCount),
		RemovedRows: max(0, t.before.rowCount-t.after.rowCount),
	}

	canPairRows := t.canPairRows()
	isRenumbered := !canPairRows && slices.ContainsFunc(t.before.Columns, t.isConvertedKey)
	for _, old := range t.before.Columns {
		column := t.after.findColumn(old.Number)
		if column == nil {
			continue
		}

		if rows := t.countOverwrites(old, column); rows > 0 && !isRenumbered {
			overwrite := lint.Overwrite{Column: column.Name, Rows: rows, IsDocument: old.IsDocument}
			effects.Overwrites = append(effects.Overwrites, overwrite)
		}

		countLoss := t.countMinimalLoss
		if canPairRows {
			countLoss = t.countExactLoss
		}
		loss := countLoss(old, column)
		loss.HasUncheckedKeys = column.mayHaveLostKeys(old) && column.keysByRow == nil
		if loss.NulledRows+loss.RowsWithLostKeys > 0 || loss.HasUncheckedKeys {
			effects.Losses = append(effects.Losses, loss)
		}
	}
	return effects
}

// canPairRows reports whether the primary key finds each old row again. It does not if the files have changed keys.
func (t tableVersions) canPairRows() bool {
	var newKeys int64
	for key := range t.after.checksums {
		if _, existed := t.before.checksums[key]; !existed {
			newKeys++
		}
	}
	return t.before.checksums != nil && t.after.checksums != nil && newKeys <= t.insertedRows
}

func (t tableVersions) isConvertedKey(old *comparedColumn) bool {
	column := t.after.findColumn(old.Number)
	return old.IsKey && column != nil && column.Type != old.Type
}

func (t tableVersions) countOverwrites(old, column *comparedColumn) (rows int64) {
	if old.Type != column.Type {
		return 0
	}

	for key, oldValues := range t.before.checksums {
		values, exists := t.after.checksums[key]
		if exists && oldValues[old.position] != 0 && oldValues[old.position] != values[column.position] {
			rows++
		}
	}
	return rows
}

// countExactLoss compares each surviving row with its old self.
func (t tableVersions) countExactLoss(old, column *comparedColumn) lint.Loss {
	loss := lint.Loss{Column: column.Name}
	for key, oldValues := range t.before.checksums {
		switch values, exists := t.after.checksums[key]; {
		case !exists, slices.Contains(old.EmptyChecksums, oldValues[old.position]):
		case values[column.position] == 0:
			loss.NulledRows++
		case column.keysByRow != nil && !containsAllKeys(column.keysByRow[key], old.keysByRow[key]):
			loss.RowsWithLostKeys++
		}
	}
	return loss
}

// countMinimalLoss returns the loss in the totals of a column that inserted and deleted rows cannot explain.
func (t tableVersions) countMinimalLoss(old, column *comparedColumn) lint.Loss {
	deletedRows := max(0, t.before.rowCount+t.insertedRows-t.after.rowCount)
	newNulls := column.totals.Nulls - old.totals.Nulls - t.insertedRows
	lostValues := old.totals.Values - column.totals.Values - deletedRows

	loss := lint.Loss{Column: column.Name, IsMinimum: true, NulledRows: max(0, min(newNulls, lostValues))}
	if column.keysByRow != nil {
		rowsAfter := column.countRowsByKey()
		for key, rows := range old.countRowsByKey() {
			loss.RowsWithLostKeys = max(loss.RowsWithLostKeys, rows-rowsAfter[key]-deletedRows-loss.NulledRows)
		}
	}
	return loss
}
