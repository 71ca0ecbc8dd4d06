package blockkit_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"

	"github.com/slack-go/slack"
)

func newSectionPart(title string, severity ops.Severity, lines ...answer.Text) answer.Part {
	return answer.Part{Section: &answer.Section{Title: title, Severity: severity, Summary: answer.PlainText("a summary"), Lines: lines}}
}

func generate[T any](n int, make func(i int) T) (list []T) {
	for i := range n {
		list = append(list, make(i))
	}
	return list
}

func lineGenerator(n int) func(int) answer.Text {
	return func(i int) answer.Text {
		return answer.PlainText(fmt.Sprintf("line %d %s", i, strings.Repeat("x", n)))
	}
}

// renderTextAndTypes returns all texts of a message, one after the other, and the types of its blocks.
func renderTextAndTypes(t *testing.T, v answer.View) (rendered, types string) {
	t.Helper()
	blocks, _ := blockkit.Message(chat.Post{View: v, ButtonToken: "token"})
	var b strings.Builder
	var walk func(any)
	walk = func(value any) {
		switch v := value.(type) {
		case []any:
			for _, item := range v {
				walk(item)
			}
		case map[string]any:
			if s, is := v["text"].(string); is {
				b.WriteString(s + "|")
			} else {
				walk(v["text"])
			}
			walk(v["elements"])
			walk(v["rows"])
		}
	}
	for _, block := range decodeBlocks(t, blocks) {
		walk(block)
		types += fmt.Sprint(block["type"], " ")
	}
	return b.String(), strings.TrimSpace(types)
}

// Each of these posts is too large in one way. The message is within the limits and says what is missing.
func TestOversizedMessageIsTruncatedAndSaysWhatIsMissing(t *testing.T) {
	row := func(int) []answer.Text { return []answer.Text{answer.PlainText(strings.Repeat("c", 100)), nil} }
	wide := generate(25, func(i int) answer.Column { return answer.Column{Name: fmt.Sprint("c", i)} })
	tests := []struct {
		name      string
		view      answer.View
		wantTexts []string
	}{
		{"sections", answer.View{Parts: generate(400, func(i int) answer.Part {
			return newSectionPart(fmt.Sprintf("section %d %s", i, strings.Repeat("x", 100)), ops.Critical)
		})}, []string{" sections. "}},
		{"parts", answer.View{Parts: generate(90, func(int) answer.Part {
			return answer.Part{Code: &answer.Code{Text: "select 1"}}
		})}, []string{"Not shown: 43 lines. "}},
		{"lines", answer.View{Parts: []answer.Part{newSectionPart("locks", ops.Critical, generate(52, lineGenerator(5))...)}}, []string{"… 12 lines more", "Not shown: 12 lines. ", "dbbot ask"}},
		{"long lines", answer.View{Parts: []answer.Part{newSectionPart("locks", ops.Critical, generate(30, lineGenerator(500))...)}}, []string{"… 12 lines more"}},
		{"code", answer.View{Parts: []answer.Part{{Code: &answer.Code{Title: "SQL", Text: strings.Repeat("select 1\n", 400)}}}}, []string{"… 67 lines more", "Not shown: 67 lines. "}},
		{"one line of code", answer.View{Parts: []answer.Part{{Code: &answer.Code{Title: "SQL", Text: strings.Repeat("x", 9000)}}}}, []string{"x…", "… 1 line more", "Not shown: 1 line. "}},
		{"rows", answer.View{Parts: []answer.Part{{Table: &answer.Table{Title: "tables", Columns: wide[:2], Rows: generate(200, func(int) []answer.Text { return nil })}}}}, []string{"… 99 of 200 rows", "Not shown: 101 rows. "}},
		{"long rows", answer.View{Parts: []answer.Part{{Table: &answer.Table{Columns: wide[:2], Rows: generate(99, row)}}}}, []string{"… 93 of 99 rows"}},
		{"columns", answer.View{Parts: []answer.Part{{Table: &answer.Table{Columns: wide}}}}, []string{"… 20 of 25 columns", "Not shown: 5 columns. "}},
		{"notes", answer.View{Notes: generate(12, lineGenerator(5))}, []string{"Not shown: 2 notes. "}},
		{"notes that grow", answer.View{Notes: generate(9, func(int) answer.Text {
			return answer.Text{{Kind: answer.Mention, Text: "U0LEE"}, {Text: strings.Repeat("<", 380)}}
		})}, []string{"Not shown: 8 notes. "}},
		{"buttons", answer.View{Buttons: generate(30, func(i int) answer.Button { return answer.Button{Name: fmt.Sprint("b", i)} })}, []string{"Not shown: 5 buttons. "}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if violations := findViolations(t, chat.Post{View: tt.view}, "U0LEE"); len(violations) > 0 {
				t.Errorf("violations = %q, want none", violations)
			}
			rendered, _ := renderTextAndTypes(t, tt.view)
			for _, want := range tt.wantTexts {
				if !strings.Contains(rendered, want) {
					t.Errorf("text = …%s, want %q in it", rendered[max(0, len(rendered)-300):], want)
				}
			}
		})
	}
}

