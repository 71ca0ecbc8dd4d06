// Package errorcause knows the errors that applications get from PostgreSQL, its drivers, poolers and providers: what they
// mean, which fact on the server tells their causes apart, and what to do. It does no I/O. Start with errorcause.go. The
// files kinds_*.go are the table of errors.
package errorcause

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// kinds has the specific errors before the general ones, and causes before the errors that wrap them: the first match counts.
var kinds = slices.Concat(migrationKinds, apiKinds, loginKinds, poolKinds, rowKinds, serverKinds, networkKinds, schemaKinds, wrapperKinds)

// Error is an error that somebody has pasted.
type Error struct {
	*Kind // nil if the error is unknown

	// Text is the message with its names, and without values of rows and secrets. Find returns the same error for it.
	Text  string
	Names map[string]string // "table", "column", "constraint", "role", "host" …; "code" for an unknown error
	Inner *Error            // of a failed migration: the error of its statement, if it is known
}

// unknownText stands for an unknown error. Its message is not kept, because it may contain values of rows.
const unknownText = "ERROR: unknown"

var (
	severityPattern = lazyregexp.New(`(?i)^\W*(?:\S+ ){0,8}?\W?(?:\w*error|fatal|panic)\]?:\s+\S`)

	// serverSeverityPattern matches what PostgreSQL writes before its errors. Other programs write "Error:".
	serverSeverityPattern = lazyregexp.New(`(?:^|\s)(?:ERROR|FATAL|PANIC):\s`)

	// driverPattern matches how PostgreSQL's drivers name their errors.
	driverPattern = lazyregexp.New(`(?i)\b(?:(?:postgres(?:ql)?|pg|neondb|database|db|(?:sql)?query(?:failed)?|` +
		`sequelize\w+|prisma\w+|drizzle\w*|driveradapter|postgrest|operational|integrity|programming|psql)` +
		`(?:error|exception)\b|psycopg2?\.\w|asyncpg\.\w|PG::\w|SQLSTATE\W|pq: |failed query:)`)

	// stackTracePattern matches a frame of JavaScript, Java or Python.
	stackTracePattern = lazyregexp.New(`(?i)\bat (?:\S+ ){0,4}?\S*(?:[a-z>\]]:\d+:\d+|\.java:\d+\))|\btraceback \(most recent`)

	// knownCodePattern matches where the code of a kind can stand: at the start, or after a word that announces it.
	knownCodePattern = lazyregexp.New(`(?i)(?:^\W*|(?:sqlstate|code|error)\W{1,6})([0-9FXP][0-9A-Z]{4})\b|\b(P[1-6]\d{3}|PGRST\d{3})\b`)

	// anyCodePattern matches codes of any program. Five digits alone may be any number.
	anyCodePattern = lazyregexp.New(`(?i:sqlstate|code|error)\W{1,6}(?i:(\d[0-9A-Z]{4}))\b|(?i:code)"?: ?"([A-Z][A-Z0-9_]{3,40})"|` +
		`\b((?i:P[0-6]\d{3}|PGRST\d{3}|XX\d{3}|\d\dP\d\d))\b|\((E[A-Z_]{5,30})\)|` +
		`\b(ERR_[A-Z_]{3,40}|ECONN[A-Z]{3,12}|[A-Z_]{3,40}_(?:FAILED|ERROR|EXCEEDED|DENIED|REFUSED))\b`)
)

// Find recognizes an error in a text that somebody pasted. ok is false if the text is no error.
func Find(pasted string) (e Error, ok bool) {
	text := normalizeWithoutValues(pasted)
	if e, ok := findByMessage(text, kinds); ok {
		return e, true
	}
	if e, ok := findByCode(text); ok {
		return e, true
	}
	if e, ok := findByMessage(text, drizzleWrapper); ok && !causePattern.MatchString(text) {
		return e, true
	}

	e = Error{Text: unknownText, Names: map[string]string{}}
	if groups := anyCodePattern.FindStringSubmatch(text); groups != nil {
		e.Names["code"] = strings.ToUpper(strings.Join(groups[1:], ""))
		e.Text += `, code: "` + e.Names["code"] + `"`
	}
	return e, severityPattern.MatchString(text) || IsFromDatabase(text) || HasCodeOrStackTrace(pasted)
}

// HasCodeOrStackTrace reports whether a text has a sign of an error that no sentence of a person has.
func HasCodeOrStackTrace(pasted string) bool {
	text := normalize(pasted)
	return anyCodePattern.MatchString(text) || stackTracePattern.MatchString(text)
}

// IsFromDatabase reports whether a text has the words with which PostgreSQL and its drivers begin their errors.
func IsFromDatabase(pasted string) bool {
	return serverSeverityPattern.MatchString(pasted) || driverPattern.MatchString(pasted)
}

func findByMessage(text string, among []Kind) (_ Error, ok bool) {
	for i := range among {
		kind := &among[i]
		matched, names := matchMessage(kind.pattern, text)
		if names == nil {
			continue
		}

		e := Error{Kind: kind, Text: matched, Names: names}
		e.addHints(text)
		if kind.hosts != nil && !kind.hosts.MatchString(e.Names["host"]) {
			continue
		}

		e.addInnerError(text)
		return e, true
	}
	return Error{}, false
}

// HasCode reports whether errors of this kind have a SQLSTATE, even if a driver does not print it.
func (k Kind) HasCode(code string) bool {
	if k.Check == CheckPrivileges { // only a more general kind lists this code
		return code == "42501"
	}
	return slices.Contains(strings.Fields(k.codes), code)
}

// findByCode knows only exact codes. The errors of one class have different causes.
func findByCode(text string) (_ Error, ok bool) {
	const maxCodes = 8

	for _, match := range knownCodePattern.FindAllStringSubmatchIndex(text, maxCodes) {
		code := strings.ToUpper(string(knownCodePattern.ExpandString(nil, "$1$2", text, match)))
		i := slices.IndexFunc(kinds, func(k Kind) bool { return slices.Contains(strings.Fields(k.codes), code) })
		if i >= 0 {
			e := Error{Kind: &kinds[i], Text: "code " + code, Names: map[string]string{}}
			e.addHints(text)
			return e, true
		}
	}
	return Error{}, false
}

func (e *Error) addInnerError(text string) {
	if e.Check != CheckFailedMigration {
		return
	}
	if inner, ok := FindStatementError(text); ok {
		e.Inner = &inner
		e.Text += ", " + inner.Text
	}
}

// FindStatementError recognizes the error of a statement in what a migration tool has logged.
func FindStatementError(log string) (_ Error, ok bool) {
	return findByMessage(normalizeWithoutValues(log), kinds[len(migrationKinds):])
}
