package errorcause

import (
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var (
	// statementPattern matches a statement as Drizzle, Prisma's log, postgres.js and the server's log print it, up to the next part of
	// the error.
	statementPattern = lazyregexp.New(`(?is)(?:query|statement|sql)"?:?\s*(["']?)\s*((?:select|insert|update|delete|with)\s.*?)` +
		`(?:"?\b(?:params|parameters|duration|detail|context|cause|\w*error)"?:|\sprisma:|` +
		`\[cause\]|\sat (?:async )?\S+ \(|\sat \S+:\d|\n\s*\n|\n\d{4}-|$)`)
	statementEscapes = strings.NewReplacer(`\n`, "\n", `\"`, `"`, `\'`, `'`)
)

// FindStatement returns the statement in a pasted error, or "". It may contain values.
func FindStatement(pasted string) string {
	groups := statementPattern.FindStringSubmatch(statementEscapes.Replace(escapeReplacer.Replace(pasted)))
	if groups == nil {
		return ""
	}
	quote, statement := groups[1], strings.TrimRight(groups[2], " \t\r\n,;}")
	return strings.TrimSuffix(statement, quote)
}

const findCancelledStatement = "The slow statements count only calls that have ended, so they may lack it. " +
	"Paste the error with its statement, or type `/db explain` and the statement."
