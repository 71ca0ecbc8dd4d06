package rehearse

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/connect"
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

// countRows says what has happened to the rows. Unlike compareRows, it also counts filled values and new columns.
func (t tableVersions) countRows() lint.RowCounts {
	counts := lint.RowCounts{
		Key:        t.after.Key,
		RowsBefore: t.before.rowCount,
		RowsAfter:  t.after.rowCount,
		WasWritten: t.writtenRows > 0 || slices.ContainsFunc(t.after.Columns, t.isConverted),
	}

	canPairRows := t.canPairRows() && !slices.ContainsFunc(t.before.Columns, t.isConvertedKey)
	counts.IsCounted = canPairRows || counts.RowsBefore == 0 || counts.RowsAfter == 0
	if !counts.IsCounted {
		return counts
	}

	keptRows := t.countChangedRows(&counts)
	counts.Added = counts.RowsAfter - keptRows
	counts.Removed = counts.RowsBefore - keptRows
	return counts
}

// countChangedRows fills the fields about the rows that exist before and after the files, and returns their number.
func (t tableVersions) countChangedRows(counts *lint.RowCounts) (keptRows int64) {
	columns := make([]columnVersions, len(t.after.Columns))
	for i, column := range t.after.Columns {
		columns[i] = columnVersions{before: t.before.findColumn(column.Number), after: column}
	}

	for key, oldValues := range t.before.checksums {
		values, exists := t.after.checksums[key]
		if !exists {
			continue
		}
		keptRows++

		isChanged := false
		for i := range columns {
			isChanged = columns[i].compareValues(oldValues, values) || isChanged
		}
		if isChanged {
			counts.Changed++
		}
	}

	for _, c := range columns {
		if c.isChanged {
			counts.ChangedColumns = append(counts.ChangedColumns, c.after.Name)
		}
		if c.before != nil && !c.isOverwritten && c.before.Name == c.after.Name {
			counts.KeptColumns = append(counts.KeptColumns, c.after.Name)
		}
	}
	return keptRows
}

func (t tableVersions) isConverted(column *comparedColumn) bool {
	old := t.before.findColumn(column.Number)
	return old != nil && old.Type != column.Type
}

// columnVersions is a column before and after the files.
type columnVersions struct {
	before, after *comparedColumn // before is nil for a new column

	isChanged     bool // in some row
	isOverwritten bool // in a row in which it was not NULL
}

// compareValues takes the checksums of a row. A new column has changed if it no longer has its first value.
func (c *columnVersions) compareValues(oldValues, values []int32) (isChanged bool) {
	present := values[c.after.position]
	old := c.after.totals.InitialChecksum
	if c.before != nil {
		old = oldValues[c.before.position]
	}
	if c.before != nil && c.before.Type != c.after.Type {
		old = c.before.toTextChecksum(old)
		present = c.after.toTextChecksum(present)
	}

	if old == present {
		return false
	}
	c.isChanged = true
	c.isOverwritten = c.isOverwritten || old != 0
	return true
}

// toTextChecksum makes the value of an enum comparable with that of another type.
func (c *comparedColumn) toTextChecksum(checksum int32) int32 {
	if ofLabel, isEnumValue := c.LabelChecksums[checksum]; isEnumValue {
		return ofLabel
	}
	return checksum
}

// countNewTables returns the rows of the tables that the files have created and filled.
func countNewTables(ctx context.Context, conn *pgx.Conn, old, now countersByOID) (counts []lint.RowCounts, _ error) {
	var oids []uint32
	for oid, counters := range now {
		if _, existed := old[oid]; !existed && counters.Inserts > 0 {
			oids = append(oids, oid)
		}
	}
	if len(oids) == 0 {
		return nil, nil
	}

	var tables []*comparedTable
	var batch pgx.Batch
	batch.Queue(connect.CatalogSettingsSQL)
	batch.Queue(comparedTablesSQL, []string{}, oids).QueryRow(connect.ScanInto(&tables))
	if err := conn.SendBatch(ctx, &batch).Close(); err != nil {
		return nil, err
	}

	batch = pgx.Batch{}
	batch.Queue(connect.TransactionSettingsSQL(textSettings))
	for _, table := range tables {
		batch.Queue("SELECT count(*) FROM " + table.FromSQL).QueryRow(connect.ScanInto(&table.rowCount))
	}
	if err := conn.SendBatch(ctx, &batch).Close(); err != nil {
		return nil, err
	}

	for _, table := range tables {
		counts = append(counts, tableVersions{before: &comparedTable{}, after: table}.countRows())
	}
	return counts, nil
}
