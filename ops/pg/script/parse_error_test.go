package script

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"
)

func TestBadEncodingPsqlCommandsAndOpenTransactionsAreRefused(t *testing.T) {
	wide := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune("SELECT 1;")) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for name, test := range map[string]struct{ sql, want string }{
		"UTF-16":                  {string(wide), "UTF-16"},
		"UTF-16, big end first":   {"\xfe\xff\x00S", "UTF-16"},
		"UTF-16 without a mark":   {"S\x00E\x00", "Line 1 has a zero byte"},
		"byte order mark":         {"\ufeffSELECT 1", "byte order mark"},
		"a byte 0":                {"SELECT 1;\nSELECT '\x00'", "Line 2 has a zero byte"},
		"Latin 1":                 {"SELECT 1;\n\nSELECT 'caf\xe9'", "Line 3 is not UTF-8"},
		"rows for stdin":          {"CREATE TABLE t (a int);\n\nCOPY t FROM stdin;\n1\n2\n\\.\n\nSELECT 1;", "Line 3 copies rows from stdin"},
		"rows with a semicolon":   {"COPY t (a) FROM STDIN WITH (FORMAT csv);\n'x;y\n\\.\n", "Line 1 copies rows from stdin"},
		"no rows":                 {"SELECT 1;\nCOPY t FROM stdin;", "Line 2 copies rows from stdin"},
		"the second copy":         {"SELECT 'COPY x FROM stdin;';\nCOPY t FROM stdin;\n1\n\\.", "Line 2 copies rows from stdin"},
		"to stdout":               {"COPY t TO STDOUT", "Line 1 copies rows to stdout"},
		"psql's include":          {"SELECT 1;\n\\i other.sql\n", `Line 2 is a psql command (\i), which PostgreSQL does not know. Replace it with the content of that file.`},
		"psql's copy":             {"\\copy t from x.csv\n", `Line 1 is a psql command (\copy)`},
		"psql's restrict":         {"--\n\n\\restrict abc\n\nSET x = 1;", `Line 3 is a psql command (\restrict)`},
		"alone before a COMMIT":   {"BEGIN;\nSELECT 1;\nCREATE INDEX CONCURRENTLY i ON t (a);\nCOMMIT;", "Line 3 (CREATE INDEX) cannot run in a transaction, but line 1 begins one. Move it after the COMMIT."},
		"never ended":             {"SELECT 1;\nCOMMIT;\nBEGIN;\nSELECT 1;", "Line 3 (BEGIN) begins a transaction that the file does not end"},
		"ended and begun again":   {"START TRANSACTION;\nCOMMIT AND CHAIN;", "Line 2 (COMMIT) begins a transaction that the file does not end"},
		"all that pg_dump writes": {"\\restrict abc\nCREATE TABLE t ();\nSELECT '\n\\x';\n\\connect shop\nSET x = 1;\n\n\\unrestrict abc\n", `Line 1 is a psql command (\restrict), which PostgreSQL does not know. Remove it. The same applies to lines 5, 8.`},
		"psql's go in the middle": {"SELECT 1 \\g\nSELECT 2;", `Line 1 is a psql command (\g)`},
	} {
		t.Run(name, func(t *testing.T) {
			s := Parse([]byte(test.sql))
			if !strings.Contains(s.RefusalReason, test.want) || s.RefusalReason != RefusalReason([]byte(test.sql)) || s.Statements != nil || s.ParseError != "" {
				t.Errorf("got %q, %q, want %q", s.RefusalReason, s.ParseError, test.want)
			}
		})
	}
}

