// Package historytest makes the history table of any known migration tool from its description, so that a new tool
// needs no new test. Such a table has only the columns that dbbot reads.
package historytest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

type column struct{ name, dataType string }

func listColumns(tool toolhistory.Tool) (columns []column) {
	for _, field := range strings.Fields(tool.EntryColumns + " " + tool.Columns) {
		name, dataType, _ := strings.Cut(field, ":")
		if !slices.ContainsFunc(columns, func(c column) bool { return c.name == name }) {
			columns = append(columns, column{name, cmp.Or(dataType, "text")})
		}
	}
	return columns
}

// DefineColumns returns the list of a CREATE TABLE statement.
func DefineColumns(tool toolhistory.Tool) string {
	definitions := ops.Map(listColumns(tool), func(c column) string { return fmt.Sprintf("%q %s", c.name, c.dataType) })
	return strings.Join(definitions, ", ")
}

// QuoteTable returns the name of the tool's history, with its schema.
func QuoteTable(tool toolhistory.Tool) string {
	return fmt.Sprintf("%s.%q", cmp.Or(tool.OwnSchema, "public"), tool.Table)
}

// CreateSQL creates an empty history. It has a primary key, without which no restore would write its rows anyway.
func CreateSQL(tool toolhistory.Tool) string {
	sql := fmt.Sprintf("CREATE TABLE %s (%s, PRIMARY KEY (%q));",
		QuoteTable(tool), DefineColumns(tool), listColumns(tool)[0].name)
	if tool.OwnSchema != "" {
		sql = "CREATE SCHEMA " + tool.OwnSchema + ";" + sql
	}
	if tool.Companion != "" {
		sql += "CREATE TABLE " + tool.Companion + " ();"
	}
	return sql
}

// NameEntry returns a text that is part of the name of a migration's entry. Drizzle's has this form, too.
func NameEntry(day int) string { return fmt.Sprintf("202601%02d000000", day) }

// RecordSQL records the migration of a day of January as the newest one.
func RecordSQL(tool toolhistory.Tool, day int) string {
	values := ops.Map(listColumns(tool), func(c column) string {
		switch {
		case c.name == "rolled_back_at":
			return "NULL"
		case c.dataType == "bigint":
			return fmt.Sprintf("extract(epoch FROM date '2026-01-%02d') * 1000", day)
		}
		return ops.QuoteLiteral(NameEntry(day))
	})

	sql := fmt.Sprintf("INSERT INTO %s VALUES (%s);", QuoteTable(tool), strings.Join(values, ", "))
	if tool.StoresOnlyVersion {
		return "DELETE FROM " + QuoteTable(tool) + ";" + sql
	}
	return sql
}
