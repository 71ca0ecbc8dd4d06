package script

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func statementTags(s Script) (all []string) {
	for _, st := range s.Statements {
		all = append(all, st.Tag)
	}
	return all
}

func TestParseSplitsStatementsAndChoosesRunMode(t *testing.T) {
	for name, test := range map[string]struct {
		sql  string
		mode RunMode
		want string // tags
	}{
		"nothing":                   {"", InTransaction, "[]"},
		"a comment alone":           {"-- This is an empty migration.", InTransaction, "[]"},
		"empty statements":          {";; ;\n", InTransaction, "[]"},
		"between empty ones":        {";;SELECT 1;;SELECT 2;;", InTransaction, "[SELECT SELECT]"},
		"no last semicolon":         {"SELECT 1; SELECT 2 -- end", InTransaction, "[SELECT SELECT]"},
		"CRLF":                      {"CREATE TABLE a (b int);\r\nDROP TABLE a;\r\n", InTransaction, "[CREATE TABLE DROP TABLE]"},
		"dollar quotes":             {"DO $a$ BEGIN PERFORM 1; END $a$; SELECT $$;$$", InTransaction, "[DO SELECT]"},
		"a dollar inside a name":    {"SELECT a$b$c; SELECT 1", InTransaction, "[SELECT SELECT]"},
		"atomic body":               {"CREATE FUNCTION f() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT 1; SELECT 2; END; SELECT 3", InTransaction, "[CREATE FUNCTION SELECT]"},
		"atomic body with case":     {"CREATE PROCEDURE f() BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END; END; SELECT 3", InTransaction, "[CREATE PROCEDURE SELECT]"},
		"a rule of two":             {"CREATE RULE r AS ON INSERT TO t DO ALSO (SELECT 1; SELECT 2); SELECT 3", InTransaction, "[CREATE RULE SELECT]"},
		"nested comments":           {"/* a /* ; */ ; */ SELECT 1; -- ;\nSELECT 2", InTransaction, "[SELECT SELECT]"},
		"backslash in E''":          {`SELECT E'\';'; SELECT '\'; SELECT 3`, InTransaction, "[SELECT SELECT SELECT]"},
		"semicolon in a name":       {`SELECT 1 AS "a;""b"; SELECT 2`, InTransaction, "[SELECT SELECT]"},
		"savepoints stay inside":    {"SAVEPOINT a; ROLLBACK TO a; RELEASE a", InTransaction, "[SAVEPOINT ROLLBACK RELEASE]"},
		"own transaction":           {"BEGIN; SELECT 1; COMMIT;", AsWritten, "[BEGIN SELECT COMMIT]"},
		"an isolation level":        {"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT 1", AsWritten, "[SET SELECT]"},
		"an end alone":              {"SELECT 1; END;", AsWritten, "[SELECT COMMIT]"},
		"own beats perhaps alone":   {"BEGIN; SELECT 1; COMMIT; DO $$ BEGIN COMMIT; END $$", AsWritten, "[BEGIN SELECT COMMIT DO]"},
		"an index beside others":    {"SELECT 1; CREATE INDEX CONCURRENTLY i ON t (a);", OneByOne, "[SELECT CREATE INDEX]"},
		"a lone call":               {"CALL p()", OneByOne, "[CALL]"},
		"a call among others":       {"CALL p(); SELECT 1", InTransaction, "[CALL SELECT]"},
		"a block that commits":      {"DO $$ BEGIN DELETE FROM t; COMMIT; END $$", OneByOne, "[DO]"},
		"a block that does not":     {"DO $$ BEGIN UPDATE commits SET rollback = 1; END $$", InTransaction, "[DO]"},
		"strings as the standard":   {"SET standard_conforming_strings = on; SELECT 1", InTransaction, "[SET SELECT]"},
		"the setting of one's own":  {"SET standard_conforming_strings TO 'yes'; SELECT 1", InTransaction, "[SET SELECT]"},
		"comments of the last line": {"SELECT 1;\n-- the end", InTransaction, "[SELECT]"},
	} {
		t.Run(name, func(t *testing.T) {
			s := Parse([]byte(test.sql))
			if got := fmt.Sprint(statementTags(s)); got != test.want || s.Mode != test.mode || s.ParseError+s.RefusalReason != "" {
				t.Errorf("got %s, %s, %q, %q, want %s, %s", got, s.Mode, s.ParseError, s.RefusalReason, test.want, test.mode)
			}
			if len(s.Statements) > 0 && joinStatements(s) != test.sql {
				t.Errorf("joined = %q, want %q", joinStatements(s), test.sql)
			}
		})
	}
}

func joinStatements(s Script) string {
	var b strings.Builder
	for _, st := range s.Statements {
		b.WriteString(st.Text)
	}
	return b.String()
}

