package script

import (
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// syntaxReplacement writes newer syntax in an older way that takes the same locks and reads the same rows. The statement that runs stays
// as written. The parser is that of PostgreSQL 17.
type syntaxReplacement struct {
	pattern     *lazyregexp.Regexp
	replacement string
	version     int // the PostgreSQL version that introduced the syntax
}

const (
	identifierPattern    = `("[^"]+"|[\w$]+)`
	qualifiedNamePattern = `(?:"[^"]+"|[\w$]+)(?:\s*\.\s*(?:"[^"]+"|[\w$]+))?`
)

var syntaxReplacements = []syntaxReplacement{
	{
		lazyregexp.New(`(?i)((?:\badd|[(,])\s+(?:constraint\s+` + identifierPattern + `\s+)?)not\s+null\s+` + identifierPattern),
		"${1}CHECK ($3 IS NOT NULL)", 18,
	},
	{lazyregexp.New(`(?i)\balter\s+constraint\s+` + identifierPattern + `\s+not\s+enforced\b`), "ALTER CONSTRAINT $1 NOT DEFERRABLE", 18},
	{lazyregexp.New(`(?i)\balter\s+constraint\s+` + identifierPattern + `\s+enforced\b`), "VALIDATE CONSTRAINT $1", 18}, // it checks all rows
	{lazyregexp.New(`(?i)\bnot\s+enforced\b`), "NOT VALID", 18},
	{lazyregexp.New(`(?i)\benforced\b`), "", 18},
	{lazyregexp.New(`(?i)\bwithout\s+overlaps\b`), "", 18},
	{lazyregexp.New(`(?i)([(,]\s*)period\s+` + identifierPattern), "$1$2", 18},
	{lazyregexp.New(`(?i)(\bon\s+conflict\b[^;]*\bdo\s+)select(?:\s+for\s+(?:no\s+key\s+)?(?:update|share))?`), "${1}NOTHING", 19},
	{lazyregexp.New(`(?i)\b(?:ignore|respect)\s+nulls\b`), "", 19},
	{lazyregexp.New(`(?i)^(\s*)repack\s+\(\s*concurrently\s*\)`), "${1}VACUUM", 19},
	{lazyregexp.New(`(?i)^(\s*)repack\b`), "${1}VACUUM FULL", 19},
	{lazyregexp.New(`(?is)\bsplit\s+partition\s+(` + qualifiedNamePattern + `)\s+into\b.*`), "DETACH PARTITION $1", 19},
	{lazyregexp.New(`(?is)\bmerge\s+partitions\s*\(\s*(` + qualifiedNamePattern + `)\s*,.*`), "DETACH PARTITION $1", 19},
}

// partitionMove matches commands that move rows between partitions. No older command does that.
var partitionMove = lazyregexp.New(`(?i)\b(split\s+partition|merge\s+partitions)\b`)

// parseNewerSyntax parses a statement that only PostgreSQL 18 or newer understands, and returns the version that it needs. It returns nil if
// that does not help.
func parseNewerSyntax(sql string) (n *pg_query.Node, needsVersion int) {
	sql, needsVersion = removeVirtualColumns(sql), 18
	for _, r := range syntaxReplacements {
		replaced := r.replaceOutsideLiterals(sql)
		if replaced != sql {
			needsVersion = max(needsVersion, r.version)
		}
		sql = replaced
	}
	// A constraint of a single column cannot be NOT VALID.
	for _, text := range []string{sql, strings.ReplaceAll(sql, "NOT VALID", "")} {
		if n, err := parseSingleStatement(text, 0); err == nil {
			return n, needsVersion
		}
	}
	return nil, 0
}

func (s syntaxReplacement) replaceOutsideLiterals(sql string) string {
	var b strings.Builder
	written := 0
	for _, match := range s.pattern.FindAllStringSubmatchIndex(MaskLiterals(sql), -1) {
		b.WriteString(sql[written:match[0]])
		b.Write(s.pattern.ExpandString(nil, s.replacement, sql, match))
		written = match[1]
	}
	return b.String() + sql[written:]
}

// MaskLiterals returns a text of the same length, without the content of strings and comments.
func MaskLiterals(sql string) string {
	return sqltree.ReplaceTokens(sql, func(kind ops.SQLTokenKind, token string) string {
		if kind == ops.SQLBlank || kind == ops.SQLString {
			return strings.Repeat(" ", len(token))
		}
		return token
	})
}

var generatedColumn = lazyregexp.New(`(?i)\bgenerated\s+always\s+as\s*\(`)

var virtualOrStored = lazyregexp.New(`(?i)^\s*(virtual|stored)?\b`)

// removeVirtualColumns removes the expressions of virtual generated columns, since PostgreSQL computes them only when somebody reads them.
// Since PostgreSQL 18, a generated column is virtual unless it is STORED.
func removeVirtualColumns(sql string) string {
	for from := 0; ; {
		masked := MaskLiterals(sql)
		match := generatedColumn.FindStringIndex(masked[from:])
		if match == nil {
			return sql
		}
		start, end := from+match[0], from+match[1]
		for depth := 1; end < len(sql) && depth > 0; end++ {
			depth += strings.Count(masked[end:end+1], "(") - strings.Count(masked[end:end+1], ")")
		}
		from = end
		kind := virtualOrStored.FindStringSubmatch(masked[end:])
		if kind == nil || !strings.EqualFold(kind[1], "stored") {
			if kind != nil && kind[1] != "" {
				end += len(kind[0])
			}
			sql = sql[:start] + sql[end:]
			from = start
		}
	}
}
