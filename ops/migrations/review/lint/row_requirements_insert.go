package lint

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// countInsertConflicts finds keys that exist already, and references to rows that do not exist.
func (w *writeCheck) countInsertConflicts(statement *pg.InsertStmt) {
	rows, names := w.insertedRows()
	if w.IsConditional || w.mayInsertVariable(rows) { // the IF usually tests whether the row exists
		w.isIncomplete = true
		return
	}

	onConflict := statement.GetOnConflictClause()
	isUpsert := onConflict.GetAction() == pg.OnConflictAction_ONCONFLICT_UPDATE
	if len(rows) == 0 || isUpsert || w.standsForLaterInserts() {
		w.isIncomplete = true
	}

	switch {
	case onConflict == nil:
		w.countExistingKeys(statement, rows, names)
	case onConflict.GetInfer() != nil && len(w.listUniqueKeys(names)) > 1: // it handles only one of the keys
		w.isIncomplete = true
	}

	for _, constraint := range w.table.Constraints {
		if constraint.Kind == schema.ExclusionConstraint {
			w.isIncomplete = true
		}
		if constraint.Kind != schema.ForeignKey {
			continue
		}
		if values := w.formatInsertedValues(rows, names, constraint.Columns); values != "" {
			w.countMissingReferences(constraint, values)
		}
	}
}

// standsForLaterInserts is true in a long file, in which the rules see only the first INSERT into the same columns.
func (w *writeCheck) standsForLaterInserts() bool {
	statements := w.file.Script.Statements[w.index:]
	return len(statements) > 1 && statements[0].Node == statements[1].Node
}

// mayInsertVariable reports whether the rows of an INSERT in a DO block have names. A query of existing rows would take
// such a variable for a column.
func (w *writeCheck) mayInsertVariable(rows []*pg.Node) bool {
	hasNames := func(row *pg.Node) bool { return len(sqltree.ReferencedColumns(row)) > 0 }
	return w.isInDoBlock() && slices.ContainsFunc(rows, hasNames)
}

func (w *writeCheck) countExistingKeys(statement *pg.InsertStmt, rows []*pg.Node, names []string) {
	for _, key := range w.listUniqueKeys(names) {
		if omitted := ops.Subtract(key, names); len(omitted) > 0 {
			w.isIncomplete = true
			continue
		}

		columns := sqltree.QuoteIdentifiers(key)
		newKeys := w.formatInsertedValues(rows, names, key)
		if sqltree.InsertsFromSelect(statement) {
			source := strings.TrimSuffix(sqltree.Deparse(statement.GetSelectStmt()), ";")
			newKeys = fmt.Sprintf("SELECT %s FROM (%s) n (%s)", columns, source, sqltree.QuoteIdentifiers(names))
		}
		if newKeys == "" {
			continue
		}

		oldRows := w.formatCurrentRows(buildRelation(w.key), nil)
		query := fmt.Sprintf("SELECT %s FROM %s WHERE (%[1]s) IN (%[3]s)", columns, oldRows, newKeys)
		problem := "the INSERT has the same " + columns
		w.countConflicts(rowcheck.Requirement{OffendingRowsSQL: query, Problem: problem, Table: w.key})
	}
}

// formatInsertedValues returns some columns of the new rows as VALUES. It omits the rows that have no value for one of
// these columns, and returns "" if none is left.
func (w *writeCheck) formatInsertedValues(rows []*pg.Node, names, columns []string) string {
	var tuples []string
	for _, row := range rows {
		items := row.GetList().GetItems()

		var values []string
		for _, column := range columns {
			i := slices.Index(names, column)
			isGiven := i >= 0 && i < len(items) && items[i].GetSetToDefault() == nil
			if !isGiven {
				break
			}

			if w.mayRunHiddenCode(items[i]) { // canCountWrite has seen only the first row
				w.isIncomplete = true
				break
			}
			values = append(values, w.castToColumn(w.schema.AddSchemasToNames(items[i]), column))
		}

		if len(values) == len(columns) {
			tuples = append(tuples, "("+strings.Join(values, ", ")+")")
		}
	}

	if len(tuples) == 0 {
		return ""
	}
	return "VALUES " + strings.Join(tuples, ", ")
}
