package tablerows

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// writeRows gives tables the wanted rows, with foreign keys on and the tables' own triggers off. It saves the current rows first, so
// that people can undo it. It adds to result, and fails if that has more than maxRows then.
func (u UndoTable) writeRows(ctx context.Context, c *catalog, wanted []wantedRows, maxRows int64, result *ChangeResult) error {
	plan, err := planWrite(ctx, c, wanted)
	if err != nil {
		return err
	}
	result.Rows += plan.preview.TotalRows()
	result.RemovedRows += plan.preview.RemovedRows
	result.Tables, result.Skipped = append(result.Tables, plan.preview.Tables...), append(result.Skipped, plan.preview.Skipped...)
	if err := checkApprovedRows(result.Rows, maxRows); err != nil {
		return err
	}

	lastEarlier, err := u.readLastRowNumber(ctx, c)
	if err != nil {
		return err
	}
	watch := u.newTriggerWatch(c, plan.preview.TriggerEffect)
	for _, t := range plan.tables {
		if err := u.saveWantedRows(ctx, watch, t); err != nil {
			return err
		}
	}
	lastWanted, err := u.readLastRowNumber(ctx, c)
	if err != nil {
		return err
	}
	if err := u.saveRelatedRows(ctx, watch, plan.changes); err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "rows saved")

	write := savedWrite{writePlan: plan, undoTable: u, firstRowNumber: lastEarlier + 1, lastRowNumber: lastWanted}
	err = WithoutTriggers(ctx, c.conn, plan.ownedTableNames(), func() error {
		if err := watch.start(ctx); err != nil {
			return err
		}
		if err := write.run(ctx); err != nil {
			return err
		}
		changes, err := watch.finish(ctx)
		result.TriggerChanges = append(result.TriggerChanges, changes...)
		return err
	})
	if err != nil {
		return err
	}

	altered, err := write.countAlteredRows(ctx)
	result.AlteredRows += altered
	return err
}

// saveWantedRows puts the planned rows into the undo table, with their current values in was and the wanted ones in became.
func (u UndoTable) saveWantedRows(ctx context.Context, watch *triggerWatch, t *tablePlan) error {
	const saveSQL = `INSERT INTO %s (relation, key, was, became) SELECT $3, key, was, coalesce(was, '{}') || became
		FROM (SELECT k.*, (SELECT %s FROM %s t WHERE %s FOR UPDATE) AS was FROM %s OFFSET 0) k ORDER BY place`
	sql := fmt.Sprintf(saveSQL, u, t.table.rowSQL(), t.table.Name, t.table.hasKeySQL(), givenRowsSQL)

	for rows := range slices.Chunk(t.rows, batchRows) {
		keys := ops.Map(rows, func(row *plannedRow) string { return row.key })
		values, err := t.readValues(ctx, keys, t.columns)
		if err != nil {
			return err
		}

		objects := make([]string, len(rows))
		for i, row := range rows {
			if row.kind != deletes {
				objects[i] = values[row.key].encode(t.columns)
			}
			if row.kind == inserts { // the plan's changeSet has the others
				watch.expectWrites(t.table, 1)
			}
		}
		if _, err := watch.catalog.conn.Exec(ctx, sql, keys, objects, t.table.Name); err != nil {
			return err
		}
	}
	return nil
}

func (u UndoTable) readLastRowNumber(ctx context.Context, c *catalog) (n int64, err error) {
	err = c.conn.QueryRow(ctx, "SELECT coalesce(max(n), 0) FROM "+u.String()).Scan(&n)
	return n, err
}

func (w *writePlan) ownedTableNames() []string {
	owned := ops.Filter(w.tableEvents(), func(e tableEvent) bool { return e.table.IsOwned })
	return ops.Map(owned, func(e tableEvent) string { return e.table.Name })
}

// savedWrite is a plan whose rows are in the undo table.
type savedWrite struct {
	*writePlan
	undoTable      UndoTable
	firstRowNumber int64 // earlier rows of the undo table are those of earlier pages
	lastRowNumber  int64 // later rows of the undo table are those that foreign keys change
}

func (s savedWrite) run(ctx context.Context) error {
	remaining, err := s.writeTablesAsReplica(ctx)
	if err != nil {
		return err
	}

	// A trigger that cannot be disabled may create rows that dbbot restores too, such as the profile of a user. So such a table
	// gets its rows first, and dbbot then overwrites what the trigger has created.
	first := ops.Filter(remaining, s.mustPrecedeOthers)
	others := ops.Filter(remaining, func(t *tablePlan) bool { return !slices.Contains(first, t) })
	if err := s.writeTables(ctx, first, 0); err != nil {
		return err
	}

	var moreKinds writeKinds
	if len(first) > 0 {
		moreKinds = updates
	}
	if err := s.writeTables(ctx, others, moreKinds); err != nil {
		return err
	}

	for _, t := range s.tables {
		if t.kinds&inserts == 0 {
			continue
		}
		if err := AdvanceSequences(ctx, s.catalog.conn, t.table.Name); err != nil {
			return err
		}
	}
	return nil
}

