package review

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/status/trend"
)

func TestOnlyStatementsOfLiveReleaseCauseWarning(t *testing.T) {
	hourAgo, justNow := time.Now().Add(-time.Hour), time.Now()
	reading := trend.StatementReading{At: hourAgo.Add(time.Minute), Calls: map[int64]int64{7: 300}}
	newRelease, oldRelease := []LiveApp{{Name: "shop", Migrations: []string{"1_drop"}}}, []LiveApp{{Name: "shop"}}

	for name, tt := range map[string]struct {
		code         LiveCode
		calls        int64
		countedSince time.Time
		want         ops.Severity
	}{
		"no call since the release":     {LiveCode{newRelease, hourAgo, reading}, 300, time.Time{}, ops.OK},
		"one call since the release":    {LiveCode{newRelease, hourAgo, reading}, 301, time.Time{}, ops.Warning},
		"the statement was evicted":     {LiveCode{newRelease, hourAgo, reading}, 20, time.Time{}, ops.Warning},
		"the counters were reset":       {LiveCode{newRelease, hourAgo, reading}, 300, justNow, ops.Warning},
		"no readings":                   {LiveCode{Apps: newRelease, Since: hourAgo}, 300, time.Time{}, ops.Warning},
		"the awaited release just came": {LiveCode{Apps: newRelease, Since: justNow}, 300, time.Time{}, ops.OK},
		"another release just came":     {LiveCode{Apps: oldRelease, Since: justNow}, 300, time.Time{}, ops.Warning},
		"no application is configured":  {LiveCode{}, 300, time.Time{}, ops.Warning},
	} {
		usage := compare.Usage{Calls: tt.calls, CallsOfAllRoles: tt.calls, Since: tt.countedSince}
		failing := compare.LiveStatement{RecordedStatement: compare.RecordedStatement{ID: 7, Usage: usage}}

		result := reviewWithFailure(t, "SELECT 1", failing, tt.code)
		if got := max(ops.OK, result.Harms.WorstLevel()); got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}

func TestRateOfCallsCountsOnlyTheSecondsSinceTheRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Result
		calls := map[int64]int64{7: 300}
		r.LiveCode.Reading = trend.StatementReading{At: time.Now().Add(-3 * time.Second), Calls: calls}
		recorded := compare.RecordedStatement{ID: 7, Usage: compare.Usage{CallsOfAllRoles: 306}}

		live, _ := r.splitStatements([]compare.LiveStatement{{RecordedStatement: recorded}})
		if len(live) != 1 || live[0].CallsPerMinute != 120 {
			t.Errorf("got %+v, want 120 calls a minute", live)
		}
	})
}
