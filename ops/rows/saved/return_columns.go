package saved

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// This file returns the values of dropped columns and tables, whose constraints return after them.

// listCompletions returns the statements that follow the return of the other rows.
func (r Rows) listCompletions(t Table) []string {
	if t.IsPrefilled && !t.IsDropped() {
		return nil
	}

	completions := r.listDroppedColumnUpdates(t)
	if r.AppliesDeletions {
		completions = append(completions, ops.Map(t.ListKeysWithActions(), t.buildActionSQL)...)
	}
	return completions
}

// listDroppedColumnUpdates returns the dropped values, also to edited rows. The rows that are newer than the change get
// the column's default, or the chosen value.
func (r Rows) listDroppedColumnUpdates(t Table) (updates []string) {
	if t.IsDropped() || len(t.ListDroppedColumns()) == 0 {
		return nil
	}

	if t.Updated > 0 {
		const updateSQL = `UPDATE ONLY %s t SET
%s
FROM %s AND k.was IS NOT NULL AND k.became IS NOT NULL
  AND %s`
		assignments := joinMapped(t.ListDroppedColumns(), ",\n", func(c Column) string {
			return "  " + c.Name + " = " + buildOldValueSQL(c)
		})
		updates = append(updates, fmt.Sprintf(updateSQL, t.Name, assignments, r.buildFromSQL(t), t.BuildHasKeySQL("t")))
	}

	var assignments []string
	for _, c := range t.ListDroppedColumns() {
		if value, isChosen := r.Values[t.Label(c)]; isChosen {
			assignments = append(assignments, c.Name+" = "+ops.QuoteLiteral(value))
		} else if c.HasDefault {
			assignments = append(assignments, c.Name+" = DEFAULT")
		}
	}
	if len(assignments) == 0 {
		return updates
	}

	const updateSQL = `UPDATE ONLY %s t SET %s
WHERE NOT EXISTS (SELECT FROM %s AND k.was IS NOT NULL AND %s)`
	return append(updates,
		fmt.Sprintf(updateSQL, t.Name, strings.Join(assignments, ", "), r.buildFromSQL(t), t.BuildHasKeySQL("t")))
}

// leavesOutOrphans reports whether a returning row without its parent stays out. Otherwise it loses its reference.
func (t Table) leavesOutOrphans(key ForeignKey) bool {
	return t.survive(key.Columns) || (t.IsDropped() && !key.OnDelete.SetsNull())
}

// hasAction is false for a required column that returns. Its row keeps the reference to the missing parent.
func (t Table) hasAction(key ForeignKey) bool {
	isRequired := func(name string) bool { return t.FindColumn(name).IsRequired }
	return t.leavesOutOrphans(key) || !slices.ContainsFunc(key.Columns, isRequired)
}

// listReturningKeys returns the foreign keys that were dropped with all their columns.
func (t Table) listReturningKeys() []ForeignKey {
	dropped := ops.Map(t.ListDroppedColumns(), getName)
	keys := ops.Filter(t.listOwnKeys(), func(key ForeignKey) bool {
		return relation.ContainsAll(dropped, key.Columns)
	})

	// The references to other tables come first, because their deletions affect those within the table.
	toOthers := ops.Filter(keys, func(key ForeignKey) bool { return key.ReferencedTable != t.Name })
	return append(toOthers, ops.Filter(keys, func(key ForeignKey) bool { return key.ReferencedTable == t.Name })...)
}

func (t Table) buildActionSQL(f ForeignKey) string {
	action := fmt.Sprintf("DELETE FROM ONLY %s t", f.Table)
	if !t.leavesOutOrphans(f) {
		action = fmt.Sprintf("UPDATE ONLY %s t SET %s = NULL", f.Table, strings.Join(f.Columns, " = NULL, "))
	}
	sql := fmt.Sprintf("%s\nWHERE (%s) IS NOT NULL AND NOT EXISTS (SELECT FROM %s p WHERE %s)",
		action, strings.Join(qualify("t", f.Columns), ", "), f.ReferencedTable, f.buildMatchSQL("t", "p"))
	if f.ReferencedTable != f.Table {
		return sql
	}
	return BuildBlockSQL("BEGIN LOOP\n" + sql + ";\nEXIT WHEN NOT FOUND; END LOOP; END")
}

// undeletedSQL takes the saved rows k, a condition for orphans, and a query for the parents of the saved rows.
const undeletedSQL = `WITH RECURSIVE parents (place, parent) AS MATERIALIZED (%[3]s),
  below (place) AS (
    SELECT place FROM parents WHERE parent IN (SELECT k.ctid FROM %[1]s AND %[2]s)
    UNION SELECT parents.place FROM parents JOIN below ON below.place = parents.parent)
  SELECT place FROM below`

// listUndeletedQueries select the saved rows below an orphan, which the table's dropped reference to itself would have
// deleted with it.
func (r Rows) listUndeletedQueries(t Table) (queries []string) {
	for _, key := range t.listReturningKeys() {
		parent, isSaved := r.findSavedParent(t, key)
		if !isSaved || t.IsDropped() || key.ReferencedTable != t.Name || !key.OnDelete.Cascades() {
			continue
		}

		parentsSQL := r.buildPairsSQL(t, parent.sourceSQL, parent.matchSQL)
		isOrphanSQL := t.buildIsOrphanSQL(key, buildOldValueSQL) + r.buildLacksReturningParentSQL(t, key)
		queries = append(queries, fmt.Sprintf(undeletedSQL, r.buildFromSQL(t), isOrphanSQL, parentsSQL))
	}
	return queries
}
