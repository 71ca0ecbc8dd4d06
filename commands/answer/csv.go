package answer

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// ByteOrderMark tells spreadsheets that a file is in UTF-8. Excel otherwise shows wrong letters.
const ByteOrderMark = "\uFEFF"

// CSVEncoder writes lines with the quotes of RFC 4180, in which no cell is a formula. As in PostgreSQL's own CSV, nil
// is an empty cell, and an empty text has quotes. The package encoding/csv cannot tell them apart.
type CSVEncoder struct {
	IsExact     bool // every cell stays as it is, even a formula
	Apostrophes ApostropheCount
}

// ApostropheCount counts the cells that got at least one apostrophe.
type ApostropheCount struct {
	ColumnNames, Values int
}

// Describe returns a sentence for the person who gets the file. It is empty if no cell has changed.
func (a ApostropheCount) Describe() string {
	var cells []string
	if a.Values > 0 {
		cells = append(cells, FormatGroupedCount(int64(a.Values), "value"))
	}
	if a.ColumnNames > 0 {
		cells = append(cells, FormatGroupedCount(int64(a.ColumnNames), "column name"))
	}
	if len(cells) == 0 {
		return ""
	}

	return strings.Join(cells, " and ") + " got an apostrophe ('), so that a spreadsheet runs no formula."
}

func (c *CSVEncoder) AppendHeader(line []byte, names []string) []byte {
	cells := ops.Map(names, func(name string) []byte { return []byte(name) })
	return c.appendLine(line, cells, &c.Apostrophes.ColumnNames)
}

func (c *CSVEncoder) AppendRow(line []byte, values [][]byte) []byte {
	return c.appendLine(line, values, &c.Apostrophes.Values)
}

func (c *CSVEncoder) appendLine(line []byte, cells [][]byte, changedCells *int) []byte {
	quotesNil := len(cells) == 1 && !c.IsExact // many programs skip an empty line
	for i, cell := range cells {
		if i > 0 {
			line = append(line, ',')
		}
		if cell == nil && !quotesNil {
			continue
		}

		text := cell
		if !c.IsExact {
			text = escapeFormulas(cell)
		}
		if len(text) != len(cell) {
			*changedCells++
		}
		line = appendCSVCell(line, text)
	}
	return append(line, '\n')
}

// endOfCopy ends the data of PostgreSQL's COPY, unless it has quotes.
const endOfCopy = `\.`

func appendCSVCell(line, cell []byte) []byte {
	needsQuotes := len(cell) == 0 || bytes.ContainsAny(cell, `",`+cellBreaks) || string(cell) == endOfCopy
	if !needsQuotes {
		return append(line, cell...)
	}

	line = append(line, '"')
	for part := range bytes.SplitAfterSeq(cell, []byte(`"`)) {
		line = append(line, part...)
		if bytes.HasSuffix(part, []byte(`"`)) {
			line = append(line, '"')
		}
	}
	return append(line, '"')
}

const (
	// formulaSigns begin a formula. Some spreadsheets also accept their wide forms.
	formulaSigns = "=+-@＝＋－＠"
	// cellBreaks begin a new cell, despite the quotes, in a spreadsheet that expects semicolons or tabs between cells.
	cellBreaks = ";\t\r\n"
)

// negativeNumber matches what PostgreSQL prints for numbers and for money in dollars.
var negativeNumber = lazyregexp.New(`^-(\d+(\.\d+)?(e[+-]\d+)?|\$[\d,]+\.\d+)$`)

// escapeFormulas puts an apostrophe before everything that a spreadsheet could run as a formula (OWASP, CSV injection).
func escapeFormulas(cell []byte) []byte {
	var escaped []byte
	copied := 0 // how much of cell is in escaped
	insertApostrophe := func(at int) {
		escaped = append(append(escaped, cell[copied:at]...), '\'')
		copied = at
	}

	if beginsLikeFormula(cell) {
		insertApostrophe(0)
	}
	for i, character := range cell {
		if strings.IndexByte(cellBreaks, character) >= 0 && isFormulaAfterBreak(character, cell[i+1:]) {
			insertApostrophe(i + 1)
		}
	}

	if escaped == nil {
		return cell
	}
	return append(escaped, cell[copied:]...)
}

// beginsLikeFormula skips spaces, because spreadsheets can remove them during an import.
func beginsLikeFormula(cell []byte) bool {
	if len(cell) > 0 && (cell[0] == '\t' || cell[0] == '\r') {
		return true
	}
	return hasFormulaSign(bytes.TrimLeftFunc(cell, unicode.IsSpace)) && !negativeNumber.Match(cell)
}

// isFormulaAfterBreak leaves lines such as "- milk" or "@ana" as they are, unless they could call a function or a
// program.
func isFormulaAfterBreak(cellBreak byte, rest []byte) bool {
	rest = bytes.TrimLeft(rest, `"`)
	isNewLine := cellBreak == '\r' || cellBreak == '\n'
	mayBeProse := len(rest) > 0 && strings.IndexByte("+-@", rest[0]) >= 0
	if !isNewLine || !mayBeProse {
		return hasFormulaSign(rest)
	}

	end := bytes.IndexAny(rest, "(|\r\n")
	return end >= 0 && (rest[end] == '(' || rest[end] == '|')
}

func hasFormulaSign(text []byte) bool {
	first, _ := utf8.DecodeRune(text)
	return strings.ContainsRune(formulaSigns, first)
}
