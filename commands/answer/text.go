package answer

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"
)

// ToOpsError returns the *ops.Error in err, or a new one with the fallback message. It returns nil for nil.
func ToOpsError(err error, fallback string) *ops.Error {
	opsErr, ok := errors.AsType[*ops.Error](err)
	if !ok && err != nil {
		return &ops.Error{Message: fallback, Cause: err}
	}
	return opsErr
}

func ReasonAndFixLines(finding ops.Finding) []Text {
	if finding.Severity == ops.OK {
		return FormatFixLines(finding.Fix) // an optional improvement
	}

	isSentence := len(finding.Fix.Lines()) == 1 && strings.HasSuffix(finding.Fix.String(), ".")
	if finding.Why == "" || !isSentence {
		return append(NonEmptyLines(finding.Why), FormatFixLines(finding.Fix)...)
	}
	return []Text{append(PlainText(finding.Why+" "), finding.Fix...)}
}

// FormatFixLines shows the first lines of a fix, and counts the others. If only one line is left, it shows that line, because the count
// needs as much room.
func FormatFixLines(fix ops.Text) (lines []Text) {
	all := fix.Lines()
	limit := maxFixLines
	if len(all) == limit+1 {
		limit++
	}

	lines = all[:min(len(all), limit)]
	if hidden := len(all) - limit; hidden > 0 {
		lines = append(lines, Textf("and %s", ops.FormatCount(hidden, "more line")))
	}
	return lines
}

// Limits for external text in one line.
const (
	maxFixLines   = 3 // of one fix
	MaxNameRunes  = 60
	MaxQueryRunes = 120
)

// ShortName is like ops.PrintableName, but cuts the name to what fits a line of a message.
func ShortName(s string) string { return ops.Printable(s, MaxNameRunes) }

// FormatTarget returns "orders · production", for the small print of an answer.
func FormatTarget(target ops.Target) string {
	return JoinNonEmpty(" · ", ShortName(target.Database), ShortName(target.Environment))
}

func LiteralSpan(s string) Span { return Span{Kind: Literal, Text: s} }

// Textf is ops.Textf.
func Textf(format string, args ...any) Text { return ops.Textf(format, args...) }

// AgeIfKnown returns an empty string for an unknown age.
func AgeIfKnown(age ops.Duration, prefix string) string {
	if age == 0 {
		return ""
	}
	return prefix + age.String()
}

func StrongSpan(s string) Span { return Span{Kind: Strong, Text: s} }

func JoinNonEmpty(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

// JoinTexts joins the texts that are not empty to one line.
func JoinTexts(separator string, parts ...Text) (line Text) {
	for _, part := range parts {
		if len(line) > 0 && len(part) > 0 {
			line = append(line, Span{Text: separator})
		}
		line = append(line, part...)
	}
	return line
}

// TruncateLines returns the first lines, and a last line with the number of the others. more is the format of that line.
func TruncateLines(limit int, lines []Text, more string) []Text {
	if hidden := len(lines) - limit; hidden > 0 {
		return append(lines[:limit:limit], Textf(more, hidden))
	}
	return lines
}

func LiteralName(s string) Span { return LiteralSpan(ShortName(s)) }

func NonEmptyTexts(texts ...Text) []Text {
	return slices.DeleteFunc(texts, func(t Text) bool { return len(t) == 0 })
}

// WithFailure explains why there was no answer. Details that are not for people stay in the log.
func (s Section) WithFailure(err error, severity ops.Severity, consequence string) Section {
	fallback := "did not answer"
	if errors.Is(err, context.DeadlineExceeded) {
		fallback += " in time"
	}

	problem := ToOpsError(err, fallback)
	s.Severity, s.Summary = severity, problem.MessageText()
	s.Lines = NonEmptyTexts(problem.HintText())
	if consequence != "" {
		s.Lines = append(s.Lines, PlainText(Capitalize(consequence)+"."))
	}

	return s
}

// TitleInSentence writes a title with a small first letter. JWT_SECRET and TLS stay as they are.
func TitleInSentence(title string) string {
	_, firstSize := utf8.DecodeRuneInString(title)
	_, secondSize := utf8.DecodeRuneInString(title[firstSize:])
	beginning := title[:firstSize+secondSize]
	if strings.ToUpper(beginning) == beginning {
		return title
	}
	return strings.ToLower(title[:firstSize]) + title[firstSize:]
}

func NonEmptyLines(sentences ...string) []Text {
	return ops.Map(ops.Filter(sentences, func(sentence string) bool { return strings.TrimSpace(sentence) != "" }), PlainText)
}

func Capitalize(s string) string { return ops.Capitalize(s) }

// RecommendedStatement is a statement that an answer recommends. addStatementButtons adds a button for it, or the reason why
// there is none.
func RecommendedStatement(sql string) Span {
	return Span{Kind: Literal, Text: sql, IsRecommended: true}
}

// RecommendedStatements returns each recommended statement of a part once.
func (p Part) RecommendedStatements() (statements []string) {
	var texts []Text
	switch {
	case p.Section != nil:
		texts = append([]Text{p.Section.Summary}, p.Section.Lines...)
	case p.Table != nil:
		texts = slices.Concat(p.Table.Rows...)
	}
	return ops.AppendNew(statements, slices.Concat(texts...).Statements()...)
}

func MomentSpan(at time.Time) Span { return Span{Kind: Moment, When: at} }
