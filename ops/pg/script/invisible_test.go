package script

import (
	"strings"
	"testing"
)

func TestSyntaxErrorNamesInvisibleCharacterOutsideQuotesAndComments(t *testing.T) {
	t.Parallel()
	for sql, want := range map[string]string{
		"CREATE\u00a0TABLE m (id int)":             "line 1 has a non-breaking space (U+00A0)",
		"SELECT 1;\nALTER TABLE\u00a0m\nADD c int": "line 2 has a non-breaking space (U+00A0)",
		"SELECT 'é';\n\u200bDROP TABLE m":          "line 2 has a zero-width space (U+200B)",
		"SELECT 1;\n\ufeffSELECT 2":                "line 2 has a byte order mark (U+FEFF)",
		"SELECT 1\u202fFROM m":                     "line 1 has a narrow non-breaking space (U+202F)",
		"DROP TABLE \x1b m":                        "line 1 has an invisible character (U+001B)",
		"SELECT '\u00a0', \"\u00a0\" FROM FROM":    "",
		"SELECT /* \u00a0 */ 1 FROM FROM":          "",
		"SELECT a\u00a0b; SELECT FROM FROM":        "",
		"DROP TABLE 'a\u00a0b'":                    "",
	} {
		problem := Parse([]byte(sql)).ParseError
		if _, got, _ := strings.Cut(problem, "; "); problem == "" || got != want {
			t.Errorf("%q: parse error = %q, want one with the addition %q", sql, problem, want)
		}
	}
}