// Details do not displace the severity of a later part.
func TestLongDetailsDoNotDisplaceLaterSectionHeadline(t *testing.T) {
	v := answer.View{Parts: []answer.Part{
		newSectionPart("locks", ops.Warning, generate(40, lineGenerator(400))...),
		{Code: &answer.Code{Title: "query", Text: strings.Repeat("select 1\n", 300)}},
		{Table: &answer.Table{Columns: []answer.Column{{Name: "a"}}, Rows: generate(99, func(int) []answer.Text { return []answer.Text{answer.PlainText(strings.Repeat("r", 190))} })}},
		newSectionPart("replication", ops.Critical),
	}}
	if rendered, _ := renderTextAndTypes(t, v); !strings.Contains(rendered, "replication") {
		t.Errorf("text = …%s, want the last section, replication", rendered[max(0, len(rendered)-300):])
	}
}

func TestSecondTableInMessageIsRenderedAsText(t *testing.T) {
	table := answer.Part{Table: &answer.Table{
		Title: "sizes", Columns: []answer.Column{{Name: "name"}, {Name: "MB", AlignRight: true}},
		Rows: [][]answer.Text{{answer.PlainText("orders"), answer.PlainText("7")}, {answer.PlainText("ordered_items")}},
	}}
	rendered, types := renderTextAndTypes(t, answer.View{Parts: []answer.Part{table, table}})
	if types != "rich_text table rich_text" {
		t.Errorf("block types = %s, want rich_text table rich_text", types)
	}
	if want := "sizes|orders| · MB 7|ordered_items|"; !strings.HasSuffix(rendered, want) {
		t.Errorf("the second table:\n%s\nwant it to end in\n%s", rendered, want)
	}
}

// The buttons of a section are directly below it, have their own tokens, and have distinct action ids.
func TestSectionButtonsFollowTheirSectionWithOwnTokensAndIDs(t *testing.T) {
	waiting := func(title, token string, buttons ...string) answer.Part {
		return answer.Part{Section: &answer.Section{Title: title, Buttons: generate(len(buttons), func(i int) answer.Button {
			return answer.Button{Name: buttons[i], Token: token}
		})}}
	}
	blocks, _ := blockkit.Message(chat.Post{ButtonToken: "post", View: answer.View{
		Parts:   []answer.Part{waiting("#1", "one", "Approve", "Reject"), waiting("#2", "", "Approve"), newSectionPart("quiet", ops.OK)},
		Buttons: []answer.Button{{Name: "Approve"}, {Name: "Refresh", Token: "own"}},
	}})
	var got []string
	for _, block := range blocks {
		actions, is := block.(*slack.ActionBlock)
		if !is {
			got = append(got, string(block.BlockType()))
			continue
		}
		for _, element := range actions.Elements.ElementSet {
			button := element.(*slack.ButtonBlockElement)
			got = append(got, button.ActionID+"="+button.Value)
		}
	}
	if want := "rich_text approve:2=one reject=one rich_text approve:3=post rich_text approve=post refresh=own"; strings.Join(got, " ") != want {
		t.Errorf("blocks and buttons = %q, want %q", strings.Join(got, " "), want)
	}
}

// A Home tab shows tables as text. A table that contains only blanks must not create an empty text there.
func TestTableOfBlankCellsRendersToValidSlackBlocks(t *testing.T) {
	table := answer.Part{Table: &answer.Table{Columns: []answer.Column{{Name: " "}}, Rows: [][]answer.Text{{answer.PlainText("  ")}}}}
	if violations := findViolations(t, chat.Post{View: answer.View{Parts: []answer.Part{table}}}); len(violations) > 0 {
		t.Errorf("violations = %q, want none", violations)
	}
}

