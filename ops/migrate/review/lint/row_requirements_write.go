package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrate/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrate/rowcheck"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

const (
	// maxInsertBytes is the size of the largest INSERT whose keys are compared with the existing rows.
	maxInsertBytes = 64 << 10
	// maxCountQueries limits the queries for a plan. When there are as many, the rules do not check the rows that its
	// statements write.
	maxCountQueries = 50
)

// requirementsForRowChange returns requirements of an INSERT, UPDATE or DELETE. An UPDATE or DELETE that joins other tables has none.
func (j *judgedStatement) requirementsForRowChange() []rowcheck.Requirement {
	if j.Node.GetInsertStmt() == nil && j.Node.GetUpdateStmt() == nil && j.Node.GetDeleteStmt() == nil {
		return nil
	}

	n := j.schema.AddSchemasToNames(j.Node)
	_, otherTables := sqltree.SearchCondition(n)
	switch {
	case len(j.plan.countQueries) >= maxCountQueries:
	case n.GetInsertStmt() != nil && j.mayInsertVariable():
	case n.GetInsertStmt() != nil:
		return append(j.uniqueKeyRequirementsForInsert(n.GetInsertStmt()), j.referenceRequirementsForInsert()...)
	case n.GetUpdateStmt() != nil && len(otherTables) > 0:
		return j.uniqueRequirementsForUpdate(n.GetUpdateStmt())
	case n.GetUpdateStmt() != nil:
		return append(j.constraintRequirementsForUpdate(n.GetUpdateStmt()), j.uniqueRequirementsForUpdate(n.GetUpdateStmt())...)
	case len(otherTables) > 0:
	case n.GetDeleteStmt() != nil:
		return j.referenceRequirementsForDelete(n.GetDeleteStmt())
	}
	return nil
}

// mayInsertVariable reports whether an INSERT of a DO block names something although it reads no table. A query of existing rows
// would take such a variable for a column.
func (j *judgedStatement) mayInsertVariable() bool {
	if !j.isInDoBlock() {
		return false
	}

	rows, _ := j.insertedRows()
	if query := j.Node.GetInsertStmt().GetSelectStmt().GetSelectStmt(); len(query.GetFromClause()) == 0 {
		rows = append(rows, query.GetTargetList()...)
	}
	return slices.ContainsFunc(rows, func(row *pg.Node) bool { return len(sqltree.ReferencedColumns(row)) > 0 })
}

func (j *judgedStatement) uniqueKeyRequirementsForInsert(n *pg.InsertStmt) (requirements []rowcheck.Requirement) {
	if n.GetOnConflictClause() != nil {
		return nil
	}
	rows, names := j.insertedRows()
	key := j.schema.KeyOfRelation(n.GetRelation())
	t := j.schema.Tables[key]
	for _, i := range t.Indexes {
		if !i.Unique || !i.Valid || i.Partial {
			continue
		}
		if sqltree.InsertsFromSelect(n) && !slices.ContainsFunc(i.Columns, func(c string) bool { return !slices.Contains(names, c) }) {
			isEqual := ops.Map(ops.Map(i.Columns, sqltree.QuoteIdentifier), func(c string) string { return "n." + c + " = o." + c })
			source := strings.TrimSuffix(sqltree.Deparse(n.GetSelectStmt()), ";")
			query := fmt.Sprintf("SELECT * FROM %s o WHERE EXISTS (SELECT FROM (%s) n (%s) WHERE %s)",
				sqltree.TableSQL(schema.SplitKey(key)), source, sqltree.QuoteIdentifiers(names), strings.Join(isEqual, " AND "))
			requirements = append(requirements, rowcheck.Requirement{
				OffendingRowsSQL: query,
				Problem:          "the INSERT has the same " + sqltree.QuoteIdentifiers(i.Columns),
				Table:            key,
			})
			continue
		}
		conditions := ops.Map(rows, func(row *pg.Node) string {
			return sameKeyCondition(t, i.Columns, names, row.GetList().GetItems())
		})
		if len(conditions) == 0 || slices.Contains(conditions, "") {
			continue
		}
		columns := sqltree.QuoteIdentifiers(i.Columns)
		requirements = append(requirements, rowcheck.Requirement{
			OffendingRowsSQL: "SELECT " + columns + " FROM " + sqltree.TableSQL(schema.SplitKey(key)) + " WHERE " + strings.Join(conditions, " OR "),
			Problem:          "the INSERT has the same " + columns,
			Table:            key,
		})
	}
	return requirements
}

