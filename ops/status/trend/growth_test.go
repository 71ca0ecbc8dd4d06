package trend

import (
	"testing"
	"time"
)

func TestUsualGrowthIgnoresSingleImportsAndDeletions(t *testing.T) {
	for name, test := range map[string]struct {
		dailySizes []int64
		want       float64
	}{
		"no samples":   {nil, 0},
		"one day":      {[]int64{10, 90}, 0},
		"steady":       {[]int64{10, 20, 30, 40}, 10},
		"one import":   {[]int64{10, 11, 900, 901, 902}, 1},
		"one deletion": {[]int64{500, 510, 100, 110}, 10},
	} {
		var history History
		for i, size := range test.dailySizes {
			at := time.Date(2026, 12, 1+i, 0, 0, 0, 0, time.UTC)
			history.Points = append(history.Points, Point{At: at, Gauges: Gauges{Size: &size}}, Point{At: at.Add(time.Hour)})
		}
		if got := history.UsualGrowthPerDay(); got != test.want {
			t.Errorf("%s: got %g, want %g", name, got, test.want)
		}
	}
}
