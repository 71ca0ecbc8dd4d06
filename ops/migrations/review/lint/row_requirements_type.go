package lint

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const numericType = schema.SystemSchema + ".numeric"

var textTypes = []string{
	schema.SystemSchema + ".text", schema.SystemSchema + ".varchar", schema.SystemSchema + ".bpchar",
}

// exactNumberTypes is sorted, so that each type holds all values of those before it.
var exactNumberTypes = []string{
	schema.SystemSchema + ".int2", schema.SystemSchema + ".int4", schema.SystemSchema + ".int8", numericType,
}

var integerRanges = map[string]string{
	schema.SystemSchema + ".int2": "-32768 AND 32767",
	schema.SystemSchema + ".int4": "-2147483648 AND 2147483647",
	schema.SystemSchema + ".int8": "-9223372036854775808 AND 9223372036854775807",
}

// Conditions for texts that are no value of a type. $1 stands for the column.
const (
	notAnInteger = `$1 !~ '^\s*[-+]?[0-9]+\s*$'`
	notAUUID     = `$1 !~* '^[{]?[0-9a-f]{4}(-?[0-9a-f]{4}){7}[}]?$'`
	notABoolean  = `$1 !~* '^\s*(t(r(ue?)?)?|f(a(l(se?)?)?)?|y(es?)?|no?|on|off?|[01])\s*$'`
	emptyText    = `btrim($1) = ''`
)

// invalidTextConditions are for servers without `pg_input_is_valid`. They find only some of the invalid texts.
var invalidTextConditions = map[string]string{
	schema.SystemSchema + ".int2":        notAnInteger,
	schema.SystemSchema + ".int4":        notAnInteger,
	schema.SystemSchema + ".int8":        notAnInteger,
	schema.SystemSchema + ".uuid":        notAUUID,
	schema.SystemSchema + ".bool":        notABoolean,
	schema.SystemSchema + ".json":        emptyText,
	schema.SystemSchema + ".jsonb":       emptyText,
	schema.SystemSchema + ".numeric":     emptyText,
	schema.SystemSchema + ".date":        emptyText,
	schema.SystemSchema + ".timestamp":   emptyText,
	schema.SystemSchema + ".timestamptz": emptyText,
}

// typeChange is one ALTER COLUMN TYPE.
type typeChange struct {
	table    string
	column   schema.Column
	newType  *pg.TypeName
	using    *pg.Node // may be nil
	from, to schema.StoredType
}

// typeCondition finds the values that a new type refuses.
type typeCondition struct {
	requirement rowcheck.Requirement // without its table and query
	sql         string               // empty if no condition can tell
	isPartial   bool                 // the type refuses further values
}

func (j *judgedStatement) checkTypeChanges() {
	for _, command := range listCommands(j.Node, pg.AlterTableType_AT_AlterColumnType) {
		table := j.alteredTable()
		column, isKnown := j.schema.Tables[table].Column(command.GetName())
		definition := command.GetDef().GetColumnDef()
		change := typeChange{
			table:   table,
			column:  column,
			newType: definition.GetTypeName(),
			using:   definition.GetRawDefault(),
		}
		change.from, change.to = j.schema.StoredTypes(column, change.newType)

		if !isKnown || !j.checkTypeChange(change) {
			j.markUncheckedIfFilled(table)
		}
	}
}

// checkTypeChange counts the values that the new type refuses. Where no count can tell, PostgreSQL converts them.
func (j *judgedStatement) checkTypeChange(change typeChange) (isChecked bool) {
	hasDomainRules := j.schema.Domains[j.schema.TypeKey(change.newType)].HasConstraints
	isNewEnum := j.schema.EnumLabelsSQL(change.newType) != ""
	if !isNewEnum && !change.computesValues() && j.acceptsAllValues(change.from, change.to) {
		return !hasDomainRules && !mayCompareDifferently(j.schema, change)
	}

	condition := j.buildTypeCondition(change)
	if condition.sql == "" {
		return j.checkConvertedColumn(change)
	}

	requirement := condition.requirement
	requirement.Table = change.table
	requirement.Columns = []string{change.column.Name}
	requirement.OffendingRowsSQL = "SELECT * FROM " + formatTableKey(change.table) + " WHERE " + condition.sql
	rows, isCounted := j.checkRequirement(requirement)

	switch {
	case rows > 0:
		return true
	case condition.isPartial:
		return j.checkConvertedColumn(change)
	}
	return isCounted && !hasDomainRules && areColumnsAsBeforePlan(j.schema, change.table, requirement.Columns)
}

// computesValues reports whether USING does more than a cast.
func (t typeChange) computesValues() bool {
	using := t.using
	innerCast := using.GetTypeCast().GetArg().GetTypeCast()
	if sqltree.UnqualifiedTypeName(innerCast.GetTypeName()) == "text" {
		using = innerCast.GetArg() // Prisma casts values to text first
	}
	return schema.UsingChangesValues(using, t.column.Name, t.newType)
}

// mayCompareDifferently reports whether a constraint may refuse the same values under their new type. For example, two
// texts can be the same `citext`.
func mayCompareDifferently(state *schema.State, change typeChange) bool {
	keepsOrder, keepsBytes := state.BinaryCoercible[change.from.Key][change.to.Key]
	hasOtherOperators := keepsBytes && !keepsOrder && !isSystemType(change.to.Key)
	return hasOtherOperators && hasConstraintOn(state.Tables[change.table], change.column.Name)
}

