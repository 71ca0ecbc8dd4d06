package lint

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
)

func TestPredictionsDoNotRunForWhatRehearsalHasShown(t *testing.T) {
	tried := Rehearsal{TriedCount: 1}
	compared := Rehearsal{TriedCount: 1, Comparison: &Comparison{FilledColumns: []string{"public.big.id"}}}

	for _, tt := range []struct {
		rule, sql        string
		settles, tooWeak Rehearsal
	}{
		{"does-not-fit", "ALTER TABLE big ADD note text", tried, Rehearsal{}},
		{"does-not-fit", "SELECT 1; ALTER TABLE big ADD note text", Rehearsal{TriedCount: 2}, tried},
		{"does-not-fit", "ALTER TABLE big ADD x int GENERATED ALWAYS AS (total) VIRTUAL", Rehearsal{TriedCount: 1, IsOnRealServer: true}, tried},
		{"lacks-right", "ALTER TABLE theirs ADD x int", Rehearsal{TriedCount: 1, HadRealRights: true}, tried},
		{"needs-superuser", "CREATE EXTENSION postgis", Rehearsal{TriedCount: 1, HadRealRights: true}, tried},
		{"function-dropped", "DROP FUNCTION secret()", compared, tried},
		{"required-column", "ALTER TABLE big ALTER id DROP DEFAULT", compared, tried},
		{"cascade", "DROP TYPE mood CASCADE", compared, Rehearsal{Comparison: &Comparison{UnnamedDrops: []string{"column moods.mood"}}}},
	} {
		step := parseStep(tt.sql)
		for rehearsal, want := range map[Rehearsal]int{tt.settles: 0, tt.tooWeak: 1} {
			step.Rehearsal = rehearsal
			if got := findingsOfRule(tt.rule, Check([]ParsedStep{step}, sampleFacts())); len(got) != want {
				t.Errorf("%s after %+v: got %d findings, want %d", tt.sql, rehearsal, len(got), want)
			}
		}
	}
}

func TestRealDatabaseIsNotAskedWhatRehearsalShows(t *testing.T) {
	step := parseStep("CREATE POLICY p ON small TO web USING (total > 0); CREATE VIEW v AS SELECT total FROM big")
	for triedCount, wantsQueries := range map[int]bool{0: true, 2: false} {
		step.Rehearsal.TriedCount = triedCount
		queries := ListFactQueries([]ParsedStep{step}, sampleFacts())
		if (len(queries.ToAnalyze) > 0) != wantsQueries || (len(queries.RowCounts) > 0) != wantsQueries {
			t.Errorf("%d statements tried: got %q, want queries: %t", triedCount, queries, wantsQueries)
		}
	}
}

func TestPredictionsAfterStoppedRehearsalConsiderItsStatements(t *testing.T) {
	const trigger = "CREATE TRIGGER t AFTER UPDATE ON small EXECUTE FUNCTION touch()"
	for _, sql := range []string{
		"DROP TRIGGER IF EXISTS t ON small; " + trigger,
		"DROP TRIGGER t ON small; " + trigger,
		"DROP POLICY p ON small; CREATE POLICY p ON small USING (total > 0)",
		"CREATE POLICY p ON small USING (total > 0); DROP POLICY p ON small",
	} {
		step := parseStep(sql)
		step.Rehearsal.TriedCount = 1
		for _, query := range ListFactQueries([]ParsedStep{step}, sampleFacts()).RowCounts {
			if strings.Contains(query, "pg_trigger") || strings.Contains(query, "pg_policy") {
				t.Errorf("%s: dbbot asks %s, although the first statement decides that", sql, query)
			}
		}
	}
}

func TestBlockThatEditsTextOfFunctionIsNoteAfterRehearsal(t *testing.T) {
	const edit = "d := pg_get_functiondef('f'::regproc); EXECUTE replace(d, 'DELETE FROM a ', 'DELETE FROM b ');"
	locked := &StatementTrace{Locks: []locking.Lock{{Relation: "public.big", Mode: locking.RowExclusive}}}

	for _, tt := range []struct {
		body  string
		trace *StatementTrace
		want  Level
	}{
		{edit, &StatementTrace{}, Note},
		{edit, nil, Severe},
		{edit, locked, Severe},
		{edit + "EXECUTE 'GRANT ALL ON FUNCTION f TO ' || 'anon';", &StatementTrace{}, Severe},
		{"SELECT text INTO d FROM scripts;" + edit, &StatementTrace{}, Severe},
		{"EXECUTE d;", &StatementTrace{}, Severe},
	} {
		step := parseStep("DO $$ DECLARE d text; BEGIN " + tt.body + " END $$")
		step.Traces = []*StatementTrace{tt.trace}
		step.Rehearsal = Rehearsal{TriedCount: 1, Comparison: &Comparison{After: sampleFacts()}}

		if got := WorstUnallowedLevel(findingsOfRule("unseen-code", Check([]ParsedStep{step}, sampleFacts()))); got != tt.want {
			t.Errorf("%s with the trace %v: got %q, want %q", tt.body, tt.trace, got, tt.want)
		}
	}
}
