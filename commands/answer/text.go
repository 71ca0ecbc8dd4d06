package answer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrate/script"
)

// ToOpsError returns the *ops.Error in err, or a new one with the fallback message. It returns nil for nil.
func ToOpsError(err error, fallback string) *ops.Error {
	opsErr, ok := errors.AsType[*ops.Error](err)
	if !ok && err != nil {
		return &ops.Error{Message: fallback, Cause: err}
	}
	return opsErr
}

// Headline is the summary as it appears without the section's title. The summary of a check does not say what was checked, so it
// gets the title.
func (s Section) Headline() string {
	if s.NeedsTitle {
		return TitleInSentence(s.Title) + ": " + s.Summary.String()
	}
	return s.Summary.String()
}

func ReasonAndFixLines(finding ops.Finding) []Text {
	if finding.Severity == ops.OK {
		return FormatFixLines(finding.Fix) // an optional improvement
	}
	if finding.Why == "" || !strings.HasSuffix(finding.Fix, ".") || strings.Contains(finding.Fix, "\n") {
		return append(NonEmptyLines(finding.Why), FormatFixLines(finding.Fix)...)
	}
	return []Text{append(PlainText(finding.Why+" "), FormatFix(finding.Fix)...)}
}

// FormatFixLines shows the first lines of a fix, and counts the others. If only one line is left, it shows that line, because the count
// needs as much room.
func FormatFixLines(fixes string) (lines []Text) {
	if fixes == "" {
		return nil
	}
	fixList := splitOutsideQuotes(fixes, '\n')
	limit := maxFixLines
	if len(fixList) == limit+1 {
		limit++
	}
	lines = ops.Map(fixList[:min(len(fixList), limit)], FormatFix)
	if hidden := len(fixList) - limit; hidden > 0 {
		lines = append(lines, Textf("and %s", ops.FormatCount(hidden, "more line")))
	}
	return lines
}

// verbatimCommand matches a fix that is one command of dbbot or Redis, so that people can copy all of it.
var verbatimCommand = lazyregexp.New(`(?s)^(?:/db .*[^.]|(?:ACL SETUSER|CONFIG SET) [^.,]*)$`)

// FormatFix marks the parts of a fix that people can copy: the whole line, the SQL statements in it, or the text in back-ticks.
func FormatFix(line string) (spans Text) {
	if verbatimCommand.MatchString(line) {
		return Text{LiteralSpan(line)}
	}
	for i, piece := range splitOutsideQuotes(line, '`') {
		marked := MarkRecommendedStatements(piece)
		isInBackticks := i%2 == 1
		if isInBackticks && !slices.ContainsFunc(marked, func(s Span) bool { return s.IsRecommended }) {
			marked = Text{LiteralSpan(piece)}
		}
		spans = append(spans, marked...)
	}
	return spans
}

// splitOutsideQuotes splits a fix at a separator outside of double quotes. Names stand in double quotes, and a name must not be
// able to add a statement that dbbot then recommends.
func splitOutsideQuotes(text string, separator byte) (pieces []string) {
	start, inQuotes := 0, false
	for i := range len(text) {
		switch {
		case text[i] == '"':
			inQuotes = !inQuotes
		case text[i] == separator && !inQuotes:
			pieces, start = append(pieces, text[start:i]), i+1
		}
	}
	return append(pieces, text[start:])
}

// Limits for external text in one line.
const (
	maxFixLines   = 3 // of one fix
	MaxNameRunes  = 60
	MaxQueryRunes = 120
)

// ShortName is like ops.PrintableName, but cuts the name to what fits a line of a message.
func ShortName(s string) string { return ops.Printable(s, MaxNameRunes) }

func LiteralSpan(s string) Span { return Span{Kind: Literal, Text: s} }

// Textf formats a line like fmt.Sprintf. An argument for %v that is a Span or a Text keeps its kind.
func Textf(format string, args ...any) (text Text) {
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

// AgeIfKnown returns an empty string for an unknown age.
func AgeIfKnown(age ops.Duration, prefix string) string {
	if age == 0 {
		return ""
	}
	return prefix + age.String()
}

// AgoIfKnown is AgeIfKnown with the word "ago".
func AgoIfKnown(age ops.Duration, prefix string) string {
	if age == 0 {
		return ""
	}
	return prefix + age.String() + " ago"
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
	s.Severity, s.Summary = severity, PlainText(problem.Message)
	s.Lines = NonEmptyLines(problem.Hint)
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

// Capitalize changes the first letter to upper case, except in names with an underscore like pg_stat_statements.
func Capitalize(s string) string {
	if word, _, _ := strings.Cut(s, " "); strings.Contains(word, "_") {
		return s
	}
	_, first := utf8.DecodeRuneInString(s)
	return strings.ToUpper(s[:first]) + s[first:]
}

// RecommendedStatement is a statement that an answer recommends. addStatementButtons adds a button for it, or the reason why
// there is none.
func RecommendedStatement(sql string) Span {
	return Span{Kind: Literal, Text: sql, IsRecommended: true}
}

// statementPattern matches a statement after other words of a sentence.
var statementPattern = lazyregexp.New(`(?s)\b(?:ALTER|ANALYZE|CREATE|DELETE|DROP|GRANT|REFRESH|REINDEX|REVOKE|SELECT|UPDATE|VACUUM) .*`)

// MarkRecommendedStatements finds the SQL statements in a text of dbbot. A statement ends with a semicolon, and PostgreSQL's parser accepts it.
func MarkRecommendedStatements(text string) (marked Text) {
	pieces, pending := splitOutsideQuotes(text, ';'), ""
	for _, piece := range pieces[:len(pieces)-1] {
		sql := statementPattern.FindString(piece)
		if sql == "" || len(script.Parse([]byte(sql)).Statements) != 1 {
			pending += piece + ";"
			continue
		}
		marked, pending = Textf("%v%s%v", marked, pending+strings.TrimSuffix(piece, sql), RecommendedStatement(sql+";")), ""
	}
	return Textf("%v%s", marked, pending+pieces[len(pieces)-1])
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
	for _, span := range slices.Concat(texts...) {
		if span.IsRecommended && !slices.Contains(statements, span.Text) {
			statements = append(statements, span.Text)
		}
	}
	return statements
}