func (j *judgedStatement) buildTypeCondition(change typeChange) typeCondition {
	if change.column.AddedByPlan || change.computesValues() || change.from.IsArray || change.to.IsArray {
		return typeCondition{}
	}

	name := sqltree.QuoteIdentifier(change.column.Name)
	labels := j.schema.EnumLabelsSQL(change.newType)
	switch {
	case labels != "":
		return typeCondition{
			sql: fmt.Sprintf("%s IS NOT NULL AND format('%%s', %[1]s) NOT IN (%s)", name, labels),
			requirement: rowcheck.Requirement{
				Code:               pgerrcode.InvalidTextRepresentation,
				Problem:            name + " has a value that " + sqltree.TypeSQL(change.newType) + " lacks",
				RunsSystemCodeOnly: true,
			},
		}
	case hasMaxLength(change.to): // a cast cuts longer texts without an error, which no rehearsal shows
		return buildLengthCondition(name, change.to)
	case j.wasTriedOnLiveRows():
		return typeCondition{}
	case slices.Contains(exactNumberTypes, change.from.Key):
		return buildRangeCondition(name, change)
	case slices.Contains(textTypes, change.from.Key):
		return j.buildInvalidTextCondition(name, change)
	}
	return typeCondition{}
}

func hasMaxLength(t schema.StoredType) bool {
	return slices.Contains(textTypes, t.Key) && len(t.Modifiers) > 0
}

func buildLengthCondition(name string, t schema.StoredType) typeCondition {
	return typeCondition{
		sql: fmt.Sprintf("length(rtrim(%s::text)) > %s", name, t.Modifiers[0]),
		requirement: rowcheck.Requirement{
			Code:    pgerrcode.StringDataRightTruncationDataException,
			Problem: name + " is longer than " + t.Modifiers[0] + " characters",
		},
	}
}

func buildRangeCondition(name string, change typeChange) typeCondition {
	condition := typeCondition{requirement: rowcheck.Requirement{
		Code:    pgerrcode.NumericValueOutOfRange,
		Problem: name + " is too large for " + sqltree.DisplayType(change.newType),
	}}

	integerRange, isInteger := integerRanges[change.to.Key]
	switch {
	case isInteger && change.from.Key == numericType:
		condition.sql = "round(" + name + ") NOT BETWEEN " + integerRange
	case isInteger:
		condition.sql = name + " NOT BETWEEN " + integerRange
	case change.to.Key == numericType && len(change.to.Modifiers) > 0:
		precision, err := strconv.Atoi(change.to.Modifiers[0])
		scale := schema.NumericScale(change.to.Modifiers)
		digits := precision - scale
		if err != nil || digits < 0 || digits > maxNumericDigits {
			return typeCondition{}
		}
		condition.sql = fmt.Sprintf("abs(round(%s, %d)) >= 1%s", name, scale, strings.Repeat("0", digits))
	}
	return condition
}

// maxNumericDigits is the highest precision that PostgreSQL allows for a column.
const maxNumericDigits = 1000

func (j *judgedStatement) buildInvalidTextCondition(name string, change typeChange) typeCondition {
	condition := typeCondition{requirement: rowcheck.Requirement{
		Code:    pgerrcode.InvalidTextRepresentation,
		Problem: name + " is no " + sqltree.DisplayType(change.newType),
	}}

	if j.schema.Version < 16 || j.plan.hasChangedInputRules {
		condition.sql = strings.ReplaceAll(invalidTextConditions[change.to.Key], "$1", name)
		condition.isPartial = true
		return condition
	}

	typeName := sqltree.TypeSQL(change.newType)
	if domain, isDomain := j.schema.Domains[j.schema.TypeKey(change.newType)]; isDomain {
		typeName = domain.Type // its constraints may call the application's functions
	}
	condition.sql = fmt.Sprintf("NOT pg_input_is_valid(%s::text, %s)", name, ops.QuoteLiteral(typeName))
	return condition
}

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

	parsed := schema.ParseStatement(query)
	if mayRunHiddenCode(j.schema, parsed) || !areColumnsAsBeforePlan(j.schema, key, sqltree.ReferencedColumns(parsed)) {
		return false
	}
	return j.canCountRowsBeforePlan(rowcheck.Requirement{OffendingRowsSQL: query, Table: key, IsOptional: true})
}

// mayRunHiddenCode reports whether SQL may run the application's functions without naming them, or reach another
// server: through a view, a foreign table or the constraints of a domain.
func mayRunHiddenCode(state *schema.State, sql *pg.Node) bool {
	return containsNode(sql, func(n *pg.Node) bool {
		kind := state.Tables[state.KeyOfRelation(n.GetRangeVar())].Kind
		cast := n.GetTypeCast()
		checksDomain := cast != nil && state.Domains[state.TypeKey(cast.GetTypeName())].HasConstraints
		return kind == schema.View || kind == schema.ForeignTable || checksDomain
	})
}

// areColumnsAsBeforePlan is false if the plan has converted or replaced one of the columns. A query would then read
// its old values.
func areColumnsAsBeforePlan(state *schema.State, key string, names []string) bool {
	tableBefore, _ := state.TableBeforePlan(key)
	for _, name := range names {
		before, existed := tableBefore.Column(name)
		now, _ := state.Tables[key].Column(name)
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
