package migrations

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/review/compare"
	"github.com/dbbot/dbbot/ops/trend"
)

func TestOnlyStatementsOfLiveReleaseCauseWarning(t *testing.T) {
	hourAgo, justNow := time.Now().Add(-time.Hour), time.Now()
	reading := trend.StatementReading{At: hourAgo.Add(time.Minute), Calls: map[int64]int64{7: 300}}
	newRelease, oldRelease := []liveApp{{name: "shop", migrations: []string{"drop"}}}, []liveApp{{name: "shop"}}

	for name, tt := range map[string]struct {
		releases     liveReleases
		calls        int64
		countedSince time.Time
		want         ops.Severity
	}{
		"no call since the release":     {liveReleases{newRelease, hourAgo, reading}, 300, time.Time{}, ops.OK},
		"one call since the release":    {liveReleases{newRelease, hourAgo, reading}, 301, time.Time{}, ops.Warning},
		"the statement was evicted":     {liveReleases{newRelease, hourAgo, reading}, 20, time.Time{}, ops.Warning},
		"the counters were reset":       {liveReleases{newRelease, hourAgo, reading}, 300, justNow, ops.Warning},
		"no readings":                   {liveReleases{apps: newRelease, since: hourAgo}, 300, time.Time{}, ops.Warning},
		"the awaited release just came": {liveReleases{apps: newRelease, since: justNow}, 300, time.Time{}, ops.OK},
		"another release just came":     {liveReleases{apps: oldRelease, since: justNow}, 300, time.Time{}, ops.Warning},
		"no application is configured":  {liveReleases{}, 300, time.Time{}, ops.Warning},
	} {
		m := migrationPreview{releases: tt.releases, steps: []apply.PreparedStep{{Step: migrate.Step{Migration: migrate.Migration{Name: "drop"}}}}}
		usage := compare.Usage{Calls: tt.calls, CallsOfAllRoles: tt.calls, Since: tt.countedSince}
		failing := compare.LiveStatement{RecordedStatement: compare.RecordedStatement{ID: 7, Text: "SELECT note FROM orders", Usage: usage}}

		group := m.groupLiveStatements(compare.Report{Statements: compare.StatementReport{Total: 2, Checked: 2, Failing: []compare.LiveStatement{failing}}})
		if group.section.Severity != tt.want {
			t.Errorf("%s: got %s, want %s", name, group.section.Severity, tt.want)
		}
	}
}
