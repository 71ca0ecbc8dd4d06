package blockkit

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"

	"github.com/slack-go/slack"
)

// drawTable draws a table as Slack's table block. A message can have only one.
func (p *page) drawTable(t *answer.Table, reservedCharacters int) {
	if len(t.Columns) == 0 {
		return
	}
	room := p.charactersLeft - reservedCharacters - maxTitleLength - truncationNoteSize
	if t.Values != nil {
		p.drawQueryTable(t, room)
		return
	}

	excerpt := newTableExcerpt(t, room)
	if excerpt.rows == 0 && len(t.Rows) > 0 || p.lacksRoomForBlocks(2) || excerpt.size > room {
		p.omitted["table"]++
		return
	}
	title := p.tableTitle(t, excerpt)
	p.charactersLeft -= title.size + excerpt.size
	if len(title.elements) > 0 {
		p.addBlock(slack.NewRichTextBlock(p.newBlockID("caption"), slack.NewRichTextSection(title.elements...)))
	}
	p.addBlock(excerpt.slackTable(p.newBlockID("table")))
	p.hasTable = true
}

// tableTitle returns the table's title, and says how many rows and columns are missing.
func (p *page) tableTitle(t *answer.Table, excerpt tableExcerpt) richTextLine {
	var title richTextLine
	title.addText(oneLine(t.Title, maxTitleLength), boldStyle)
	if omitted := len(t.Rows) - excerpt.rows; omitted > 0 {
		p.omitted["row"] += omitted
		title.addText(fmt.Sprintf(" … %d of %s", excerpt.rows, ops.FormatCount(len(t.Rows), "row")), italicStyle)
	}
	if omitted := len(t.Columns) - excerpt.columns; omitted > 0 {
		p.omitted["column"] += omitted
		title.addText(fmt.Sprintf(" … %d of %s", excerpt.columns, ops.FormatCount(len(t.Columns), "column")), italicStyle)
	}
	return title
}

// tableExcerpt is the part of a table that fits: the column names and the first rows.
type tableExcerpt struct {
	table         *answer.Table
	cells         [][]richTextLine // the first row has the column names
	rows, columns int              // without the row of column names
	size          int              // in characters
}

func newTableExcerpt(t *answer.Table, availableCharacters int) tableExcerpt {
	g := tableExcerpt{table: t, columns: min(len(t.Columns), maxTableCells)}
	names := make([]answer.Text, g.columns)
	for i := range names {
		names[i] = answer.Text{{Kind: answer.Strong, Text: t.Columns[i].Name}}
	}
	g.addRow(names)
	for _, row := range t.Rows[:min(len(t.Rows), maxTableRows-1)] {
		previousSize := g.size
		g.addRow(row)
		if g.size > availableCharacters {
			g.cells, g.size = g.cells[:len(g.cells)-1], previousSize
			break
		}
		g.rows++
	}
	return g
}

// emptyCell is shown in cells without a value, because Slack refuses empty cells.
const emptyCell = "–"

func (t *tableExcerpt) addRow(row []answer.Text) {
	cells := make([]richTextLine, t.columns)
	for i := range cells {
		line := &cells[i]
		if i < len(row) {
			line.addSpans(row[i], maxCellLength)
		}
		if line.size == 0 {
			line.addText(emptyCell, nil)
		}
		t.size += line.size
	}
	t.cells = append(t.cells, cells)
}

func (t *tableExcerpt) slackTable(id string) *slack.TableBlock {
	table := slack.NewTableBlock(id)
	settings := make([]slack.ColumnSetting, t.columns)
	for i := range settings {
		settings[i] = slack.ColumnSetting{Align: slack.ColumnAlignmentLeft, IsWrapped: true}
		if t.table.Columns[i].AlignRight {
			settings[i] = slack.ColumnSetting{Align: slack.ColumnAlignmentRight}
		}
	}
	for _, row := range t.cells {
		cells := make([]slack.TableCell, len(row))
		for i, line := range row {
			cells[i] = newTableCell(line)
		}
		table.AddRow(cells...)
	}
	return table.WithColumnSettings(settings...)
}

// needsRichText matches line breaks, and words that a raw_text cell may show as an emoji: ":tada:" or ":100:", but no time.
var needsRichText = lazyregexp.New(`\n|:(?:[\w+-]*[a-z][\w+-]*|[+-]1|\d{3,}):`)

