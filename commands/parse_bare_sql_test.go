package commands_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
)

func TestParserOfPostgreSQLTellsStatementsFromSentences(t *testing.T) {
	c := AllCommands(Tools{Targets: ShopTargets})
	for line, wantSQL := range map[string]bool{
		"MERGE INTO a USING b ON a.id = b.id WHEN MATCHED THEN DELETE": true, "create sequence ids": true, "truncate table users": true,
		"/* x */ update users set a = 1": true, "comment on table users is 'x'": true, "select * form users": true,
		"show locks": false, "rollback to previous": false, "grant access to ana": false,
		"table orders": false, "vacuum orders": false, "copy production to staging": false, "select queries are slow": false,
		"create index on users is slow": false, "why is table users slow": false,
	} {
		_, err := c.ParseLine(line)
		if isSQL := err != nil && strings.HasPrefix(err.Error(), "This is SQL"); isSQL != wantSQL {
			t.Errorf("%s: got %v, want SQL: %t", line, err, wantSQL)
		}
	}
}

func TestEveryFormOfSelectIsQueriedOrExplained(t *testing.T) {
	c := AllCommands(Tools{Targets: ShopTargets})
	for _, sql := range []string{
		"(SELECT 1) UNION (SELECT 2)", "WITH n (a) AS (SELECT 1) TABLE n", "-- newest\nSELECT id FROM t", "VALUES (1)", "SELECT now()",
	} {
		for prefix, path := range map[string]string{"": "query", "explain ": "explain", "explain (analyze, buffers) ": "explain"} {
			call, err := c.ParseLine(prefix + sql + " orders")
			if err != nil || call.Path != path || call.Call.Args[command.StatementArg] != sql {
				t.Errorf("%s%s: got %v, %v, want %s", prefix, sql, call.Call, err, path)
			}
		}
	}
}

func TestRunCorrectsNoTypoAndKeepsLinesAfterEmptyComment(t *testing.T) {
	c := AllCommands(Tools{Targets: ShopTargets})
	if _, err := c.ParseLine("run delte from users where id = 1 orders"); err == nil || !strings.Contains(err.Error(), `near "delte"`) {
		t.Errorf("got %v, want the syntax error", err)
	}

	const sql = "DELETE FROM users --\nWHERE id = 1"
	if call, err := c.ParseLine("run orders " + sql); err != nil || call.Call.Args[command.StatementArg] != sql {
		t.Errorf("got %v, %v, want the whole statement", call.Call, err)
	}
}
