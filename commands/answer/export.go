package answer

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/dbbot/dbbot/ops"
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
	Name        string // for example "indexes-unused.csv"
	Title       string
	CSV         []byte
	Apostrophes ApostropheCount
}

// LongTableFiles returns the complete tables of which TruncateTables leaves out rows.
func LongTableFiles(v View) (files []TableFile) {
	for _, part := range v.Parts {
		if t := part.Table; t != nil && len(t.Rows) > maxMessageRows {
			files = append(files, t.toFile(strings.TrimSpace(v.Title+" "+t.Title)))
		}
	}
	return files
}

// toFile formats a table in UTF-8, with the exact values of all cells.
func (t Table) toFile(title string) TableFile {
	var encoder CSVEncoder
	content := encoder.AppendHeader(nil, ops.Map(t.Columns, func(c Column) string { return c.Name }))
	for _, row := range t.formatCells(exactValues) {
		content = encoder.AppendRow(content, ops.Map(row, toCSVCell))
	}

	name := FileNameFromTitle(title) + ".csv"
	return TableFile{Name: name, Title: title, CSV: content, Apostrophes: encoder.Apostrophes}
}

// CountApostrophes adds up the changed cells of the files.
func CountApostrophes(files []TableFile) (total ApostropheCount) {
	for _, file := range files {
		total.ColumnNames += file.Apostrophes.ColumnNames
		total.Values += file.Apostrophes.Values
	}
	return total
}

// toCSVCell leaves empty cells without quotes, and writes a growth such as +5 as a plain number.
func toCSVCell(text string) []byte {
	if numberPattern.MatchString(text) {
		text = strings.TrimPrefix(text, "+")
	}
	if text == "" {
		return nil
	}
	return []byte(text)
}

// FileNameFromTitle keeps the letters, digits and underscores of a title.
func FileNameFromTitle(title string) string {
	words := strings.FieldsFunc(strings.ToLower(title), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_'
	})
	return ops.Printable(strings.Join(words, "-"), 60)
}
