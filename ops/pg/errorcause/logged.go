package errorcause

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// This file is for entries of a log. Nobody has chosen them, so most are not about the database.

var (
	// driverTracePattern matches what only the database, its drivers and its providers leave in an entry. Any logger
	// writes "ERROR:", so that is none of it.
	driverTracePattern = lazyregexp.New(`(?i)node_modules/(?:pg(?:-pool|-protocol)?|postgres|@neondatabase)/|` +
		`@prisma/client|prisma:error|\bin the current database\b|` +
		`\binvalid \S+\(\)\S{0,2} invocation|\bP[1-6]\d{3}\b|\bPGRST\d{3}\b|\bseverity_local\b|` +
		`\broutine\W{1,6}\w|\.neon\.tech\b|\.pooler\.supabase\.com\b|` +
		`(?:(?:[a-z]|\.\d+|::1):|\bport\W{1,3})(?:5432|6543)(?:[^:\d]|$)|` +
		`\bhint\W{1,4}(?:null|undefined)\b`)

	// otherProgramPattern matches the errors of other databases and of validators, which may use PostgreSQL's words.
	// PostgreSQL's own message ends after "does not exist".
	otherProgramPattern = lazyregexp.New(`\b(?:Mongo\w*|Reply|Libsql|Sqlite|ClickHouse|Zod|Vali|Validation)Error\b|` +
		`\b(?:ER|SQLITE)_[A-Z]|does not exist (?:in|on) `)

	// anyDatabasePattern matches what applications write before the error of any database.
	anyDatabasePattern = lazyregexp.New(`(?i)\bdatabase error\b`)

	// commonWordsPattern matches the messages of kinds that other programs write, too.
	commonWordsPattern = message(
		`^E[A-Z_]{4,14}\b`, `^code \d+$`, `circuit ?breaker`, `too many (?:auth|open|col|param|arg)`, `\bURL\b`,
		`URIError`, `invalid port`, `^(?:SASL|PAM|LDAP)`, `wrong password`, `no password`, `no such user`, `^tenant \S`,
		`endpoint`, `quota`, `HTTP status`, `cert`, `verify`, `issuer`, `JW[ST]`, `no suitable key`, `max clients`,
		`^transaction`, `division by zero`, `out of range`, `byte sequence`, `undefined values`, `socket ?timeout`,
		`timed out(?: after)?$`, `no space left`, `disk full`, `memory$`, `could not (?:write|load|access|open)`,
		`^connection`, `could not connect`, `no route`, `CONNECT_TIMEOUT`, `timeout expired`, `kind: closed`,
		`has closed the`, `permission denied(?: for| to)?$`, `must be owner$`, `^(?:function|type|index|schema) `,
		`^syntax error`, `INVOCATION_TIMEOUT`, `fetch failed`, `error connecting to database`)

	// databaseWordsPattern matches the messages among these that only PostgreSQL and its drivers write.
	databaseWordsPattern = message(
		`^EMAXCONN`, `^ECHECKOUT`, `^ECIRCUIT`, `tenant or user`, `^connection terminated`, `^function \S+\(`,
		`^URL scheme`, `integer out of range`, `not found: "?\w*(?:DATABASE|POSTGRES)`)

	// parameterLinesPattern matches Drizzle's parameters up to the stack trace or the cause, also inside a string of
	// JSON. Their values may have line breaks. The groups stay.
	parameterLinesPattern = lazyregexp.New(
		`(?s)(\nparams): .*?(\n[ \t]+at |\n\s*\[?cause\]?:)|(\\nparams): (?:[^"\\]|\\.)*?(\\n[ \t]+at |"\s*[,}])`)

	// stackFramePattern matches a line of a stack trace, also inside a string of JSON.
	stackFramePattern = lazyregexp.New(`\n[ \t]+at [^\n]*|\\n[ \t]+at [^\\"]*`)
)

// maxLoggedBytes limits the time for one entry. A long one has its message at the start, and its cause at the end.
const maxLoggedBytes = 4000

// ShortenEntry returns the part of an entry without parameters that says what the error is. Most entries with one cause
// become equal.
func ShortenEntry(entry string) string {
	text := stackFramePattern.ReplaceAllLiteralString(entry, "")
	if len(text) <= maxLoggedBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxLoggedBytes/2]+"\n"+text[len(text)-maxLoggedBytes/2:], "")
}

// RemoveParameters removes the values that Drizzle prints with a statement.
func RemoveParameters(entry string) string {
	if !strings.Contains(entry, "params") {
		return entry
	}
	return removeMatches(parameterPatterns, parameterLinesPattern.ReplaceAllString(entry, "$1$3$2$4"))
}

// ComesFromDatabase reports whether an entry of an application's log is an error of the database or its drivers.
// e is what Find has found in it. The entry must have no parameters.
func (e Error) ComesFromDatabase(entry string) bool {
	if otherProgramPattern.MatchString(entry) {
		return driverTracePattern.MatchString(entry)
	}
	if e.Kind != nil && (!commonWordsPattern.MatchString(e.Text) || databaseWordsPattern.MatchString(e.Text)) {
		return true
	}
	return driverPattern.MatchString(entry) || driverTracePattern.MatchString(entry) ||
		anyDatabasePattern.MatchString(entry)
}

// IsVague reports whether the error is unknown, or only follows from another one.
func (e Error) IsVague() bool {
	isOwnKind := func(k Kind) bool { return k.pattern == e.pattern }
	return e.Kind == nil || isOwnKind(drizzleWrapper[0]) || slices.ContainsFunc(wrapperKinds, isOwnKind)
}

// IsStatedIn reports whether a line has the message of a known error.
func (e Error) IsStatedIn(line string) bool { return e.pattern.MatchString(normalize(line)) }

// NeedsStatement reports whether the statement helps to explain the error.
func (e Error) NeedsStatement() bool {
	return e.Kind != nil && (e.Check == CheckBlockers || e.Check == CheckStatement)
}

// WithStatement returns a copy whose names include the statement, which must have no values.
func (e Error) WithStatement(statement string) Error {
	e.Names = maps.Clone(e.Names)
	e.Names["statement"] = statement
	return e
}

// Identify returns the same text for all errors with one cause. It has no values of rows.
func (e Error) Identify() string {
	if e.Kind == nil {
		return e.Text
	}

	names := e.Names
	object := cmp.Or(names["constraint"], names["column"], names["columns"], names["function"], names["object"])
	return strings.Join(strings.Fields(e.Title+" "+cmp.Or(names["table"], names["model"])+" "+object), " ")
}
