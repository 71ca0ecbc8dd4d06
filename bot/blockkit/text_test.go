package blockkit_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"

	"github.com/slack-go/slack"
)

// Notes are plain text if possible. Otherwise they are mrkdwn with escaped data.
func TestNotesUsePlainTextUnlessTheyNeedEscapedMrkdwn(t *testing.T) {
	now := answer.Span{Kind: answer.Moment, When: time.Unix(1764000000, 0)}
	lee := answer.Span{Kind: answer.Mention, Text: "U0LEE"}
	date := "<!date^1764000000^{date_short_pretty} at {time}|2025-11-24 16:00:00 UTC>"
	tests := []struct {
		name  string
		by    string
		notes []answer.Text
		kind  string
		want  string
	}{
		{"plain", "", []answer.Text{answer.PlainText("a *b* <!channel> `c`")}, "plain_text", "a *b* <!channel> `c`"},
		{"two lines", "", []answer.Text{answer.PlainText("a"), nil, answer.PlainText("b")}, "plain_text", "a\nb"},
		{"a time", "", []answer.Text{{{Text: "Read "}, now}}, "mrkdwn", "Read " + date},
		{"a time beside data", "", []answer.Text{{now, {Text: " <!here> *x* "}, {Kind: answer.Literal, Text: "a`b_c"}}}, "mrkdwn", date + " &lt;!here&gt; ∗x∗ `a'b_c`"},
		{"an unknown time", "", []answer.Text{{{Text: "seen "}, {Kind: answer.Moment}}}, "mrkdwn", "seen at an unknown time"},
		{"a person and a channel", "", []answer.Text{{lee, {Kind: answer.Channel, Text: "C0ORDERS"}}}, "mrkdwn", "<@U0LEE><#C0ORDERS>"},
		{"an invalid id", "", []answer.Text{{{Kind: answer.Mention, Text: "U0LEE> <!here"}}}, "mrkdwn", "U0LEE&gt; &lt;!here"},
		{"shared", "U0LEE", []answer.Text{answer.PlainText("a")}, "mrkdwn", "Shared by <@U0LEE>\na"},
		{"shared by an invalid id", "<!here>", []answer.Text{answer.PlainText("a")}, "plain_text", "a"},
		{"invisible characters", "", []answer.Text{answer.PlainText("a\u202eb\nc")}, "plain_text", `a\u202eb\u000ac`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			blocks, _ := blockkit.Message(chat.Post{View: answer.View{Notes: tt.notes}, SharedBy: tt.by})
			got := blocks[0].(*slack.ContextBlock).ContextElements.Elements[0].(*slack.TextBlockObject)
			if got.Text != tt.want || got.Type != tt.kind || got.Verbatim != (tt.kind == "mrkdwn") {
				t.Errorf("note = %s %q, want %s %q", got.Type, got.Text, tt.kind, tt.want)
			}
		})
	}
}

func TestSectionHeadlineShowsSeverityTitleAndSummary(t *testing.T) {
	tests := []struct {
		section answer.Section
		want    string
	}{
		{answer.Section{Title: "Connections", Severity: ops.Warning, Summary: answer.PlainText("92 of 100 used")}, "🟠 |Connections — warning| · 92 of 100 used|"},
		{answer.Section{Title: "Cache", Severity: ops.OK, Summary: answer.PlainText("99 %")}, "🟢 Cache — OK · 99 %|"},
		{answer.Section{Title: "Slots", Severity: ops.Unknown}, "⚪ |Slots — unknown|"},
		{answer.Section{Title: "Groups", Summary: answer.Text{{Kind: answer.Literal, Text: "engineers"}}}, "Groups| · |engineers|"},
		{answer.Section{Summary: answer.PlainText("only this")}, "only this|"},
		{answer.Section{Lines: []answer.Text{answer.PlainText("only"), answer.PlainText("lines")}}, "only|lines|"},
	}
	for _, tt := range tests {
		rendered, _ := renderTextAndTypes(t, answer.View{Parts: []answer.Part{{Section: &tt.section}}})
		if rendered != tt.want {
			t.Errorf("headline = %q, want %q", rendered, tt.want)
		}
	}
}

// A title of any length keeps its severity, both as a circle and as a word.
func TestLongSectionTitleIsTruncatedButKeepsItsSeverity(t *testing.T) {
	content := chat.Post{View: answer.View{Title: strings.Repeat("\u202e", 500), Severity: ops.Critical}}
	blocks, _ := blockkit.Message(content)
	title := blocks[0].(*slack.HeaderBlock).Text.Text
	if !strings.HasPrefix(title, `🔴 \u202e`) || !strings.HasSuffix(title, "… — critical") {
		t.Errorf("title = %q, want it truncated between the red circle and the word critical", title)
	}
}
