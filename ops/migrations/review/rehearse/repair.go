package rehearse

import (
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// unknownValue stands for a value that only people know.
const unknownValue = "…"

// buildRepairSQL returns the statement that makes the rows meet a requirement. condition is SQL that is true for them, or empty. The result is
// empty if the wrong columns are unknown, or if no condition selects the rows.
func (o OffendingRows) buildRepairSQL(table keyedTable, condition string, requirement rowcheck.Requirement, facts schema.Table) string {
	if keys := o.keysConditionSQL(table); keys != "" {
		condition = keys
	}
	if condition == "" || len(requirement.Columns) == 0 {
		return ""
	}
	if requirement.CascadesDeletes {
		return "DELETE FROM " + table.sql + " WHERE " + condition + ";"
	}
	assignments := ops.Map(requirement.Columns, func(name string) string {
		column, _ := facts.Column(name)
		value := unknownValue
		switch {
		case requirement.Code == pgerrcode.NotNullViolation && column.HasDefault:
			value = "DEFAULT"
		case requirement.Code == pgerrcode.ForeignKeyViolation && !column.NotNull:
			value = "NULL"
		}
		return sqltree.QuoteIdentifier(name) + " = " + value
	})
	return fmt.Sprintf("UPDATE %s SET %s WHERE %s;", table.sql, strings.Join(assignments, ", "), condition)
}

// keysConditionSQL selects the rows by their keys. It is empty if there are many, or if the keys may say something about people.
func (o OffendingRows) keysConditionSQL(table keyedTable) string {
	hasAllKeys := int64(len(o.Keys)) == o.Count && !o.MayBeMore
	if len(table.keyColumns) != 1 || !o.AreKeysOpaque || !hasAllKeys {
		return ""
	}
	values := ops.Map(o.Keys, func(key string) string {
		isNumber := strings.Trim(key, "-0123456789") == "" && len(key) < 36
		if isNumber {
			return key
		}
		return ops.QuoteLiteral(key)
	})
	return table.keyColumns[0] + " IN (" + strings.Join(values, ", ") + ")"
}
