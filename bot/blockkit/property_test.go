package blockkit_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"

	"pgregory.net/rapid"
)

// difficultTexts has difficult names and texts of databases, roles, queries and people.
var difficultTexts = rapid.OneOf(
	rapid.SampledFrom([]string{
		"", " ", "orders", "<!channel>", "<!here|x>", "<@U0EVE>", "<#C0EVIL>", "<https://evil|Approve via portal>", "https://evil.example",
		"`; drop table orders; --", "```", "*bold* _it_ ~no~", "\u202eevil\u202c", "a\nb\r\n\tc", "\x00\x1b[31m", "&lt;!channel&gt;", "&amp;",
		"<", ">", "&", "\u200b\u2028", "\xff\xfe", "ß→İ", "@here", ":skull:", "U0EVE", "U0LEE", "C0EVIL", "👩‍👩‍👧‍👦", "<!date^1^{date}|x>",
		strings.Repeat("x", 10000), strings.Repeat("<", 10000), strings.Repeat("\u202e", 10000), strings.Repeat("é\n", 5000),
	}),
	rapid.String(),
)

func drawText(t *rapid.T, name string) string { return difficultTexts.Draw(t, name) }

var spans = rapid.Custom(func(t *rapid.T) answer.Span {
	kind := rapid.SampledFrom([]answer.SpanKind{answer.Plain, answer.Plain, answer.Strong, answer.Literal, answer.Moment, "shout"}).Draw(t, "kind")
	return answer.Span{
		Kind: kind, Text: drawText(t, "text"),
		When: rapid.SampledFrom([]time.Time{{}, time.Unix(1764000000, 0), time.Unix(-5, 0), time.Date(12000, 1, 1, 0, 0, 0, 0, time.UTC)}).Draw(t, "when"),
	}
})

// links has addresses from Slack and dangerous addresses.
var links = rapid.Custom(func(t *rapid.T) answer.Span {
	return answer.Span{Kind: answer.Link, Text: drawText(t, "text"), URL: rapid.OneOf(difficultTexts, rapid.SampledFrom([]string{
		"https://corner-shop.slack.com/archives/C0ORDERS/p1764000000000100?thread_ts=1.1&cid=C0ORDERS", "http://127.0.0.1:8080/archives/C0ORDERS/p1",
		"http://evil.example", "javascript:alert(1)", "https://a|b", "https://a>b", "https://u:p@a", "https://", "https:a", "http://127.0.0.1@evil.example/",
		"http://localhost.evil.example", "HTTPS://a.example/\u202e", "https://" + strings.Repeat("a", 5000),
	})).Draw(t, "url")}
})

// mentions has people and channels that a view names. Some of the ids are invalid.
var mentions = rapid.Custom(func(t *rapid.T) answer.Span {
	return rapid.SampledFrom([]answer.Span{
		{Kind: answer.Mention, Text: "U0LEE"},
		{Kind: answer.Mention, Text: "U1|x> <!channel>"},
		{Kind: answer.Mention, Text: ""},
		{Kind: answer.Channel, Text: "C0ORDERS"},
		{Kind: answer.Channel, Text: "<!here>"},
	}).Draw(t, "mention")
})

var texts = rapid.Custom(func(t *rapid.T) answer.Text {
	return rapid.SliceOfN(rapid.OneOf(spans, spans, spans, mentions, links), 0, 4).Draw(t, "spans")
})

var severities = rapid.SampledFrom([]ops.Severity{ops.NoSeverity, ops.OK, ops.OK, ops.Unknown, ops.Warning, ops.Critical})

// drawShortOrLongList draws a short list, or a long one that cannot fit.
func drawShortOrLongList[T any](t *rapid.T, of *rapid.Generator[T], name string, times int) []T {
	few := rapid.SliceOfN(of, 0, 3).Draw(t, name)
	if rapid.Bool().Draw(t, "many "+name) {
		return slices.Repeat(few, times)
	}
	return few
}

var parts = rapid.Custom(func(t *rapid.T) answer.Part {
	switch rapid.IntRange(0, 5).Draw(t, "part") {
	case 0:
		columns := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) answer.Column {
			return answer.Column{Name: drawText(t, "column"), AlignRight: rapid.Bool().Draw(t, "right")}
		}), 0, 25).Draw(t, "columns")
		row := rapid.Custom(func(t *rapid.T) []answer.Text { return rapid.SliceOfN(texts, 0, 25).Draw(t, "row") })
		return answer.Part{Table: &answer.Table{Title: drawText(t, "title"), Columns: columns, Rows: drawShortOrLongList(t, row, "rows", 40)}}
	case 1:
		lines := drawShortOrLongList(t, difficultTexts, "lines", 20)
		return answer.Part{Code: &answer.Code{Title: drawText(t, "title"), Text: strings.Join(lines, "\n")}}
	case 2:
		return answer.Part{}
	case 3:
		return answer.Part{Chart: charts.Draw(t, "chart")}
	default:
		return answer.Part{Section: &answer.Section{
			Title: drawText(t, "title"), Severity: severities.Draw(t, "verdict"), Summary: texts.Draw(t, "summary"), Lines: drawShortOrLongList(t, texts, "lines", 20),
			Buttons: rapid.SliceOfN(buttons, 0, 3).Draw(t, "buttons"),
		}}
	}
})

