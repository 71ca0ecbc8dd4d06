package loss

import (
	"strings"
	"unicode"

	"github.com/dbbot/dbbot/ops"
)

// TableName is the name of a table with its schema and without quotes, as stores and requests have it: public.Order.
type TableName string

var quoteRemover = strings.NewReplacer(`""`, `"`, `"`, "")

// ParseTableName takes a name that PostgreSQL has quoted for SQL: public."Order".
func ParseTableName(quoted string) TableName { return TableName(quoteRemover.Replace(quoted)) }

// Short returns the name as people know it: Order.
func (t TableName) Short() string { return strings.TrimPrefix(string(t), "public.") }

// WithoutDigits returns what the names of tables for different periods usually have in common.
func (t TableName) WithoutDigits() string {
	return strings.Join(strings.FieldsFunc(string(t), unicode.IsDigit), "")
}

// JoinNames names the first tables, and counts the others.
func JoinNames(tables []TableName, limit int) string {
	names := ops.Map(tables, func(table TableName) string { return ops.PrintableName(table.Short()) })
	if len(names) > limit {
		names = append(names[:limit], "and "+ops.FormatCount(len(names)-limit, "more table"))
	}
	return strings.Join(names, ", ")
}