func (s savedWrite) mustPrecedeOthers(t *tablePlan) bool {
	needsOtherTable := slices.ContainsFunc(s.tables, func(other *tablePlan) bool {
		return other != t && slices.ContainsFunc(t.table.References, func(f foreignKey) bool { return f.Parent == other.table.OID })
	})
	hasRunningTriggers := !t.table.IsOwned && len(t.table.Triggers) > 0
	return hasRunningTriggers && t.kinds == inserts && !needsOtherTable
}

// followRowOrderSQL makes an UPDATE read the undo table in its order and look up each row, because UPDATE has no ORDER BY.
var followRowOrderSQL = []string{
	"SET LOCAL enable_hashjoin = off", "SET LOCAL enable_mergejoin = off",
	"SET LOCAL enable_material = off", "SET LOCAL enable_seqscan = off",
}

// writeTables writes all tables in one statement. PostgreSQL checks foreign keys at its end, so the order of tables and rows does
// not matter for them. It checks unique values at once, so deletions come first and new rows last.
func (s savedWrite) writeTables(ctx context.Context, tables []*tablePlan, moreKinds writeKinds) error {
	var parts, counts, settings []string
	for _, kind := range []writeKinds{deletes, updates, inserts} {
		for _, t := range tables {
			sql := s.buildWriteSQL(t, kind)
			if (t.kinds|moreKinds)&kind == 0 || sql == "" {
				continue
			}
			name := fmt.Sprintf("write_%d", len(parts))
			parts = append(parts, name+" AS ("+sql+" RETURNING 1)")
			counts = append(counts, "(SELECT pg_catalog.count(*) FROM "+name+")") // runs the parts in this order
		}
	}
	if len(parts) == 0 {
		return nil
	}

	waits := func(row *plannedRow) bool { return row.kind == updates && len(row.waitsFor) > 0 }
	if slices.ContainsFunc(tables, func(t *tablePlan) bool { return slices.ContainsFunc(t.rows, waits) }) {
		settings = followRowOrderSQL
	}
	sql := "WITH " + strings.Join(parts, ",\n") + "\nSELECT " + strings.Join(counts, " + ")
	return connect.ExecScript(ctx, s.catalog.conn, append(slices.Clone(settings), sql)...)
}

// buildWriteSQL returns "" for an UPDATE of a table that has no column to change.
func (s savedWrite) buildWriteSQL(plan *tablePlan, kind writeKinds) string {
	t := plan.table
	newValueSQL := func(name string) string { return t.storedValueSQL("became", name) }

	switch kind {
	case deletes:
		return fmt.Sprintf("DELETE FROM %s t USING %s WHERE %s", t.Name, s.wantedRowsSQL(t, "became IS NULL"), t.hasKeySQL())
	case inserts:
		const insertSQL = "INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM %s WHERE NOT EXISTS (SELECT FROM %[1]s t WHERE %[5]s)"
		return fmt.Sprintf(insertSQL, t.Name, joinWithCommas(plan.columns, connect.QuoteIdent), joinWithCommas(plan.columns, newValueSQL),
			s.wantedRowsSQL(t, "was IS NULL AND became IS NOT NULL"), t.hasKeySQL())
	}

	changeable := ops.Filter(withoutNames(plan.columns, t.KeyColumns), func(name string) bool { return !t.findColumn(name).IsAlwaysIdentity })
	if len(changeable) == 0 {
		return ""
	}
	assignments := joinWithCommas(changeable, func(name string) string { return connect.QuoteIdent(name) + " = " + newValueSQL(name) })
	return fmt.Sprintf("UPDATE %s t SET %s FROM %s WHERE %s", t.Name, assignments, s.wantedRowsSQL(t, "became IS NOT NULL"), t.hasKeySQL())
}

// wantedRowsSQL returns the planned rows of a table that meet a condition, as k.
func (s savedWrite) wantedRowsSQL(t *table, condition string) string {
	const rowsSQL = "(SELECT key, became FROM %s WHERE relation = %s AND n BETWEEN %d AND %d AND %s ORDER BY n OFFSET 0) k"
	return fmt.Sprintf(rowsSQL, s.undoTable, ops.QuoteLiteral(t.Name), s.firstRowNumber, s.lastRowNumber, condition)
}

// countAlteredRows counts the rows that do not have the wanted values, for example because a trigger could not be disabled.
func (s savedWrite) countAlteredRows(ctx context.Context) (altered int64, err error) {
	for _, t := range s.tables {
		const countSQL = `SELECT count(*) FROM (SELECT became, %s AS now FROM %s OFFSET 0) k
			WHERE NOT coalesce(now @> became, now IS NULL AND became IS NULL)`
		sql := fmt.Sprintf(countSQL, t.table.currentRowSQL(t.table.savedColumns()), s.wantedRowsSQL(t.table, "true"))

		var rows int64
		if err := s.catalog.conn.QueryRow(ctx, sql).Scan(&rows); err != nil {
			return 0, err
		}
		altered += rows
	}
	return altered, nil
}