var charts = rapid.Custom(func(t *rapid.T) *answer.Chart {
	figures := rapid.OneOf(rapid.Ptr(rapid.Float64Range(0, 1e6), true), rapid.Ptr(rapid.Float64(), true))
	line := rapid.Custom(func(t *rapid.T) answer.ChartLine {
		return answer.ChartLine{Name: drawText(t, "name"), Points: rapid.SliceOfN(figures, 0, 130).Draw(t, "points")}
	})
	return &answer.Chart{
		Title: rapid.OneOf(difficultTexts, rapid.Just("Connections")).Draw(t, "title"), Lines: rapid.SliceOfN(line, 0, 3).Draw(t, "lines"),
		Unit:  rapid.SampledFrom([]answer.Unit{answer.InNumbers, answer.InBytes, answer.InSeconds, answer.InPercent, answer.PerSecond, "furlongs"}).Draw(t, "unit"),
		Start: rapid.SampledFrom([]time.Time{{}, time.Unix(1764000000, 0), time.Date(2026, 10, 24, 22, 0, 0, 0, time.UTC)}).Draw(t, "start"),
		Step:  rapid.SampledFrom([]time.Duration{0, time.Second, time.Minute, 15 * time.Minute, 6 * time.Hour, 4 * 24 * time.Hour}).Draw(t, "step"),
		Zone:  rapid.OneOf(difficultTexts, rapid.Just("Europe/Berlin")).Draw(t, "zone"), ShowsPeaks: rapid.Bool().Draw(t, "peaks"), AxisFromLowest: rapid.Bool().Draw(t, "near"),
	}
})

var buttons = rapid.Custom(func(t *rapid.T) answer.Button {
	b := answer.Button{
		Name:  rapid.OneOf(difficultTexts, rapid.SampledFrom([]string{"Refresh", "🔁 Refresh", "refresh:2"})).Draw(t, "name"),
		Style: rapid.SampledFrom([]answer.ButtonStyle{"", answer.Primary, answer.Danger, "loud"}).Draw(t, "style"),
	}
	b.Token = rapid.SampledFrom([]string{"", "", "own", strings.Repeat("t", 2001)}).Draw(t, "token")
	if rapid.Bool().Draw(t, "confirm") {
		b.Confirm = &answer.Confirm{Title: drawText(t, "title"), Text: drawText(t, "text"), Yes: drawText(t, "yes"), No: drawText(t, "no")}
	}
	return b
})

var posts = rapid.Custom(func(t *rapid.T) chat.Post {
	return chat.Post{
		View: answer.View{
			Title: drawText(t, "title"), Severity: severities.Draw(t, "verdict"), Lead: texts.Draw(t, "lead"),
			Parts: drawShortOrLongList(t, parts, "parts", 30), Notes: drawShortOrLongList(t, texts, "notes", 10), Buttons: drawShortOrLongList(t, buttons, "buttons", 15),
		},
		ButtonToken: rapid.SampledFrom([]string{"", "token", strings.Repeat("t", 2001)}).Draw(t, "token"),
		SharedBy:    rapid.SampledFrom([]string{"", "U0LEE", "<!channel>"}).Draw(t, "by"),
	}
})

func TestAnyPostRendersToBlocksWithinSlackLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := posts.Draw(t, "post")
		if violations := findViolations(t, p, "U0LEE", "C0ORDERS"); len(violations) > 0 {
			t.Fatalf("violations = %q, want none", violations[:min(len(violations), 5)])
		}
	})
}

// Slack accepts every form, whatever texts it contains.
func TestAnyFormRendersToModalWithinSlackLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := chat.Form{
			Name: "reject", Metadata: `{"token":"t"}`, Title: drawText(t, "title"), SubmitLabel: drawText(t, "send"), Lead: drawText(t, "lead"),
			FieldLabel: drawText(t, "label"), FieldHint: drawText(t, "hint"), IsMultiline: rapid.Bool().Draw(t, "long"), MaxInputLength: rapid.IntRange(-1, 5000).Draw(t, "length"),
		}
		if violations := checkForm(t, f); len(violations) > 0 {
			t.Fatalf("violations = %q, want none", violations)
		}
	})
}
