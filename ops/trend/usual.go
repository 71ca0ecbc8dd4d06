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
	var peaks []int64
	for ago := day; ago <= UsualPeriod; ago += day {
		if peak, found := h.findPeakAround(h.ReadAt.Add(-ago)); found {
			peaks = append(peaks, peak)
		}
	}
	if len(peaks) == 0 {
		return nil
	}

	slices.Sort(peaks)
	return &peaks[len(peaks)/2]
}

func (h History) findPeakAround(at time.Time) (peak int64, found bool) {
	for _, p := range h.Points {
		isNear := p.At.Before(at.Add(usualTimeMargin)) && p.At.Add(h.PointWidth).After(at.Add(-usualTimeMargin))
		if isNear && p.Active != nil {
			peak, found = max(peak, *p.Active), true
		}
	}
	if found && h.OldestSampleAt.After(at) { // the samples may have begun after that day's job
		return 0, false
	}
	return peak, found
}