// insertedRows returns the rows of an INSERT … VALUES, and the names of their columns.
func (j *judgedStatement) insertedRows() (rows []*pg.Node, names []string) {
	n := j.Node.GetInsertStmt()
	if n == nil || len(j.Text) > maxInsertBytes {
		return nil, nil
	}
	names = targetColumns(n.GetCols())
	if len(names) == 0 {
		names = ops.Map(j.schema.Tables[j.schema.KeyOfRelation(n.GetRelation())].Columns, func(c schema.Column) string { return c.Name })
	}
	tree, err := pg.Parse(j.Text) // the node has only the first row
	if err != nil {
		return nil, names
	}
	return tree.GetStmts()[0].GetStmt().GetInsertStmt().GetSelectStmt().GetSelectStmt().GetValuesLists(), names
}

// referenceRequirementsForInsert finds new rows that refer to a row that does not exist.
func (j *judgedStatement) referenceRequirementsForInsert() (requirements []rowcheck.Requirement) {
	rows, names := j.insertedRows()
	key := j.schema.KeyOfRelation(j.Node.GetInsertStmt().GetRelation())
	t := j.schema.Tables[key]
	for _, con := range t.Constraints {
		isMissing := missingReferenceCondition(con)
		if isMissing == "" || con.ReferencedTable == key { // the INSERT may add the other row, too
			continue
		}
		var newRows []string
		for _, row := range rows {
			values := ops.Map(con.Columns, func(name string) string {
				i, c := slices.Index(names, name), schema.Column{}
				if c, _ = t.Column(name); i < 0 || i >= len(row.GetList().GetItems()) || row.GetList().GetItems()[i].GetSetToDefault() != nil {
					return "NULL"
				}
				return fmt.Sprintf("CAST(%s AS %s)", sqltree.ExpressionSQL(row.GetList().GetItems()[i]), c.Type)
			})
			newRows = append(newRows, "("+strings.Join(values, ", ")+")")
		}
		if len(newRows) > 0 {
			values := "(VALUES " + strings.Join(newRows, ", ") + ") r (" + sqltree.QuoteIdentifiers(con.Columns) + ")"
			requirements = append(requirements, rowcheck.Requirement{
				OffendingRowsSQL: "SELECT * FROM " + values + " WHERE " + isMissing,
				Problem:          "they refer to rows of " + schema.DisplayName(con.ReferencedTable) + " that do not exist",
				Table:            key,
			})
		}
	}
	return requirements
}

// missingReferenceCondition returns the condition for a row r whose foreign key refers to nothing. It is empty for other constraints.
func missingReferenceCondition(con schema.Constraint) string {
	match := referencedColumnsPattern.FindStringSubmatch(con.Definition)
	if con.Kind != schema.ForeignKey || con.Deferred || match == nil {
		return ""
	}
	var isNotNull, isEqual []string
	for i, column := range strings.Split(match[1], ", ") {
		name := "r." + sqltree.QuoteIdentifier(con.Columns[i])
		isNotNull, isEqual = append(isNotNull, name+" IS NOT NULL"), append(isEqual, "o."+column+" = "+name)
	}
	referenced := sqltree.TableSQL(schema.SplitKey(con.ReferencedTable))
	referencedRow := "SELECT FROM " + referenced + " o WHERE " + strings.Join(isEqual, " AND ")
	return strings.Join(isNotNull, " AND ") + " AND NOT EXISTS (" + referencedRow + ")"
}

// sameKeyCondition returns the condition for existing rows with the same key as the new row. It returns "" if the new row has
// no value for a column of the key.
func sameKeyCondition(t schema.Table, keyColumns, names []string, values []*pg.Node) string {
	var conditions []string
	for _, name := range keyColumns {
		c, _ := t.Column(name)
		i := slices.Index(names, name)
		if i < 0 || i >= len(values) {
			return ""
		}
		conditions = append(conditions, fmt.Sprintf("%s = CAST(%s AS %s)", sqltree.QuoteIdentifier(name), sqltree.ExpressionSQL(values[i]), c.Type))
	}
	return strings.Join(conditions, " AND ")
}

