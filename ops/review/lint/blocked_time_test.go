package lint

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/review/lint/locking"
)

func TestBlockedTimeUntilCommitDecidesLevel(t *testing.T) {
	const index, alter, ms = "CREATE INDEX ON customers (total);", "ALTER TABLE busy ALTER total SET DEFAULT 1;", time.Millisecond
	for _, c := range []struct {
		sql  string
		took time.Duration // of each statement; without took, there was no rehearsal
		want Level
	}{
		{sql: index, want: Note},
		{sql: "ALTER TABLE big ADD n int; WITH u AS (UPDATE big SET n = 1) INSERT INTO small (id) VALUES (1)", want: Severe},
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
		for _, s := range step.Script.Statements {
			if c.took > 0 {
				trace := StatementTrace{Locks: locking.Predict(s, facts), HadRows: true, HadLiveRows: true, Took: c.took}
				step.Traces = append(step.Traces, &trace)
			}
		}
		if found := Check([]ParsedStep{step}, facts); WorstUnallowedLevel(found) != c.want {
			t.Errorf("%+v: got\n%s", c, formatFindings(found))
		}
	}
}
