package lint

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

func TestBlockedTimeUntilCommitDecidesLevel(t *testing.T) {
	const (
		index = "CREATE INDEX ON customers (total);"
		alter = "ALTER TABLE busy ALTER total SET DEFAULT 1;"
		ms    = time.Millisecond
	)
	for _, c := range []struct {
		sql  string
		took time.Duration // of each statement; without took, there was no rehearsal
		want Level
	}{
		{sql: index, want: Note},
		{
			sql:  "ALTER TABLE big ADD n int; WITH u AS (UPDATE big SET n = 1) INSERT INTO small (id) VALUES (1)",
			want: Severe,
		},
		{sql: index + "SELECT fill()", want: Warning},
		{sql: "CREATE INDEX ON customers USING gin (note)", want: Warning},
		{sql: index + "SELECT fill()", took: 20 * ms, want: Note},
		{sql: index, took: 11 * time.Second, want: Severe},
		{sql: index + index, took: 600 * ms, want: Warning},
		{sql: "BEGIN;" + index + "COMMIT;" + index, took: 600 * ms, want: Note},
		{sql: "CREATE INDEX ON big (total)", took: 50 * ms, want: Note},
		{sql: "CREATE INDEX ON busy (total)", took: 2 * time.Second, want: Severe},
		{sql: alter + "SELECT fill()", took: 2 * time.Second, want: Warning},
		{sql: "SELECT fill();" + alter, took: 2 * time.Second, want: Note},
		{sql: strings.Repeat(alter, 20), took: 200 * ms, want: Note},
		{sql: "ALTER TABLE customers ADD n int; UPDATE customers SET n = 1", took: 200 * ms, want: Note},
		{sql: "ALTER TABLE big ADD n int; UPDATE big SET n = 1", took: 900 * ms, want: Warning},
		{sql: "UPDATE customers SET total = 1", took: 200 * ms, want: Warning},
	} {
		step, facts := parseStep(c.sql), sampleFacts()
		if c.took > 0 {
			step.Traces = traceOnRows(step, facts, c.took)
		}
		if found := Check([]ParsedStep{step}, facts); WorstUnallowedLevel(found) != c.want {
			t.Errorf("%+v: got\n%s", c, formatFindings(found))
		}
	}
}

func TestUntimedWorkUnderLockIsWarningOnTableThatIsLargeByBytes(t *testing.T) {
	const alter = "ALTER TABLE documents ADD n int;"
	const join = "UPDATE documents d SET total = 1 FROM small s WHERE d.note = s.id::text"
	for sql, isUntimed := range map[string]bool{
		alter + join: true,
		alter + "UPDATE documents d SET n = s.total FROM small s WHERE s.note = d.note AND d.n IS NULL":   true,
		alter + "UPDATE documents SET n = count_words(note) WHERE n IS NULL":                              true,
		"ALTER TABLE small ADD n int; UPDATE documents SET total = count_words(note) WHERE total IS NULL": true,
		"CREATE INDEX ON documents USING gin (note)":                                                      true,

		alter + "UPDATE documents SET n = length(md5(note))":        true,
		alter + "UPDATE documents SET n = total WHERE n IS NULL":    true,
		alter + "UPDATE documents SET n = strpos(upper(note), 'A')": true,

		alter: false,
		alter + "UPDATE documents SET n = count_words(note) WHERE id = 7": false,
		"CREATE INDEX ON documents (total)":                               false,
	} {
		for megabytes, isLarge := range map[int64]bool{6: false, 60: true} {
			facts := sampleFacts()
			documents := facts.Tables["public.small"]
			documents.Rows = 6000
			documents.Bytes = megabytes << 20
			documents.Indexes = facts.Tables["public.big"].Indexes[:1] // the primary key
			facts.Tables["public.documents"] = documents
			facts.EstimatedRows = map[string]int64{join: 30}

			found := Check([]ParsedStep{parseStep(sql)}, facts)

			if warns := WorstUnallowedLevel(found) == Warning; warns != (isUntimed && isLarge) {
				t.Errorf(
					"%s on %d MB: warns = %t, want the opposite:\n%s", sql, megabytes, warns, formatFindings(found),
				)
			}
		}
	}
}

func TestLockIsBriefOnlyIfTimedOrIndependentOfRows(t *testing.T) {
	const alter, fill = "ALTER TABLE small ADD n int;", "UPDATE small SET n = 1;"
	for _, c := range []struct {
		sql     string
		took    time.Duration // of each statement; without took, there was no rehearsal
		isBrief bool
	}{
		{sql: alter, isBrief: true},
		{sql: alter + "ALTER TABLE big ADD n int", isBrief: true},
		{sql: alter + fill},
		{sql: alter + "SELECT fill()"},
		{sql: alter + "CREATE INDEX ON big (total)"},
		{sql: alter + fill, took: 20 * time.Millisecond, isBrief: true},
		{sql: alter + fill, took: 16 * time.Second},
	} {
		step, facts := parseStep(c.sql), sampleFacts()
		if c.took > 0 {
			step.Traces = traceOnRows(step, facts, c.took)
		}

		_, work := CheckAndEstimate([]ParsedStep{step}, facts)

		if held := work[0][0].UntilCommit; held.IsBrief() != c.isBrief {
			t.Errorf("%+v: got %+v", c, held)
		}
	}
}

// traceOnRows returns a rehearsal on the real rows, in which each statement took the same time.
func traceOnRows(step ParsedStep, facts schema.Facts, took time.Duration) (traces []*StatementTrace) {
	for _, s := range step.Script.Statements {
		trace := StatementTrace{Locks: locking.Predict(s, facts), HadRows: true, HadLiveRows: true, Took: took}
		traces = append(traces, &trace)
	}
	return traces
}
