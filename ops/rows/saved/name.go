package saved

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// TableName is the name of a table as SQL needs it: with its schema, and with quotes where they are required.
type TableName string

// FormatKey returns the name with its schema, without quotes. Records and findings identify tables by that.
func (t TableName) FormatKey() string { return strings.ReplaceAll(string(t), `"`, "") }

// Describe returns the name for a sentence.
func (t TableName) Describe() string {
	return ops.PrintableName(strings.TrimPrefix(t.FormatKey(), "public."))
}

// FormatLiteral returns the name as a string of SQL.
func (t TableName) FormatLiteral() string { return ops.QuoteLiteral(string(t)) }
