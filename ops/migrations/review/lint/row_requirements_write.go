package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// writeCheck counts the rows because of which PostgreSQL refuses an INSERT, UPDATE or DELETE. It ignores triggers.
type writeCheck struct {
	*judgedStatement
	key          string // of the written table
	table        schema.Table
	isIncomplete bool // rows may make the statement fail in a way that was not counted
}

func (j *judgedStatement) checkWrittenRows() {
	relation := findWrittenRelation(j.Node)
	if relation == nil { // MERGE, a procedure or dynamic SQL may write, too
		j.markWrittenTablesUnchecked()
		return
	}

	key := j.schema.KeyOfRelation(relation)
	sources := ops.Map(schema.ListSources(j.Node), j.schema.KeyOfRelation)
	check := writeCheck{judgedStatement: j, key: key, table: j.schema.Tables[key]}

	switch {
	case !j.canCountWrite(sources):
		check.isIncomplete = true
	case j.Node.GetInsertStmt() != nil:
		check.countInsertConflicts(j.schema.AddSchemasToNames(j.Node).GetInsertStmt())
	case j.Node.GetUpdateStmt() != nil:
		check.countUpdateConflicts(j.schema.AddSchemasToNames(j.Node))
	default:
		check.countDeleteConflicts(j.schema.AddSchemasToNames(j.Node).GetDeleteStmt())
	}

	readsOldValues := !areColumnsAsBeforePlan(j.schema, key, sqltree.ReferencedColumns(j.Node))
	if check.isIncomplete || readsOldValues || check.table.Kind == schema.View {
		j.markUncheckedIfFilled(slices.Concat(sources, check.table.Sources)...)
		j.markWrittenTablesUnchecked()
	}
}

func findWrittenRelation(n *pg.Node) *pg.RangeVar {
	return cmp.Or(n.GetInsertStmt().GetRelation(), n.GetUpdateStmt().GetRelation(), n.GetDeleteStmt().GetRelation())
}

func (j *judgedStatement) markWrittenTablesUnchecked() {
	if sqltree.UsesPlanner(j.Node) { // predicted locks omit the writes in WITH
		sqltree.Walk(j.Node, func(n *pg.Node) {
			if relation := findWrittenRelation(n); relation != nil {
				j.markUncheckedIfFilled(j.schema.KeyOfRelation(relation))
			}
		})
	}

	for _, lock := range j.locks {
		if lock.Mode == locking.RowExclusive {
			j.markUncheckedIfFilled(lock.Relation)
		}
	}
}

func (j *judgedStatement) canCountWrite(sources []string) bool {
	if findWithClause(j.Node) != nil || len(j.plan.writeQueries) >= maxCountQueries {
		return false
	}
	return !slices.ContainsFunc(sources, j.schema.HaveRowsChanged) && !mayRunHiddenCode(j.schema, j.Node)
}

// countConflicts reports the rows of a requirement. If the facts lack their number, it queues the query.
func (w *writeCheck) countConflicts(r rowcheck.Requirement) {
	query := buildCountQuery(r)
	rows, isCounted := w.schema.CountedRows[query]
	canCount := len(w.plan.writeQueries) < maxCountQueries && w.canCountRowsBeforePlan(r)
	if canCount && !slices.Contains(w.plan.writeQueries, query) {
		w.plan.writeQueries = append(w.plan.writeQueries, query)
	}

	if !canCount || !isCounted {
		w.isIncomplete = true
		return
	}
	w.reportCountedRows(r, rows)
}

// countConflictsIn is for a query whose result depends on the rows that earlier statements insert.
func (w *writeCheck) countConflictsIn(table, query, problem string) {
	w.countConflicts(rowcheck.Requirement{OffendingRowsSQL: query, Problem: problem, Table: table, IsOptional: true})
}

// castToColumn omits the constraints of a domain, because they may call the application's functions.
func (w *writeCheck) castToColumn(value *pg.Node, name string) string {
	column, _ := w.table.Column(name)
	domain := w.schema.Domains[column.TypeKey]
	if domain.HasConstraints && !w.hasTypeOf(value, column) {
		w.isIncomplete = true
	}
	return formatCast(sqltree.ExpressionSQL(value), cmp.Or(domain.Type, column.Type))
}

