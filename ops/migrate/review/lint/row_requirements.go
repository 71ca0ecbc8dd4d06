package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrate/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// RowRequirement is a condition that the existing rows must meet. Otherwise PostgreSQL refuses the statement.
type RowRequirement struct {
	Code               string       // SQLSTATE of PostgreSQL's error
	OffendingRowsSQL   string       // the query that finds the rows that do not meet the condition
	ValueCountsSQL     string       // counts the values of a foreign key, in case the referenced table is in another state
	Table              string       // key of the table with these rows; empty for the table of the statement
	Columns            []string     // of this table, whose values can be corrected; may be empty
	CascadesDeletes    bool         // the foreign key says that rows without the other row should not exist
	problem            string       // of the offending rows, in words
	referencedTable    *pg.RangeVar // by a foreign key
	referringRowsSQL   string       // finds all rows that refer to another one, in case the referenced table is new and so has none
	isOptional         bool         // an uncounted requirement is not worth a warning
	runsSystemCodeOnly bool         // OffendingRowsSQL runs only PostgreSQL's own code, whatever the types of the columns are
}

// RowRequirements returns the requirements of a CREATE UNIQUE INDEX or ALTER TABLE. primaryKey returns the columns of a table's
// primary key. It is needed for foreign keys that do not name the referenced columns.
func RowRequirements(n *pg.Node, primaryKey func(*pg.RangeVar) []string) (requirements []RowRequirement) {
	if i := n.GetIndexStmt(); i.GetUnique() {
		keys := ops.Map(i.GetIndexParams(), func(p *pg.Node) string {
			if e := p.GetIndexElem().GetExpr(); e != nil {
				return "(" + sqltree.ExpressionSQL(e) + ")"
			}
			return sqltree.QuoteIdentifier(p.GetIndexElem().GetName())
		})
		return []RowRequirement{uniqueRequirement(i.GetRelation(), keys, i.GetNullsNotDistinct(), i.GetWhereClause())}
	}
	relation := n.GetAlterTableStmt().GetRelation()
	for _, c := range sqltree.AlterCommands(n) {
		if c.GetSubtype() == pg.AlterTableType_AT_SetNotNull {
			requirements = append(requirements, notNullRequirement(relation, sqltree.QuoteIdentifier(c.GetName())))
		}
		constraints := []*pg.Constraint{c.GetDef().GetConstraint()}
		column := c.GetDef().GetColumnDef()
		for _, inline := range column.GetConstraints() {
			constraints = append(constraints, sqltree.AsTableConstraint(inline.GetConstraint(), column.GetColname()))
		}
		for _, con := range constraints {
			requirements = append(requirements, constraintRequirements(relation, con, primaryKey)...)
		}
	}
	return requirements
}

func constraintRequirements(relation *pg.RangeVar, con *pg.Constraint, primaryKey func(*pg.RangeVar) []string) []RowRequirement {
	if con.GetSkipValidation() || con.GetIndexname() != "" {
		return nil
	}
	keys := ops.Map(sqltree.StringValues(con.GetKeys()), sqltree.QuoteIdentifier)
	switch con.GetContype() {
	case pg.ConstrType_CONSTR_CHECK:
		return []RowRequirement{{
			Code:             pgerrcode.CheckViolation,
			OffendingRowsSQL: "SELECT * FROM " + sqltree.RangeVarSQL(relation) + " WHERE NOT (" + sqltree.ExpressionSQL(con.GetRawExpr()) + ")",
			Columns:          sqltree.ReferencedColumns(con.GetRawExpr()),
			problem:          "the CHECK is false for them",
		}}
	case pg.ConstrType_CONSTR_UNIQUE:
		return []RowRequirement{uniqueRequirement(relation, keys, con.GetNullsNotDistinct(), nil)}
	case pg.ConstrType_CONSTR_PRIMARY:
		requirements := []RowRequirement{uniqueRequirement(relation, keys, nullsNotDistinct, nil)}
		for _, column := range keys {
			requirements = append(requirements, notNullRequirement(relation, column))
		}
		return requirements
	case pg.ConstrType_CONSTR_EXCLUSION:
		return []RowRequirement{exclusionRequirement(relation, con)}
	case pg.ConstrType_CONSTR_FOREIGN:
		return []RowRequirement{foreignKeyRequirement(sqltree.RangeVarSQL(relation), con, primaryKey)}
	}
	return nil
}