// PostgreSQL refuses these statements inside a transaction. A test in tag_test.go checks this with a real server.
var nontransactionalStatements = []string{
	"CREATE INDEX CONCURRENTLY i ON t (a)", "DROP INDEX CONCURRENTLY i", "REINDEX INDEX CONCURRENTLY i",
	"REINDEX (CONCURRENTLY, VERBOSE) TABLE t", "REINDEX (CONCURRENTLY 1) TABLE t", "REINDEX SCHEMA public", "VACUUM t", "VACUUM (FULL) t", "CLUSTER",
	"ALTER TABLE p DETACH PARTITION p1 CONCURRENTLY", "ALTER SYSTEM SET work_mem = '5MB'", "CREATE DATABASE d", "DROP DATABASE d",
	"ALTER DATABASE postgres SET TABLESPACE pg_default", "CREATE TABLESPACE s LOCATION '/x'", "DROP TABLESPACE s", "DISCARD ALL",
	"CREATE SUBSCRIPTION s CONNECTION 'dbname=x' PUBLICATION p", "CREATE SUBSCRIPTION s CONNECTION 'dbname=x' PUBLICATION p WITH (create_slot = true)",
	"DO $$ BEGIN COMMIT AND CHAIN; END $$",
}

var transactionalStatements = []string{
	"CREATE INDEX i ON t (a)", "DROP INDEX i", "REINDEX INDEX i", "REINDEX (CONCURRENTLY false) TABLE t", "REINDEX (CONCURRENTLY 0) TABLE t", "ANALYZE t", "CLUSTER t USING i",
	"ALTER TABLE p DETACH PARTITION p1", "ALTER DATABASE postgres SET work_mem = '5MB'", "ALTER DATABASE postgres CONNECTION LIMIT 10",
	"DISCARD TEMP", "CREATE SUBSCRIPTION s CONNECTION 'dbname=x' PUBLICATION p WITH (connect = false)",
	"REFRESH MATERIALIZED VIEW CONCURRENTLY m", "ALTER TYPE e ADD VALUE 'x'", "TRUNCATE t", "DO $$ BEGIN NULL; END $$",
}

func TestStatementsThatForbidTransactionAreDetected(t *testing.T) {
	for want, all := range map[bool][]string{true: nontransactionalStatements, false: transactionalStatements} {
		for _, sql := range all {
			s := Parse([]byte(sql))
			if len(s.Statements) != 1 || s.Statements[0].ForbidsTransaction != want {
				t.Errorf("%s: want ForbidsTransaction = %v, got mode %+v %s", sql, want, s.Mode, s.ParseError)
			}
		}
	}
	for sql, want := range map[string]bool{
		"ALTER SUBSCRIPTION s REFRESH PUBLICATION":                                   true,
		"ALTER SUBSCRIPTION s SET PUBLICATION p":                                     true,
		"ALTER SUBSCRIPTION s SET PUBLICATION p WITH (refresh = false)":              false,
		"ALTER SUBSCRIPTION s DISABLE":                                               false,
		"ALTER SUBSCRIPTION s SET (failover = true)":                                 true,
		"ALTER SUBSCRIPTION s SET (synchronous_commit = off)":                        false,
		"DROP SUBSCRIPTION s":                                                        true,
		"CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (create_slot = off)": false,
		"ALTER TABLE p DETACH PARTITION p1 FINALIZE":                                 false,
	} {
		if s := Parse([]byte(sql)); s.Statements[0].ForbidsTransaction != want {
			t.Errorf("%s: got the opposite, want ForbidsTransaction = %v", sql, want)
		}
	}
}

func TestStatementPositionMapsToLineAndColumnOfFile(t *testing.T) {
	s := Parse([]byte("-- head\n\nCREATE TABLE a (\n  b int\n); SELECT 'é', x;\n\n/* two\nlines */\nDROP TABLE c"))
	var lines []int
	for _, st := range s.Statements {
		lines = append(lines, st.Line)
	}
	if !slices.Equal(lines, []int{3, 5, 9}) {
		t.Fatalf("got %v, want [3 5 9]", lines)
	}
	second := s.Statements[1] // its text begins with the blank behind the semicolon
	for position, want := range map[int][2]int{0: {5, 0}, 1: {5, 3}, 2: {5, 4}, 9: {5, 11}, 14: {5, 16}} {
		if line, column := second.LineAndColumn(position); line != want[0] || column != want[1] {
			t.Errorf("position %d: got %d:%d, want %v", position, line, column, want)
		}
	}
	x := strings.Index(s.Statements[2].Text, "DROP")
	if line, column := s.Statements[2].LineAndColumn(x + 1); line != 9 || column != 1 {
		t.Errorf("got %d:%d, want 9:1", line, column)
	}
}

