package postgres

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

const (
	// CounterPeriod is the time over which a status shows and judges the counters of a database.
	CounterPeriod = 5 * time.Minute

	// minRatePeriod is the shortest period after the first read. PostgreSQL's sessions report their counters at most
	// once a second, so shorter periods are noise.
	minRatePeriod = 2 * time.Second

	// If dbbot reads a database only on request, the last read can be hours old, and the average since then hides what
	// happens now. A period of minPeriodAfterPause therefore replaces one above maxCounterPeriod.
	maxCounterPeriod    = 2 * CounterPeriod
	minPeriodAfterPause = 30 * time.Second
)

// counterHistory keeps the first read of each minute. That is usually the regular check, so a question does not change
// the period of the next answer.
type counterHistory struct {
	reads []timedValue[CounterValues] // the period begins with the first one
}

// fillRecent records a read, and adds the change in the period to it.
func (ch *counterHistory) fillRecent(c *Counters, now time.Time) {
	current := timedValue[CounterValues]{c.CounterValues, now}
	ch.recordRead(current)
	ch.dropOldReads(now)

	first := ch.reads[0]
	period := now.Sub(first.readAt)
	if period < minRatePeriod {
		return
	}

	c.Recent = new(c.minus(first.value))
	c.RecentPeriod = ops.Duration(period)
	c.PeakTempBytes = findPeakTempBytes(append(slices.Clone(ch.reads), current))
}

func (ch *counterHistory) recordRead(current timedValue[CounterValues]) {
	var last timedValue[CounterValues]
	if len(ch.reads) > 0 {
		last = ch.reads[len(ch.reads)-1]
	}

	wasReset := current.value.minus(last.value).hasNegative()
	if wasReset {
		ch.reads = nil
	}

	isNewMinute := !current.readAt.Truncate(time.Minute).Equal(last.readAt.Truncate(time.Minute))
	if len(ch.reads) == 0 || isNewMinute {
		ch.reads = append(ch.reads, current)
	}
}

func (ch *counterHistory) dropOldReads(now time.Time) {
	for len(ch.reads) > 1 {
		minPeriod := CounterPeriod
		if now.Sub(ch.reads[0].readAt) > maxCounterPeriod {
			minPeriod = minPeriodAfterPause
		}

		if now.Sub(ch.reads[1].readAt) < minPeriod {
			return
		}
		ch.reads = ch.reads[1:]
	}
}

func findPeakTempBytes(reads []timedValue[CounterValues]) (peak ops.Bytes) {
	for i, later := range reads[1:] {
		earlier := reads[i]
		if later.readAt.Sub(earlier.readAt) <= maxCounterPeriod {
			peak = max(peak, later.value.TempBytes-earlier.value.TempBytes)
		}
	}
	return peak
}
