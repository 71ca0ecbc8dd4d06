package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// partitionRequirements finds rows in the wrong partition: rows outside the bounds of a table that becomes a partition, and
// rows of the default partition that belong to the new one.
func (j *judgedStatement) partitionRequirements() (requirements []rowcheck.Requirement) {
	require := func(table, condition, problem string) {
		if _, exists := j.schema.Tables[table]; exists {
			requirements = append(requirements, rowcheck.Requirement{
				Code:             pgerrcode.CheckViolation,
				OffendingRowsSQL: "SELECT * FROM " + formatTableKey(table) + " WHERE " + condition,
				Problem:          problem,
				Table:            table,
			})
		}
	}
	add := func(parent string, bounds *pg.PartitionBoundSpec, attached string) {
		isWithinBounds := safersql.PartitionBounds(j.schema.Facts, parent, bounds)
		if isWithinBounds == "" {
			return
		}
		require(attached, "NOT ("+isWithinBounds+")", "they are outside its bounds")
		require(j.schema.DefaultPartition(parent), isWithinBounds, "they belong to the new partition")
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
	// maxCountQueries limits each kind of optional query for a plan.
	maxCountQueries = 50
	// CountTimedOut is the value in Facts.CountedRows for a query that took too long.
	CountTimedOut = -1
)

// ListRowRequirements returns the requirements of a step, also those whose queries dbbot would not run in a real database.
func ListRowRequirements(step ParsedStep, f schema.Facts) []rowcheck.Requirement {
	check := newPlanCheck([]ParsedStep{step}, f)
	check.checkFile(step)
	return check.rowRequirements
}

// checkOffendingRows finds existing rows because of which PostgreSQL refuses the statement, unless a previous statement may
// have corrected them.
func checkOffendingRows(s *judgedStatement) {
	table := s.schema.KeyOfRelation(cmp.Or(s.Node.GetIndexStmt().GetRelation(), s.Node.GetAlterTableStmt().GetRelation()))
	primaryKey := func(r *pg.RangeVar) []string { return s.schema.Tables[s.schema.KeyOfRelation(r)].PrimaryKey() }
	var requirements []rowcheck.Requirement
	if table != "" {
		requirements = rowcheck.ListRequirements(s.schema.AddSchemasToNames(s.convertValidateToAdd()), primaryKey)
	}

	requirements = slices.Concat(requirements, s.partitionRequirements())
	for _, r := range requirements {
		referencedTable := s.schema.KeyOfRelation(r.ReferencedTable)
		switch {
		case s.schema.IsCreated(referencedTable) && s.schema.HaveRowsChanged(referencedTable): // nobody knows yet which rows it will have
			continue
		case s.schema.IsCreated(referencedTable) && s.schema.IsNewRelation(referencedTable):
			r.OffendingRowsSQL = r.ReferringRowsSQL
		}
		r.Table = cmp.Or(r.Table, table)
		s.checkRequirement(r)
	}

	s.checkTypeChanges()
	if !s.wasTriedOnLiveRows() {
		s.checkDomainValues()
		s.checkWrittenRows()
	}
}

// checkRequirement applies a requirement to the rows that its table has after the previous statements.
func (j *judgedStatement) checkRequirement(r rowcheck.Requirement) (rows int64, isCounted bool) {
	r.OffendingRowsSQL = j.readFromRowsAfterPlan(r.OffendingRowsSQL, r.Table)
	j.plan.rowRequirements = append(j.plan.rowRequirements, r)
	return j.reportOffendingRowsOrQueueCount(r)
}

// markUncheckedIfFilled records that the rows of these tables may make the statement fail, if they have any.
func (j *judgedStatement) markUncheckedIfFilled(keys ...string) {
	hasRows := func(key string) bool { return j.schema.TableWithPartitions(key).RowCount() > 0 }
	if !j.wasTriedOnLiveRows() && slices.ContainsFunc(keys, hasRows) {
		j.work.HasUncheckedRows = true
	}
}

func buildCountQuery(r rowcheck.Requirement) string {
	hasCounts := strings.Contains(r.OffendingRowsSQL, ", count(*) FROM ")
	total := "count(*)"
	if hasCounts {
		total = "coalesce(sum(count), 0)::bigint"
	}
	return fmt.Sprintf("SELECT %s FROM (%s LIMIT %d) r", total, r.OffendingRowsSQL, maxCountedRows)
}

// countRows returns the number of offending rows from the facts. If they lack it, countRows queues the query.
func (j *judgedStatement) countRows(r rowcheck.Requirement) (rows int64, isCounted bool) {
	countQuery := buildCountQuery(r)
	rows, isCounted = j.schema.CountedRows[countQuery]
	isOverLimit := r.IsOptional && len(j.plan.countQueries) >= maxCountQueries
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
	rows, _ := j.countRows(rowcheck.Requirement{OffendingRowsSQL: firstRow, Table: key, IsOptional: true})
	return rows > 0
}

// reportOffendingRowsOrQueueCount adds a finding if the facts have a count of offending rows. Otherwise it adds the query for this count, if
// dbbot may run it.
func (j *judgedStatement) reportOffendingRowsOrQueueCount(r rowcheck.Requirement) (rows int64, isCounted bool) {
	rows, isCounted = j.countRows(r)
	j.reportCountedRows(r, rows)

	existing, existed := j.schema.TableBeforePlan(r.Table)
	hasUnknownRows := !isCounted && !j.areOldRowsKnown(r.Table) || rows == 0 && j.plan.rowChanges[r.Table].hasInserts
	isUncounted := hasUnknownRows && j.schema.CountedRows != nil && !r.IsOptional
	if isUncounted && existed && existing.RowCount() > 0 {
		f := j.newRowsFinding(r)
		f.Level = Warning
		if level, _ := levelBySize(existing); level == Note && j.file.Script.IsOneTransaction() {
			f.Level = Note // a failure comes at once, and leaves nothing behind
		}
		f.Why = "PostgreSQL refuses the statement if there are any."
		j.addRelevantFinding(f.withMessage("Earlier statements change %s, so dbbot could not count the conflicting rows: %s.",
			schema.DisplayName(f.Table), r.Problem))
	}
	return rows, isCounted && !hasUnknownRows
}

func (j *judgedStatement) newRowsFinding(r rowcheck.Requirement) Finding {
	if j.HasSecret() {
		return Finding{Table: r.Table}
	}
	return Finding{Table: r.Table, OffendingRowsSQL: r.OffendingRowsSQL + ";"}
}

func (j *judgedStatement) reportCountedRows(r rowcheck.Requirement, rows int64) {
	f := j.newRowsFinding(r)
	switch {
	case rows == CountTimedOut:
		f.Level = Warning
		f.Why = "PostgreSQL refuses the statement if there are any."
		j.addRelevantFinding(f.withMessage("It took too long to count the conflicting rows of %s: %s.", schema.DisplayName(f.Table), r.Problem))
	case rows > 0:
		count := ops.FormatCount(int(rows), "row")
		if rows >= maxCountedRows {
			count = "At least " + count
		}
		verb := ops.Plural(int(rows), "conflicts", "conflict")
		j.addRelevantFinding(f.withMessage("%s of %s %s: %s.", count, schema.DisplayName(f.Table), verb, r.Problem))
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
		sql = strings.TrimSuffix(strings.TrimSuffix(sql, ";"), " NOT VALID")
		if added := schema.ParseStatement(sql); added != nil {
			return added
		}
	}
	return j.Node
}

// harmlessFunctions change nothing, although their results differ or need all rows.
var harmlessFunctions = []string{
	"count", "max", "min", "row_number", "rank", "gen_random_uuid", "random", "clock_timestamp", "pg_sequence_last_value",
}

// isHarmlessCall reports whether a call is cheap and changes nothing. It is true for nil.
func isHarmlessCall(call *pg.FuncCall) bool {
	name := sqltree.UnqualifiedName(call.GetFuncname())
	return name == "" || slices.Contains(harmlessFunctions, name) || schema.IsStableFunction(name)
}

// canCountRowsBeforePlan reports whether dbbot may run the query before the plan: its tables are as they were before the plan, and the
// query runs only PostgreSQL's own code.
func (j *judgedStatement) canCountRowsBeforePlan(r rowcheck.Requirement) bool {
	query := schema.ParseStatement(r.OffendingRowsSQL)
	if query == nil || j.schema.RanUnknownCode() {
		return false
	}
	canRun := true
	var customColumns []schema.Column // their type may run other code
	withQueries := ops.Map(schema.ListParts[*pg.CommonTableExpr](query), (*pg.CommonTableExpr).GetCtename)
	for _, relation := range schema.ListSources(query) {
		if relation.GetSchemaname() == "" && slices.Contains(withQueries, relation.GetRelname()) {
			continue
		}
		key := schema.RelationKey(relation.GetSchemaname(), relation.GetRelname())
		t, existed := j.schema.TableBeforePlan(key)
		newRowsMayHelp := j.plan.rowChanges[key].hasInserts && (r.IsOptional || key == j.schema.KeyOfRelation(r.ReferencedTable))
		isReadAsChanged := key == r.Table && j.areOldRowsKnown(key) && !newRowsMayHelp
		canRun = canRun && existed && (isReadAsChanged || !j.schema.HaveRowsChanged(key))
		for _, c := range t.Columns {
			if !r.RunsSystemCodeOnly && !isSystemType(c.TypeKey) {
				customColumns = append(customColumns, c)
			}
		}
	}
	customValues := j.findCustomValues(query, customColumns)
	isCustom := func(n *pg.Node) bool { return customValues[n] }
	return canRun && !containsNode(query, func(n *pg.Node) bool {
		name := sqltree.StringValues(slices.Concat(n.GetFuncCall().GetFuncname(), n.GetAExpr().GetName()))
		runsCode := len(name) > 0 || n.GetTypeCast() != nil // a function, an operator or a cast
		isOfOtherSchema := len(name) > 1 && name[0] != schema.SystemSchema
		return !isHarmlessCall(n.GetFuncCall()) || isOfOtherSchema || (runsCode && containsNode(n, isCustom))
	})
}

// Values of AlterDomainStmt.subtype.
const (
	domainSetNotNull    = "O"
	domainAddConstraint = "C"
)

// columnPlaceholder stands for the column in a condition about the values of a domain.
const columnPlaceholder = "dbbot_column"

// refusedDomainColumnsSQL finds the columns of a domain in which a value meets a condition. The facts have only the
// tables that the statements name, so PostgreSQL looks for the columns.
const refusedDomainColumnsSQL = `SELECT FROM pg_catalog.pg_attribute a
	JOIN pg_catalog.pg_class c ON c.oid = a.attrelid
	WHERE a.atttypid = pg_catalog.to_regtype(%s)
		AND NOT a.attisdropped
		AND c.relkind IN ('r', 'm')
		AND pg_catalog.xpath_exists('/table/row', pg_catalog.query_to_xml(
			pg_catalog.format(
				'SELECT 1 AS found FROM %%s WHERE %%s LIMIT 1',
				c.oid::pg_catalog.regclass,
				pg_catalog.replace(%s, '` + columnPlaceholder + `', pg_catalog.quote_ident(a.attname))
			),
			false, false, ''
		))`

// checkDomainValues finds columns with values that a new constraint of their domain refuses.
func (j *judgedStatement) checkDomainValues() {
	change := j.Node.GetAlterDomainStmt()
	condition := buildDomainCondition(change)
	if condition == "" {
		return
	}

	key := j.schema.KeyOfNamedObject("type", sqltree.StringValues(change.GetTypeName()), "")
	_, domain, _ := schema.SplitObjectKey(key)
	name := schema.DisplayName(domain)
	hasConflict, isKnown := j.findRefusedDomainValue(domain, condition)

	switch {
	case hasConflict:
		const message = "A column of the domain %s has values that the new constraint refuses."
		j.addRelevantFinding(Finding{}.withMessage(message, name))
	case !isKnown && j.schema.CountedRows != nil && !j.schema.IsCreated(key):
		const message = "dbbot could not look for values of the domain %s that the new constraint refuses."
		finding := Finding{Level: Warning, Why: "PostgreSQL refuses the statement if there are any."}
		j.addRelevantFinding(finding.withMessage(message, name))
	}
}

func (j *judgedStatement) findRefusedDomainValue(domain, condition string) (hasConflict, isKnown bool) {
	isStable := schema.FirstVolatileFunction(j.Node) == ""
	query := rowcheck.Requirement{OffendingRowsSQL: "SELECT WHERE " + condition}
	runsSystemCode := j.canCountRowsBeforePlan(query) && !mayRunHiddenCode(j.schema, j.Node)
	if !isStable || !runsSystemCode || !j.schema.ResolvesNamesAsBeforePlan(j.Node) {
		return false, false
	}

	typeName := ops.QuoteLiteral(formatTableKey(domain))
	columnsSQL := fmt.Sprintf(refusedDomainColumnsSQL, typeName, ops.QuoteLiteral(condition))
	hasConflict, isKnown = j.readOrQueueExistence(columnsSQL)

	mayBeCorrected := len(j.plan.rowChanges) > 0
	if hasConflict && mayBeCorrected {
		return false, false
	}
	return hasConflict, isKnown
}

// buildDomainCondition returns the condition that refused values meet, or "" if the statement checks no values.
func buildDomainCondition(change *pg.AlterDomainStmt) string {
	added := change.GetDef().GetConstraint()
	addsCheck := change.GetSubtype() == domainAddConstraint && added.GetContype() == pg.ConstrType_CONSTR_CHECK

	switch {
	case change.GetSubtype() == domainSetNotNull:
		return columnPlaceholder + " IS NULL"
	case addsCheck && !added.GetSkipValidation():
		return "NOT (" + sqltree.ExpressionSQL(replaceDomainValue(added.GetRawExpr())) + ")"
	}
	return ""
}

// replaceDomainValue replaces VALUE in the CHECK of a domain.
func replaceDomainValue(check *pg.Node) *pg.Node {
	check = proto.CloneOf(check)
	sqltree.Walk(check, func(n *pg.Node) {
		if column := n.GetColumnRef(); sqltree.UnqualifiedName(column.GetFields()) == "value" {
			column.Fields = []*pg.Node{pg.MakeStrNode(columnPlaceholder)}
		}
	})
	return check
}
