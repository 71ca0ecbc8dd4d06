package saved

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// Many rows return in batches before the transaction of their undo. This file has the statements of those batches.
// Without the two settings of a batch, they cover all rows.

// A batch has the rows whose addresses are from BatchStartSetting to before BatchEndSetting.
const (
	BatchStartSetting = "dbbot.batch_start"
	BatchEndSetting   = "dbbot.batch_end"
)

// BuildIsInBatchSQL returns a condition for a row of the table through which the batches go.
func BuildIsInBatchSQL(alias string) string {
	const inBatchSQL = `%s.ctid >= coalesce(nullif(pg_catalog.current_setting('%s', true), ''), '(0,0)')::tid
  AND %[1]s.ctid < coalesce(nullif(pg_catalog.current_setting('%[3]s', true), ''), '(4294967295,0)')::tid`
	return fmt.Sprintf(inBatchSQL, alias, BatchStartSetting, BatchEndSetting)
}

// ListBatchStatements returns those of ListReturnStatements for one batch of the undo table. The tables must have their
// earlier schema.
func (r Rows) ListBatchStatements() []string {
	const batch = "pg_temp.dbbot_batch"
	all := r.UndoTable
	r.UndoTable = batch
	return slices.Concat(
		[]string{
			fmt.Sprintf("CREATE TEMPORARY TABLE dbbot_batch (LIKE %s) ON COMMIT DROP", all),
			fmt.Sprintf("WITH taken AS (DELETE FROM %s k WHERE %s RETURNING *)\nINSERT INTO %s TABLE taken",
				all, BuildIsInBatchSQL("k"), batch),
		},
		r.ListReturnStatements(),
		[]string{"INSERT INTO " + all + " TABLE " + batch})
}

// Prefill gives a table its dropped columns under other names. The schema is still that from after the change.
type Prefill struct {
	Table   Table
	Columns []Column // the dropped ones, with the name and the type that they have meanwhile
}

// CanPrefill is false if the table's key has no index until the undo.
func (t Table) CanPrefill() bool {
	return !t.IsDropped() && len(t.ListDroppedColumns()) > 0 && !t.lacksKeyIndex()
}

func (p Prefill) describeLiveTable() Table {
	p.Table.hasNamesAfter = true
	return p.Table
}

// withoutTriggers surrounds a statement that writes the table.
func (p Prefill) withoutTriggers(statements ...string) []string {
	disables, enables := p.Table.listTriggerSwitches(p.Table.NameAfter)
	return slices.Concat(disables, statements, enables)
}

// ListFillStatements returns a batch of the undo table. It skips the filled rows, so it can be repeated.
func (p Prefill) ListFillStatements(r Rows, conditionSQL string) []string {
	const fillSQL = `UPDATE ONLY %s t SET
%s
FROM %s AND k.was IS NOT NULL AND k.became IS NOT NULL
  AND %s
  AND %s
  AND NOT (%s)
  AND %s`

	t := p.describeLiveTable()
	assignments := joinMapped(p.Columns, ",\n", func(c Column) string {
		return "  " + c.NameAfter + " = " + buildOldValueSQL(c)
	})
	sql := fmt.Sprintf(fillSQL, t.NameAfter, assignments, r.buildFromSQL(t), BuildIsInBatchSQL("k"),
		t.BuildHasKeySQL("t"), p.buildIsFilledSQL(p.Columns), conditionSQL)

	byLookups := relation.JoinMethod{"enable_seqscan", "enable_hashjoin", "enable_mergejoin", "jit"}
	return p.withoutTriggers(byLookups.Surround(sql, relation.RunDeferredTriggersSQL)...)
}

func (p Prefill) buildIsFilledSQL(columns []Column) string {
	t := p.describeLiveTable()
	return joinMapped(columns, " AND ", func(c Column) string { return t.buildHasValueSQL(c, "was") })
}

// ListDefaultStatements returns a batch of the table itself, which gives the newer rows the default of a column.
func (p Prefill) ListDefaultStatements(c Column) []string {
	const defaultSQL = "UPDATE ONLY %s t SET %s = DEFAULT\nWHERE %s AND t.%[2]s IS NULL"
	sql := fmt.Sprintf(defaultSQL, p.Table.NameAfter, c.NameAfter, BuildIsInBatchSQL("t"))
	return p.withoutTriggers(sql, relation.RunDeferredTriggersSQL)
}

// ListKeysWithActions returns the foreign keys whose returning references are emptied if their parents are gone.
func (t Table) ListKeysWithActions() []ForeignKey {
	return ops.Filter(t.listReturningKeys(), t.hasAction)
}

func (p Prefill) findColumns(names []string) []Column {
	return ops.Map(names, func(name string) Column {
		column, _ := ops.Find(p.Columns, func(c Column) bool { return c.Name == name })
		return column
	})
}

// ListOrphanStatements returns a batch of the table itself, for one of ListKeysWithActions.
func (p Prefill) ListOrphanStatements(key ForeignKey) []string {
	names := ops.Map(p.findColumns(key.Columns), func(c Column) string { return c.NameAfter })
	const orphansSQL = "UPDATE ONLY %s t SET %s = NULL\nWHERE %s\n  AND (%s) IS NOT NULL\n" +
		"  AND NOT EXISTS (SELECT FROM %s p WHERE %s OFFSET 0)"
	values := qualify("t", names)
	refersSQL := key.buildReferenceSQL(values, qualify("p", key.ReferencedColumns))
	sql := fmt.Sprintf(orphansSQL, p.Table.NameAfter, strings.Join(names, " = NULL, "), BuildIsInBatchSQL("t"),
		strings.Join(values, ", "), key.ReferencedTable, refersSQL)
	return p.withoutTriggers(sql, relation.RunDeferredTriggersSQL)
}

// BuildIsReturnedSQL returns a condition: k needs nothing more. A row that has lost its reference stays, to be named.
func (p Prefill) BuildIsReturnedSQL(r Rows) string {
	t := p.describeLiveTable()
	sql := t.BuildIsSavedSQL() + " AND k.became IS NOT DISTINCT FROM '{}'"
	if !r.AppliesDeletions {
		return sql
	}

	for _, key := range t.ListKeysWithActions() {
		sql += fmt.Sprintf("\n  AND NOT EXISTS (SELECT FROM ONLY %s t WHERE %s AND NOT (%s))",
			t.NameAfter, t.BuildHasKeySQL("t"), p.buildIsFilledSQL(p.findColumns(key.Columns)))
	}
	return sql
}

// BuildRefillSQL returns the statement that gives a dropped table its rows, and a condition for the saved rows that
// need nothing more then.
func (r Rows) BuildRefillSQL(t Table) (refillSQL, isReturnedSQL string) {
	if r.AppliesDeletions && len(t.listReturningKeys()) > 0 {
		return r.buildInsertSQL(t), "false"
	}
	return r.buildInsertSQL(t), t.BuildIsSavedSQL()
}

// ListForgetStatements removes the saved rows that meet a condition. A DELETE of so many rows would slow down each
// later statement of the transaction.
func (r Rows) ListForgetStatements(conditions []string) []string {
	const keepSQL = "CREATE TEMPORARY TABLE dbbot_remaining ON COMMIT DROP AS SELECT * FROM %s k\nWHERE NOT (%s)"
	return []string{
		fmt.Sprintf(keepSQL, r.UndoTable, strings.Join(conditions, ")\n  AND NOT (")),
		"TRUNCATE " + r.UndoTable,
		"INSERT INTO " + r.UndoTable + " TABLE pg_temp.dbbot_remaining",
	}
}
