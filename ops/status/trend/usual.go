package trend

import (
	"slices"
	"time"
)

const (
	// UsualPeriod is the history from which the usual values of a database are taken.
	UsualPeriod = 7 * day
	// usualTimeMargin is how much earlier or later than on other days a daily job may run.
	usualTimeMargin = time.Hour
)

// UsualActiveSessions returns the usual peak of working sessions at this time of day: the median of the earlier days, so
// that a nightly batch is usual and yesterday's incident is not. It returns nil without samples of an earlier day.
func (h History) UsualActiveSessions() *int64 {
	return h.findUsualPeak(func(p Point) *int64 { return p.Active })
}

// UsualRollbackPercent is like UsualActiveSessions, for the share of transactions that are rolled back. It is 0 if unknown.
func (h History) UsualRollbackPercent() float64 {
	const partsPerPercent = 10_000

	peak := h.findUsualPeak(func(p Point) *int64 {
		if p.Rollbacks == nil || p.Transactions == nil || *p.Transactions <= 0 {
			return nil
		}
		return new(100 * partsPerPercent * *p.Rollbacks / *p.Transactions)
	})
	if peak == nil {
		return 0
	}
	return float64(*peak) / partsPerPercent
}

func (h History) findUsualPeak(value func(Point) *int64) *int64 {
	var peaks []int64
	for ago := day; ago <= UsualPeriod; ago += day {
		if peak, found := h.findPeakAround(h.ReadAt.Add(-ago), value); found {
			peaks = append(peaks, peak)
		}
	}
	if len(peaks) == 0 {
		return nil
	}

	slices.Sort(peaks)
	return &peaks[len(peaks)/2]
}

func (h History) findPeakAround(at time.Time, value func(Point) *int64) (peak int64, found bool) {
	for _, p := range h.Points {
		isNear := p.At.Before(at.Add(usualTimeMargin)) && p.At.Add(h.PointWidth).After(at.Add(-usualTimeMargin))
		if v := value(p); isNear && v != nil {
			peak, found = max(peak, *v), true
		}
	}
	if found && h.OldestSampleAt.After(at) { // the samples may have begun after that day's job
		return 0, false
	}
	return peak, found
}
