package answer

import (
	"encoding/csv"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"

	"pgregory.net/rapid"
)

var vacuumTime = time.Date(2026, 12, 1, 3, 4, 5, 0, time.UTC)

func tableOf(rows ...[]Text) View {
	return View{Title: "Sizes of orders", Severity: ops.Warning, Parts: []Part{
		{Table: &Table{Title: "largest", Columns: []Column{{Name: "table"}, {Name: "size", AlignRight: true}, {Name: "vacuumed"}}, Rows: rows}},
		{Section: &Section{Title: "Growth", Severity: ops.OK, Summary: PlainText("none")}},
	}}
}

func TestAnswerJSONHasExactSizesAndTimesWhileTextIsRounded(t *testing.T) {
	view := tableOf([]Text{PlainText("orders"), SizeText(2 << 30), {{Kind: Moment, When: vacuumTime}}}, []Text{PlainText("notes")})
	body, err := MarshalDocument(view)
	if err != nil {
		t.Fatal(err)
	}
	var d Document
	if err := json.Unmarshal(body, &d); err != nil {
		t.Fatal(err)
	}
	row := d.Tables[0].Rows[0]
	if d.Title != view.Title || d.Severity != ops.Warning || row["size"] != "2147483648" || row["vacuumed"] != "2026-12-01T03:04:05Z" || d.Sections[0].Summary != "none" {
		t.Errorf("document = %s, want exact sizes and times", body)
	}
	if text := view.FormatText(); !strings.Contains(text, "2 GB") || strings.Contains(text, "2147483648") {
		t.Errorf("text = %s, want rounded sizes", text)
	}
}

// Spreadsheets that separate cells by semicolons must not find a formula after one.
func TestCSVEscapesFormulasAfterSeparators(t *testing.T) {
	for cell, want := range map[string]string{"a;=1+1": "a;'=1+1", "a\t@SUM(1)": "a\t'@SUM(1)", "=1;-1": "'=1;'-1", "a; b": "a; b", "-1.5": "-1.5"} {
		if got := string(escapeFormulas([]byte(cell))); got != want {
			t.Errorf("%q: got %q, want %q", cell, got, want)
		}
	}
}

// Any content of a database can be read back from the file cell by cell, and no cell is a formula.
func TestCSVRoundTripsAnyCellWithoutFormulas(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var rows [][]Text
		for range rapid.IntRange(maxMessageRows+1, maxMessageRows+5).Draw(rt, "rows") {
			rows = append(rows, []Text{PlainText(rapid.String().Draw(rt, "name")), PlainText("-1.5")})
		}
		lists := LongTableFiles(tableOf(rows...))
		if len(lists) != 1 || lists[0].Name != "sizes-of-orders-largest.csv" {
			rt.Fatalf("files = %+v, want sizes-of-orders-largest.csv", lists)
		}
		read, err := csv.NewReader(strings.NewReader(string(lists[0].CSV))).ReadAll()
		if err != nil || len(read) != len(rows)+1 {
			rt.Fatalf("read %d lines, %v, want %d", len(read), err, len(rows)+1)
		}
		for i, line := range read[1:] {
			cell, want := line[0], exactValues(rows[i][0])
			if numberPattern.MatchString(want) { // a growth such as +5 is written as a plain number
				want = strings.TrimPrefix(want, "+")
			}
			if strings.ReplaceAll(cell, "'", "") != strings.ReplaceAll(want, "'", "") || cell != "" && strings.Contains("=+@\t\r", cell[:1]) && !numberPattern.MatchString(cell) || line[1] != "-1.5" {
				rt.Fatalf("want the cell %q without a formula, got %q", want, line)
			}
		}
	})
}

func TestTruncateTablesLeavesOriginalUnchanged(t *testing.T) {
	view := tableOf(make([][]Text, 3*maxMessageRows)...)
	brief, cut := TruncateTables(view)
	if !cut || len(brief.Parts[0].Table.Rows) != maxMessageRows || len(view.Parts[0].Table.Rows) != 3*maxMessageRows {
		t.Errorf("truncated = %t, to %d of %d rows, want %d rows and an unchanged original",
			cut, len(brief.Parts[0].Table.Rows), len(view.Parts[0].Table.Rows), maxMessageRows)
	}
	if _, cut := TruncateTables(tableOf(make([][]Text, maxMessageRows)...)); cut {
		t.Error("a short table is truncated, want it unchanged")
	}
}
