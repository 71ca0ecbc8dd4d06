// Package errorcause knows the errors that PostgreSQL and its drivers give to applications: why they happen, and what to do. It does
// no I/O. Start with errorcause.go; kinds.go lists the errors.
package errorcause

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Kind is a kind of error. Cause and Fix may contain names in braces, such as {table}, for which Error has the values.
type Kind struct {
	pattern  *lazyregexp.Regexp // matches the message without any values of rows; its groups are the names of Error
	codes    string             // SQLSTATEs and codes of Prisma, or the first two characters of a class, separated by blanks
	Cause    string             // a sentence
	Fix      string
	SQL      string   // a statement that follows Fix; may be empty
	Question string   // path of the command that shows the current state
	Topics   []string // ids of topics of a status; their problems may be the reason
}

// Error is an error that somebody has pasted.
type Error struct {
	*Kind        // nil if the error is unknown
	Text  string // the part of the message without values of rows
	Names map[string]string
}

// unknownText stands for an unknown error. Its message is not kept, because it may contain values of rows.
const unknownText = "ERROR: unknown"

var (
	severityPattern = lazyregexp.New(`(?i)^\W*(?:\S+ ){0,8}?(?:error|fatal|panic):\s+\S`)
	// driverPattern matches how PostgreSQL's drivers name their errors.
	driverPattern = lazyregexp.New(`(?i)\b(?:(?:postgres(?:ql)?|pg|neondb|database|db|query(?:failed)?|` +
		`sequelize\w+|prisma\w+|drizzle\w*|postgrest|operational|integrity|programming|psql)` +
		`(?:error|exception)\b|psycopg2?\.\w|asyncpg\.\w|PG::\w|SQLSTATE\W|pq: )`)
	// codePattern matches a SQLSTATE or a code of Prisma: alone, or after a word that announces it.
	codePattern = lazyregexp.New(`(?i)(?:^\W*|\b(?:sqlstate|code|error)\W{1,4})([0-9][0-9A-Z][0-9A-Z]{3}|XX[0-9]{3}|P[0-6][0-9]{3})\b`)
	plainQuotes = strings.NewReplacer("“", `"`, "”", `"`, "„", `"`, "«", `"`, "»", `"`, "‘", "'", "’", "'", "\u00a0", " ", "&quot;", `"`, `\"`, `"`)
)

// Find recognizes an error in a line that somebody pasted. ok is false if the line is no error.
func Find(line string) (e Error, ok bool) {
	line = strings.Join(strings.Fields(plainQuotes.Replace(line)), " ")
	for i := range kinds {
		match := kinds[i].pattern.FindStringSubmatchIndex(line)
		if match == nil {
			continue
		}
		e = Error{Kind: &kinds[i], Text: line[match[0]:match[1]], Names: map[string]string{}}
		for group, name := range kinds[i].pattern.SubexpNames() {
			if start := match[2*group]; name != "" && start >= 0 {
				e.Names[name] = line[start:match[2*group+1]]
			}
		}
		return e, true
	}
	if code := codePattern.FindStringSubmatch(line); code != nil {
		if kind := kindOfCode(strings.ToUpper(code[1])); kind != nil {
			return Error{Kind: kind, Text: "SQLSTATE " + strings.ToUpper(code[1])}, true
		}
	}
	return Error{Text: unknownText}, severityPattern.MatchString(line) || IsFromDriver(line)
}

// IsFromDriver reports whether a line has the name that a driver gives to the errors of a database.
func IsFromDriver(line string) bool { return driverPattern.MatchString(line) }

// kindOfCode returns the kind with this code, or else the one for its class.
func kindOfCode(code string) *Kind {
	for _, wanted := range []string{code, code[:2]} {
		i := slices.IndexFunc(kinds, func(k Kind) bool { return slices.Contains(strings.Fields(k.codes), wanted) })
		if i >= 0 {
			return &kinds[i]
		}
	}
	return nil
}

// Explain returns a text of the kind with the names of this error.
func (e Error) Explain(text string) string {
	for _, name := range []string{"table", "constraint", "role", "column", "database"} {
		placeholder := "{" + name + "}"
		if e.Names[name] != "" {
			text = strings.ReplaceAll(text, placeholder, e.Names[name])
			continue
		}
		if strings.HasPrefix(text, placeholder) {
			text = "The " + name + strings.TrimPrefix(text, placeholder)
		}
		text = strings.ReplaceAll(text, placeholder, "the "+name)
	}
	return text
}
