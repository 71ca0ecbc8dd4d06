package script

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops"
)

// trickyStatements are statements that a simple splitter would split in the wrong places.
var trickyStatements = []string{
	"SELECT 1", "SELECT 'a;b'", `SELECT E'\';'`, `SELECT E'a\\'`, "SELECT '\\'", `SELECT "x;""y" FROM "a;"`, "SELECT $$;$$", "SELECT $a$;$$;$b$;$a$",
	"SELECT U&'d\\0061t\\+000061;'", "SELECT B'01', X'ff', N'x;'", "SELECT 1.5e3, .5", "SELECT E'a'\n'\\';'", "SELECT 'a' -- ;\n", "SELECT a$1$2",
	"SELECT N'\\'", "SELECT $x9$;$x9$, a9z_e FROM e9", "SELECT $1", "SELECT 1/*;*//*/*;*/;*/", "SELECT 1--;\n", "SELECT a -- '\n, b", "SELECT 5 /**/ - -- x\n 3", "SELECT 'é;ü', \"ö;\"",
	"INSERT INTO t VALUES (1, ';'), (2, '(')", "INSERT INTO t (a) SELECT 1", "INSERT INTO t VALUES (1) ON CONFLICT DO NOTHING", "INSERT INTO t DEFAULT VALUES", "VALUES (1), (2)",
	"CREATE FUNCTION f() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT 1; SELECT CASE WHEN true THEN 2 END; END",
	"CREATE OR REPLACE PROCEDURE p(a int) LANGUAGE sql BEGIN ATOMIC; INSERT INTO t VALUES (1); END",
	"CREATE OR REPLACE FUNCTION begin_it() RETURNS int RETURN CASE WHEN true THEN 1 END", "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS $x$ BEGIN RETURN 1; END; $x$",
	"CREATE RULE r AS ON UPDATE TO t DO ALSO (SELECT 1; SELECT (2); )", "DO 'BEGIN NULL; END'", "CREATE TABLE begin_end (a int CHECK (a > 0), b text DEFAULT ';')",
	"CREATE SCHEMA s CREATE TABLE a (b int) CREATE VIEW c AS SELECT 1", "SELECT (ARRAY['[;']) [1]", "BEGIN; END", "END", "SELECT CASE WHEN ';' = ';' THEN 1 END AS \"end\"",
	"EXPLAIN SELECT 1", "CREATE FUNCTION f(begin int) RETURNS int LANGUAGE sql AS 'SELECT 1;'", "COMMENT ON TABLE t IS E'it\\'s; -- /* $$'", "SELECT a<b, c||';', d->>'x;', @-5",
}

// drawFile returns a random file of statements with random text between them.
func drawFile(t *rapid.T) string {
	gaps := []string{"", " ", "\n", "\r\n\t", "-- a ; comment\n", "/* a ; /* deep ' */ \" */", ";", " ; ;", "/**/", "\f\v"}
	var b strings.Builder
	n := rapid.IntRange(0, 12).Draw(t, "statements")
	for i := range n {
		b.WriteString(rapid.SampledFrom(gaps).Draw(t, "gap"))
		b.WriteString(rapid.SampledFrom(trickyStatements).Draw(t, "statement"))
		b.WriteString(rapid.SampledFrom([]string{"", " ", "\n"}).Draw(t, "behind"))
		if i < n-1 || rapid.Bool().Draw(t, "ended") {
			b.WriteString(";")
		}
	}
	b.WriteString(rapid.SampledFrom(gaps).Draw(t, "last gap"))
	return b.String()
}

// Whatever the file contains: its statements joined are the file, each begins at its Offset, and the scanner, which splits long
// files, finds the same ends as the parser.
func TestSplitStatementsJoinToOriginalText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := drawFile(t)
		s := Parse([]byte(text))
		if s.ParseError+s.RefusalReason != "" {
			t.Fatalf("%q: got %s%s, want it to parse", text, s.ParseError, s.RefusalReason)
		}
		if len(s.Statements) > 0 && joinStatements(s) != text {
			t.Fatalf("want %q, got joined %q", text, joinStatements(s))
		}
		for _, st := range s.Statements {
			if text[st.Offset:st.Offset+len(st.Text)] != st.Text {
				t.Fatalf("want %q at offset %d, got other text", st.Text, st.Offset)
			}
			if first := st.Offset + ops.FirstSQLTokenOffset(st.Text); st.Line != 1+strings.Count(text[:first], "\n") {
				t.Fatalf("%q: line = %d, want the line of its first token", st.Text, st.Line)
			}
		}
		assertScannerAgrees(t, text, s.Statements)
	})
}

// assertScannerAgrees checks that the parser and the scanner find the same statements.
func assertScannerAgrees(t interface{ Fatalf(string, ...any) }, text string, want []Statement) {
	pieces, err := scanStatements(text)
	c := splitter{text: text, originalText: text, line: 1}
	if err == nil {
		err = c.parseEachStatement(pieces)
	}
	if err != nil || len(c.statements) != len(want) {
		t.Fatalf("%q: got %v and %d statements, want %d", text, err, len(c.statements), len(want))
	}
	for i, st := range c.statements {
		if w := want[i]; st.Text != w.Text || st.Offset != w.Offset || st.Line != w.Line || st.Tag != w.Tag || st.column != w.column {
			t.Fatalf("statement %d: got\n%+v, want\n%+v", i, st, w)
		}
	}
}

func FuzzParseKeepsTextAndAgreesWithScanner(f *testing.F) {
	for _, fragment := range trickyStatements {
		f.Add([]byte(fragment + ";" + fragment))
	}
	f.Fuzz(func(t *testing.T, sql []byte) {
		s := Parse(sql)
		if len(s.Statements) > 0 && joinStatements(s) != string(sql) {
			t.Fatalf("joined = %q, want %q", joinStatements(s), sql)
		}
		if (s.ParseError != "" || s.RefusalReason != "") && len(s.Statements) > 0 || s.ParseError != "" && s.RefusalReason != "" {
			t.Fatalf("%q, %q and %d statements, want only one of them", s.ParseError, s.RefusalReason, len(s.Statements))
		}
		if pieces, err := scanStatements(string(sql)); err == nil && len(s.Statements) > 0 {
			c := splitter{text: string(sql), originalText: string(sql), line: 1}
			if c.parseEachStatement(pieces) == nil { // a name such as END may mislead the scanner: then it must notice
				assertScannerAgrees(t, string(sql), s.Statements)
			}
		}
		for _, st := range s.Statements {
			st.DisplayText()
			st.LineAndColumn(len(sql) / 2)
		}
	})
}
