package script

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
)

// sqlSpaces are the characters that separate words in SQL. PostgreSQL takes other spaces for letters.
const sqlSpaces = " \t\n\r\f\v"

// findInvisibleCharacter returns the offset of an invisible character that may have caused a syntax error, or -1. It
// searches the word at the error, then the words before it in the same statement. Strings, quoted names and comments
// may contain any character.
func findInvisibleCharacter(sql string, errorOffset int) int {
	before, word := sql[:errorOffset], sql[errorOffset:]
	if end := strings.IndexAny(word, sqlSpaces+`'"$;-/`); end >= 0 {
		word = word[:end]
	}
	if i := strings.IndexFunc(word, isInvisible); i >= 0 {
		return errorOffset + i
	}
	if !strings.ContainsFunc(before, isInvisible) {
		return -1
	}

	scanned, err := pg_query.Scan(before)
	if err != nil {
		return -1
	}
	for _, token := range slices.Backward(scanned.GetTokens()) {
		if token.GetToken() == pg_query.Token_ASCII_59 { // a semicolon
			break
		}
		if token.GetToken() != pg_query.Token_IDENT || before[token.GetStart()] == '"' {
			continue
		}
		if i := strings.IndexFunc(before[token.GetStart():token.GetEnd()], isInvisible); i >= 0 {
			return int(token.GetStart()) + i
		}
	}
	return -1
}

func isInvisible(r rune) bool {
	if r <= unicode.MaxASCII {
		return unicode.IsControl(r) && !strings.ContainsRune(sqlSpaces, r)
	}
	return unicode.IsSpace(r) || ops.Printable(string(r), 1) != string(r)
}

var invisibleCharacterNames = map[rune]string{
	'\u00a0': "a non-breaking space",
	'\u00ad': "a soft hyphen",
	'\u200b': "a zero-width space",
	'\u202f': "a narrow non-breaking space",
	'\u3000': "an ideographic space",
	'\ufeff': "a byte order mark",
}

// describeInvisibleCharacter returns, for example, "a non-breaking space (U+00A0)".
func describeInvisibleCharacter(r rune) string {
	return fmt.Sprintf("%s (%U)", cmp.Or(invisibleCharacterNames[r], "an invisible character"), r)
}

// DescribeInvisibleInName describes the first invisible character of a name, or returns "". It skips those that are
// part of the spelling, such as the joiners in Persian words and in emoji.
func DescribeInvisibleInName(name string) string {
	mayBeJoined := false
	for _, r := range name {
		switch {
		case !isInvisible(r):
			mayBeJoined = r > unicode.MaxASCII && !unicode.Is(unicode.Latin, r)
		case !mayBeJoined || !unicode.In(r, unicode.Join_Control, unicode.Variation_Selector):
			return describeInvisibleCharacter(r)
		}
	}
	return ""
}