func TestParseErrorNamesLineWithoutQuotingLiterals(t *testing.T) {
	for name, test := range map[string]struct{ sql, want string }{
		"a newer server's syntax":  {"SELECT 1;\nCREATE PROPERTY GRAPH shop;", `syntax error at or near "PROPERTY" (line 2)`},
		"a slip":                   {"CREATE TABEL a (b int)", `syntax error at or near "TABEL" (line 1)`},
		"an end missing":           {"CREATE TABLE a (", "syntax error at end of input (line 1)"},
		"behind letters of others": {"SELECT 'ééé';\nSELEC 1;", `syntax error at or near "SELEC" (line 2)`},
		"a string is not repeated": {"CREATE ROLE a 'hunter2'", "syntax error (line 1)"},
		"nor a number":             {"CREATE TABLE 4242424242", "syntax error (line 1)"},
		"nor what has no end":      {"CREATE ROLE a PASSWORD 'hunter2", "unterminated quoted string (line 1)"},
		"strings read otherwise":   {"SELECT 1;\nSET standard_conforming_strings = off; SELECT 'a\\''", "unterminated quoted string (line 2)"},
		"the setting that does it": {"SET standard_conforming_strings TO off;\nSELECT 1", "line 1 changes standard_conforming_strings"},
		"and back to the default":  {"SET standard_conforming_strings TO DEFAULT", "line 1 changes standard_conforming_strings"},
		"terms without end":        {"SELECT 1" + strings.Repeat("+1", 30_000), "a statement is too long or too deeply nested (line 1)"},
		"selects without end":      {"SELECT a, b" + strings.Repeat(" UNION SELECT a, b", 30_000), "a statement is too long or too deeply nested (line 1)"},
		"brackets without end":     {"\nSELECT " + strings.Repeat("(1, (", 300_000), "a statement is too long or too deeply nested (line 2)"},
		"comments without end":     {strings.Repeat("/*", 300_000), "comments are nested too deeply (line 1)"},
		"calls within calls":       {"SELECT " + strings.Repeat("f(a+b,", 10_000) + "1" + strings.Repeat(")", 10_000), "a statement is too long or too deeply nested (line 1)"},
		"too many to judge":        {strings.Repeat("DROP TABLE a_name_of_some_length;\n", 30_000), "the file is too long to analyse (line 20001)"},
		"one too long to judge":    {"SELECT " + strings.Repeat("a,", 300_000) + "a", "the file is too long to analyse (line 1)"},
	} {
		t.Run(name, func(t *testing.T) {
			s := Parse([]byte(test.sql))
			if s.ParseError != test.want || s.Mode != AsWritten || s.Statements != nil || s.RefusalReason != "" {
				t.Errorf("got %q, %s, %q, want %q", s.ParseError, s.Mode, s.RefusalReason, test.want)
			}
		})
	}
}

// Statements with many rows, columns or sibling conditions are long, but no problem.
func TestLongFlatStatementsParseCompletely(t *testing.T) {
	for name, sql := range map[string]string{
		"rows":    "INSERT INTO t (a, b) VALUES (now(), (1+1))" + strings.Repeat(", (now(), (2))", 100_000) + " ON CONFLICT DO NOTHING;",
		"inserts": strings.Repeat("INSERT INTO t (a, b) VALUES (now(), 'x;y');\n", 50_000),
		"columns": "CREATE TABLE t (c int" + strings.Repeat(", d text NOT NULL DEFAULT f('x', 1)", 1_600) + ")",
		"a list":  "DELETE FROM t WHERE id IN (1" + strings.Repeat(", 2", 50_000) + ")",
		"a body":  "DO $$ BEGIN " + strings.Repeat("PERFORM 1+1;\n", 100_000) + "END $$",
		"a text":  "SELECT '" + strings.Repeat("1+1;", 1_000_000) + "'",
	} {
		t.Run(name, func(t *testing.T) {
			s := Parse([]byte(sql))
			if s.ParseError+s.RefusalReason != "" || joinStatements(s) != sql {
				t.Errorf("got %q, %q, %d statements, want the whole text without an error",
					s.ParseError, s.RefusalReason, len(s.Statements))
			}
		})
	}
}

// The tree of an INSERT keeps only the first row, but everything after the rows.
func TestParseTreeOfInsertKeepsOnlyFirstRow(t *testing.T) {
	for _, rows := range []int{3, 60_000} { // at once, and piece by piece
		s := Parse([]byte("INSERT INTO t VALUES (1, 'a')" + strings.Repeat(", (2, 'b')", rows) + " ON CONFLICT (a) DO NOTHING RETURNING a; DROP TABLE u"))
		if got := fmt.Sprint(statementTags(s)); got != "[INSERT DROP TABLE]" {
			t.Fatalf("%d rows: %s %s, want INSERT and DROP TABLE", rows, got, s.ParseError)
		}
		insert := s.Statements[0].Node.GetInsertStmt()
		if n := len(insert.GetSelectStmt().GetSelectStmt().GetValuesLists()); n != 1 || insert.GetOnConflictClause() == nil || insert.GetReturningList() == nil {
			t.Errorf("%d rows: got %d in %v, want 1, with ON CONFLICT and RETURNING", rows, n, insert)
		}
	}
}
