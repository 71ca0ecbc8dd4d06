package script

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func connect(t *testing.T) *pgconn.PgConn {
	t.Helper()
	return clustertest.Connect(t, clustertest.NewDatabase(t)).PgConn()
}

// execForResults runs SQL in one message, as both tools do. It returns the server's answers and its first error.
func execForResults(t interface{ Context() context.Context }, c *pgconn.PgConn, sql string) (all []string, failed error) {
	results := c.Exec(t.Context(), sql)
	for results.NextResult() {
		rows := results.ResultReader().Read()
		if rows.Err == nil {
			all = append(all, rows.CommandTag.String())
		}
	}
	return all, results.Close()
}

// databaseContentSQL returns everything in a database: relations with their columns and rows, functions, rules, types and comments.
const databaseContentSQL = `SELECT string_agg(line, E'\n' ORDER BY line) FROM (
	SELECT format('%s %s.%s %s %s', relkind, relnamespace::regnamespace, relname, attname, format_type(atttypid, atttypmod)) AS line
		FROM pg_class JOIN pg_attribute ON attrelid = pg_class.oid AND attnum > 0 WHERE pg_class.oid >= 16384 AND relnamespace <> 'pg_toast'::regnamespace
	UNION ALL SELECT query_to_xml(format('TABLE %s', oid::regclass), true, true, '')::text FROM pg_class WHERE oid >= 16384 AND relkind = 'r'
	UNION ALL SELECT pg_get_functiondef(oid) FROM pg_proc WHERE oid >= 16384 AND prokind <> 'a'
	UNION ALL SELECT pg_get_ruledef(oid) FROM pg_rewrite WHERE oid >= 16384
	UNION ALL SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE oid >= 16384
	UNION ALL SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE oid >= 16384
	UNION ALL SELECT description FROM pg_description WHERE objoid >= 16384) l`

// runAndRollBack runs SQL texts one after another in a transaction. It returns the server's answers, the text that failed, and the
// database's content after that.
func runAndRollBack(t interface {
	Context() context.Context
	Fatal(...any)
}, c *pgconn.PgConn, pieces ...string,
) (got string) {
	if _, err := execForResults(t, c, "BEGIN"); err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, piece := range pieces {
		results, err := execForResults(t, c, piece)
		all = append(all, results...)
		if err != nil {
			all = append(all, err.Error())
			break
		}
	}
	if c.TxStatus() == 'T' {
		rows := c.ExecParams(t.Context(), databaseContentSQL, nil, nil, nil, nil).Read()
		if rows.Err != nil {
			t.Fatal(rows.Err)
		}
		all = append(all, fmt.Sprintf("%s", rows.Rows))
	}
	if _, err := execForResults(t, c, "ROLLBACK"); err != nil {
		t.Fatal(err)
	}
	return strings.Join(all, "\n")
}

// repeatableStatements statements can follow one another in any order and number. Some fail, and must then fail in the same way each time.
var repeatableStatements = slices.Concat(slices.DeleteFunc(slices.Clone(trickyStatements), func(f string) bool { return f == "BEGIN; END" || f == "END" }), []string{
	"CREATE TABLE IF NOT EXISTS t (a int, b text)", "CREATE TABLE IF NOT EXISTS \"a;\" (\"x;\"\"y\" text)", "INSERT INTO t (b) VALUES (E'\\';'), ('\\'), ($$;$$)",
	"INSERT INTO t SELECT 1, ';' UNION SELECT 2, $q$'$q$", "UPDATE t SET b = b || E'\\\\' -- ';\n", "CREATE OR REPLACE FUNCTION g() RETURNS int LANGUAGE plpgsql AS $x$ BEGIN RETURN (SELECT count(*) FROM t); END; $x$",
	"CREATE OR REPLACE FUNCTION h() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT 1; SELECT 2 /* ; */; END", "DO $$ BEGIN INSERT INTO t (b) VALUES ('do;'); END $$",
	"ALTER TABLE t ADD COLUMN IF NOT EXISTS c text DEFAULT 'x;'';'", "SELECT set_config('search_path', 'public', false)", "TRUNCATE t", "SAVEPOINT s",
})

// Splitting a file changes nothing: the server gives the same answers for the file and for its single statements, stops at the
// same statement, and has the same content afterwards.
func TestSplittingRandomSQLKeepsServerResults(t *testing.T) {
	c := connect(t)
	rapid.Check(t, func(t *rapid.T) {
		text := "CREATE TABLE IF NOT EXISTS t (a int, b text);"
		for _, s := range rapid.SliceOfN(rapid.SampledFrom(repeatableStatements), 1, 8).Draw(t, "statements") {
			text += rapid.SampledFrom([]string{"", "\r\n", "-- a ; comment\n", "/* a ; /* deep ' */ */", ";"}).Draw(t, "gap") + s + ";"
		}
		s := Parse([]byte(text))
		if s.ParseError+s.RefusalReason != "" {
			t.Fatalf("%q: got %s%s, want it to parse", text, s.ParseError, s.RefusalReason)
		}
		cut := make([]string, 0, len(s.Statements))
		for _, st := range s.Statements {
			cut = append(cut, st.Text)
		}
		if whole, parts := runAndRollBack(t, c, text), runAndRollBack(t, c, cut...); whole != parts {
			t.Fatalf("%s\n--- want, as for the whole:\n%s\n--- got for the statements:\n%s", text, whole, parts)
		}
	})
}

// The same holds for files that people wrote: PostgreSQL's own files and River's migrations.
func TestSplittingRealFilesKeepsServerResults(t *testing.T) {
	files := readRealFiles(t)
	c := connect(t)
	statements := 0
	for name, text := range files {
		s := Parse([]byte(text))
		if s.ParseError+s.RefusalReason != "" {
			t.Errorf("%s: got %s%s, want it to parse", name, s.ParseError, s.RefusalReason)
			continue
		}
		if len(s.Statements) > 0 && joinStatements(s) != text {
			t.Errorf("%s: the joined statements differ, want the text of the file", name)
		}
		assertScannerAgrees(t, text, s.Statements)
		statements += len(s.Statements)
		if s.Mode != InTransaction {
			continue
		}
		cut := []string{}
		for _, st := range s.Statements {
			cut = append(cut, st.Text)
		}
		if whole, parts := runAndRollBack(t, c, text), runAndRollBack(t, c, cut...); whole != parts {
			t.Errorf("%s\n--- want, as for the whole:\n%.2000s\n--- got for the statements:\n%.2000s", name, whole, parts)
		}
	}
	if len(files) < 50 || statements < 1000 {
		t.Errorf("got %d files with %d statements, want at least 50 with 1000", len(files), statements)
	}
}

// extensionVariables replaces the variables that CREATE EXTENSION replaces.
var extensionVariables = strings.NewReplacer("@extschema@", "public", "@extowner@", "CURRENT_USER")

var psqlLine = regexp.MustCompile(`(?m)^\\.*$`)

func readRealFiles(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	share, _ := filepath.Glob("/usr/share/postgresql/*/extension/*.sql")
	more, _ := filepath.Glob("/usr/share/postgresql/*/*.sql")
	for _, path := range append(share, more...) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		files[path] = extensionVariables.Replace(psqlLine.ReplaceAllString(string(text), ""))
	}
	if len(files) == 0 {
		t.Skip("no files of PostgreSQL's in /usr/share/postgresql")
	}
	return files
}
