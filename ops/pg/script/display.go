package script

import (
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"
)

// maxShownBytes is the length at which DisplayText truncates a statement. Longer statements contain data.
const maxShownBytes = 8 << 10

// DisplayText returns the statement as people see it: truncated, and without secrets and surrounding white space.
func (s Statement) DisplayText() string {
	text := strings.TrimSpace(s.Text)
	if len(text) <= maxShownBytes {
		return Redact(text)
	}
	end := maxShownBytes
	for !utf8.RuneStart(text[end]) {
		end--
	}
	return Redact(text[:end]) + " …"
}

// LineAndColumn converts the position of an error, which PostgreSQL counts in characters of Text from 1, to line and column of
// the file, both from 1. For position 0, which means unknown, the result is the statement's first line and column 0.
func (s Statement) LineAndColumn(position int) (line, column int) {
	if position < 1 {
		return s.Line, 0
	}
	before := s.Text[:byteOffset(s.Text, position-1)]
	line = s.Line + strings.Count(before, "\n") - strings.Count(s.Text[:ops.FirstSQLTokenOffset(s.Text)], "\n")
	if last := strings.LastIndexByte(before, '\n'); last >= 0 {
		return line, utf8.RuneCountInString(before[last:])
	}
	return line, s.column + utf8.RuneCountInString(before) + 1
}

// LineAndColumn converts a position in a file that could not be parsed.
func LineAndColumn(sql string, position int) (line, column int) {
	return Statement{Text: sql, Line: lineAt([]byte(sql), ops.FirstSQLTokenOffset(sql))}.LineAndColumn(position)
}
