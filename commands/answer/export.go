package answer

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// maxMessageRows is how many rows of a table a message shows. An attached file contains all rows.
const maxMessageRows = 15

func TruncateTables(v View) (short View, isTruncated bool) {
	isTruncated = slices.ContainsFunc(v.Parts, func(p Part) bool { return p.Table != nil && len(p.Table.Rows) > maxMessageRows })
	return v.WithMaxTableRows(maxMessageRows), isTruncated
}

// WithMaxTableRows keeps the first rows of each table.
func (v View) WithMaxTableRows(maxRows int) View {
	v.Parts = slices.Clone(v.Parts)
	for i, part := range v.Parts {
		if part.Table != nil && len(part.Table.Rows) > maxRows {
			v.Parts[i].Table = part.Table.TruncateRows(maxRows, "")
		}
	}
	return v
}

// TruncateRows keeps the first rows. The title then says how many rows there are, followed by more.
func (t Table) TruncateRows(shownRows int, titleSuffix string) *Table {
	count := fmt.Sprintf("%d of %s%s", shownRows, ops.FormatCount(len(t.Rows), "row"), titleSuffix)
	switch {
	case t.Title == "":
		t.Title = count
	case shownRows < len(t.Rows) || titleSuffix != "":
		t.Title += " (" + count + ")"
	}
	t.Rows = t.Rows[:shownRows]
	return &t
}

type TableFile struct {
	Name  string // for example "indexes-unused.csv"
	Title string
	CSV   []byte
}

// LongTableFiles returns the complete tables of which TruncateTables leaves out rows.
func LongTableFiles(v View) (files []TableFile) {
	for _, part := range v.Parts {
		if t := part.Table; t != nil && len(t.Rows) > maxMessageRows {
			title := strings.TrimSpace(v.Title + " " + t.Title)
			files = append(files, TableFile{Name: fileNameFromTitle(title) + ".csv", Title: title, CSV: t.formatCSV()})
		}
	}
	return files
}

// formatCSV formats a table as described in RFC 4180, in UTF-8, with the exact values of all cells.
func (t Table) formatCSV() []byte {
	var b bytes.Buffer
	header := ops.Map(t.Columns, func(c Column) string { return escapeFormulas(c.Name) })
	rows := t.formatCells(func(cell Text) string { return escapeFormulas(exactValues(cell)) })
	_ = csv.NewWriter(&b).WriteAll(append([][]string{header}, rows...)) // writing to memory cannot fail
	return b.Bytes()
}

// escapeFormulas prevents a spreadsheet from running names of a database as formulas (OWASP, CSV injection). It also escapes a
// formula after a separator inside the cell, because in some countries spreadsheets split cells at semicolons.
func escapeFormulas(cell string) string {
	cell = formulaAfterSeparator.ReplaceAllString(cell, "$1'$2")
	if cell == "" || !strings.ContainsAny(cell[:1], "=+-@\t\r") || numberPattern.MatchString(cell) {
		return cell
	}
	return "'" + cell
}

// formulaAfterSeparator matches the beginning of a formula if the cell is split at a semicolon or a tab.
var formulaAfterSeparator = lazyregexp.New(`([;\t])([=+@-])`)

// fileNameFromTitle keeps the letters, digits and underscores of a title.
func fileNameFromTitle(title string) string {
	words := strings.FieldsFunc(strings.ToLower(title), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_'
	})
	return ops.Printable(strings.Join(words, "-"), 60)
}
