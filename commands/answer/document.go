package answer

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Document is a view as JSON, for `dbbot ask --json` and MCP. Programs rely on its fields and ids, so they may be added
// but never renamed or removed. Texts are plain. Cells of tables contain the exact value (bytes, seconds, RFC 3339) if
// people see a rounded one.
type Document struct {
	Title    string            `json:"title"`
	Headline string            `json:"headline"` // the title that people read first, which is the answer
	Severity ops.Severity      `json:"verdict"`  // empty if the answer judges nothing
	Lead     string            `json:"lead,omitempty"`
	Sections []DocumentSection `json:"sections,omitempty"`
	Tables   []DocumentTable   `json:"tables,omitempty"`
	Code     []DocumentCode    `json:"code,omitempty"`
	Charts   []DocumentChart   `json:"charts,omitempty"`
	Notes    []string          `json:"notes,omitempty"`

	NotChecked MissingEvidence `json:"not_checked,omitzero"` // only in a plan
}

// DocumentSection is a Section. Checks that are unknown for the same reason share one section: ID is that of the first
// check, and MergedIDs are those of the others.
type DocumentSection struct {
	ID        string            `json:"id"`
	MergedIDs []string          `json:"merged_ids,omitempty"`
	Title     string            `json:"title"`
	Severity  ops.Severity      `json:"verdict,omitempty"`
	Summary   string            `json:"summary,omitempty"`
	Lines     []string          `json:"lines,omitempty"`
	Reasons   map[string]string `json:"reasons,omitempty"`
}

// DocumentTable is a Table. Each row is an object with the keys of Columns.
type DocumentTable struct {
	ID      string              `json:"id"`
	Title   string              `json:"title,omitempty"`
	Columns []DocumentKey       `json:"columns"`
	Rows    []map[string]string `json:"rows"`
	Values  [][]*string         `json:"values,omitempty"` // only for a query: its rows as lists, with null for NULL
}

// DocumentKey says under which key the values of a column or of a chart's line are.
type DocumentKey struct {
	ID  string `json:"id"`
	Key string `json:"key"`
}

type DocumentCode struct {
	Title string `json:"title,omitempty"`
	Text  string `json:"text"`
}

// DocumentChart is a Chart. The unit says whether the figures are bytes, seconds, per cent or per second. A null is a
// gap. Series has the ids of the lines.
type DocumentChart struct {
	ID     string                `json:"id"`
	Title  string                `json:"title"`
	Unit   Unit                  `json:"unit,omitempty"`
	Start  time.Time             `json:"start"`
	Step   float64               `json:"step_seconds"`
	Series []DocumentKey         `json:"series"`
	Lines  map[string][]*float64 `json:"lines"`
	Limit  *float64              `json:"limit,omitempty"`
}

// unknownID is the id of the parts of a plan or an outcome that an older version stored.
const unknownID = "unknown"

func MarshalDocument(v View) ([]byte, error) {
	d := Document{
		Title:      v.Title,
		Headline:   v.FirstAnswer().Title,
		Severity:   v.Verdict(),
		Lead:       v.Lead.String(),
		Notes:      FormatTexts(v.Notes),
		NotChecked: v.NotChecked,
	}
	for _, part := range v.Parts {
		switch {
		case part.Section != nil:
			d.Sections = append(d.Sections, part.Section.toDocument())
		case part.Table != nil:
			d.Tables = append(d.Tables, part.Table.toDocument())
		case part.Code != nil:
			d.Code = append(d.Code, DocumentCode{Title: part.Code.Title, Text: part.Code.Text})
		case part.Chart != nil:
			d.Charts = append(d.Charts, part.Chart.toDocument())
		}
	}
	return json.MarshalIndent(d, "", "  ")
}

func (s Section) toDocument() DocumentSection {
	return DocumentSection{
		ID:        cmp.Or(s.ID, unknownID),
		MergedIDs: s.MergedIDs,
		Title:     s.Title,
		Severity:  s.Severity,
		Summary:   s.Summary.String(),
		Lines:     FormatTexts(s.Lines),
		Reasons:   s.Reasons,
	}
}

func (t Table) toDocument() DocumentTable {
	d := DocumentTable{ID: cmp.Or(t.ID, unknownID), Title: t.Title, Rows: []map[string]string{}}
	d.Values = t.Values[:min(len(t.Values), len(t.Rows))]
	for _, column := range t.Columns {
		d.Columns = append(d.Columns, DocumentKey{ID: cmp.Or(column.ID, unknownID), Key: column.Name})
	}

	for _, row := range t.Rows {
		cells := map[string]string{}
		for i, column := range t.Columns {
			if i < len(row) {
				cells[column.Name] = exactValues(row[i])
			}
		}
		d.Rows = append(d.Rows, cells)
	}
	return d
}

func (c Chart) toDocument() DocumentChart {
	d := DocumentChart{
		ID: cmp.Or(c.ID, unknownID), Title: c.Title, Unit: c.Unit,
		Start: c.Start.UTC(), Step: c.Step.Seconds(), Lines: map[string][]*float64{},
	}
	if c.Limit != nil {
		d.Limit = &c.Limit.Value
	}

	for _, line := range c.Lines {
		d.Series = append(d.Series, DocumentKey{ID: cmp.Or(line.ID, unknownID), Key: line.Name})
		d.Lines[line.Name] = line.Points
	}
	return d
}
