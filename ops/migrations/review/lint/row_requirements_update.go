package lint

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// countUpdateConflicts finds rows whose new values a type or a constraint refuses.
func (w *writeCheck) countUpdateConflicts(n *pg.Node) {
	if !canSimulateChange(n) {
		w.isIncomplete = true
		return
	}

	statement := n.GetUpdateStmt()
	written := targetColumns(statement.GetTargetList())
	w.countDuplicateKeys(n, written)

	if len(statement.GetFromClause()) > 0 { // a join may give a row several new values
		w.isIncomplete = true
		return
	}
	if w.isReferenced(written) || ops.ContainsAny(written, w.table.PartitionKey) {
		w.isIncomplete = true
	}

	for _, target := range statement.GetTargetList() {
		w.checkAssignment(statement, target.GetResTarget())
	}
	for _, constraint := range w.table.Constraints {
		w.countRefusedValues(statement, constraint)
	}
}

// countDuplicateKeys finds keys that several rows have afterwards, for example after a change to lower case.
func (w *writeCheck) countDuplicateKeys(update *pg.Node, written []string) {
	for _, key := range w.listUniqueKeys(written) {
		table := w.table
		table.Columns = nil
		for _, name := range key {
			column, _ := w.table.Column(name)
			column.Type = cmp.Or(w.schema.Domains[column.TypeKey].Type, column.Type) // as in castToColumn
			table.Columns = append(table.Columns, column)
		}

		oldRows := "SELECT * FROM " + w.formatCurrentRows(buildRelation(w.key), nil)
		newRows := rowsAfterStatementSQL(table, update, oldRows)

		columns := ops.Map(key, sqltree.QuoteIdentifier)
		unique := rowcheck.UniqueRequirement(&pg.RangeVar{Relname: "updated"}, columns, false, nil)
		query := strings.Replace(unique.OffendingRowsSQL, "FROM updated", "FROM ("+newRows+") updated", 1)
		w.countConflictsIn(w.key, query, unique.Problem)
	}
}

// isReferenced reports whether a foreign key refers to one of the columns.
func (w *writeCheck) isReferenced(columns []string) bool {
	quoted := ops.Map(columns, sqltree.QuoteIdentifier)
	refersToColumns := func(c schema.Constraint) bool {
		return c.ReferencedTable == w.key && ops.ContainsAny(quoted, listReferencedColumns(c))
	}

	return slices.ContainsFunc(w.schema.ReferencingTables(w.key), func(other string) bool {
		return slices.ContainsFunc(w.schema.Tables[other].Constraints, refersToColumns)
	})
}

// checkAssignment finds new values that the column itself refuses.
func (w *writeCheck) checkAssignment(statement *pg.UpdateStmt, target *pg.ResTarget) {
	column, _ := w.table.Column(target.GetName())
	name := sqltree.QuoteIdentifier(column.Name)
	value := target.GetVal()
	castValue := w.castToColumn(value, column.Name)

	constant := sqltree.WithoutCast(value).GetAConst()
	mayBeNull := constant == nil || constant.GetIsnull()
	if column.NotNull && mayBeNull {
		query := filterRows(w.selectNewValues(statement, []string{column.Name}), name+" IS NULL")
		w.countConflictsIn(w.key, query, truncateName(column.Name)+" must not be NULL")
	}

	where := statement.GetWhereClause()
	dependsOnRows := len(sqltree.ReferencedColumns(value)) > 0 || w.hasFallibleCast(where)
	if !dependsOnRows {
		return
	}

	alwaysFits := w.alwaysFits(value, column)
	if stored := w.schema.ResolveColumnType(column); hasMaxLength(stored) && !stored.IsArray && !alwaysFits {
		rows := w.formatCurrentRows(statement.GetRelation(), where)
		uncutValues := "SELECT " + sqltree.ExpressionSQL(value) + " AS " + name + " FROM " + rows
		tooLong := buildLengthCondition(name, stored)
		w.countConflictsIn(w.key, filterRows(uncutValues, tooLong.sql), tooLong.requirement.Problem)
	}

	_, isKnown := w.checkConversion(statement.GetRelation(), where, column.Name, castValue)
	callsFunction := containsNode(where, func(n *pg.Node) bool { return n.GetFuncCall() != nil })
	cannotFail := alwaysFits && !callsFunction && !w.hasFallibleCast(where)
	if !isKnown && !cannotFail {
		w.isIncomplete = true
	}
}

// countRefusedValues includes a CHECK that is NOT VALID, because PostgreSQL applies it to all rows that it writes.
func (w *writeCheck) countRefusedValues(statement *pg.UpdateStmt, constraint schema.Constraint) {
	isWritten := ops.ContainsAny(targetColumns(statement.GetTargetList()), constraint.Columns)

	switch {
	case constraint.Kind == schema.CheckConstraint && (isWritten || !constraint.Valid):
		check := strings.TrimPrefix(constraint.Definition, "CHECK ")
		check = strings.TrimSuffix(check, " NOT VALID")
		query := filterRows(w.selectNewValues(statement, constraint.Columns), "NOT "+check)
		w.countConflictsIn(w.key, query, truncateName(constraint.Name)+" refuses their new values")
	case constraint.Kind == schema.ForeignKey && isWritten:
		w.countMissingReferences(constraint, w.selectNewValues(statement, constraint.Columns))
	case constraint.Kind == schema.ExclusionConstraint:
		w.isIncomplete = true
	}
}

// selectNewValues returns a query for some columns of the changed rows, as they are after the statement.
func (w *writeCheck) selectNewValues(statement *pg.UpdateStmt, columns []string) string {
	values := ops.Map(columns, sqltree.QuoteIdentifier)
	for _, n := range statement.GetTargetList() {
		target := n.GetResTarget()
		if i := slices.Index(columns, target.GetName()); i >= 0 {
			values[i] = w.castToColumn(target.GetVal(), target.GetName()) + " AS " + values[i]
		}
	}

	rows := w.formatCurrentRows(statement.GetRelation(), statement.GetWhereClause())
	return "SELECT " + strings.Join(values, ", ") + " FROM " + rows
}

func filterRows(query, condition string) string {
	return "SELECT * FROM (" + query + ") r WHERE " + condition
}
