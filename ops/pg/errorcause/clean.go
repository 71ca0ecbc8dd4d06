package errorcause

import (
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var (
	// escapeReplacer undoes what Slack, phones and JSON do to quotes and blanks.
	escapeReplacer = strings.NewReplacer(
		"```", " ", "`", `"`, "“", `"`, "”", `"`, "„", `"`, "«", `"`, "»", `"`, "‘", "'", "’", "'",
		"&quot;", `"`, "&#39;", "'", "&lt;", "<", "&gt;", ">", "&amp;", "&", `\u0022`, `"`, `\u0060`, `"`, `\u0027`, "'")

	// blankPattern matches colours of a terminal, and line breaks inside a string.
	blankPattern        = lazyregexp.New(`(?:\x1b|\\+u001[bB]|\\+x1[bB])\[[\d;]*m|\\+[nrt]`)
	escapedQuotePattern = lazyregexp.New(`\\+(["'])`)
	singleQuotePattern  = lazyregexp.New(`\B'|'\B`) // no apostrophe inside a word
	quotesPattern       = lazyregexp.New(`""+`)
)

// normalize returns a text on one line, in which all quotes are double quotes.
func normalize(text string) string {
	text = blankPattern.ReplaceAllLiteralString(escapeReplacer.Replace(text), " ")
	text = escapedQuotePattern.ReplaceAllString(text, "$1")
	text = singleQuotePattern.ReplaceAllLiteralString(text, `"`)
	text = quotesPattern.ReplaceAllLiteralString(text, `"`)
	return strings.Join(strings.Fields(text), " ")
}

// parameterPatterns match the parameters that Drizzle prints: as an array, and up to the end of a line. People also paste
// the cause on that line. The groups stay.
var parameterPatterns = []*lazyregexp.Regexp{
	lazyregexp.New(`(?i)(params)\W{0,3}:\s*\[[^\]]*(\]|$)`),
	lazyregexp.New(`(?i)(params): .*?(\bcause\b|\bcaused by\b|\b\w*error:|\n|\\n|$)`),
}

// valuePatterns match the parts of a normalized error that have values of rows. The groups stay.
var valuePatterns = []*lazyregexp.Regexp{
	lazyregexp.New(`(?i)\b(key \(.*?\)=)\(.*?\)( already exists| is not present| is still referenced| conflicts with|$)`),
	lazyregexp.New(`(?i)\b(failing row contains) \(.*?(\)\.|$)`),
	lazyregexp.New(`(?i)\b(invalid input (?:syntax|value) for [^:]*:) "[^"]*("|$)`),
}

// normalizeWithoutValues also removes the values of rows, because a value may look like another error.
func normalizeWithoutValues(text string) string {
	return removeMatches(valuePatterns, normalize(removeMatches(parameterPatterns, text)))
}

func removeMatches(patterns []*lazyregexp.Regexp, text string) string {
	for _, pattern := range patterns {
		text = pattern.ReplaceAllString(text, "$1 $2")
	}
	return text
}