// constraintRequirementsForUpdate finds rows whose new values a constraint refuses. A constraint that is NOT VALID counts, too, since
// PostgreSQL checks it for all rows that it writes.
func (j *judgedStatement) constraintRequirementsForUpdate(n *pg.UpdateStmt) (requirements []rowcheck.Requirement) {
	key, newValues := j.schema.KeyOfRelation(n.GetRelation()), map[string]string{}
	add := func(columns []string, refusedCondition, problem string) {
		values := ops.Map(columns, func(name string) string { return cmp.Or(newValues[name], sqltree.QuoteIdentifier(name)) })
		updatedRows := "SELECT " + strings.Join(values, ", ") + " FROM " + fromAndWhereSQL(n.GetRelation(), n.GetWhereClause())
		requirements = append(requirements, rowcheck.Requirement{
			OffendingRowsSQL: "SELECT * FROM (" + updatedRows + ") r WHERE " + refusedCondition,
			Problem:          problem,
			Table:            key,
		})
	}
	t := j.schema.Tables[key]
	for _, target := range n.GetTargetList() {
		c, _ := t.Column(target.GetResTarget().GetName())
		value := sqltree.ExpressionSQL(target.GetResTarget().GetVal())
		newValues[c.Name] = fmt.Sprintf("CAST(%s AS %s) AS %s", value, c.Type, sqltree.QuoteIdentifier(c.Name))
		if c.NotNull {
			add([]string{c.Name}, sqltree.QuoteIdentifier(c.Name)+" IS NULL", truncateName(c.Name)+" must not be NULL")
		}
	}
	for _, con := range t.Constraints {
		isWritten := slices.ContainsFunc(con.Columns, func(c string) bool { return newValues[c] != "" })
		if con.Kind == schema.CheckConstraint && (isWritten || !con.Valid) {
			check, _, _ := strings.Cut(strings.TrimPrefix(con.Definition, "CHECK "), " NOT VALID")
			add(con.Columns, "NOT "+check, truncateName(con.Name)+" refuses their new values")
		}
		if isMissing := missingReferenceCondition(con); isWritten && isMissing != "" && con.ReferencedTable != key {
			add(con.Columns, isMissing, "they would refer to rows of "+schema.DisplayName(con.ReferencedTable)+" that do not exist")
		}
	}
	return requirements
}

// uniqueRequirementsForUpdate finds keys that several rows have after the UPDATE, for example because it changes names to lower case.
func (j *judgedStatement) uniqueRequirementsForUpdate(n *pg.UpdateStmt) (requirements []rowcheck.Requirement) {
	key, written := j.schema.KeyOfRelation(n.GetRelation()), targetColumns(n.GetTargetList())
	update := &pg.Node{Node: &pg.Node_UpdateStmt{UpdateStmt: n}}
	allRows := "SELECT * FROM " + sqltree.RangeVarSQL(n.GetRelation())
	updatedRows := rowsAfterStatementSQL(j.schema.Tables[key], update, allRows)
	for _, i := range j.schema.Tables[key].Indexes {
		isWritten := slices.ContainsFunc(written, func(name string) bool { return slices.Contains(i.Columns, name) })
		if !isWritten || !i.Unique || !i.Valid || i.Partial || slices.Contains(i.Columns, "") {
			continue
		}
		updated := &pg.RangeVar{Relname: "updated"}
		r := rowcheck.UniqueRequirement(updated, ops.Map(i.Columns, sqltree.QuoteIdentifier), false, nil)
		r.OffendingRowsSQL = strings.Replace(r.OffendingRowsSQL, "FROM updated", "FROM ("+updatedRows+") updated", 1)
		r.Table = key
		requirements = append(requirements, r)
	}
	return requirements
}

var (
	// referencedColumnsPattern matches the referenced columns in the definition of a foreign key.
	referencedColumnsPattern = lazyregexp.New(`REFERENCES [^(]*\(([^)]+)\)`)
	// releasingReference matches a foreign key that deletes or changes the referring rows itself.
	releasingReference = lazyregexp.New(`ON DELETE (?:CASCADE|SET)`)
)

// referenceRequirementsForDelete finds rows that refer to a deleted row and would stay.
func (j *judgedStatement) referenceRequirementsForDelete(n *pg.DeleteStmt) (requirements []rowcheck.Requirement) {
	key := j.schema.KeyOfRelation(n.GetRelation())
	deletedRows := fromAndWhereSQL(n.GetRelation(), n.GetWhereClause())
	for _, other := range j.schema.ReferencingTables(key) {
		for _, c := range j.schema.Tables[other].Constraints {
			match := referencedColumnsPattern.FindStringSubmatch(c.Definition)
			if c.ReferencedTable != key || other == key || match == nil {
				continue
			}
			if c.Deferred || releasingReference.MatchString(c.Definition) {
				continue
			}
			var conditions []string
			for i, column := range strings.Split(match[1], ", ") {
				conditions = append(conditions, "r."+column+" = o."+sqltree.QuoteIdentifier(c.Columns[i]))
			}
			requirements = append(requirements, rowcheck.Requirement{
				OffendingRowsSQL: fmt.Sprintf("SELECT * FROM %s o WHERE EXISTS (SELECT FROM (SELECT %s FROM %s) r WHERE %s)",
					sqltree.TableSQL(schema.SplitKey(other)), match[1], deletedRows, strings.Join(conditions, " AND ")),
				Problem: "they refer to deleted rows of " + schema.DisplayName(key),
				Table:   other,
			})
		}
	}
	return requirements
}

// fromAndWhereSQL returns the part after FROM of a query for the rows that match a condition.
func fromAndWhereSQL(r *pg.RangeVar, where *pg.Node) string {
	from := sqltree.RangeVarSQL(r)
	if alias := r.GetAlias().GetAliasname(); alias != "" {
		from += " " + sqltree.QuoteIdentifier(alias)
	}
	if where != nil {
		from += " WHERE " + sqltree.ExpressionSQL(where)
	}
	return from
}
