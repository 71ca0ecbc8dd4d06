package query

import (
	"errors"
	"strings"
	"testing"
)

func TestParseRefusesEverythingButOneReadingSelect(t *testing.T) {
	for sql, want := range map[string]string{
		"COMMIT":                         "only be a SELECT",
		"DO $$ BEGIN END $$":             "only be a SELECT",
		"SET work_mem = '1GB'":           "only be a SELECT",
		"EXPLAIN ANALYZE DELETE FROM a":  "only explain a SELECT",
		"EXPLAIN ANALYZE EXECUTE a":      "only explain a SELECT",
		"EXPLAIN SELECT 1 INTO a":        "writes",
		"DECLARE c CURSOR FOR SELECT 1":  "only be a SELECT",
		"SELECT 1; SELECT 2":             "exactly one",
		"-- nothing":                     "exactly one",
		"SELECT * INTO copy FROM orders": "writes",
		"WITH gone AS (DELETE FROM orders RETURNING id) SELECT * FROM gone": "writes",
		"SELECT * FROM (SELECT * FROM orders FOR SHARE) o":                  "lock rows",
		"SELECT $1":                 "parameters",
		"SELECT 1) AS a, (SELECT 2": "not valid SQL",
		"SELECT '" + strings.Repeat("x", MaxStatementBytes) + "'": "The limit is",
	} {
		if _, err := Parse(sql); !errors.Is(err, ErrStatement) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: error = %v, want %q", sql, err, want)
		}
	}
}

func TestStatementForAuditHasNoConstantsOrComments(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT * FROM users WHERE email = 'ana@example.com' LIMIT 5;":     "SELECT * FROM users WHERE email = $1 LIMIT $2",
		"/* for Ana */ SELECT\n  $a$Ana$a$, E'Ana\\n', 1.5 -- Ana":         "SELECT $1, $2, $3",
		`SELECT "ä", x'1F', date '2026-01-01' FROM "User"/* Ana */WHERE a`: `SELECT "ä", $1, date $2 FROM "User" WHERE a`,
		`SELECT U&'Ana', 'An'` + "\n'a' FROM t":                            "SELECT $1, $2 FROM t",
	} {
		statement, err := Parse(sql)
		if got := statement.WithoutConstants(); err != nil || got != want {
			t.Errorf("%s\ngot  %s, %v\nwant %s", sql, got, err, want)
		}
	}
}

func FuzzParsedStatementHidesItsStringConstants(f *testing.F) {
	for _, value := range []string{"ana", "", "it's", "--", "ä\n"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		statement, err := Parse("SELECT id FROM users WHERE name = '" + strings.ReplaceAll(value, "'", "''") + "'")
		if got := statement.WithoutConstants(); err == nil && got != "SELECT id FROM users WHERE name = $1" {
			t.Errorf("statement = %q, want it without the constant", got)
		}
	})
}
