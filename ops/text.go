package ops

import (
	"fmt"
	"strings"
	"time"
)

// Text is what a finding or an error says, in typed parts. Messages give SQL a button, and show a time in the reader's
// time zone. The zero value is the empty text.
type Text []Span

// Span is a part of a Text.
type Span struct {
	Kind SpanKind
	Text string
	Time time.Time // for TimeSpan
}

type SpanKind int

// The kinds of span.
const (
	WordsSpan SpanKind = iota // may have line breaks, and names in back-ticks
	CodeSpan                  // a command that people copy
	SQLSpan                   // one recommended statement, with its semicolon
	TimeSpan
)

// Words returns a text that has nothing to run or to convert.
func Words(words string) Text {
	if words == "" {
		return nil
	}
	return Text{{Text: words}}
}

// Code returns a command of dbbot, Redis or the shell.
func Code(command string) Text { return Text{{Kind: CodeSpan, Text: command}} }

// SQL recommends statements, each on a line of its own. A statement has "…" where a person must fill something in.
func SQL(statements ...string) Text {
	return JoinLines(Map(statements, func(sql string) Text {
		return Text{{Kind: SQLSpan, Text: strings.TrimSuffix(sql, ";") + ";"}}
	})...)
}

// Time returns a moment. Plain text shows it in UTC, to the minute.
func Time(t time.Time) Text {
	return Text{{Kind: TimeSpan, Text: t.UTC().Format("2006-01-02 15:04 UTC"), Time: t}}
}

// Textf formats like fmt.Sprintf. The verb %v is only for arguments of type Text, whose spans keep their kinds.
func Textf(format string, args ...any) (text Text) {
	firstArg := 0
	for i, arg := range args {
		if inner, isText := arg.(Text); isText {
			before, after, _ := strings.Cut(format, "%v")
			text = append(text, Words(fmt.Sprintf(before, args[firstArg:i]...))...)
			text = append(text, inner...)
			format, firstArg = after, i+1
		}
	}
	return append(text, Words(fmt.Sprintf(format, args[firstArg:]...))...)
}

// JoinLines puts each text that is not empty on a line of its own.
func JoinLines(lines ...Text) (joined Text) {
	for _, line := range lines {
		if len(joined) > 0 && len(line) > 0 {
			joined = append(joined, Span{Text: "\n"})
		}
		joined = append(joined, line...)
	}
	return joined
}

// Lines splits a text at the line breaks in its words, and leaves out empty lines.
func (t Text) Lines() []Text {
	lines := []Text{nil}
	for _, span := range t {
		if span.Kind != WordsSpan {
			lines[len(lines)-1] = append(lines[len(lines)-1], span)
			continue
		}

		for i, words := range SplitOutsideQuotes(span.Text, '\n') {
			if i > 0 {
				lines = append(lines, nil)
			}
			lines[len(lines)-1] = append(lines[len(lines)-1], Words(words)...)
		}
	}
	return Filter(lines, func(line Text) bool { return len(line) > 0 })
}

// SplitOutsideQuotes splits words at a separator outside of double quotes. Names stand in double quotes, and must not
// change the layout of a message.
func SplitOutsideQuotes(words string, separator byte) (pieces []string) {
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

// Statements returns the SQL that a text recommends.
func (t Text) Statements() []string {
	statements := Filter(t, func(s Span) bool { return s.Kind == SQLSpan })
	return Map(statements, func(s Span) string { return s.Text })
}

func (t Text) String() string {
	return strings.Join(Map(t, func(s Span) string { return s.Text }), "")
}

// MarshalText writes the plain text, which scripts read.
func (t Text) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText reads a plain text as words.
func (t *Text) UnmarshalText(words []byte) error {
	*t = Words(string(words))
	return nil
}
