package review

import (
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/status/trend"
)

const (
	oldID        = 7
	newID        = 8
	presentCalls = 300
	day          = 24 * time.Hour
)

// newReportWithOldStatement has a statement that fails, and a newer one that works. Both have presentCalls now.
func newReportWithOldStatement() (report compare.Report) {
	usage := compare.Usage{Calls: presentCalls, CallsOfAllRoles: presentCalls}
	report.Statements.Recorded = []compare.RecordedStatement{{ID: oldID, Usage: usage}, {ID: newID, Usage: usage}}
	report.Statements.Failing = []compare.LiveStatement{{RecordedStatement: report.Statements.Recorded[0]}}
	return report
}

// pastCalls are those of the two statements at a reading.
type pastCalls struct {
	age          time.Duration
	ofOld, ofNew int64
}

func newReadings(past ...pastCalls) []trend.StatementReading {
	return ops.Map(past, func(p pastCalls) trend.StatementReading {
		calls := map[int64]int64{oldID: p.ofOld, newID: p.ofNew}
		return trend.StatementReading{At: time.Now().Add(-p.age), Calls: calls}
	})
}

func TestStatementIsLiveUnlessReadingsShowThatItStopped(t *testing.T) {
	stopped := []pastCalls{{3 * day, 200, 1}, {2 * day, 300, 5}, {time.Hour, 300, 250}}
	lastWeekend := []pastCalls{{10 * day, 50, 1}, {9 * day, 99, 2}, {7 * day, 99, 3}, {6 * day, 150, 4}}

	for name, tt := range map[string]struct {
		past       []pastCalls
		releaseAge time.Duration
		want       ops.Severity
	}{
		"no call for two days":         {stopped, 0, ops.OK},
		"one old reading":              {[]pastCalls{{2 * day, 300, 5}}, 0, ops.OK},
		"no readings":                  {nil, 0, ops.Warning},
		"readings of a few hours":      {[]pastCalls{{5 * time.Hour, 300, 5}}, 0, ops.Warning},
		"a daily job is late":          {[]pastCalls{{25 * time.Hour, 300, 5}}, 0, ops.Warning},
		"one call since":               {[]pastCalls{{2 * day, 299, 5}, {time.Hour, 299, 250}}, 0, ops.Warning},
		"the application is idle":      {[]pastCalls{{3 * day, 200, 1}, {2 * day, 300, 300}}, 0, ops.Warning},
		"it was idle soon after":       {[]pastCalls{{3 * day, 300, 1}, {2 * day, 300, 300}}, 0, ops.Warning},
		"it also paused last weekend":  {slices.Concat(lastWeekend, stopped), 0, ops.Warning},
		"the live release has sent it": {stopped, 30 * day, ops.Warning},
	} {
		t.Run(name, func(t *testing.T) {
			var code LiveCode
			if tt.releaseAge > 0 {
				code.Since = time.Now().Add(-tt.releaseAge)
			}

			result := reviewWithReadings(t, "SELECT 1", newReportWithOldStatement(), code, newReadings(tt.past...))
			if got := max(ops.OK, result.Harms.WorstLevel()); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
			if got := result.Harms.OfDetector(harm.Statements).OfKind(harm.BreaksOlderCode); len(got) != 1 {
				t.Errorf("got %+v, want one harm for reverts and rollbacks", got)
			}
		})
	}
}

func TestRequiredColumnWarnsUnlessOnlyStoppedInsertsOmitIt(t *testing.T) {
	const sql = "ALTER TABLE uploads ADD path text; ALTER TABLE uploads ALTER path SET NOT NULL"
	readings := newReadings(pastCalls{2 * day, presentCalls, 5})

	for name, tt := range map[string]struct {
		omitting, filling []int64
		wantsWarning      bool
	}{
		"a live INSERT fills it":       {[]int64{oldID}, []int64{newID}, false},
		"no INSERT fills it":           {[]int64{oldID}, nil, true},
		"a live INSERT also omits it":  {[]int64{oldID, 9}, []int64{newID}, true},
		"only an old INSERT filled it": {[]int64{oldID}, []int64{oldID}, true},
	} {
		t.Run(name, func(t *testing.T) {
			report := newReportWithOldStatement()
			report.OmittedColumns = []lint.OmittedColumn{
				{Key: "public.uploads.path", OmittingIDs: tt.omitting, FillingIDs: tt.filling},
			}

			findings := reviewWithReadings(t, sql, report, LiveCode{}, readings).Findings
			got := slices.ContainsFunc(findings, func(f lint.Finding) bool { return f.Rule == "required-column" })
			if got != tt.wantsWarning {
				t.Errorf("got %+v, want a warning: %t", findings, tt.wantsWarning)
			}
		})
	}
}

func TestDroppedFunctionKeepsOnlyItsLiveCallers(t *testing.T) {
	report := newReportWithOldStatement()
	report.FunctionCallers = map[string][]int64{"score": {oldID, newID}}
	readings := newReadings(pastCalls{2 * day, presentCalls, 5})

	result := reviewWithReadings(t, "DROP FUNCTION score", report, LiveCode{}, readings)
	if got := result.Rehearsal.Comparison.FunctionCallers["score"]; !slices.Equal(got, []int64{newID}) {
		t.Errorf("got %v, want only the new statement", got)
	}
	if got := report.FunctionCallers["score"]; len(got) != 2 {
		t.Errorf("the cached report has %v, want both statements", got)
	}
}
