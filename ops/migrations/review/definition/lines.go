package definition

import (
	"iter"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// codeLine is a line of a definition without its secrets, comments and indentation.
type codeLine struct {
	text    string
	terms   []string // its tokens, the same in any letter case and with needless quotes
	offsets []int    // of the terms in the text
}

// wordsThatBeginLines split the long lines that PostgreSQL writes. The lines of a function are those of its author.
var wordsThatBeginLines = map[Kind][]string{
	Policy:  {"AND", "OR"},
	View:    {"AND", "OR"},
	Trigger: {"WHEN", "EXECUTE"},
}

// splitLines returns nil for a nil object. It masks the whole definition first, because a secret can span lines.
func (o *object) splitLines(mask Mask) (lines []codeLine) {
	if o == nil {
		return nil
	}

	var text strings.Builder
	var line codeLine
	endLine := func() {
		line.text = strings.TrimRight(text.String(), " \t\r")
		if o.kind == View { // the last column would differ after a further one
			line = line.trimSeparator()
		}
		if len(line.terms) > 0 {
			lines = append(lines, line)
		}
		text.Reset()
		line = codeLine{}
	}

	for kind, token := range splitTokens(mask.Apply(o.sql)) {
		if slices.Contains(wordsThatBeginLines[o.kind], token) {
			endLine()
		}

		for i, part := range strings.Split(token, "\n") {
			if i > 0 {
				endLine()
			}
			if part = strings.TrimSpace(part); part != "" {
				line.offsets = append(line.offsets, text.Len())
				line.terms = append(line.terms, normalizeToken(kind, part))
				text.WriteString(part)
			} else if text.Len() > 0 {
				text.WriteByte(' ')
			}
		}
	}

	endLine()
	return lines
}

func (c codeLine) trimSeparator() codeLine {
	if strings.HasSuffix(c.text, ",") || strings.HasSuffix(c.text, ";") {
		c.text = c.text[:len(c.text)-1]
		c.terms = c.terms[:len(c.terms)-1]
	}
	return c
}

var needlessQuotes = lazyregexp.New(`^"[a-z_][a-z_\d]*"$`)

func normalizeToken(kind ops.SQLTokenKind, token string) string {
	switch {
	case kind == ops.SQLWord:
		return strings.ToLower(token)
	case kind == ops.SQLQuotedName && needlessQuotes.MatchString(token):
		return strings.Trim(token, `"`)
	}
	return token
}

func splitTokens(sql string) iter.Seq2[ops.SQLTokenKind, string] {
	return func(yield func(ops.SQLTokenKind, string) bool) {
		for rest := sql; rest != ""; {
			kind, length := ops.NextSQLToken(rest)
			if !yield(kind, rest[:length]) {
				return
			}
			rest = rest[length:]
		}
	}
}
