package blockkit_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
)

// newQueryView has the same value in every cell. Its first column is a time.
func newQueryView(rows, columns int, value string) answer.View {
	table := &answer.Table{}
	var cells []answer.Text
	var values []*string
	for i := range columns {
		table.Columns = append(table.Columns, answer.Column{Name: fmt.Sprint("c", i+1), IsTime: i == 0})
		cells, values = append(cells, answer.PlainText(value)), append(values, &value)
	}
	for range rows {
		table.Rows, table.Values = append(table.Rows, cells), append(table.Values, values)
	}
	return answer.View{Title: "Rows", Parts: []answer.Part{{Table: table}}}
}

func TestQueryRowsAreTableThatSaysWhatItLeavesOut(t *testing.T) {
	const family = "👨\u200d👩\u200d👧"
	for _, tt := range []struct {
		rows, columns int
		value, want   string
	}{
		{1, 34, "a3f1c2d4-0000-4000-8000-123456789abc", `"text":"c34"`},
		{1, 1, "2026-12-20 14:05:09.123456+00", `"2026-12-20 14:05:09+00"`},
		{1, 2, "14:05:09.5", `"14:05:09.5"`},
		{2, 2, "{\r\n  \"a\": 1\n} " + family, `"{\n  \"a\": 1\n} ` + family + `"`},
		{1, 1, "a\u200db\u202e", `"a\\u200db\\u202e"`},
		{1, 1, "", `"''"`},
		{2, 1, "done :tada:", `{"type":"text","text":"done :tada:"}`},
		{2, 3, "a\nb", `"is_wrapped":true`},
		{2, 4, "a\nb", `"is_wrapped":false`},
		{1, 1, strings.Repeat("x", 1500) + "end", `xend"`},
		{300, 3, "7", "room for 99 rows, so 201 rows are left out"},
		{2, 22, "7", "No room for 2 more columns: c21, c22."},
		{1, 101, "7", "No room for 2 more columns: c100, c101."},
		{50, 20, strings.Repeat("x", 5000), "48 rows are left out. Use a condition or OFFSET to see them. Values that end with … are cut."},
	} {
		blocks, _ := blockkit.Message(chat.Post{View: newQueryView(tt.rows, tt.columns, tt.value)})
		encoded, _ := json.Marshal(blocks)
		if got := string(encoded); !strings.Contains(got, `"type":"table"`) || !strings.Contains(got, tt.want) {
			t.Errorf("%d rows of %d columns: got %.600s, want a table and %s", tt.rows, tt.columns, got, tt.want)
		}
	}
}

func TestQueryRowsAsTextKeepLineBreaksAndSayWhenTheyAreCut(t *testing.T) {
	for value, want := range map[string]string{"a\nb": "  c1: a\n    b\n", strings.Repeat("x", 50_000): "cuts values after 3,000 characters"} {
		if got := newQueryView(1, 2, value).FormatText(); !strings.Contains(got, want) {
			t.Errorf("got %.200q, want %q", got, want)
		}
	}
}
