package lint

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrate/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrate/rowcheck"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// integerRanges are the ranges of the integer types.
var integerRanges = map[string]string{
	schema.SystemSchema + ".int2": "-32768 AND 32767",
	schema.SystemSchema + ".int4": "-2147483648 AND 2147483647",
	schema.SystemSchema + ".int8": "-9223372036854775808 AND 9223372036854775807",
}

// invalidTextConditions find texts that are no value of a type, on servers without pg_input_is_valid. $1 stands for the column.
var invalidTextConditions = map[string]string{
	schema.SystemSchema + ".int2": notAnInteger, schema.SystemSchema + ".int4": notAnInteger, schema.SystemSchema + ".int8": notAnInteger,
	schema.SystemSchema + ".uuid": `$1 !~* '^[{]?[0-9a-f]{4}(-?[0-9a-f]{4}){7}[}]?$'`,
	schema.SystemSchema + ".bool": `$1 !~* '^\s*(t(r(ue?)?)?|f(a(l(se?)?)?)?|y(es?)?|no?|on|off?|[01])\s*$'`,
	schema.SystemSchema + ".json": emptyText, schema.SystemSchema + ".jsonb": emptyText, schema.SystemSchema + ".numeric": emptyText,
	schema.SystemSchema + ".date": emptyText, schema.SystemSchema + ".timestamp": emptyText, schema.SystemSchema + ".timestamptz": emptyText,
}

const (
	notAnInteger = `$1 !~ '^\s*[-+]?[0-9]+\s*$'`
	emptyText    = `btrim($1) = ''` // other invalid values are hard to find with a condition
)

var textTypes = []string{schema.SystemSchema + ".text", schema.SystemSchema + ".varchar", schema.SystemSchema + ".bpchar"}

func (j *judgedStatement) typeChangeRequirements() (requirements []rowcheck.Requirement) {
	key := j.alteredTable()
	for _, c := range sqltree.AlterCommands(j.Node) {
		d := c.GetDef().GetColumnDef()
		column, known := j.schema.Tables[key].Column(c.GetName())
		using := d.GetRawDefault()
		if textCast := using.GetTypeCast().GetArg().GetTypeCast(); sqltree.UnqualifiedTypeName(textCast.GetTypeName()) == "text" {
			using = textCast.GetArg() // Prisma casts values to text first
		}
		changesOldValues := c.GetSubtype() == pg.AlterTableType_AT_AlterColumnType && known && !column.AddedByPlan
		if !changesOldValues || schema.UsingChangesValues(using, c.GetName(), d.GetTypeName()) {
			continue
		}
		requirement, condition := j.requirementForNewType(column, d.GetTypeName())
		if condition != "" {
			requirement.Table, requirement.Columns = key, []string{column.Name}
			requirement.OffendingRowsSQL = "SELECT * FROM " + sqltree.TableSQL(schema.SplitKey(key)) + " WHERE " + condition
			requirements = append(requirements, requirement)
		}
	}
	return requirements
}

// requirementForNewType returns the requirement for a column's new type, and the condition that offending rows meet. The condition
// is empty if the type accepts all values, or if no condition can tell.
func (j *judgedStatement) requirementForNewType(column schema.Column, newType *pg.TypeName) (r rowcheck.Requirement, condition string) {
	from, to := j.schema.StoredTypes(column, newType)
	name, typeName := sqltree.QuoteIdentifier(column.Name), sqltree.TypeSQL(newType)
	isInteger := integerRanges[from.Key] != "" || from.Key == schema.SystemSchema+".numeric"
	labels := j.schema.EnumLabelsSQL(newType)
	switch {
	case from.IsArray || to.IsArray:
	case labels != "":
		r = rowcheck.Requirement{
			Code:               pgerrcode.InvalidTextRepresentation,
			Problem:            name + " has a value that " + typeName + " lacks",
			RunsSystemCodeOnly: true,
		}
		condition = fmt.Sprintf("%s IS NOT NULL AND format('%%s', %[1]s) NOT IN (%s)", name, labels)
	case schema.FitsLengthAndPrecision(from, to) && from.Key == to.Key:
	case slices.Contains(textTypes, to.Key) && len(to.Modifiers) > 0:
		r = rowcheck.Requirement{
			Code:    pgerrcode.StringDataRightTruncationDataException,
			Problem: name + " is longer than " + strings.Join(to.Modifiers, "") + " characters",
		}
		condition = fmt.Sprintf("length(rtrim(%s::text)) > %s", name, to.Modifiers[0])
	case to.Key == schema.SystemSchema+".numeric" && len(to.Modifiers) > 0 && isInteger:
		precision, _ := strconv.Atoi(to.Modifiers[0])
		scale, _ := strconv.Atoi(strings.Join(to.Modifiers[1:], "")) // 0 if it is missing
		r = rowcheck.Requirement{Code: pgerrcode.NumericValueOutOfRange, Problem: name + " is too large for " + typeName}
		condition = fmt.Sprintf("abs(round(%s, %d)) >= 1%s", name, scale, strings.Repeat("0", max(0, precision-scale)))
	case integerRanges[to.Key] != "" && isInteger:
		r = rowcheck.Requirement{Code: pgerrcode.NumericValueOutOfRange, Problem: name + " is too large for " + typeName}
		condition = fmt.Sprintf("%s NOT BETWEEN %s", name, integerRanges[to.Key])
	case slices.Contains(textTypes, from.Key) && !slices.Contains(textTypes, to.Key):
		r = rowcheck.Requirement{Code: pgerrcode.InvalidTextRepresentation, Problem: name + " is no " + typeName}
		condition = fmt.Sprintf("NOT pg_input_is_valid(%s::text, '%s')", name, typeName)
		if j.schema.Version < 16 {
			condition = strings.ReplaceAll(invalidTextConditions[to.Key], "$1", name)
		}
	}
	return r, condition
}