// notNullRequirement expects the column as SQL.
func notNullRequirement(relation *pg.RangeVar, column string) RowRequirement {
	return RowRequirement{
		Code:             pgerrcode.NotNullViolation,
		OffendingRowsSQL: fmt.Sprintf("SELECT * FROM %s WHERE %s IS NULL", sqltree.RangeVarSQL(relation), column),
		Columns:          sqltree.ReferencedColumns(sqltree.ParseExpression(column)),
		problem:          column + " is NULL",
	}
}

// nullsNotDistinct is the value of uniqueRequirement's parameter areNullsEqual for a key in which NULL equals NULL.
const nullsNotDistinct = true

// uniqueRequirement finds values that occur more than once. NULL equals NULL only if areNullsEqual is true.
func uniqueRequirement(table *pg.RangeVar, columns []string, areNullsEqual bool, where *pg.Node) RowRequirement {
	var conditions []string
	if where != nil {
		conditions = append(conditions, "("+sqltree.ExpressionSQL(where)+")")
	}
	if !areNullsEqual {
		conditions = append(conditions, ops.Map(columns, func(c string) string { return c + " IS NOT NULL" })...)
	}
	keys, from := strings.Join(columns, ", "), sqltree.RangeVarSQL(table)
	if len(conditions) > 0 {
		from += " WHERE " + strings.Join(conditions, " AND ")
	}
	return RowRequirement{
		Code:             pgerrcode.UniqueViolation,
		OffendingRowsSQL: fmt.Sprintf("SELECT %s, count(*) FROM %s GROUP BY %s HAVING count(*) > 1", keys, from, keys),
		Columns:          sqltree.ReferencedColumns(sqltree.ParseExpression(columns[len(columns)-1])),
		problem:          keys + " exists more than once",
	}
}

// exclusionRequirement finds rows for which all operators of an exclusion constraint are true with another row.
func exclusionRequirement(table *pg.RangeVar, con *pg.Constraint) RowRequirement {
	values, conditions := []string{"ctid AS row_id"}, []string{"a.row_id <> b.row_id"}
	for i, exclusion := range con.GetExclusions() {
		parts := exclusion.GetList().GetItems()
		element := parts[0].GetIndexElem()
		value := sqltree.QuoteIdentifier(element.GetName())
		if element.GetExpr() != nil {
			value = "(" + sqltree.ExpressionSQL(element.GetExpr()) + ")"
		}
		operator := sqltree.UnqualifiedName(parts[1].GetList().GetItems())
		values = append(values, fmt.Sprintf("%s AS value%d", value, i))
		conditions = append(conditions, fmt.Sprintf("a.value%d %s b.value%[1]d", i, operator))
	}
	where := "true"
	if con.GetWhereClause() != nil {
		where = sqltree.ExpressionSQL(con.GetWhereClause())
	}
	rows := "(SELECT " + strings.Join(values, ", ") + " FROM " + sqltree.RangeVarSQL(table) + " WHERE " + where + ")"
	return RowRequirement{
		Code:             pgerrcode.ExclusionViolation,
		OffendingRowsSQL: "SELECT * FROM " + rows + " a WHERE EXISTS (SELECT FROM " + rows + " b WHERE " + strings.Join(conditions, " AND ") + ")",
		problem:          "they exclude each other",
	}
}

// cascadeAction is FKCONSTR_ACTION_CASCADE.
const cascadeAction = "c"

