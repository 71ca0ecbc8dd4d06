package blockkit_test

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// FuzzExternalTextCreatesNoMentionLinkOrInvalidBlock puts one external text into every place of a post, beside dates and mentions, so that notes need mrkdwn.
// Slack must accept the message, and the text must not create a mention, link or broadcast.
func FuzzExternalTextCreatesNoMentionLinkOrInvalidBlock(f *testing.F) {
	for _, s := range []string{
		"orders", "<!channel>", "<@U0EVE>", "<https://evil|x>", "&lt;!here&gt;", "&amp;lt;", "`*_~", "\u202e", "\x00", "\xff", "https://a|b>", "a\nb", "<!date^1^{date}|x>",
		"http://127.0.0.1@evil.example/", "https://evil.example/|<!here>", strings.Repeat("&", 5000), strings.Repeat("\u202e<", 3000),
	} {
		f.Add(s)
	}
	lee, moment := answer.Span{Kind: answer.Mention, Text: "U0LEE"}, answer.Span{Kind: answer.Moment, When: time.Unix(1764000000, 0)}
	f.Fuzz(func(t *testing.T, s string) {
		line := answer.Text{lee, {Text: s}, moment}
		for _, kind := range []answer.SpanKind{answer.Strong, answer.Literal, answer.Mention, answer.Channel, answer.Link} {
			line = append(line, answer.Span{Kind: kind, Text: s, URL: s})
		}
		press := answer.Button{Name: s, Confirm: &answer.Confirm{Title: s, Text: s, Yes: s, No: s}}
		p := chat.Post{SharedBy: s, ButtonToken: "t", View: answer.View{
			Title: s, Severity: ops.Warning, Lead: line, Notes: []answer.Text{line, {{Text: s}}}, Buttons: []answer.Button{press},
			Parts: []answer.Part{
				{Section: &answer.Section{Title: s, Severity: ops.Warning, Summary: line, Lines: []answer.Text{line}, Buttons: []answer.Button{press}}},
				{Code: &answer.Code{Title: s, Text: s}},
				{Table: &answer.Table{Title: s, Columns: []answer.Column{{Name: s}, {Name: s, AlignRight: true}}, Rows: [][]answer.Text{newTableRow(s)}}},
			},
		}}
		// The text can be a valid id or an address of Slack by chance. Then the mention or link is correct.
		violations := findViolations(t, p, "U0LEE", s)
		form := chat.Form{Name: "f", Title: s, SubmitLabel: s, Lead: s, FieldLabel: s, FieldHint: s}
		violations = append(violations, checkForm(t, form)...)
		c := checker{}
		c.checkMrkdwn("plain", blockkit.EscapeText(s))
		if violations = append(violations, c.violations...); len(violations) > 0 {
			t.Fatalf("violations for %q = %q, want none", s, violations[:min(len(violations), 5)])
		}
	})
}

// FuzzEscapeTextReturnsBoundedTextWithoutMarkup tests only the escaping, which takes thousands of texts in the time of one message.
func FuzzEscapeTextReturnsBoundedTextWithoutMarkup(f *testing.F) {
	for _, s := range []string{"<!channel>", "&lt;", "a\nb\r\n", strings.Repeat("&", 4000), strings.Repeat("é<", 2000), "\xff<\x00"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		text := blockkit.EscapeText(s)
		c := checker{}
		c.checkMrkdwn("plain", text)
		if len(c.violations) > 0 || len(text) > 4000 || strings.ContainsAny(text, "<>\x00\u202e\r") || !utf8.ValidString(text) {
			t.Fatalf("EscapeText(%q) = %q, violations = %q, want valid text of at most 4000 bytes without mark-up", s, text, c.violations)
		}
	})
}

func newTableRow(s string) []answer.Text {
	return []answer.Text{answer.PlainText(s), {{Kind: answer.Literal, Text: s}}}
}
