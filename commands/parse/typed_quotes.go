package parse

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Phones replace quotes with curly ones, and Slack replaces three characters with entities. PostgreSQL needs the plain
// characters, but inside a string constant a curly quote is data.
var (
	slackEntityReplacer = strings.NewReplacer("&lt;", "<", "&gt;", ">", "&amp;", "&")
	singleQuoteReplacer = strings.NewReplacer("‘", "'", "’", "'", "‚", "'", "‛", "'")
	doubleQuoteReplacer = strings.NewReplacer("“", `"`, "”", `"`, "„", `"`, "‟", `"`, "\u00a0", " ")
)

func straightenEverywhere(sql string) string {
	return doubleQuoteReplacer.Replace(singleQuoteReplacer.Replace(sql))
}

// straightenOutsideStrings replaces the single quotes first, because they decide where the strings are.
func straightenOutsideStrings(sql string) string {
	return replaceOutsideStrings(replaceOutsideStrings(sql, singleQuoteReplacer), doubleQuoteReplacer)
}

func replaceOutsideStrings(sql string, replacer *strings.Replacer) string {
	return sqltree.ReplaceTokens(sql, func(kind ops.SQLTokenKind, token string) string {
		if kind == ops.SQLString {
			return token
		}
		return replacer.Replace(token)
	})
}

// maskStringsAndNames replaces each byte of string constants, quoted names and /* */ by an x.
func maskStringsAndNames(sql string) string {
	return sqltree.ReplaceTokens(sql, func(kind ops.SQLTokenKind, token string) string {
		if kind == ops.SQLString || kind == ops.SQLQuotedName || strings.HasPrefix(token, "/*") {
			return strings.Repeat("x", len(token))
		}
		return token
	})
}