// The lines of a section leave enough room for its buttons.
func TestLongSectionLinesLeaveRoomForItsButtons(t *testing.T) {
	s := newSectionPart("locks", ops.Critical, generate(40, lineGenerator(500))...)
	s.Section.Buttons = []answer.Button{{Name: strings.Repeat("Terminate ", 7), Confirm: &answer.Confirm{Text: strings.Repeat("x", 300)}}}
	if _, types := renderTextAndTypes(t, answer.View{Parts: []answer.Part{s}}); !strings.Contains(types, "actions") {
		t.Errorf("block types = %s, want actions among them", types)
	}
}

func TestSectionsAndButtonsBeyondBlockLimitAreCountedInNote(t *testing.T) {
	v := answer.View{Parts: generate(30, func(i int) answer.Part {
		return answer.Part{Section: &answer.Section{Title: fmt.Sprint("#", i), Buttons: []answer.Button{{Name: "Approve"}, {Name: "Reject"}}}}
	})}
	if violations := findViolations(t, chat.Post{View: v, ButtonToken: "t"}); len(violations) > 0 {
		t.Errorf("violations = %q, want none", violations)
	}
	if rendered, types := renderTextAndTypes(t, v); !strings.Contains(rendered, "Not shown: 14 buttons, 6 sections.") || strings.Count(types, "actions") != 23 {
		t.Errorf("block types = %s, text = …%s, want 23 actions and a note about the rest", types, rendered[len(rendered)-200:])
	}
}

func TestButtonNamesBecomeUniqueLowercaseActionIDs(t *testing.T) {
	tests := []struct{ names, ids []string }{
		{[]string{"Refresh", "Share"}, []string{"refresh", "share"}},
		{[]string{"✅ Approve", "Reject"}, []string{"approve", "reject"}},
		{[]string{"Approve", "approve", "Approve:2"}, []string{"approve", "approve:2", "approve:2:2"}},
		{[]string{"", "  ", "🔥"}, []string{"button"}},
	}
	for _, tt := range tests {
		v := answer.View{Buttons: generate(len(tt.names), func(i int) answer.Button { return answer.Button{Name: tt.names[i]} })}
		blocks, _ := blockkit.Message(chat.Post{View: v, ButtonToken: "token"})
		var ids []string
		for _, element := range blocks[0].(*slack.ActionBlock).Elements.ElementSet {
			button := element.(*slack.ButtonBlockElement)
			if ids = append(ids, button.ActionID); button.Value != "token" {
				t.Errorf("value of %s = %q, want token", button.ActionID, button.Value)
			}
		}
		if fmt.Sprint(ids) != fmt.Sprint(tt.ids) {
			t.Errorf("%q: action ids %q, want %q", tt.names, ids, tt.ids)
		}
	}
}

func TestBlockIDsChangeOnlyWithMessageContent(t *testing.T) {
	id := func(summary string) string {
		blocks, _ := blockkit.Message(chat.Post{View: answer.View{Title: "orders", Lead: answer.PlainText(summary)}})
		return blocks[0].ID()
	}
	up, down, again := id("up"), id("down"), id("up")
	if up == down || up != again {
		t.Errorf("ids = %s, %s and %s, want only the first and the last equal", up, down, again)
	}
}

func TestTextWithoutBlocksIsTruncatedWithoutSplittingEntities(t *testing.T) {
	for _, filler := range []string{"<", "é", "a", "🟠", "\u202e"} {
		v := answer.View{Parts: generate(50, func(int) answer.Part { return answer.Part{Code: &answer.Code{Text: strings.Repeat(filler, 300)}} })}
		text := blockkit.TextWithoutBlocks(chat.Post{View: v, SharedBy: "U0LEE"})
		hasHintAndSharer := strings.HasSuffix(text, "in a terminal.") && strings.Contains(text, "Shared by <@U0LEE>")
		if len(text) > 4000 || len(text) < 3900 || !hasHintAndSharer {
			t.Errorf("%q: got %d bytes that end in %q, want 3900 to 4000 with the hint and who shared",
				filler, len(text), text[len(text)-60:])
		}
		if body, _, _ := strings.Cut(text, "\n… Too long for Slack"); filler == "<" && !strings.HasSuffix(body, "&lt;") {
			t.Errorf("text ends in %q, want a whole entity", body[len(body)-10:])
		}
	}
}
