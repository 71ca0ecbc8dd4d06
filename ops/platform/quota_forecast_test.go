package platform_test

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/quota"
)

const day = 24 * time.Hour

func TestForecastGivesDateAndSeverityAtPresentRate(t *testing.T) {
	start := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	for name, test := range map[string]struct {
		resource     quota.Resource
		used         int64 // of 1000
		elapsed      time.Duration
		knownPerDay  float64
		wantDate     string
		wantSeverity ops.Severity
	}{
		"unused":                        {quota.ComputeTime, 0, 10 * day, 0, "", ops.OK},
		"enough for the period":         {quota.ComputeTime, 300, 10 * day, 0, "", ops.OK},
		"nearly used on the last day":   {quota.ComputeTime, 960, 30 * day, 0, "", ops.OK},
		"busy first hour":               {quota.ComputeTime, 20, time.Hour, 0, "", ops.OK},
		"too fast":                      {quota.ComputeTime, 400, 10 * day, 0, "12-26", ops.Warning},
		"reached within a week":         {quota.ComputeTime, 800, 20 * day, 0, "12-26", ops.Critical},
		"reached":                       {quota.Transfer, 1000, 20 * day, 0, "", ops.Critical},
		"scheduled use that just began": {quota.Transfer, 0, 2 * day, 50, "12-23", ops.Warning},
		"storage that shrinks":          {quota.Storage, 500, 0, -10, "", ops.OK},
		"storage that grows slowly":     {quota.Storage, 500, 0, 1e-9, "", ops.OK},
		"storage that grows fast":       {quota.Storage, 500, 0, 25, "12-21", ops.Warning},
		"storage that is nearly full":   {quota.Storage, 950, 0, 0, "", ops.Critical},
		"disk that may still grow":      {quota.Disk, 900, 0, 50, "12-03", ops.Warning},
		"disk that has not grown":       {quota.Disk, 980, 0, 0, "", ops.Critical},
	} {
		q := quota.Quota{
			Resource: test.resource, Used: test.used, Limit: 1000,
			PeriodStart: start, PeriodEnd: start.AddDate(0, 1, 0),
		}
		forecast := q.ForecastAt(start.Add(test.elapsed), test.knownPerDay)

		date := ""
		if !forecast.ReachedAt.IsZero() {
			date = forecast.ReachedAt.Format("01-02")
		}
		if date != test.wantDate || forecast.Severity() != test.wantSeverity {
			t.Errorf("%s: got %q and %s, want %q and %s",
				name, date, forecast.Severity(), test.wantDate, test.wantSeverity)
		}
	}
}
