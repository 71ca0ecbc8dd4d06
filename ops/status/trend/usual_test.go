package trend

import (
	"testing"
	"time"
)

func TestUsualSessionsAreTheMedianPeakAtThisTimeOfDay(t *testing.T) {
	now := time.Date(2026, 11, 23, 3, 10, 0, 0, time.UTC)
	for name, test := range map[string]struct {
		age    time.Duration
		active func(at time.Time) int64
		want   int64 // -1 for unknown
	}{
		"less than a day":      {23*time.Hour + 30*time.Minute, func(time.Time) int64 { return 1 }, -1},
		"nightly batch":        {UsualPeriod, peakIf(func(at time.Time) bool { return at.Hour() == 3 }), 6},
		"batch at noon":        {UsualPeriod, peakIf(func(at time.Time) bool { return at.Hour() == 12 }), 1},
		"yesterday's incident": {UsualPeriod, peakIf(func(at time.Time) bool { return at.Day() == 22 }), 1},
		"today's incident":     {2 * day, peakIf(func(at time.Time) bool { return at.Day() == 23 }), 1},
	} {
		history := History{ReadAt: now, OldestSampleAt: now.Add(-test.age), PointWidth: time.Hour}
		for at := history.OldestSampleAt.Truncate(time.Hour); at.Before(now); at = at.Add(time.Hour) {
			history.Points = append(history.Points, Point{At: at, Gauges: Gauges{Active: new(test.active(at))}})
		}

		got := int64(-1)
		if usual := history.UsualActiveSessions(); usual != nil {
			got = *usual
		}
		if got != test.want {
			t.Errorf("%s: usual sessions = %d, want %d", name, got, test.want)
		}
	}
}

func peakIf(isPeak func(time.Time) bool) func(time.Time) int64 {
	return func(at time.Time) int64 {
		if isPeak(at) {
			return 6
		}
		return 1
	}
}

func TestUsualRollbackPercentIncludesANightlyJob(t *testing.T) {
	now := time.Date(2026, 3, 9, 3, 0, 0, 0, time.UTC)
	job := Point{At: now.Add(-day), Counters: Counters{Transactions: new(int64(200)), Rollbacks: new(int64(120))}}
	history := History{ReadAt: now, OldestSampleAt: now.Add(-2 * day), PointWidth: time.Hour, Points: []Point{job}}
	if got := history.UsualRollbackPercent(); got != 60 {
		t.Errorf("at night: got %g, want 60", got)
	}

	history.ReadAt = now.Add(9 * time.Hour)
	if got := history.UsualRollbackPercent(); got != 0 {
		t.Errorf("at noon: got %g, want 0", got)
	}
}
