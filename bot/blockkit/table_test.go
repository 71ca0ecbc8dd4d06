package blockkit

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
)

// A table that is too wide for a phone becomes lines. Other tables stay tables.
func TestTableTooWideForPhoneIsRenderedAsLines(t *testing.T) {
	text := func(cells ...string) (row []answer.Text) {
		for _, cell := range cells {
			row = append(row, answer.PlainText(cell))
		}
		return row
	}
	sessions := answer.Table{
		Title: "Longest first", Columns: []answer.Column{{Name: "pid"}, {Name: "for"}, {Name: "who"}, {Name: "statement"}},
		Rows: [][]answer.Text{
			text("4242", "12 min", "ana via psql on her laptop", "UPDATE orders SET total = ? WHERE id = ?"),
			text("4243", "", "shop", "SELECT <!channel> FROM orders JOIN items USING (id)"),
		},
	}
	render := func(table answer.Table) string {
		blocks, _ := Message(chat.Post{View: answer.View{Parts: []answer.Part{{Table: &table}}}})
		body, err := json.Marshal(blocks)
		if err != nil {
			t.Fatal(err)
		}
		return string(body)
	}
	got := render(sessions)
	if strings.Contains(got, `"type":"table"`) || !strings.Contains(got, `{"type":"text","text":"4242","style":{"bold":true}}`) ||
		!strings.Contains(got, " · statement ") || strings.Contains(got, `" · "`) || strings.Count(got, " · for ") != 1 {
		t.Errorf("blocks = %s, want lines with bold keys and named cells, and no table", got)
	}
	sessions.Rows = append(sessions.Rows, text("4244", "3 s", "shop", "COMMIT"))
	for i := range sessions.Rows {
		sessions.Rows[i][1] = answer.PlainText("3 s")
	}
	if got := render(sessions); strings.Count(got, "for 3 s") != 1 {
		t.Errorf("blocks = %s, want the value that all rows share only once", got)
	}
	sessions.Columns, sessions.Rows = sessions.Columns[:2], [][]answer.Text{text("4242", "12 min")}
	if got := render(sessions); !strings.Contains(got, `"type":"table"`) {
		t.Errorf("blocks of a narrow table = %s, want a table", got)
	}
}
