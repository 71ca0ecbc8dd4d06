package checks

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/healthy"
)

func TestStatusOfHealthyDatabasesIsGreen(t *testing.T) {
	t.Parallel()
	limits := postgres.DefaultThresholds()
	limits.RestartWarning = 0

	for _, d := range healthy.StartAll(t) {
		r := newTestReader(t, postgres.Database{URL: ops.Secret(d.ReaderURL), Thresholds: limits})
		s := waitForStatus(t, r, func(s postgres.Status) bool { return !s.Incomplete && statusFaults(s) == nil })
		s.LatentRisks.Settings.Value.Durable = true // the servers of tests run without fsync

		for _, f := range StatusFindings(s, limits) {
			if f.Severity > ops.OK {
				t.Errorf("%s: finding = %+v, want OK", d.Name, f)
			}
		}
	}
}
