package release

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestPeriodStartsWhenVisitorsGetTheBuild(t *testing.T) {
	at := func(hour int) time.Time { return time.Date(2026, 11, 22, hour, 0, 0, 0, time.UTC) }
	promote := func(from, to string, hour int) Switch { return Switch{From: from, To: to, At: at(hour)} }
	rollback := Switch{From: "b", To: "a", At: at(8), IsRollback: true}

	for _, tt := range []struct {
		name     string
		checksAt int
		switches []Switch
		want     string
	}{
		{"no wait", 0, nil, "a1 b2"},
		{"waited for a check", 7, nil, "a1 b7"},
		{"staged", 0, []Switch{promote("a", "b", 7)}, "a1 b7"},
		{"promoted long after its checks", 3, []Switch{promote("a", "b", 7)}, "a1 b7"},
		{"forced before its checks", 7, []Switch{promote("a", "b", 4)}, "a1 b4"},
		{"one promotion from two sources", 0, []Switch{promote("a", "b", 6), promote("a", "b", 7)}, "a1 b6"},
		{"staged and rolled back", 0, []Switch{promote("a", "b", 7), rollback}, "a1 b7 a8"},
		{"rolled back and promoted again", 7, []Switch{rollback, promote("a", "b", 9)}, "a1 b7 a8 b9"},
		{"the older build is promoted", 0, []Switch{promote("b", "a", 9)}, "a1 b2 a9"},
		{"the live build is promoted", 0, []Switch{promote("b", "b", 9)}, "a1 b2"},
	} {
		builds := []Build{{ID: "b", ReadyAt: at(2), ChecksPassedAt: at(tt.checksAt)}, {ID: "a", ReadyAt: at(1)}}

		var starts []string
		for _, period := range ListPeriods(builds, tt.switches) {
			starts = append(starts, fmt.Sprint(period.BuildID, period.StartedAt.Hour()))
		}

		if got := strings.Join(starts, " "); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}
