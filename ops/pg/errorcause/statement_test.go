package errorcause

import (
	"strings"
	"testing"
)

const pastedStatement = `select "id" from "ticks" where "code" = $1 order by "id"`

var statementWrappings = []string{
	"Error: Failed query: %s\nparams: BTC\n    at run (/var/task/81.js:4:3)",
	"Error: Failed query: %s params: BTC at run (/var/task/81.js:4:3) [cause]: error: canceling statement",
	"ERROR:  canceling statement due to statement timeout\n2026-03-09 03:00:00 UTC [7] STATEMENT:  %s\n2026-03-09 03:00:01 UTC [8] LOG: x",
	"PostgresError: canceling statement due to statement timeout { query: '%s', parameters: [ 'BTC' ] }",
	"prisma:query %s\nprisma:error: canceling statement due to statement timeout",
	"```ERROR: canceling statement due to statement timeout STATEMENT: %s;```",
}

func TestStatementIsFoundInTheErrorsOfDriversAndServer(t *testing.T) {
	for _, wrapping := range statementWrappings {
		if got := FindStatement(strings.Replace(wrapping, "%s", pastedStatement, 1)); got != pastedStatement {
			t.Errorf("%q: got %q, want %q", wrapping, got, pastedStatement)
		}
	}

	asJSON := `{"query":"` + strings.ReplaceAll(pastedStatement, `"`, `\"`) + `","params":["BTC"]}`
	for text, want := range map[string]string{asJSON: pastedStatement, "canceling statement due to statement timeout": ""} {
		if got := FindStatement(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
