package lint

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// ConversionFailed is the value in Facts.CountedRows for a query of FactQueries.Conversions that a value made fail.
const ConversionFailed = -2

// checkConvertedColumn lets PostgreSQL convert the values of a column to its new type.
func (j *judgedStatement) checkConvertedColumn(change typeChange) (isChecked bool) {
	name := change.column.Name
	value := sqltree.QuoteIdentifier(name)
	if change.using != nil {
		value = sqltree.ExpressionSQL(change.using)
	}

	valueSQL := formatCast(value, sqltree.TypeSQL(change.newType))
	nulls, isKnown := j.checkConversion(buildRelation(change.table), nil, name, valueSQL)

	mayBeCut := hasMaxLength(change.to)
	mayLackValues := change.column.NotNull && nulls > 0
	mayBreakConstraint := change.computesValues() && hasConstraintOn(j.schema.Tables[change.table], name)
	return isKnown && !mayBeCut && !mayLackValues && !mayBreakConstraint
}

func hasConstraintOn(table schema.Table, column string) bool {
	isUnique := slices.ContainsFunc(table.Indexes, func(i schema.Index) bool {
		return i.Unique && slices.Contains(slices.Concat(i.Columns, i.ExpressionColumns), column)
	})
	hasColumn := func(c schema.Constraint) bool { return slices.Contains(c.Columns, column) }
	return isUnique || slices.ContainsFunc(table.Constraints, hasColumn)
}

// checkConversion computes the new values of a column in a query, which finds errors for which no condition can count
// rows. The relation has its schema, where may be nil, and valueSQL has the cast to the column's type.
// It adds a finding if PostgreSQL has refused a value. The finding omits the error, which has that value.
// If the facts lack the result, checkConversion queues the query. nulls is the number of new values that are NULL.
func (j *judgedStatement) checkConversion(
	relation *pg.RangeVar, where *pg.Node, column, valueSQL string,
) (nulls int64, isKnown bool) {
	key := j.schema.KeyOfRelation(relation)
	query := fmt.Sprintf("SELECT count(*) - count(%s) FROM %s", valueSQL, j.formatCurrentRows(relation, where))
	if !j.canConvertBeforePlan(query, key) {
		return 0, false
	}

	nulls, hasRun := j.schema.CountedRows[query]
	if !hasRun {
		j.plan.conversionQueries = append(j.plan.conversionQueries, query)
	}
	if nulls != ConversionFailed {
		return nulls, hasRun && nulls != CountTimedOut
	}

	// PostgreSQL may reorder the conditions of several earlier statements, and fail on a row that they remove.
	mayBeAvoided := j.IsConditional || j.HandledErrors != "" || len(j.plan.rowChanges[key].statements) > 1
	if mayBeAvoided {
		return 0, false
	}

	if j.markReportedIfNew("failed conversion", key) {
		const message = "At least 1 row of %s conflicts: the new value of %s cannot be computed."
		finding := Finding{Table: key}
		j.addRelevantFinding(finding.withMessage(message, schema.DisplayName(key), truncateName(column)))
	}
	return 0, true
}

func (j *judgedStatement) canConvertBeforePlan(query, key string) bool {
	isOverLimit := len(j.plan.conversionQueries) >= maxCountQueries
	if isOverLimit || j.wasTriedOnLiveRows() || j.plan.hasChangedInputRules {
		return false
	}

	parsed := parseStatement(query)
	if j.mayRunHiddenCode(parsed) || !j.areColumnsAsBeforePlan(key, sqltree.ReferencedColumns(parsed)) {
		return false
	}
	return j.canCountRowsBeforePlan(rowcheck.Requirement{OffendingRowsSQL: query, Table: key, IsOptional: true})
}

// mayRunHiddenCode reports whether SQL may run the application's functions without naming them, or reach another
// server: through a view, a foreign table or the constraints of a domain.
func (j *judgedStatement) mayRunHiddenCode(sql *pg.Node) bool {
	return containsNode(sql, func(n *pg.Node) bool {
		kind := j.schema.Tables[j.schema.KeyOfRelation(n.GetRangeVar())].Kind
		cast := n.GetTypeCast()
		checksDomain := cast != nil && j.schema.Domains[j.schema.TypeKey(cast.GetTypeName())].HasConstraints
		return kind == schema.View || kind == schema.ForeignTable || checksDomain
	})
}

// areColumnsAsBeforePlan is false if the plan has converted or replaced one of the columns. A query would then read
// its old values.
func (j *judgedStatement) areColumnsAsBeforePlan(key string, names []string) bool {
	tableBefore, _ := j.schema.TableBeforePlan(key)
	for _, name := range names {
		before, existed := tableBefore.Column(name)
		now, _ := j.schema.Tables[key].Column(name)
		if existed && (now.AddedByPlan || now.Type != before.Type) {
			return false
		}
	}
	return true
}

// inputSettings decide which texts PostgreSQL accepts as values.
var inputSettings = []string{"datestyle", "intervalstyle", "lc_monetary", "timezone_abbreviations", "xmloption"}

func (p *planCheck) recordInputRules(n *pg.Node) {
	setting := strings.ToLower(n.GetVariableSetStmt().GetName())
	if n.GetAlterEnumStmt() != nil || slices.Contains(inputSettings, setting) {
		p.hasChangedInputRules = true
	}
	if n.GetCreateCastStmt().GetFunc() != nil {
		p.hasNewCasts = true
	}
}

func formatCast(value, typeName string) string {
	return "CAST(" + value + " AS " + typeName + ")"
}