// newTableCell returns a raw_text cell for one line of unstyled text, and a rich_text cell for everything else.
func newTableCell(line richTextLine) slack.TableCell {
	if len(line.elements) == 1 {
		if text, isText := line.elements[0].(*slack.RichTextSectionTextElement); isText && text.Style == nil && !needsRichText.MatchString(text.Text) {
			return slack.NewTableRawTextCell(text.Text)
		}
	}
	return slack.NewTableRichTextCell(slack.NewRichTextSection(line.elements...))
}

const (
	// maxPhoneWidth is the number of characters that fit beside each other on a phone. In wider tables, Slack breaks
	// cells into columns of single letters.
	maxPhoneWidth = 56
	// maxUnbrokenWidth is the same limit for words and numbers, which cannot be broken, with the padding of cells. In
	// wider tables, Slack cuts columns off.
	maxUnbrokenWidth = 48
	// maxColumnWidth is the largest width that one column counts for, because longer cells wrap.
	maxColumnWidth = 30
	// columnGap is the space between two columns, and cellPadding is the space inside a cell.
	columnGap, cellPadding = 2, 3
)

// isTooWideForPhone is false for the rows of a query, which are always a table.
func isTooWideForPhone(t *answer.Table) bool {
	if t.Values != nil {
		return false
	}

	totalWidth, unbrokenWidth := 0, 0
	for i, column := range t.Columns {
		widest, widestWord := runeCount(column.Name), longestWordLength(column.Name, column.AlignRight)
		for _, row := range t.Rows {
			if i < len(row) {
				cell := textOnOneLine(row[i], maxColumnWidth)
				widest = max(widest, runeCount(cell))
				widestWord = max(widestWord, longestWordLength(cell, column.AlignRight))
			}
		}
		totalWidth += min(widest, maxColumnWidth) + columnGap
		unbrokenWidth += widestWord + cellPadding
	}
	return len(t.Rows) > 0 && (totalWidth > maxPhoneWidth || unbrokenWidth > maxUnbrokenWidth)
}

// longestWordLength returns the length of the longest word in a cell. A number with its unit counts as one word.
func longestWordLength(cell string, isNumber bool) (longest int) {
	if isNumber {
		return runeCount(cell)
	}
	for word := range strings.FieldsSeq(cell) {
		longest = max(longest, runeCount(word))
	}
	return longest
}

// tableAsSection converts a table to lines for a narrow screen: the first cell, followed by the other cells with the
// names of their columns. It omits empty cells. A value that all rows share appears only once, beside the title.
func tableAsSection(t *answer.Table) *answer.Section {
	s := &answer.Section{Title: t.Title}
	isCommon, common := map[int]bool{}, []string{}
	for i, column := range t.Columns {
		text, hasCommonText := commonCellText(t, i)
		if i > 0 && hasCommonText {
			isCommon[i] = true
			common = append(common, column.Name+" "+text)
		}
	}
	if len(common) > 0 {
		s.Summary = answer.PlainText(strings.Join(common, " · "))
	}
	for _, row := range t.Rows {
		var line answer.Text
		for i, cell := range row[:min(len(row), len(t.Columns))] {
			switch text := textOnOneLine(cell, maxColumnWidth); {
			case i == 0:
				line = append(line, answer.Span{Kind: answer.Strong, Text: textOnOneLine(cell, maxTitleLength)})
			case text != "" && text != emptyCell && !isCommon[i]:
				line = append(append(line, answer.Span{Text: " · " + t.Columns[i].Name + " "}), cell...)
			}
		}
		s.Lines = append(s.Lines, line)
	}
	return s
}

// minRowsInCommon is the number of rows from which a shared value appears only once.
const minRowsInCommon = 3

// commonCellText returns the text of a column if it is short and the same in all rows.
func commonCellText(t *answer.Table, column int) (text string, isCommon bool) {
	for i, row := range t.Rows {
		if column >= len(row) {
			return "", false
		}
		cellText := textOnOneLine(row[column], maxColumnWidth+1)
		if i > 0 && cellText != text {
			return "", false
		}
		text = cellText
	}
	isValue := text != "" && text != emptyCell && runeCount(text) <= maxColumnWidth
	return text, isValue && len(t.Rows) >= minRowsInCommon
}