func TestLeakedSettingsListsSettingsThatOutliveFile(t *testing.T) {
	for sql, want := range map[string]string{
		"SET search_path = a":                                    "[search_path]",
		"SET LOCAL search_path = a":                              "[]",
		"SET ROLE app; SET search_path = a":                      "[role search_path]",
		"SET search_path = a; RESET search_path":                 "[]",
		"SET search_path = a; SET search_path TO DEFAULT":        "[]",
		"SET a.b = 'c'; SET role app; RESET ALL; SET x TO 1":     "[x]",
		"SET work_mem = 1; DISCARD ALL":                          "[]",
		"SET work_mem = 1; SET work_mem = 2":                     "[work_mem]",
		"SET SESSION AUTHORIZATION app":                          "[session_authorization]",
		"SET TIME ZONE 'UTC'":                                    "[timezone]",
		"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE":           "[]",
		"SELECT pg_catalog.set_config('search_path', '', false)": "[search_path]",
		"SELECT set_config('search_path', '', true)":             "[]",
	} {
		if s := Parse([]byte(sql)); fmt.Sprint(LeakedSettings(s.Statements)) != want || s.ParseError != "" {
			t.Errorf("%s: got %v, want %s (%s)", sql, LeakedSettings(s.Statements), want, s.ParseError)
		}
	}
}

func TestAllowCommentsAttachToTheirStatement(t *testing.T) {
	s := Parse([]byte(strings.Join([]string{
		"-- dbbot:allow 38 the table was never used",
		"DROP TABLE a; -- dbbot:allow 39 on its own line",
		"DROP SCHEMA b",
		"  --dbbot:allow index small table",
		"; SELECT '-- dbbot:allow none in a string';",
		"SELECT 2; /* -- dbbot:allow none in a comment */",
		"-- dbbot:allow bare",
	}, "\n")))
	want := []AllowComment{
		{"38", "the table was never used", 0, 1}, {"39", "on its own line", 0, 2}, {"index", "small table", 1, 4}, {"bare", "", 3, 7},
	}
	if !slices.Equal(s.AllowComments, want) {
		t.Errorf("got %+v (%s), want %+v", s.AllowComments, s.ParseError, want)
	}
	if s := Parse([]byte("-- dbbot:allow 69 syntax of tomorrow\nSELEC 1")); len(s.AllowComments) != 1 || s.AllowComments[0].Statement != -1 {
		t.Errorf("got %+v, want one comment for the whole file", s)
	}
}

func TestPrismaWarningsAreReadFromBlockComment(t *testing.T) {
	s := Parse([]byte("/*\n  Warnings:\n\n  - You are about to drop the column `a` on the `B` table. All the data in the column will be lost.\n  - Added the required column `c`\n    to the `B` table.\n\n*/\nSELECT 1;"))
	want := []string{
		"You are about to drop the column `a` on the `B` table. All the data in the column will be lost.",
		"Added the required column `c` to the `B` table.",
	}
	if !slices.Equal(s.PrismaWarnings, want) {
		t.Errorf("got %q, want %q", s.PrismaWarnings, want)
	}
	if s := Parse([]byte("-- Warnings:\n-- - none\nSELECT 1")); s.PrismaWarnings != nil {
		t.Errorf("got %q, want no warnings", s.PrismaWarnings)
	}
}

// PostgreSQL can use a new value of an enum only after the commit.
func TestNewEnumValuesAreCommittedBeforeTheirUse(t *testing.T) {
	for sql, want := range map[string]RunMode{
		"ALTER TYPE e ADD VALUE 'x'":                                                                                 InTransaction,
		"ALTER TYPE e ADD VALUE 'x'; ALTER TABLE t ADD paid bool":                                                    InTransaction,
		"UPDATE t SET a = 'x'; ALTER TYPE e ADD VALUE 'x'":                                                           InTransaction,
		"ALTER TYPE e ADD VALUE 'x'; ALTER TABLE t ALTER a SET DEFAULT 'x'":                                          OneByOne,
		"ALTER TYPE e ADD VALUE IF NOT EXISTS 'it''s';--> statement-breakpoint\nUPDATE t SET a = 'it''s'":            OneByOne,
		"ALTER TYPE e ADD VALUE 'x'; ALTER TABLE t ALTER a SET DEFAULT '{x}'":                                        OneByOne,
		"ALTER TYPE e ADD VALUE 'x' BEFORE 'y'; INSERT INTO t VALUES (1, 'y'), (2, 'x')":                             OneByOne,
		"ALTER TYPE e RENAME VALUE 'y' TO 'x'; UPDATE t SET a = 'x'":                                                 InTransaction,
		"BEGIN; ALTER TYPE e ADD VALUE 'x'; COMMIT; UPDATE t SET a = 'x'":                                            AsWritten,
		"COMMIT;--> statement-breakpoint\nALTER TYPE e ADD VALUE 'x';--> statement-breakpoint\nUPDATE t SET a = 'x'": AsWritten,
	} {
		s := Parse([]byte(sql))
		if s.Mode != want || s.RefusalReason != "" {
			t.Errorf("%s: got %s %s, want %s", sql, s.Mode, s.RefusalReason, want)
		}
	}
	afterCommit := Parse([]byte("COMMIT; ALTER TYPE e ADD VALUE 'x'; UPDATE t SET a = 'x'; UPDATE t SET b = 1"))
	if end := afterCommit.AtomicGroupEnd(1); end != 2 {
		t.Errorf("the new value belongs to a transaction up to statement %d, want 2", end)
	}
}
