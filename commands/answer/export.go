package answer

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Document is a view as JSON, for `dbbot ask --json`. Programs rely on its fields, so they may be added but never renamed or
// removed. Texts are plain. Cells of tables contain the exact value (bytes, seconds, RFC 3339) if people see a rounded one.
type Document struct {
	Title    string            `json:"title"`
	Severity ops.Severity      `json:"verdict,omitempty"`
	Lead     string            `json:"lead,omitempty"`
	Sections []DocumentSection `json:"sections,omitempty"`
	Tables   []DocumentTable   `json:"tables,omitempty"`
	Code     []DocumentCode    `json:"code,omitempty"`
	Charts   []DocumentChart   `json:"charts,omitempty"`
	Notes    []string          `json:"notes,omitempty"`
}

type DocumentSection struct {
	Title    string       `json:"title"`
	Severity ops.Severity `json:"verdict,omitempty"`
	Summary  string       `json:"summary,omitempty"`
	Lines    []string     `json:"lines,omitempty"`

	Reasons map[string]string `json:"reasons,omitempty"`
}

// DocumentTable is a Table. Each row is an object whose keys are the names of the columns.
type DocumentTable struct {
	Title string              `json:"title,omitempty"`
	Rows  []map[string]string `json:"rows"`
}

type DocumentCode struct {
	Title string `json:"title,omitempty"`
	Text  string `json:"text"`
}

// DocumentChart is a Chart. The unit says whether the figures are bytes, seconds, per cent or per second. A null is a gap.
type DocumentChart struct {
	Title string                `json:"title"`
	Unit  Unit                  `json:"unit,omitempty"`
	Start time.Time             `json:"start"`
	Step  float64               `json:"step_seconds"`
	Lines map[string][]*float64 `json:"lines"`
	Limit *float64              `json:"limit,omitempty"`
}

func MarshalDocument(v View) ([]byte, error) {
	d := Document{Title: v.Title, Severity: v.Severity, Lead: v.Lead.String(), Notes: FormatTexts(v.Notes)}
	for _, part := range v.Parts {
		switch {
		case part.Section != nil:
			s := part.Section
			d.Sections = append(d.Sections, DocumentSection{s.Title, s.Severity, s.Summary.String(), FormatTexts(s.Lines), s.Reasons})
		case part.Table != nil:
			d.Tables = append(d.Tables, part.Table.toDocument())
		case part.Code != nil:
			d.Code = append(d.Code, DocumentCode(*part.Code))
		case part.Chart != nil:
			d.Charts = append(d.Charts, part.Chart.toDocument())
		}
	}
	return json.MarshalIndent(d, "", "  ")
}

func (c Chart) toDocument() DocumentChart {
	d := DocumentChart{Title: c.Title, Unit: c.Unit, Start: c.Start.UTC(), Step: c.Step.Seconds(), Lines: map[string][]*float64{}}
	for _, line := range c.Lines {
		d.Lines[line.Name] = line.Points
	}
	if c.Limit != nil {
		d.Limit = &c.Limit.Value
	}
	return d
}

func (t Table) toDocument() DocumentTable {
	d := DocumentTable{Title: t.Title, Rows: []map[string]string{}}
	for _, row := range t.Rows {
		cells := map[string]string{}
		for i, column := range t.Columns {
			if i < len(row) {
				cells[column.Name] = row[i].exactValues()
			}
		}
		d.Rows = append(d.Rows, cells)
	}
	return d
}

// maxMessageRows is how many rows of a table a message shows. An attached file contains all rows.
const maxMessageRows = 15

func TruncateTables(v View) (short View, isTruncated bool) {
	short = v
	short.Parts = slices.Clone(v.Parts)
	for i, part := range v.Parts {
		if t := part.Table; t != nil && len(t.Rows) > maxMessageRows {
			short.Parts[i].Table, isTruncated = t.TruncateRows(maxMessageRows, ""), true
		}
	}
	return short, isTruncated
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
	rows := t.formatCells(func(cell Text) string { return escapeFormulas(cell.exactValues()) })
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
