package postgres

import (
	"time"

	"github.com/dbbot/dbbot/ops/status/problem"
)

// stoppedTraffic is the sum of regular statements that no longer succeed.
type stoppedTraffic struct {
	usualRate  float64
	usualUntil time.Time // of the most frequent one
}

// stoppedTrafficFinder returns what was usual at a moment, and has stopped since.
type stoppedTrafficFinder func(moment time.Time) stoppedTraffic

// findStoppedTraffic adds up the application's statements that were usual at a moment, and have stopped since.
func (fh *failureHistory) findStoppedTraffic(moment time.Time) (stopped stoppedTraffic) {
	var highestRate float64
	for id, history := range fh.statements {
		isCounted := fh.previous.value.Kinds[id] == ApplicationStatement && fh.isLasting(history)
		if !isCounted || history.usualUntil.Before(moment) || !history.hasStopped(fh.previous.readAt) {
			continue
		}

		rate := history.usualRate.predict(time.Minute)
		stopped.usualRate += rate
		if rate > highestRate {
			highestRate = rate
			stopped.usualUntil = history.usualUntil
		}
	}
	return stopped
}

// isLasting is false for the statement of a batch, which has begun in the last hour.
func (fh *failureHistory) isLasting(history *callHistory) bool {
	wasAlwaysActive := history.activeSince.Sub(fh.firstReadAt) < minRegularPeriods*time.Minute
	return wasAlwaysActive || history.usualUntil.Sub(history.activeSince) >= problem.MinNewLevelAge
}
