package command

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// ShowDifferencesButtonName opens the overview of all that differs from a copy.
const ShowDifferencesButtonName = "Show differences"

// ConditionPlaceholder follows a line that restores rows, to show how people can limit it.
const ConditionPlaceholder = " where <condition>"

// CopiedPointArg names the restore point or the time of a provider's copy.
const CopiedPointArg = "point"

// maxNamedColumns is how many changed columns a line names.
const maxNamedColumns = 3

// CopyOf identifies a copy of a database, and builds the buttons that read it or restore from it.
type CopyOf struct {
	CopyName, Database string

	Point string // of a provider's copy, if the database can return to it; otherwise empty
}

// DifferencesCall takes a quoted name with its schema, or "" for all tables.
func (c CopyOf) DifferencesCall(table string) ops.CommandCall {
	call := BackupBeforeInfo.DatabaseCall(c.Database)
	call.Args[CopyArg] = c.CopyName
	if table != "" {
		call.Args[TableArg] = unquoteName(table)
	}
	if c.Point != "" {
		call.Args[CopiedPointArg] = c.Point
	}
	return call
}

func (c CopyOf) NewDifferencesButton() answer.Button {
	return answer.Button{Name: ShowDifferencesButtonName, Call: c.DifferencesCall("")}
}

// TableCall restores the missing rows of a table. It takes a quoted name with its schema.
func (c CopyOf) TableCall(table string) ops.CommandCall {
	call := RestoreRowsInfo.Call(c.CopyName, c.Database)
	call.Args[TableArg] = unquoteName(table)
	return call
}

// ColumnsCall restores the old values of columns. It takes a quoted name of a table, with its schema.
func (c CopyOf) ColumnsCall(table string, columns ...string) ops.CommandCall {
	call := c.TableCall(table)
	call.Args[ColumnsArg] = JoinColumnNames(columns)
	return call
}

// ChangedColumnsCall is an example for people to edit. It has the first columns of a table that may be damaged.
func (c CopyOf) ChangedColumnsCall(table relation.TableDifference) ops.CommandCall {
	columns := fromcopy.OmitActivityTimes(table.ChangedColumns)
	names := ops.Map(columns, func(column relation.ChangedColumn) string { return column.Name })
	return c.ColumnsCall(table.NameInCopy(), names[:min(len(names), maxNamedColumns)]...)
}

// JoinColumnNames returns the value of ColumnsArg.
func JoinColumnNames(names []string) string {
	quoted := ops.Map(names, func(name string) string {
		if strings.ContainsAny(name, `,"`) || name != strings.TrimSpace(name) {
			return sqltree.QuoteIdentifier(name)
		}
		return name
	})
	return strings.Join(quoted, ",")
}

var columnName = lazyregexp.New(`\s*"((?:[^"]|"")+)"\s*(?:,|$)|([^,]+)`)

// SplitColumnNames reads the value of ColumnsArg. A name in double quotes may contain commas.
func SplitColumnNames(list string) (names []string) {
	for _, match := range columnName.FindAllStringSubmatch(list, -1) {
		quoted := strings.ReplaceAll(match[1], `""`, `"`)
		names = append(names, cmp.Or(quoted, strings.Trim(match[2], `" `)))
	}
	return names
}

// DescribeChangedColumns returns "email in 2,000 rows, name in 3 rows". It counts the columns that it does not name.
func DescribeChangedColumns(columns []relation.ChangedColumn) answer.Text {
	named := columns[:min(len(columns), maxNamedColumns)]
	text := answer.JoinTexts(", ", ops.Map(named, func(column relation.ChangedColumn) answer.Text {
		return answer.Textf("%v in %s", answer.LiteralName(column.Name), answer.FormatGroupedCount(column.Rows, "row"))
	})...)

	if others := len(columns) - len(named); others > 0 {
		return answer.Textf("%v, and %s", text, ops.FormatCount(others, "other column"))
	}
	return text
}

// DescribeChangedValues names the columns that may be damaged, of all tables. It returns nil if none has changed.
func (m MissingRows) DescribeChangedValues() answer.Text {
	var lasting, shortLived []relation.ChangedColumn
	for _, table := range m.Differing {
		for _, column := range table.ChangedColumns {
			column.Name = FormatQuotedName(table.Table) + "." + column.Name
			if table.IsShortLived {
				shortLived = append(shortLived, column)
			} else {
				lasting = append(lasting, column)
			}
		}
	}
	if len(lasting)+len(shortLived) == 0 {
		return nil
	}

	slices.SortStableFunc(lasting, fromcopy.CompareChangedColumns)
	columns := fromcopy.OmitActivityTimes(slices.Concat(lasting, shortLived))
	return answer.Textf("Values have changed: %v.", DescribeChangedColumns(columns))
}
