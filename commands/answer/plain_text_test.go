package answer_test

import (
	"strings"
	"testing"
	"time"
	"unicode"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

const textOfAllPartKinds = `orders: warning

Two sessions wait.

Connections: OK, 12 of 100 used

Locks: warning
  pid 4711 since 2026-11-22 11:30:05 UTC

Asked by: @U0ANA in #C0ORDERS

Largest tables
  Table        Size
  order      1.2 GB
  customer    80 MB
  short row

  select column, column, column, column, column, column, column, column, column, column, column, column, 1
    Calls: 17
    Mean: 2 ms
  select 1
    Mean: 1 ms

It runs
  select 1
      from t;

Read in 12 ms.
At 2026-11-22 11:30:05 UTC
`

func TestAnswerWithAllPartKindsIsFormattedAsText(t *testing.T) {
	noon := time.Date(2026, 11, 22, 12, 30, 5, 0, time.FixedZone("CET", 3600))
	view := answer.View{
		Title: "orders", Severity: ops.Warning, Lead: answer.PlainText("Two sessions wait."),
		Parts: []answer.Part{
			{Section: &answer.Section{Title: "Connections", Severity: ops.OK, Summary: answer.PlainText("12 of 100 used")}},
			{Section: &answer.Section{Title: "Locks", Severity: ops.Warning, Lines: []answer.Text{{{Text: "pid "}, {Kind: answer.Literal, Text: "4711"}, {Text: " since "}, {Kind: answer.Moment, When: noon}}}}},
			{Section: &answer.Section{Title: "Asked by", Summary: answer.Text{{Kind: answer.Mention, Text: "U0ANA"}, {Text: " in "}, {Kind: answer.Channel, Text: "C0ORDERS"}}}},
			{Table: &answer.Table{
				Title: "Largest tables", Columns: []answer.Column{{Name: "Table"}, {Name: "Size", AlignRight: true}},
				Rows: [][]answer.Text{{answer.PlainText("order"), answer.PlainText("1.2 GB")}, {answer.PlainText("customer"), answer.PlainText("80 MB")}, {answer.PlainText("short row")}},
			}},
			{Table: &answer.Table{
				Columns: []answer.Column{{Name: "Query"}, {Name: "Calls", AlignRight: true}, {Name: "Mean", AlignRight: true}},
				Rows:    [][]answer.Text{{answer.PlainText("select " + strings.Repeat("column, ", 12) + "1"), answer.PlainText("17"), answer.PlainText("2 ms")}, {answer.PlainText("select 1"), answer.PlainText(""), answer.PlainText("1 ms")}},
			}},
			{Code: &answer.Code{Title: "It runs", Text: "select 1\n\tfrom t;\r\n"}},
		},
		Notes: []answer.Text{answer.PlainText("Read in 12 ms."), {{Text: "At "}, {Kind: answer.Moment, When: noon}}},
	}
	if got := view.FormatText() + "\n"; got != textOfAllPartKinds {
		t.Errorf("got\n%s\nwant\n%s", got, textOfAllPartKinds)
	}
}

func TestFormatTextOmitsEmptyParts(t *testing.T) {
	tests := []struct {
		view answer.View
		want string
	}{
		{answer.View{}, ""},
		{answer.View{Title: "ping"}, "ping"},
		{answer.View{Severity: ops.Critical}, "critical"},
		{answer.View{Lead: answer.PlainText("All is well.")}, "All is well."},
		{answer.View{Parts: []answer.Part{{Section: &answer.Section{Summary: answer.PlainText("only this")}}}}, "only this"},
		{answer.View{Parts: []answer.Part{{Table: &answer.Table{Columns: []answer.Column{{Name: "A"}}}}}}, "  A"},
		{answer.View{Parts: []answer.Part{{}}}, ""},
		{answer.View{Parts: []answer.Part{{Code: &answer.Code{Text: ""}}}}, ""},
	}
	for _, tt := range tests {
		if got := tt.view.FormatText(); got != tt.want {
			t.Errorf("%+v: got %q, want %q", tt.view, got, tt.want)
		}
	}
}

// External names cannot begin a new line, move the cursor of a terminal, or hide or reverse text.
func TestFormatTextEscapesControlCharacters(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		evil := strings.Join(rapid.SliceOfN(rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{"\x1b[2J", "\n", "\r", "\u202e", "\u2028", "\t"})), 1, 8).Draw(t, "name"), "")
		view := answer.View{Title: evil, Lead: answer.PlainText(evil), Parts: []answer.Part{
			{Section: &answer.Section{Title: evil, Summary: answer.PlainText(evil), Lines: []answer.Text{answer.PlainText(evil)}}},
			{Table: &answer.Table{Title: evil, Columns: []answer.Column{{Name: evil}, {Name: "B"}}, Rows: [][]answer.Text{{answer.PlainText(evil), answer.PlainText(evil)}}}},
		}, Notes: []answer.Text{answer.PlainText(evil)}}
		text := view.FormatText()
		if lines := strings.Count(text, "\n"); lines > 15 {
			t.Fatalf("got %d line breaks in %q, want at most 15", lines, text)
		}
		for _, r := range text {
			if r != '\n' && r != ' ' && !unicode.IsGraphic(r) {
				t.Fatalf("got %U in %q, want only printable characters", r, text)
			}
		}
	})
}

func TestCodeBlockEscapesControlCharacters(t *testing.T) {
	got := answer.View{Parts: []answer.Part{{Code: &answer.Code{Text: "a\x1b[2J\u202eb\n\nc"}}}}.FormatText()
	if want := "  a\\u001b[2J\\u202eb\n  \n  c"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
