package platform_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops/platform/logsource"
)

const frame = "\n    at async handler (/var/task/route.js:1:20)"

var logEntries = []struct {
	entry, message string
	isDatabase     bool
}{
	{`error: column "a" does not exist` + frame, `error: column "a" does not exist`, true},
	{
		"Error: Failed query: select 1\nparams: secret" + frame + " {\n  cause: error: deadlock detected" + frame,
		"deadlock detected",
		true,
	},
	{
		"Error: Failed query: select 1\nparams: secret" + frame + " {\n  [cause]: Error: something new" + frame,
		"Error: something new",
		true,
	},
	{`Error: Failed query: select $1\nparams: secret`, `Error: Failed query: select $1\nparams`, true},
	{"{\n  code: 'PGRST999',\n  hint: null,\n  message: 'Something new'\n}", "Something new", true},
	{`{"user":"secret","msg":"Payment declined"}`, "Payment declined", false},
	{"Error: connect ECONNREFUSED 10.0.0.1:5432" + frame, "Error: connect ECONNREFUSED 10.0.0.1:5432", true},
	{"Error: read ECONNRESET\n    at /var/task/node_modules/pg-pool/index.js:45:11", "Error: read ECONNRESET", true},
	{"error: Tenant or user not found", "error: Tenant or user not found", true},

	{"Error: connect ECONNREFUSED 127.0.0.1:6379", "Error: connect ECONNREFUSED 127.0.0.1:6379", false},
	{"Error: getaddrinfo ENOTFOUND api.example.com", "Error: getaddrinfo ENOTFOUND api.example.com", false},
	{"Error: write EPIPE" + frame, "Error: write EPIPE", false},
	{"TypeError: Invalid URL" + frame, "TypeError: Invalid URL", false},
	{"Error: jwt expired" + frame, "Error: jwt expired", false},
	{"Task timed out after 10.01 seconds", "Task timed out after 10.01 seconds", false},
	{"FATAL ERROR: JavaScript heap out of memory", "FATAL ERROR: JavaScript heap out of memory", false},
	{"Error: Connection closed." + frame, "Error: Connection closed.", false},
	{"Error: The operation timed out" + frame, "Error: The operation timed out", false},
	{"Error: certificate has expired" + frame, "Error: certificate has expired", false},
	{"Error: Permission denied for this page", "Error: Permission denied for this page", false},
	{"Mail failed, code: 40001", "Mail failed, code: 40001", false},
	{"Error: boom\n    at f (/var/task/chunk.js:1:5432)", "Error: boom", false},
}

func TestParserKeepsTheCauseAndKnowsErrorsOfOtherPrograms(t *testing.T) {
	var parser logsource.Parser
	for _, test := range logEntries {
		line := parser.Parse(test.entry)
		if line.Message != test.message || (line.Cause != nil) != test.isDatabase {
			t.Errorf("%q: got %+v, want %q and a cause: %t", test.entry, line, test.message, test.isDatabase)
		}
	}
}

func TestErrorsOfOtherDatabasesAndOfValidatorsAreNoCause(t *testing.T) {
	const ofDriver = "\n    at /var/task/node_modules/pg/lib/client.js:545:17"

	var parser logsource.Parser
	for entry, isDatabase := range map[string]bool{
		"Database error: MongoServerError: E11000 duplicate key error collection: a.b":        false,
		"Database error: MongooseServerSelectionError: Server selection timed out":            false,
		"SequelizeDatabaseError: Unknown column 'a' in 'field list' { code: 'ER_BAD_FIELD' }": false,
		"Error: Failed query: select 1\n  [cause]: Error: SQLITE_ERROR: no such table: a":     false,
		"DatabaseError: ReplyError: OOM command not allowed":                                  false,
		`ZodError: [{"message": "Required column \"a\" does not exist in the table"}]`:        false,
		`ValidationError: table "7" does not exist`:                                           false,
		`ValiError: column "price" does not exist`:                                            false,
		`Error: Column "price" does not exist in this sheet`:                                  false,

		"Database error: something new":                                     true,
		"The column `User.a` does not exist in the current database.":       true,
		"ValidationError: not saved\n  cause: deadlock detected" + ofDriver: true,
		`error: relation "mongo_imports" does not exist`:                    true,
	} {
		if cause := parser.Parse(entry + frame).Cause; (cause != nil) != isDatabase {
			t.Errorf("%q: got the cause %+v, want one: %t", entry, cause, isDatabase)
		}
	}
}

func TestErrorsShareKeyOnlyIfTheyShareCause(t *testing.T) {
	var parser logsource.Parser
	for pair, isSame := range map[[2]string]bool{
		{`prepared statement "s1" already exists`, `prepared statement "xk3f" does not exist`}: true,
		{`column "a" does not exist`, `column "b" does not exist`}:                             false,
		{"PostgresError { code: '23505' }", "PostgresError { code: '23502' }"}:                 false,
		{"{ code: 'PGRST998' }", "{ code: 'PGRST999' }"}:                                       false,
	} {
		if got := parser.Parse(pair[0]).Cause.Key == parser.Parse(pair[1]).Cause.Key; got != isSame {
			t.Errorf("%q have the same key: %t, want %t", pair, got, isSame)
		}
	}
}

func FuzzLogEntryBecomesOneShortLine(f *testing.F) {
	for _, test := range logEntries {
		f.Add(test.entry)
	}
	f.Fuzz(func(t *testing.T, entry string) {
		const escapeLength = 10 // of an invisible character

		message := new(logsource.Parser).Parse(entry).Message
		isLong := utf8.RuneCountInString(message) > escapeLength*(logsource.MaxMessageRunes+1)
		if isLong || strings.ContainsAny(message, "\n\x1b") {
			t.Errorf("message = %q, want one short line", message)
		}
	})
}