// foreignKeyRequirement finds the rows whose key does not exist in the referenced table. If the referenced columns are unknown,
// it counts the keys instead, so that people can compare them.
func foreignKeyRequirement(table string, con *pg.Constraint, primaryKey func(*pg.RangeVar) []string) RowRequirement {
	columns, referencedColumns := sqltree.StringValues(con.GetFkAttrs()), sqltree.StringValues(con.GetPkAttrs())
	if len(referencedColumns) == 0 {
		referencedColumns = primaryKey(con.GetPktable())
	}
	referencedTable, keys := sqltree.RangeVarSQL(con.GetPktable()), sqltree.QuoteIdentifiers(columns)
	requirement := RowRequirement{
		Code:            pgerrcode.ForeignKeyViolation,
		ValueCountsSQL:  fmt.Sprintf("SELECT %s, count(*) FROM %s GROUP BY %s ORDER BY count(*) DESC", keys, table, keys),
		Columns:         columns,
		CascadesDeletes: con.GetFkDelAction() == cascadeAction,
		problem:         referencedTable + " has no such row",
		referencedTable: con.GetPktable(),
	}
	isNotNull := ops.Map(columns, func(name string) string { return "o." + sqltree.QuoteIdentifier(name) + " IS NOT NULL" })
	from := table + " o WHERE " + strings.Join(isNotNull, " AND ")
	requirement.referringRowsSQL = fmt.Sprintf("SELECT %s, count(*) FROM %s GROUP BY %s", keys, from, keys)
	if len(referencedColumns) != len(columns) {
		requirement.OffendingRowsSQL = requirement.ValueCountsSQL
		return requirement
	}
	var isEqual []string
	for i := range columns {
		isEqual = append(isEqual, "r."+sqltree.QuoteIdentifier(referencedColumns[i])+" = o."+sqltree.QuoteIdentifier(columns[i]))
	}
	requirement.OffendingRowsSQL = fmt.Sprintf("SELECT %s, count(*) FROM %s AND NOT EXISTS (SELECT FROM %s r WHERE %s) GROUP BY %s",
		keys, from, referencedTable, strings.Join(isEqual, " AND "), keys)
	return requirement
}

// partitionRequirements finds rows in the wrong partition: rows outside the bounds of a table that becomes a partition, and
// rows of the default partition that belong to the new one.
func (j *judgedStatement) partitionRequirements() (requirements []RowRequirement) {
	add := func(parent string, bounds *pg.PartitionBoundSpec, attached string) {
		isWithinBounds := safersql.PartitionBounds(j.schema.Facts, parent, bounds)
		if isWithinBounds == "" {
			return
		}
		if _, exists := j.schema.Tables[attached]; exists {
			requirements = append(requirements, RowRequirement{
				Code:             pgerrcode.CheckViolation,
				OffendingRowsSQL: "SELECT * FROM " + sqltree.TableSQL(schema.SplitKey(attached)) + " WHERE NOT (" + isWithinBounds + ")",
				problem:          "they are outside its bounds",
				Table:            attached,
			})
		}
		if defaultPartition := j.schema.DefaultPartition(parent); defaultPartition != "" {
			requirements = append(requirements, RowRequirement{
				Code:             pgerrcode.CheckViolation,
				OffendingRowsSQL: "SELECT * FROM " + sqltree.TableSQL(schema.SplitKey(defaultPartition)) + " WHERE " + isWithinBounds,
				problem:          "they belong to the new partition",
				Table:            defaultPartition,
			})
		}
	}
	if c := j.Node.GetCreateStmt(); c.GetPartbound() != nil {
		add(j.schema.KeyOfRelation(c.GetInhRelations()[0].GetRangeVar()), c.GetPartbound(), "")
	}
	for _, c := range sqltree.AlterCommands(j.Node) {
		if p := c.GetDef().GetPartitionCmd(); p.GetBound() != nil {
			add(j.alteredTable(), p.GetBound(), j.schema.KeyOfRelation(p.GetName()))
		}
	}
	return requirements
}

const (
	// maxCountedRows is the number at which a count ends, since a higher number would not change the finding.
	maxCountedRows = 1000
	// CountTimedOut is the value in Facts.CountedRows for a query that took too long.
	CountTimedOut = -1
)

// ListRowRequirements returns the requirements of a step, also those whose queries dbbot would not run in a real database.
func ListRowRequirements(step ParsedStep, f schema.Facts) []RowRequirement {
	check := newPlanCheck([]ParsedStep{step}, f)
	check.checkFile(step)
	return check.rowRequirements
}

