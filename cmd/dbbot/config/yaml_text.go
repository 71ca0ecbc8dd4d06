package config

import (
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// foreignSpacePattern matches special spaces from web pages and chats at places where YAML needs ordinary ones: at the start
// of a line and after punctuation.
var foreignSpacePattern = lazyregexp.New(`(?m)(?:^|[:,-])[ \x{a0}\x{2007}\x{202f}]*[\x{a0}\x{2007}\x{202f}][ \x{a0}\x{2007}\x{202f}]*`)

// codeFencePattern matches the lines that chats and documents put around a file.
var codeFencePattern = lazyregexp.New("(?m)^```.*$")

// bulletPattern matches characters that chats and word processors put in place of a dash at the start of a line.
var bulletPattern = lazyregexp.New(`(?m)^([ \x{a0}]*)[–—−‐•·]([ \t\x{a0}]+[A-Za-z_]+:)`)

// repairYAMLText corrects unambiguous mistakes in the text of a YAML file, which come from copying and saving.
func repairYAMLText(content []byte) string {
	text := codeFencePattern.ReplaceAllLiteralString(ops.DecodeText(content), "")
	text = bulletPattern.ReplaceAllString(text, "$1-$2")
	return foreignSpacePattern.ReplaceAllStringFunc(text, func(match string) string {
		return strings.Map(func(r rune) rune {
			if strings.ContainsRune(":,-", r) {
				return r
			}
			return ' '
		}, match)
	})
}

// isWronglyEncoded reports whether a line is not UTF-8. In UTF-16 without a byte-order mark, it has zero bytes.
func isWronglyEncoded(line string) bool {
	return !utf8.ValidString(line) || strings.Contains(line, "\x00")
}

// commonMistakes are the usual reasons for a syntax error. The mistake may be some lines above the place where the parser gives up.
var commonMistakes = []struct {
	line         *lazyregexp.Regexp
	maxLinesBack int
	problem, fix string
}{
	{lazyregexp.New(`^ *\t`), 1000, "is indented with a tab, which YAML does not allow", "Replace each tab at the beginning of a line with two spaces."},
	{
		lazyregexp.New(`^(?:<{7}|={7}|>{7})(?: |\r?$)`), 1000, "contains a conflict marker of git, because a merge was not finished",
		"Keep one version, and remove the lines that begin with <<<<<<<, ======= and >>>>>>>.",
	},
	{lazyregexp.New(`: +\*[ /0-9]`), 1, "has a * that YAML reads as an alias", `Write it in quotation marks: "*/30 * * * *".`},
	{missingSpacePattern, 1, "has no space after its colon", "Write name: value."},
}

// missingSpacePattern matches name:value, which YAML reads as one word.
var missingSpacePattern = lazyregexp.New(`^\s*(?:- +)?[a-z_]+:[^\s/:]`)

// findMistake finds a common mistake near the line where the parser gave up. The line is 0 if there is none.
func (d *document) findMistake(errorLine int) (line int, problem, fix string) {
	for _, m := range commonMistakes {
		for line := min(errorLine, len(d.lines)); line > 0 && line >= errorLine-m.maxLinesBack; line-- {
			if m.line.MatchString(d.lines[line-1]) {
				return line, m.problem, m.fix
			}
		}
	}
	return 0, "", ""
}

// quotationMarks are the marks that people, shells and word processors put around a value.
var quotationMarks = map[string]string{`"`: `"`, `'`: `'`, "`": "`", "“": "”", "„": "“", "‘": "’", "«": "»"}

// removeQuotationMarks removes one pair of quotation marks. docker run --env-file leaves them in the value.
func removeQuotationMarks(value string) string {
	for left, right := range quotationMarks {
		if inner, ok := strings.CutPrefix(value, left); ok && strings.HasSuffix(inner, right) && len(inner) > 0 {
			return strings.TrimSuffix(inner, right)
		}
	}
	return value
}
