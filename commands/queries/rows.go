package queries

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
)

// maxNamedColumns is how many hidden or new columns a line names.
const maxNamedColumns = 8

// rowsView has neither Share nor Details, and dbbot does not store it. Values are only in the table, because the title
// and the first line become the notification.
func rowsView(result query.Result, target ops.Target, copyName string) answer.View {
	count := answer.FormatGroupedCount(int64(len(result.Rows)), "row")
	switch {
	case result.HasMoreRows:
		count = "The first " + count
	case len(result.Rows) == 0:
		count = "No rows"
	}

	view := answer.NewShort(ops.NoSeverity, count+formatSource(result.Tables))
	if len(result.Columns) > 0 && len(result.Rows) > 0 {
		view.Parts = append(view.Parts, answer.Part{Table: rowsTable(result)})
	}
	addLimitNotes(view, result)
	return completePrivateView(view, result, target, copyName)
}

func completePrivateView(view *answer.View, result query.Result, target ops.Target, copyName string) answer.View {
	view.HasSecret = true
	if copyName != "" {
		view.Title += " in the copy"
	}
	addTableNotes(view, result.Tables, target)

	note := answer.JoinNonEmpty(" · ", answer.FormatTarget(target), copyName, ops.FormatMilliseconds(result.Took),
		"only you see this", "the audit log has the statement")
	view.Notes = answer.NonEmptyLines(note)
	return *view
}

// formatSource returns the end of a title. It names one or two tables, and counts more.
func formatSource(tables []query.Table) string {
	switch {
	case len(tables) == 0:
		return ""
	case len(tables) > 2:
		return " from " + ops.FormatCount(len(tables), "table")
	}
	return " from " + strings.Join(ops.Map(tables, func(t query.Table) string { return answer.ShortName(t.DisplayName()) }), " and ")
}

func rowsTable(result query.Result) *answer.Table {
	table := &answer.Table{ID: "rows", Values: result.Rows}
	var names []string
	for _, column := range result.Columns {
		name := column.Name
		for number := 2; slices.Contains(names, name); number++ { // JSON needs a key for each column
			name = fmt.Sprintf("%s (%d)", column.Name, number)
		}
		names = append(names, name)
		table.Columns = append(table.Columns, answer.Column{ID: "value", Name: name, AlignRight: column.IsNumber, IsTime: column.IsTime})
	}

	table.Rows = ops.Map(result.Rows, func(row []*string) []answer.Text { return ops.Map(row, valueCell) })
	return table
}

func valueCell(value *string) answer.Text {
	if value == nil {
		return answer.Text{answer.LiteralSpan("NULL")}
	}
	return answer.Text{{Text: *value, ExactValue: *value}}
}

func addLimitNotes(view *answer.View, result query.Result) {
	if result.HasMoreRows {
		const format = "There are more rows. A query returns at most %s rows and %s. Add a condition, or count them."
		text := answer.Textf(format, answer.GroupThousands(query.MaxRows), ops.Bytes(query.MaxBytes))
		view.AddParagraph(ops.NoSeverity, text).ID = "more_rows"
	}
	if result.HasMaskedValues {
		text := answer.PlainText("Keys and webhooks are shown as ***. For exact values, list the column under show.")
		view.AddParagraph(ops.NoSeverity, text).ID = "masked_values"
	}
	if result.HasCutValues {
		text := answer.Textf("Values are cut after %s characters.", answer.GroupThousands(query.MaxValueRunes))
		view.AddParagraph(ops.NoSeverity, text).ID = "cut_values"
	}
}

// addTableNotes says what the asker cannot see of the tables in the statement.
func addTableNotes(view *answer.View, tables []query.Table, target ops.Target) {
	var filtered, hidden, ungranted []string
	for _, table := range tables {
		if table.HasRowSecurity {
			filtered = append(filtered, table.DisplayName())
		}
		hidden = append(hidden, table.Qualify(table.HiddenColumns())...)
		if !table.IsView && table.IsOfApplication {
			ungranted = append(ungranted, table.Qualify(table.UngrantedColumns())...)
		}
	}

	if len(filtered) > 0 {
		const format = "A policy for queries may hide rows of %v."
		view.AddParagraph(ops.NoSeverity, answer.Textf(format, columnNames(filtered))).ID = "row_security"
	}
	if len(hidden) > 0 {
		view.AddParagraph(ops.NoSeverity, answer.Textf("Hidden: %v.", columnNames(hidden))).ID = "hidden_columns"
	}
	if len(ungranted) > 0 {
		view.AddSections(ungrantedSection(ungranted, target))
	}
}

func ungrantedSection(columns []string, target ops.Target) *answer.Section {
	names := columnNames(columns)
	if len(columns) > maxNamedColumns {
		names = answer.PlainText(ops.FormatCount(len(columns), "new column"))
	}

	section := answer.Paragraph(ops.NoSeverity, answer.Textf("%v cannot read %v yet.", answer.LiteralSpan("/db query"), names))
	section.ID, section.Buttons = "ungranted_columns", []answer.Button{grantButton(target)}
	return section
}

func grantButton(target ops.Target) answer.Button {
	return answer.Button{Name: "Allow these columns", Call: command.GrantColumnsInfo.Call(target.Database)}
}

func columnNames(names []string) answer.Text {
	return answer.TruncatedLiteralNames(names, maxNamedColumns)
}
