package rehearse

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/livefacts"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// TestTracedLocksMatchPredictedLocks traces the statements for which the linter's table of locks was measured. Both must
// agree, with rows and without.
func TestTracedLocksMatchPredictedLocks(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, rows := range []bool{false, true} {
		url := clustertest.NewDatabase(t)
		clustertest.Exec(t, url, readLintTestdata(t, "world.sql"))
		if rows {
			clustertest.Exec(t, url, readLintTestdata(t, "filling.sql"))
		}
		facts := readAllFacts(t, url)
		conn := clustertest.Connect(t, url)
		w, err := newLockTracer(t.Context(), conn, rows)
		if err != nil {
			t.Fatal(err)
		}
		p := &fileRunner{lockTracer: w}
		for sql := range strings.Lines(readLintTestdata(t, "tried.sql")) {
			s := script.Parse([]byte(strings.TrimSpace(sql))).Statements[0]
			if err := p.resetLocksAndScanCounts(t.Context(), "BEGIN"); err != nil {
				t.Fatal(err)
			}
			var trace Observation
			trace.Steps = []Step{{}}
			p.trace = &trace
			if err := p.runTraced(t.Context(), s); err != nil {
				t.Fatalf("%s: %v", sql, err)
			}
			if err := p.exec(t.Context(), "ROLLBACK"); err != nil {
				t.Fatal(err)
			}
			if err := p.refreshFileNodes(t.Context()); err != nil {
				t.Fatal(err)
			}
			seen := trace.Steps[0].Statements[0].Trace
			predicted := locking.Predict(s, facts)
			if s.Tag == "DROP INDEX" { // a session that waits for the table waits for its index, too, so a rehearsal lists only the table
				predicted = predicted[:1]
			}
			merged := lint.ParsedStep{Script: script.Script{Statements: []script.Statement{s}}, Traces: []*lint.StatementTrace{&seen}}.TracedOrExpectedLocks(0, s, facts)
			if a, b := formatLocks(sortExistingLocks(predicted)), formatLocks(sortExistingLocks(merged)); a != b {
				t.Errorf("rows=%v: %s\n want the prediction: %s\n got with the trace: %s\n trace: %s",
					rows, strings.TrimSpace(sql), a, b, formatLocks(seen.Locks))
			}
		}
	}
}

func sortExistingLocks(all []locking.Lock) []locking.Lock {
	all = slices.DeleteFunc(slices.Clone(all), func(l locking.Lock) bool { return l.New })
	slices.SortFunc(all, func(a, b locking.Lock) int { return cmp.Compare(a.Relation, b.Relation) })
	return all
}

func readAllFacts(tb testing.TB, url string) schema.Facts {
	tb.Helper()
	c, err := apply.Open(tb.Context(), apply.Options{Alias: "orders", URL: ops.Secret(url), Tool: planner.GolangMigrate})
	if err != nil {
		tb.Fatal(err)
	}
	defer c.Close()
	facts, err := livefacts.NewReader(c).ReadFacts(tb.Context(), nil)
	if err != nil {
		tb.Fatal(err)
	}
	return facts
}
