package script

import (
	"testing"

	pg_query "github.com/pganalyze/pg_query_go/v6"
)

// Each statement of PostgreSQL 18 or 19 is judged as the older statement that does the same to the rows.
func TestNewerSyntaxParsesAsEquivalentOlderStatement(t *testing.T) {
	for sql, older := range map[string]string{
		"ALTER TABLE t ADD CONSTRAINT c NOT NULL a NOT VALID":                                                                                     "ALTER TABLE t ADD CONSTRAINT c CHECK (a IS NOT NULL) NOT VALID",
		"ALTER TABLE t ADD NOT NULL \"a b\"":                                                                                                      "ALTER TABLE t ADD CHECK (\"a b\" IS NOT NULL)",
		"ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES u NOT ENFORCED":                                                                             "ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES u NOT VALID",
		"CREATE TABLE t (a int CHECK (a > 0) NOT ENFORCED, b int)":                                                                                "CREATE TABLE t (a int CHECK (a > 0), b int)",
		"ALTER TABLE t ALTER CONSTRAINT c ENFORCED":                                                                                               "ALTER TABLE t VALIDATE CONSTRAINT c",
		"ALTER TABLE t ADD c int GENERATED ALWAYS AS (f(a, ')')) VIRTUAL":                                                                         "ALTER TABLE t ADD c int",
		"CREATE TABLE t (a int, b int GENERATED ALWAYS AS (a * 2), c int)":                                                                        "CREATE TABLE t (a int, b int, c int)",
		"ALTER TABLE t ADD PRIMARY KEY (id, during WITHOUT OVERLAPS)":                                                                             "ALTER TABLE t ADD PRIMARY KEY (id, during)",
		"ALTER TABLE t ADD FOREIGN KEY (id, PERIOD during) REFERENCES u (id, PERIOD span)":                                                        "ALTER TABLE t ADD FOREIGN KEY (id, during) REFERENCES u (id, span)",
		"INSERT INTO t VALUES ('not enforced') ON CONFLICT (a) DO SELECT RETURNING a":                                                             "INSERT INTO t VALUES ('not enforced') ON CONFLICT (a) DO NOTHING RETURNING a",
		"ALTER TABLE sales SPLIT PARTITION app.\"2025\" INTO (PARTITION a FOR VALUES FROM ('2025-01-01') TO ('2025-07-01'), PARTITION b DEFAULT)": "ALTER TABLE sales DETACH PARTITION app.\"2025\"",
		"alter table only sales merge partitions (a, b) into \"2025\"":                                                                            "ALTER TABLE ONLY sales DETACH PARTITION a",
	} {
		got, want := Parse([]byte("SELECT 1; "+sql+";")), Parse([]byte(older))
		if got.ParseError != "" || want.ParseError != "" || len(got.Statements) != 2 {
			t.Errorf("%s: got %q, %s: got %q, want both to parse", sql, got.ParseError, older, want.ParseError)
			continue
		}
		s := got.Statements[1]
		if deparse(s.Node) != deparse(want.Statements[0].Node) || s.Text != " "+sql+";" || s.NeedsVersion < 18 || got.Statements[0].NeedsVersion != 0 {
			t.Errorf("%s: got %+v as %s, want %s for version 18 or later", sql, s, deparse(s.Node), older)
		}
	}
}

func deparse(n *pg_query.Node) string {
	text, err := pg_query.Deparse(&pg_query.ParseResult{Stmts: []*pg_query.RawStmt{{Stmt: n}}})
	if err != nil {
		return err.Error()
	}
	return text
}
