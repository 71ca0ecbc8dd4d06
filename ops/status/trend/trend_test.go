package trend

import (
	"testing"
	"time"
)

func TestTrendPointWidthLimitsPointsAndMatchesStoredResolution(t *testing.T) {
	for back := time.Minute; back <= 400*day; back += back/7 + time.Minute {
		width := PointWidth(back)
		if points := back/width + 2; points > MaxPoints+1 {
			t.Errorf("%s in steps of %s: %d points, want at most %d", back, width, points, MaxPoints+1)
		}
		if back > day && width < 10*time.Minute || back > 14*day && width < time.Hour {
			t.Errorf("%s in steps of %s, want no finer steps than the stored ones", back, width)
		}
	}
}

func TestTrendSeriesHasGapsForMissingOrDownPeriods(t *testing.T) {
	start := time.Date(2026, 11, 23, 8, 0, 0, 0, time.UTC)
	h := History{FirstPointAt: start, PointWidth: 10 * time.Minute, ReadAt: start.Add(61 * time.Minute), Points: []Point{
		{At: start, Looks: 10, Up: 10},
		{At: start.Add(10 * time.Minute), Looks: 10, Up: 9}, // down for one minute of ten
		{At: start.Add(30 * time.Minute), Looks: 60, Up: 57},
		{At: start.Add(40 * time.Minute), Looks: 1}, // a single read, which failed
		{At: start.Add(50 * time.Minute), Looks: 10, Up: 10},
	}}
	got := ""
	for _, p := range h.Series(func(p Point) (float64, bool) { return float64(p.Up), true }) {
		if p == nil {
			got += "."
		} else {
			got += "x"
		}
	}
	if got != "x..x.x" {
		t.Errorf("got %s, want x..x.x", got)
	}
}
