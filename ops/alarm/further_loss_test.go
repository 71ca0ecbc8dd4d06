package alarm

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/problem"
)

func TestOpenAlarmAboutALossNotifiesOfEachFurtherTable(t *testing.T) {
	lose := func(tables []string) problem.Problem {
		p := withProblem("shop", problem.BackupUnusual)
		p.LostTables = tables
		return p
	}

	for name, tt := range map[string]struct {
		before, after []string
		isWorse       bool
	}{
		"another table":           {[]string{"log"}, []string{"log", "orders"}, true},
		"the same table":          {[]string{"log"}, []string{"log"}, false},
		"one table is restored":   {[]string{"log", "orders"}, []string{"log"}, false},
		"after an older instance": {nil, []string{"log"}, false},
	} {
		alarms := newAlarmTest()
		alarms.evaluate(lose(tt.before))

		if got := alarms.evaluate(lose(tt.after)); strings.Contains(got, string(IncidentWorsened)) != tt.isWorse {
			t.Errorf("%s: got %q, want a notification: %t", name, got, tt.isWorse)
		}
	}
}