// listUniqueKeys returns the columns of the unique indexes that use a written column, and whose keys can be compared.
func (w *writeCheck) listUniqueKeys(written []string) (keys [][]string) {
	for _, index := range w.table.Indexes {
		if !index.Unique || !ops.ContainsAny(written, slices.Concat(index.Columns, index.ExpressionColumns)) {
			continue
		}

		constraint, _ := w.table.Constraint(index.Name)
		hasExpression := slices.Contains(index.Columns, "")
		if !index.Valid || index.Partial || hasExpression || w.transaction.isDeferred(constraint) {
			w.isIncomplete = true
			continue
		}
		keys = append(keys, index.Columns)
	}
	return keys
}

var (
	// referencedColumnsPattern matches the referenced columns in the definition of a foreign key.
	referencedColumnsPattern = lazyregexp.New(`REFERENCES [^(]*\(([^)]+)\)`)
	// releasingReference matches a foreign key that deletes or changes the referring rows itself.
	releasingReference = lazyregexp.New(`ON DELETE (?:CASCADE|SET)`)
)

// listReferencedColumns returns quoted names. The result is nil if they are unknown, as for a key that the plan adds.
func listReferencedColumns(foreignKey schema.Constraint) []string {
	match := referencedColumnsPattern.FindStringSubmatch(foreignKey.Definition)
	if match == nil {
		return nil
	}

	columns := strings.Split(match[1], ", ")
	if len(columns) != len(foreignKey.Columns) { // a name has a comma
		return nil
	}
	return columns
}

// canCountReferences is false for a key within one table, because the statement may write both rows.
func (w *writeCheck) canCountReferences(table string, foreignKey schema.Constraint) bool {
	isDeferred := w.transaction.isDeferred(foreignKey)
	return foreignKey.ReferencedTable != table && !isDeferred && listReferencedColumns(foreignKey) != nil
}

// buildReferenceCondition returns the condition under which a row o refers to a row r.
func buildReferenceCondition(foreignKey schema.Constraint) string {
	var conditions []string
	for i, referenced := range listReferencedColumns(foreignKey) {
		conditions = append(conditions, "r."+referenced+" = o."+sqltree.QuoteIdentifier(foreignKey.Columns[i]))
	}
	return strings.Join(conditions, " AND ")
}

// countMissingReferences counts the new rows that refer to nothing. newRowsSQL returns the columns of the key.
func (w *writeCheck) countMissingReferences(foreignKey schema.Constraint, newRowsSQL string) {
	if !w.canCountReferences(w.key, foreignKey) {
		w.isIncomplete = true
		return
	}

	const missingSQL = "SELECT * FROM (%s) o (%s) WHERE (%[2]s) IS NOT NULL AND NOT EXISTS (SELECT FROM %s r WHERE %s)"
	referenced := foreignKey.ReferencedTable
	columns := sqltree.QuoteIdentifiers(foreignKey.Columns)
	condition := buildReferenceCondition(foreignKey)

	query := fmt.Sprintf(missingSQL, newRowsSQL, columns, formatTableKey(referenced), condition)
	w.countConflictsIn(w.key, query, "they would refer to rows of "+schema.DisplayName(referenced)+" that do not exist")
}

// countDeleteConflicts finds rows that refer to a deleted row and would stay.
func (w *writeCheck) countDeleteConflicts(statement *pg.DeleteStmt) {
	if w.hasFallibleCast(statement.GetWhereClause()) {
		w.isIncomplete = true
	}

	for _, other := range w.schema.ReferencingTables(w.key) {
		for _, constraint := range w.schema.Tables[other].Constraints {
			if constraint.ReferencedTable == w.key {
				w.countRemainingReferences(statement, other, constraint)
			}
		}
	}
}

func (w *writeCheck) countRemainingReferences(statement *pg.DeleteStmt, other string, foreignKey schema.Constraint) {
	hasJoin := len(statement.GetUsingClause()) > 0
	if hasJoin || !w.canCountReferences(other, foreignKey) || releasingReference.MatchString(foreignKey.Definition) {
		w.markUncheckedIfFilled(other)
		return
	}

	query := fmt.Sprintf(
		"SELECT * FROM %s o WHERE EXISTS (SELECT FROM (SELECT %s FROM %s) r WHERE %s)",
		formatTableKey(other),
		strings.Join(listReferencedColumns(foreignKey), ", "),
		fromAndWhereSQL(statement.GetRelation(), statement.GetWhereClause()),
		buildReferenceCondition(foreignKey),
	)
	problem := "they refer to deleted rows of " + schema.DisplayName(w.key)
	w.countConflictsIn(other, w.readFromRowsAfterPlan(query, other), problem)
}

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

			if mayRunHiddenCode(w.schema, items[i]) { // canCountWrite has seen only the first row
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