// checkOffendingRows finds existing rows because of which PostgreSQL refuses the statement, unless a previous statement may
// have corrected them.
func checkOffendingRows(s *judgedStatement) {
	s.checkDomainValues()
	table := s.schema.KeyOfRelation(cmp.Or(s.Node.GetIndexStmt().GetRelation(), s.Node.GetAlterTableStmt().GetRelation()))
	primaryKey := func(r *pg.RangeVar) []string { return s.schema.Tables[s.schema.KeyOfRelation(r)].PrimaryKey() }
	var requirements []RowRequirement
	if table != "" {
		requirements = RowRequirements(s.schema.AddSchemasToNames(s.convertValidateToAdd()), primaryKey)
	}

	rowChangeRequirements := s.requirementsForRowChange()
	for i := range rowChangeRequirements {
		rowChangeRequirements[i].isOptional = true
	}
	requirements = slices.Concat(requirements, s.typeChangeRequirements(), s.partitionRequirements(), rowChangeRequirements)
	for _, r := range requirements {
		referencedTable := s.schema.KeyOfRelation(r.referencedTable)
		switch {
		case s.schema.IsCreated(referencedTable) && s.schema.HaveRowsChanged(referencedTable): // nobody knows yet which rows it will have
			continue
		case s.schema.IsCreated(referencedTable) && s.schema.IsNewRelation(referencedTable):
			r.OffendingRowsSQL = r.referringRowsSQL
		}
		r.Table = cmp.Or(r.Table, table)
		r.OffendingRowsSQL = s.readFromRowsAfterPlan(r.OffendingRowsSQL, r.Table)
		s.plan.rowRequirements = append(s.plan.rowRequirements, r)
		s.reportOffendingRowsOrQueueCount(r)
	}
}

// countRows returns the number of offending rows from the facts. If they lack it, countRows adds the query to those that dbbot runs.
func (j *judgedStatement) countRows(r RowRequirement) (rows int64, isCounted bool) {
	hasCounts := strings.Contains(r.OffendingRowsSQL, "count(*)")
	total := "count(*)"
	if hasCounts {
		total = "coalesce(sum(count), 0)::bigint"
	}
	countQuery := fmt.Sprintf("SELECT %s FROM (%s LIMIT %d) r", total, r.OffendingRowsSQL, maxCountedRows)
	rows, isCounted = j.schema.CountedRows[countQuery]
	isOverLimit := r.isOptional && len(j.plan.countQueries) >= maxCountQueries
	if !isCounted && !isOverLimit && j.canCountRowsBeforePlan(r) {
		j.plan.countQueries = append(j.plan.countQueries, countQuery)
	}
	return rows, isCounted
}

// hasUnchangedRows reports whether PostgreSQL has found a row in a table whose rows no earlier statement changes.
func (j *judgedStatement) hasUnchangedRows(key string) bool {
	if changes := j.plan.rowChanges[key]; len(changes.statements) > 0 || changes.isUnknown || !j.areOldRowsKnown(key) {
		return false
	}

	firstRow := "SELECT FROM (SELECT FROM " + sqltree.TableSQL(schema.SplitKey(key)) + " LIMIT 1) t"
	rows, _ := j.countRows(RowRequirement{OffendingRowsSQL: firstRow, Table: key, isOptional: true})
	return rows > 0
}

// reportOffendingRowsOrQueueCount adds a finding if the facts have a count of offending rows. Otherwise it adds the query for this count, if
// dbbot may run it.
func (j *judgedStatement) reportOffendingRowsOrQueueCount(r RowRequirement) {
	rows, isCounted := j.countRows(r)
	f := Finding{Table: r.Table, OffendingRowsSQL: r.OffendingRowsSQL + ";"}
	if j.HasSecret() {
		f.OffendingRowsSQL = ""
	}
	existing, existed := j.schema.TableBeforePlan(r.Table)
	hasUnknownRows := !isCounted && !j.areOldRowsKnown(r.Table) || rows == 0 && j.plan.rowChanges[r.Table].hasInserts
	isUncounted := hasUnknownRows && j.schema.CountedRows != nil && !r.isOptional
	switch {
	case isUncounted && existed && existing.RowCount() > 0:
		f.Level = Warning
		if level, _ := levelBySize(existing); level == Note && j.file.Script.IsOneTransaction() {
			f.Level = Note // a failure comes at once, and leaves nothing behind
		}
		f.Why = "PostgreSQL refuses the statement if there are any."
		j.addRelevantFinding(f.withMessage("Earlier statements change %s, so dbbot could not count the conflicting rows: %s.",
			schema.DisplayName(f.Table), r.problem))
	case rows == CountTimedOut:
		f.Level = Warning
		f.Why = "PostgreSQL refuses the statement if there are any."
		j.addRelevantFinding(f.withMessage("It took too long to count the conflicting rows of %s: %s.", schema.DisplayName(f.Table), r.problem))
	case rows > 0:
		count := ops.FormatCount(int(rows), "row")
		if rows >= maxCountedRows {
			count = "At least " + count
		}
		verb := ops.Plural(int(rows), "conflicts", "conflict")
		j.addRelevantFinding(f.withMessage("%s of %s %s: %s.", count, schema.DisplayName(f.Table), verb, r.problem))
	}
}

