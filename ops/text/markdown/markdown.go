// Package markdown writes text for GitHub's comments and job summaries, so that it cannot act as markup.
//
// Its tests are in ops/migrations/review/lint/report.
package markdown

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var (
	// plainWord matches a word without a meaning in Markdown. An underscore between two letters has none.
	plainWord = lazyregexp.New(`^[(“"']*[\pL\pN]+(?:[_./,'’-][\pL\pN]+)*[%)”"'.,;:?…]*$|^[%·…][).,]*$`)
	// linkedWord matches plain words that GitHub turns into links.
	linkedWord = lazyregexp.New(`(?i)www\.|gh-\d`)
	backticks  = lazyregexp.New("`+")
)

// Escape returns text as one line. Every word that could be markup, a mention or a link becomes code. A backslash would
// not be enough, because GitHub looks for mentions after it has rendered the Markdown.
func Escape(text string) string {
	words := strings.Fields(text)
	for i, word := range words {
		if !plainWord.MatchString(word) || linkedWord.MatchString(word) {
			words[i] = Code(word)
		}
	}
	return strings.Join(words, " ")
}

// Line is like Escape, but keeps each literal in one piece of code, such as a statement or a command to copy.
func Line(text ops.Text) string {
	var pieces []string
	var plain string
	for _, span := range text {
		if span.Kind == ops.LiteralKind && strings.TrimSpace(span.Text) != "" {
			before := strings.TrimRight(plain, "(")
			pieces = append(appendPlainText(pieces, before), plain[len(before):]+Code(span.Text))
			plain = ""
		} else {
			plain += ops.Text{span}.String()
		}
	}
	return strings.Join(appendPlainText(pieces, plain), " ")
}

// appendPlainText lets punctuation follow the last piece without a space.
func appendPlainText(pieces []string, text string) []string {
	if rest := strings.TrimLeft(text, ").,;:"); len(pieces) > 0 {
		pieces[len(pieces)-1] += strings.TrimSuffix(text, rest)
		text = rest
	}
	if escaped := Escape(text); escaped != "" {
		return append(pieces, escaped)
	}
	return pieces
}

// Code returns text as code within a line. A space must separate it from other code.
func Code(text string) string {
	text = ops.Printable(text, ops.MaxSpanRunes)
	if !strings.Contains(text, "`") {
		return "`" + text + "`"
	}
	fence := fenceFor(text, 1)
	return fence + " " + text + " " + fence
}

// SQLBlock must stand at the beginning of a line.
func SQLBlock(sql string) string {
	fence := fenceFor(sql, 3)
	block := fence + "sql\n"
	for line := range strings.Lines(sql) {
		line = strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "    ")
		block += ops.Printable(line, ops.MaxSpanRunes) + "\n"
	}
	return block + fence
}

// fenceFor returns more back-ticks than the text has in a row.
func fenceFor(text string, minLength int) string {
	for _, run := range backticks.FindAllString(text, -1) {
		minLength = max(minLength, len(run)+1)
	}
	return strings.Repeat("`", minLength)
}

// JoinBlocks joins paragraphs, and leaves out those that do not fit. It never cuts one, because that could end its code.
func JoinBlocks(blocks []string, maxBytes int) string {
	var text strings.Builder
	for _, block := range blocks {
		if text.Len()+len(block) > maxBytes {
			return text.String() + "The rest is too long for this place.\n"
		}
		text.WriteString(block + "\n\n")
	}
	return text.String()
}

// SeverityMark returns the coloured circle of dbbot's messages and a space, or "" for no severity.
func SeverityMark(s ops.Severity) string {
	return map[ops.Severity]string{ops.OK: "🟢 ", ops.Warning: "🟠 ", ops.Critical: "🔴 ", ops.Unknown: "⚪ "}[s]
}
