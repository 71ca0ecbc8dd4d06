package migrations_test

import (
	"fmt"
	"strings"
	"testing"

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

func TestLocksOfOneTransactionAreOneWarning(t *testing.T) {
	const opening = "One transaction blocks "
	for name, tt := range map[string]struct {
		files []string
		want  []string
	}{
		"24 indexes": {
			[]string{formatIndexes(24)},
			[]string{"writes of t1, t2, t3, t4, t5, and 2 more until its commit. For example, line 8: "},
		},
		"an index and a new type": {
			[]string{"CREATE INDEX ON t1 (a);\nALTER TABLE t7 ALTER a TYPE bigint;"},
			[]string{"writes of t1, and reads and writes of t7 until its commit. For example, line 2: "},
		},
		"two files": {
			[]string{formatIndexes(3), "CREATE INDEX ON t3 (a);\nCREATE INDEX ON t4 (a);"},
			[]string{"writes of t1, t2 until", "writes of t3, t4 until"},
		},
		"a transaction for each index": {
			[]string{"BEGIN; CREATE INDEX ON t1 (a); COMMIT;\nBEGIN; CREATE INDEX ON t2 (a); COMMIT;"},
			nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			view := newIndexFixture(t, tt.files...).Plan(t, "migrate up orders").View

			for _, text := range []string{view.Short.FormatText(), view.FormatText()} {
				if got := strings.Count(text, opening+"writes"); got != len(tt.want) {
					t.Errorf("got %d sentences, want %d:\n%s", got, len(tt.want), text)
				}
				for _, want := range tt.want {
					if !strings.Contains(text, opening+want) {
						t.Errorf("want %q in\n%s", want, text)
					}
				}
			}
		})
	}
}

func TestCardOfManyIndexesGivesAdviceAndTimeOnce(t *testing.T) {
	card := newIndexFixture(t, formatIndexes(24)).Plan(t, "migrate up orders").View.Short

	for _, words := range []string{"CONCURRENTLY avoids that", "dbbot estimates"} {
		if got := strings.Count(card.FormatText(), words); got != 1 {
			t.Errorf("got %q %d times, want once:\n%s", words, got, card.FormatText())
		}
	}
	if card.Severity != ops.Critical {
		t.Errorf("severity = %v, want that of the worst lock", card.Severity)
	}
}

func TestJoinedLocksKeepUntimedStatement(t *testing.T) {
	const sql = "CREATE INDEX ON t1 (a);\nSELECT fill_totals();\nCREATE INDEX ON t2 (a);"
	const want = "For the longest lock, from line 1, dbbot cannot say how long, " +
		"because that includes the SELECT in line 2."

	card := newIndexFixture(t, sql).Plan(t, "migrate up orders").View.Short.FormatText()

	if !strings.Contains(card, want) {
		t.Errorf("card =\n%s\nwant %q", card, want)
	}
}

func TestCardHasOneLineForTablesThatAreBlockedForDifferentTimes(t *testing.T) {
	const sql = "ALTER TABLE orders ADD n int;\nCREATE INDEX ON t7 (a);\nALTER TABLE t1 ADD n int;"

	card := newIndexFixture(t, sql).Plan(t, "migrate up orders").View.Short.FormatText()

	if want := "orders, t1 are blocked for reads and writes until the commit"; !strings.Contains(card, want) {
		t.Errorf("card =\n%s\nwant %q", card, want)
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

func TestCardOfSeveralFilesGivesEachReasonAndTheLongestLockOnce(t *testing.T) {
	files := []string{formatIndexes(3), "CREATE INDEX ON t6 (a);\nCREATE INDEX ON t7 (a);"}

	card := newIndexFixture(t, files...).Plan(t, "migrate up orders").View.Short.FormatText()

	for _, words := range []string{"CONCURRENTLY avoids that", "longest lock", "lock, from line 1 of 0005_next"} {
		if got := strings.Count(card, words); got != 1 {
			t.Errorf("got %q %d times, want once:\n%s", words, got, card)
		}
	}
}
