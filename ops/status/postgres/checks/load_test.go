package checks

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestLoadSeverityDependsOnUsualLoadAndCause(t *testing.T) {
	t.Parallel()
	scan := postgres.LoadStatement{TimePercent: 94, MissingIndex: postgres.IndexAdvice{SQL: "CREATE INDEX CONCURRENTLY ON orders (note);"}}
	rareScan := postgres.LoadStatement{TimePercent: 20, MissingIndex: scan.MissingIndex}
	const noHistory = -1
	for name, test := range map[string]struct {
		busy  float64
		usual int64
		top   postgres.LoadStatement
		want  ops.Severity
	}{
		"idle":                                {0, noHistory, postgres.LoadStatement{}, ops.OK},
		"one report that reads a whole table": {1, 0, scan, ops.OK},
		"two sessions without history":        {2, noHistory, postgres.LoadStatement{}, ops.OK},
		"two sessions without an index":       {2, noHistory, scan, ops.Warning},
		"two sessions on a quiet database":    {2, 0, postgres.LoadStatement{}, ops.Warning},
		"first night of a batch":              {4, noHistory, postgres.LoadStatement{}, ops.Warning},
		"later night of a batch":              {4, 4, postgres.LoadStatement{}, ops.OK},
		"nightly batch without an index":      {4, 4, scan, ops.OK},
		"a little more than usual":            {5, 4, postgres.LoadStatement{}, ops.Warning},
		"far more than usual":                 {4, 1, postgres.LoadStatement{}, ops.Critical},
		"high because of an index":            {4, noHistory, scan, ops.Critical},
		"high for other reasons":              {4, noHistory, rareScan, ops.Warning},
		"very high without history":           {12, noHistory, postgres.LoadStatement{}, ops.Critical},
		"very high every day":                 {12, 12, postgres.LoadStatement{}, ops.Critical},
		"loop":                                {0.4, 1, postgres.LoadStatement{IsLooped: true}, ops.Warning},
	} {
		load := postgres.Load{IsMeasured: true, BusySessions: test.busy, Statements: []postgres.LoadStatement{test.top}}
		if test.usual != noHistory {
			load.UsualSessions = &test.usual
		}
		if got := LoadSeverity(load, postgres.DefaultThresholds()); got != test.want {
			t.Errorf("%s: severity = %s, want %s", name, got, test.want)
		}
	}
}
