package migrations_test

import (
	"fmt"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// newIndexFixture has the large tables t1 to t7, of which the last is the largest, and the empty table t0.
func newIndexFixture(t *testing.T, pending ...string) *MigrationFixture {
	t.Helper()
	s := newCardFixture(t, pending...)
	for i := range int64(8) {
		s.Facts.Tables[fmt.Sprintf("public.t%d", i)] = schema.Table{
			Kind:    schema.OrdinaryTable,
			Rows:    i * 2_000_000,
			Bytes:   i * 200_000_000,
			Columns: []schema.Column{{Name: "a", Type: "integer", TypeKey: "pg_catalog.int4"}},
		}
	}
	return s
}

func formatIndexes(count int) (sql string) {
	for i := range count {
		sql += fmt.Sprintf("CREATE INDEX i%d ON t%d (a);\n", i, i%8)
	}
	return sql
}

func TestLocksOfAllFilesAreOneSentence(t *testing.T) {
	for want, files := range map[string][]string{
		"For about 7 minutes, nobody can write to t1, t2, t3, t4, t5, t6 or t7.": {formatIndexes(24)},
		"nobody can read or write t7, or write to t1.": {
			"CREATE INDEX ON t1 (a);\nALTER TABLE t7 ALTER a TYPE bigint;",
		},
		"nobody can write to t1, t2, t3 or t4.": {
			formatIndexes(3), "CREATE INDEX ON t3 (a);\nCREATE INDEX ON t4 (a);",
		},
		"For about 10 seconds, nobody can write to t1 or t2.": {
			"BEGIN; CREATE INDEX ON t1 (a); COMMIT;\nBEGIN; CREATE INDEX ON t2 (a); COMMIT;",
		},
		"For about 15 seconds or longer, nobody can write to t1 or t2.": {
			"CREATE INDEX ON t1 (a);\nSELECT fill_totals();\nCREATE INDEX ON t2 (a);",
		},
		"For about 35 seconds, nobody can read or write orders or t1, or write to t7.": {
			"ALTER TABLE orders ADD n int;\nCREATE INDEX ON t7 (a);\nALTER TABLE t1 ADD n int;",
		},
		"For about 65 seconds, nobody can write to t1, t2, t6 or t7.": {
			formatIndexes(3), "CREATE INDEX ON t6 (a);\nCREATE INDEX ON t7 (a);",
		},
	} {
		view := newIndexFixture(t, files...).Plan(t, "migrate up orders").View

		for _, text := range []string{view.Short.FormatText(), view.FormatText()} {
			if strings.Count(text, "nobody can") != 1 || !strings.Contains(text, want) {
				t.Errorf("got\n%s\nwant only %q", text, want)
			}
		}
	}
}

func TestAnswerAboutManyIndexesGivesAdviceOnce(t *testing.T) {
	s := newIndexFixture(t, formatIndexes(24), "CREATE INDEX ON t6 (a);")
	first := Ask(t, s.Tools, Lee, "migrate plan orders").FirstAnswer()

	if got := strings.Count(first.FormatText(), "CONCURRENTLY avoids that"); got != 1 {
		t.Errorf("got the advice %d times, want once:\n%s", got, first.FormatText())
	}
	if first.Severity != ops.Critical {
		t.Errorf("severity = %v, want that of the worst lock", first.Severity)
	}
}

func TestPlanOmitsLocksOnlyOnTablesThatAreEmptyAndUnused(t *testing.T) {
	const sql = "CREATE TABLE notes (a int REFERENCES t0 (a));\nALTER TABLE t0 ADD n int;"
	for name, tt := range map[string]struct {
		table   schema.Table
		isShown bool
	}{
		"empty":             {schema.Table{}, false},
		"all rows deleted":  {schema.Table{IsCounted: true, Bytes: 8192}, false},
		"never analysed":    {schema.Table{Rows: -1}, false},
		"one row":           {schema.Table{IsCounted: true, Rows: 1, Bytes: 8192}, true},
		"rows not counted":  {schema.Table{Bytes: 8192}, true},
		"an often read one": {schema.Table{ScansPerSecond: 500}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newIndexFixture(t, sql)
			tt.table.Kind = schema.OrdinaryTable
			tt.table.Columns = s.Facts.Tables["public.t0"].Columns
			s.Facts.Tables["public.t0"] = tt.table

			plan := s.Plan(t, "migrate up orders").View.FormatText()

			for _, lock := range []string{"blocks reads and writes of t0", "blocks writes to t0 for a moment"} {
				if strings.Contains(plan, lock) != tt.isShown {
					t.Errorf("want %q: %t, got\n%s", lock, tt.isShown, plan)
				}
			}
			if strings.Contains(plan, "Blocks at most empty tables.") == tt.isShown {
				t.Errorf("want the summary only for omitted locks, got\n%s", plan)
			}
		})
	}
}
