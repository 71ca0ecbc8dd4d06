package blockkit

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"

	"github.com/slack-go/slack"
)

const (
	// maxValueLength replaces maxCellLength if the message has room for it in all rows.
	maxValueLength = 2000
	// maxUnwrappedLength keeps ids and times in one piece. Slack scrolls a table that is wider than the screen.
	maxUnwrappedLength = 40
)

var secondsFraction = lazyregexp.New(`(\d\d:\d\d:\d\d)\.\d+`)

// queryTable is the part of a query's rows that fits a message.
type queryTable struct {
	cells        [][]richTextLine // the first row has the names
	settings     []slack.ColumnSetting
	size         int // in characters
	hasCutValues bool
}

// drawQueryTable draws rows as a table, however wide it is, and says what it leaves out. One row becomes names and values.
func (p *page) drawQueryTable(t *answer.Table, room int) {
	room -= maxLineLength
	build, wantedRows := buildRowsTable, len(t.Values)
	isOneRow := len(t.Values) == 1 && len(t.Columns) > 1
	if isOneRow {
		build, wantedRows = buildOneRowTable, len(t.Columns)
	}

	table := build(t, maxValueLength, room)
	if len(table.cells)-1 < min(wantedRows, maxTableRows-1) {
		table = build(t, maxCellLength, room)
	}

	shownRows, shownColumns := len(table.cells)-1, len(table.settings)
	if isOneRow {
		shownRows, shownColumns = 1, shownRows
	}

	block := slack.NewTableBlock(p.newBlockID("table")).WithColumnSettings(table.settings...)
	for _, row := range table.cells {
		block.AddRow(ops.Map(row, newTableCell)...)
	}
	p.addBlock(block)
	p.hasTable = true

	note := oneLine(describeOmittedValues(t, shownRows, shownColumns, table.hasCutValues), maxLineLength)
	if note != "" {
		p.addBlock(slack.NewContextBlock(p.newBlockID("omitted"), plainText(note)))
	}
	p.charactersLeft -= table.size + runeCount(note)
}

func buildRowsTable(t *answer.Table, maxLength, room int) (table queryTable) {
	columns := t.Columns[:min(len(t.Columns), maxTableCells)]
	table.settings = ops.Map(columns, func(c answer.Column) slack.ColumnSetting {
		if c.AlignRight {
			return slack.ColumnSetting{Align: slack.ColumnAlignmentRight}
		}
		return slack.ColumnSetting{Align: slack.ColumnAlignmentLeft}
	})
	table.addRow(ops.Map(columns, func(c answer.Column) richTextLine { return nameCell(c.Name, boldStyle) }), room)

	for _, values := range t.Values {
		row := make([]richTextLine, len(columns))
		for i, column := range columns {
			row[i] = table.valueCell(values[i], column, maxLength)
			table.settings[i].IsWrapped = table.settings[i].IsWrapped || needsWrapping(values[i], len(columns))
		}
		if !table.addRow(row, room) {
			break
		}
	}
	return table
}

// maxWrappedColumns is how many columns leave room on a phone for a short text with line breaks. More squeeze it to single letters.
const maxWrappedColumns = 3

// needsWrapping reports whether a value is text that would push the other columns off a phone's screen.
func needsWrapping(value *string, columnCount int) bool {
	if value == nil {
		return false
	}
	return runeCount(*value) > maxUnwrappedLength || columnCount == 1 || strings.Contains(*value, "\n") && columnCount <= maxWrappedColumns
}

func buildOneRowTable(t *answer.Table, maxLength, room int) (table queryTable) {
	table.settings = []slack.ColumnSetting{{Align: slack.ColumnAlignmentLeft}, {Align: slack.ColumnAlignmentLeft, IsWrapped: true}}
	table.addRow([]richTextLine{nameCell("Column", boldStyle), nameCell("Value", boldStyle)}, room)

	for i, column := range t.Columns {
		if !table.addRow([]richTextLine{nameCell(column.Name, nil), table.valueCell(t.Values[0][i], column, maxLength)}, room) {
			break
		}
	}
	return table
}

func (q *queryTable) addRow(row []richTextLine, room int) (fits bool) {
	size := q.size
	for _, cell := range row {
		size += cell.size
	}
	if len(q.cells) > 0 && (size > room || len(q.cells) == maxTableRows) {
		return false
	}

	q.cells, q.size = append(q.cells, row), size
	return true
}

func nameCell(name string, style *slack.RichTextSectionTextStyle) (cell richTextLine) {
	if strings.TrimSpace(name) == "" {
		name = emptyCell
	}
	cell.addText(oneLine(name, maxTitleLength), style)
	return cell
}

// valueCell shows NULL and blank texts as code, so that they differ from other texts.
func (q *queryTable) valueCell(value *string, column answer.Column, maxLength int) (cell richTextLine) {
	if value == nil {
		cell.addText("NULL", codeStyle)
		return cell
	}

	text, isCut := answer.FormatValue(*value, maxLength)
	q.hasCutValues = q.hasCutValues || isCut
	switch {
	case strings.TrimSpace(text) == "":
		cell.addText("'"+text+"'", codeStyle)
	case column.IsTime:
		cell.addText(secondsFraction.ReplaceAllString(text, "$1"), nil)
	default:
		cell.addText(text, nil)
	}
	return cell
}

func describeOmittedValues(t *answer.Table, shownRows, shownColumns int, hasCutValues bool) string {
	var sentences []string
	if omitted := len(t.Values) - shownRows; omitted > 0 {
		const format = "Slack has room for %s, so %s left out. Use a condition or OFFSET to see them."
		rest := answer.FormatGroupedCount(int64(omitted), "row") + ops.Plural(omitted, " is", " are")
		sentences = append(sentences, fmt.Sprintf(format, ops.FormatCount(shownRows, "row"), rest))
	}
	if isOnlyValue := len(t.Values) == 1 && len(t.Columns) == 1; hasCutValues && isOnlyValue {
		sentences = append(sentences, "The value is cut. A CSV file has all of it, if the policy allows exports.")
	} else if hasCutValues {
		sentences = append(sentences, "Values that end with … are cut. Select one alone to see more of it.")
	}
	if omitted := t.Columns[shownColumns:]; len(omitted) > 0 {
		names := strings.Join(ops.Map(omitted, func(c answer.Column) string { return c.Name }), ", ")
		sentences = append(sentences, fmt.Sprintf("No room for %s: %s.", ops.FormatCount(len(omitted), "more column"), names))
	}
	return strings.Join(sentences, " ")
}
