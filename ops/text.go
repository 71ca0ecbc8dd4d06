package ops

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// Text is what a finding, an error or an answer says, in typed parts. Messages give SQL a button, and show a time in the
// reader's time zone. The zero value is the empty text.
type Text []Span

// Span is a part of a Text, with one kind.
type Span struct {
	Kind SpanKind  `json:",omitempty"`
	Text string    `json:",omitempty"` // for a mention and a channel the id
	When time.Time `json:",omitzero"`  // for a moment
	URL  string    `json:",omitempty"` // for a link

	ExactValue string `json:"Value,omitempty"` // for programs, if Text is rounded

	IsRecommended bool   `json:"-"` // a statement that people can run, with its semicolon
	verbatim      string // what Verbatim writes, if that is not Text
}

type SpanKind string

// The kinds of span.
const (
	PlainKind   SpanKind = ""
	StrongKind  SpanKind = "strong"
	LiteralKind SpanKind = "literal" // a name, a value or a command
	MentionKind SpanKind = "mention" // a person, by id; never made from external text
	ChannelKind SpanKind = "channel" // a channel, by id
	MomentKind  SpanKind = "moment"  // a time, shown in the reader's time zone
	// LinkKind leads to a message of dbbot or to a commit in the team's repository. It is never made from other data.
	LinkKind SpanKind = "link"
)

// MaxSpanRunes is Slack's limit for one text.
const MaxSpanRunes = 3000

// lineBreak is a space where a text is shown on one line.
var lineBreak = Span{Text: " ", verbatim: "\n"}

// Words converts sentences that may have line breaks, and names in back-ticks.
func Words(words string) (text Text) {
	for i, line := range splitOutsideQuotes(words, '\n') {
		if i > 0 {
			text = append(text, lineBreak)
		}

		pieces := splitOutsideQuotes(line, '`')
		if len(pieces)%2 == 0 { // a back-tick has no partner
			pieces = []string{line}
		}
		for i, piece := range pieces {
			if isInBackticks := i%2 == 1; isInBackticks {
				text = append(text, Span{Kind: LiteralKind, Text: piece, verbatim: "`" + piece + "`"})
			} else if piece != "" {
				text = append(text, Span{Text: piece})
			}
		}
	}
	return text
}

// splitOutsideQuotes splits words at a separator outside of double quotes. Names stand in double quotes, and must not
// change the layout of a message.
func splitOutsideQuotes(words string, separator byte) (pieces []string) {
	start, inQuotes := 0, false
	for i := range len(words) {
		switch {
		case words[i] == '"':
			inQuotes = !inQuotes
		case words[i] == separator && !inQuotes:
			pieces, start = append(pieces, words[start:i]), i+1
		}
	}
	return append(pieces, words[start:])
}

// Code returns a command of dbbot, Redis or the shell.
func Code(command string) Text { return Text{{Kind: LiteralKind, Text: command}} }

// SQL recommends statements, each on a line of its own. A statement has "…" where a person must fill something in.
func SQL(statements ...string) Text {
	return JoinLines(Map(statements, func(sql string) Text {
		return Text{{Kind: LiteralKind, Text: strings.TrimSuffix(sql, ";") + ";", IsRecommended: true}}
	})...)
}

// Time returns a moment. Verbatim writes it in UTC, to the minute.
func Time(t time.Time) Text {
	return Text{{Kind: MomentKind, When: t, verbatim: t.UTC().Format("2006-01-02 15:04 UTC")}}
}

// Textf formats like fmt.Sprintf. The verb %v is only for a Span or a Text, which keep their kinds. Only the format can
// break a line, so that an argument never acts as mark-up.
func Textf(format string, args ...any) (text Text) {
	if line, rest, hasBreak := strings.Cut(format, "\n"); hasBreak {
		verbs := min(len(args), strings.Count(line, "%")-2*strings.Count(line, "%%"))
		return JoinLines(Textf(line, args[:verbs]...), Textf(rest, args[verbs:]...))
	}

	firstArg := 0
	addPlain := func(format string, args []any) {
		if plain := fmt.Sprintf(format, args...); plain != "" {
			text = append(text, Span{Text: plain})
		}
	}
	for i, arg := range args {
		if span, isSpan := arg.(Span); isSpan {
			arg = Text{span}
		}
		if inner, isText := arg.(Text); isText {
			before, after, _ := strings.Cut(format, "%v")
			addPlain(before, args[firstArg:i])
			text, format, firstArg = append(text, inner...), after, i+1
		}
	}
	addPlain(format, args[firstArg:])
	return text
}

// JoinLines puts each text that is not empty on a line of its own.
func JoinLines(lines ...Text) (joined Text) {
	for _, line := range lines {
		if len(joined) > 0 && len(line) > 0 {
			joined = append(joined, lineBreak)
		}
		joined = append(joined, line...)
	}
	return joined
}

// Lines splits a text at its line breaks, and leaves out empty lines.
func (t Text) Lines() []Text {
	lines := []Text{nil}
	for _, span := range t {
		if span == lineBreak {
			lines = append(lines, nil)
		} else {
			lines[len(lines)-1] = append(lines[len(lines)-1], span)
		}
	}
	return Filter(lines, func(line Text) bool { return len(line) > 0 })
}

// Statements returns the SQL that a text recommends.
func (t Text) Statements() []string {
	statements := Filter(t, func(s Span) bool { return s.IsRecommended })
	return Map(statements, func(s Span) string { return s.Text })
}

// String writes the text on one line that is safe to show. Times are in UTC.
func (t Text) String() string {
	var b strings.Builder
	for _, span := range t {
		switch span.Kind {
		case MentionKind:
			b.WriteString("@" + Printable(span.Text, MaxSpanRunes))
		case ChannelKind:
			b.WriteString("#" + Printable(span.Text, MaxSpanRunes))
		case MomentKind:
			b.WriteString(span.When.UTC().Format("2006-01-02 15:04:05 UTC"))
		case LinkKind:
			b.WriteString(Printable(strings.TrimSpace(span.Text+" ("+span.URL+")"), MaxSpanRunes))
		default:
			b.WriteString(Printable(span.Text, MaxSpanRunes))
		}
	}
	return b.String()
}

// Verbatim writes the text of a finding or an error with its line breaks and back-ticks, and escapes nothing.
func (t Text) Verbatim() string {
	return strings.Join(Map(t, func(s Span) string { return cmp.Or(s.verbatim, s.Text) }), "")
}

// UnmarshalJSON reads spans, or a string as words.
func (t *Text) UnmarshalJSON(data []byte) error {
	if !bytes.HasPrefix(data, []byte(`"`)) {
		return json.Unmarshal(data, (*[]Span)(t))
	}

	var words string
	err := json.Unmarshal(data, &words)
	*t = Words(words)
	return err
}

// Capitalize changes the first letter to upper case, except in names with an underscore like pg_stat_statements.
func Capitalize(s string) string {
	if word, _, _ := strings.Cut(s, " "); strings.Contains(word, "_") {
		return s
	}
	_, first := utf8.DecodeRuneInString(s)
	return strings.ToUpper(s[:first]) + s[first:]
}
