package script

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
)

// nestedStatements returns statements with n levels each.
func nestedStatements(n int) map[string]string {
	wrapped := func(open, inner, end string) string {
		return "SELECT " + strings.Repeat(open, n) + inner + strings.Repeat(end, n)
	}
	return map[string]string{
		"brackets":   wrapped("(", "1", ")"),
		"selects":    wrapped("(SELECT ", "1", ")"),
		"calls":      wrapped("f(", "1", ")"),
		"cases":      wrapped("CASE WHEN a THEN ", "1", " END"),
		"arrays":     wrapped("ARRAY[", "1", "]"),
		"not":        wrapped("NOT ", "a", ""),
		"minus":      wrapped("- ", "1", ""),
		"terms":      wrapped("", "1", "+1"),
		"words":      wrapped("", "'a'", "||'b'"),
		"casts":      wrapped("", "1", "::int"),
		"collations": wrapped("", "a", ` COLLATE "C"`),
		"elements":   wrapped("", "a", "[1]"),
		"conditions": wrapped("", "a", " AND a OR b"),
		"unions":     wrapped("", "1", " UNION SELECT 1"),
		"joins":      wrapped("", "1 FROM a", " CROSS JOIN b"),
		"comments":   wrapped("/*", " ", "*/"),
		"bodies":     "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC " + wrapped("(", "1", ")") + "; END",
	}
}

// However deep a statement is, the process survives. Parse either reads the statement or reports that it did not.
func TestExtremeSQLNestingGivesParseErrorInsteadOfCrash(t *testing.T) {
	for name, sql := range nestedStatements(100_000) {
		s := Parse([]byte(sql + ";\nCREATE TABLE a ();"))
		if flat := name == "conditions" && s.ParseError == ""; !flat && (s.ParseError == "" || len(s.Statements) > 0 || s.Mode != AsWritten) {
			t.Errorf("%s: %q, %d statements, want a parse error without statements", name, s.ParseError, len(s.Statements))
		}
	}
	for _, name := range []string{"calls", "not", "terms"} { // a word for secrets leads to the parser, too
		sql := "INSERT INTO a (password) VALUES ('swordfish'); " + nestedStatements(100_000)[name]
		if got := Redact(sql); len(got) < len(sql)/2 {
			t.Errorf("%s: got %d of %d bytes, want at least half", name, len(got), len(sql))
		}
	}
}

// Sibling expressions do not make a statement deep, however many there are.
func TestLongFlatExpressionsDoNotHitNestingLimit(t *testing.T) {
	for name, sql := range map[string]string{
		"cases":   "UPDATE a SET b = CASE c" + strings.Repeat(" WHEN 1 THEN upper('x')", 5_000) + " ELSE b END;",
		"pairs":   "DELETE FROM a WHERE false" + strings.Repeat(" OR (b = 1 AND c = 'x')", 5_000) + ";",
		"selects": "INSERT INTO a SELECT 1, 'x'" + strings.Repeat(" UNION ALL SELECT 1, 'x' WHERE true", 3_500) + ";",
		"labels":  "SELECT a.case, 1 AS case, b.end, CASE WHEN a THEN 1 END; SELECT (CASE WHEN a THEN 1 END) AS end;",
	} {
		if s := Parse([]byte(sql)); s.ParseError != "" || len(s.Statements) != strings.Count(sql, ";") {
			t.Errorf("%s: %q, %d statements, want all statements without an error", name, s.ParseError, len(s.Statements))
		}
	}
}

// smallStackVariable is the environment variable that makes this test binary parse the deepest possible statement in a process with little
// stack.
const smallStackVariable = "DBBOT_TEST_ROOM"

func TestDeepStatementsParseWithSmallStackLimit(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("elsewhere less depth is allowed")
	}
	if os.Getenv(smallStackVariable) == "" {
		cmd := exec.Command("sh", "-c", `ulimit -S -s 128; exec "$0" -test.run '^TestDeepStatementsParseWithSmallStackLimit$'`, os.Args[0])
		cmd.Env = append(os.Environ(), smallStackVariable+"=128")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("child ended with %v: %.2000s, want success", err, out)
		}
		return
	}
	parsed := 0
	for n := maxDepth; n > maxDepth/8; n -= maxDepth / 8 {
		for _, sql := range nestedStatements(n - 20) {
			if s := Parse([]byte(sql)); s.ParseError == "" {
				parsed++
			}
		}
	}
	if parsed < 20 {
		t.Errorf("parsed %d statements, want at least 20", parsed)
	}
}