// convertValidateToAdd returns the statement. If it validates a constraint, the result adds the same constraint instead, since both
// check the same rows.
func (j *judgedStatement) convertValidateToAdd() *pg.Node {
	for _, c := range sqltree.AlterCommands(j.Node) {
		table := j.alteredTable()
		con, found := j.schema.Tables[table].Constraint(c.GetName())
		if c.GetSubtype() != pg.AlterTableType_AT_ValidateConstraint || !found || con.Valid {
			continue
		}

		sql := safersql.AlterTable(table, "ADD %s", con.Definition)
		if con.Clause != nil {
			clause := &pg.Node{Node: &pg.Node_Constraint{Constraint: con.Clause}}
			sql = safersql.AlterCommand(table, &pg.AlterTableCmd{Subtype: pg.AlterTableType_AT_AddConstraint, Def: clause})
		}
		if tree, err := pg.Parse(strings.TrimSuffix(strings.TrimSuffix(sql, ";"), " NOT VALID")); err == nil {
			return tree.GetStmts()[0].GetStmt()
		}
	}
	return j.Node
}

// harmlessFunctions change nothing, although their results differ or need all rows.
var harmlessFunctions = []string{
	"count", "max", "min", "row_number", "rank", "gen_random_uuid", "random", "clock_timestamp", "pg_sequence_last_value",
}

// canCountRowsBeforePlan reports whether dbbot may run the query before the plan: its tables are as they were before the plan, and the
// query runs only PostgreSQL's own code.
func (j *judgedStatement) canCountRowsBeforePlan(r RowRequirement) bool {
	tree, err := pg.Parse(r.OffendingRowsSQL)
	if err != nil || j.schema.RanUnknownCode() {
		return false
	}
	canRun := true
	customColumns := []string{} // columns whose type may run other code
	query := tree.GetStmts()[0].GetStmt()
	var withQueries []string
	sqltree.Walk(query, func(n *pg.Node) { withQueries = append(withQueries, n.GetCommonTableExpr().GetCtename()) })
	sqltree.Walk(query, func(n *pg.Node) {
		relation := n.GetRangeVar()
		if relation == nil || relation.GetSchemaname() == "" && slices.Contains(withQueries, relation.GetRelname()) {
			return
		}
		key := schema.RelationKey(relation.GetSchemaname(), relation.GetRelname())
		t, existed := j.schema.TableBeforePlan(key)
		newRowsMayHelp := j.plan.rowChanges[key].hasInserts && (r.isOptional || key == j.schema.KeyOfRelation(r.referencedTable))
		isReadAsChanged := key == r.Table && j.areOldRowsKnown(key) && !newRowsMayHelp
		canRun = canRun && existed && (isReadAsChanged || !j.schema.HaveRowsChanged(key))
		for _, c := range t.Columns {
			if !r.runsSystemCodeOnly && !strings.HasPrefix(c.TypeKey, schema.SystemSchema+".") {
				customColumns = append(customColumns, c.Name)
			}
		}
	})
	isCustom := func(column string) bool { return slices.Contains(customColumns, column) }
	sqltree.Walk(query, func(n *pg.Node) {
		functionName := n.GetFuncCall().GetFuncname()
		function := sqltree.UnqualifiedName(functionName)
		canRun = canRun && (function == "" || slices.Contains(harmlessFunctions, function) || schema.IsStableFunction(function))
		name := sqltree.StringValues(slices.Concat(functionName, n.GetAExpr().GetName())) // of a function or an operator
		if len(name) > 0 || n.GetTypeCast() != nil {
			isSystemCode := len(name) < 2 || name[0] == schema.SystemSchema
			canRun = canRun && isSystemCode && !slices.ContainsFunc(sqltree.ReferencedColumns(n), isCustom)
		}
	})
	return canRun
}
