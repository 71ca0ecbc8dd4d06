package postgres

import (
	"cmp"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// maxUsualPeriods is the number of periods whose median is the usual rate. So a short batch does not change it.
const maxUsualPeriods = 15

// successHistory adds up the successes of the application's statements in periods of about a minute.
type successHistory struct {
	periodStart  time.Time
	periodCounts map[problem.Client]int64

	usualRates      []float64 // of the last periods without a fall
	lastNormalStart time.Time // of the last period with at least half of the usual rate
	lastFallAt      time.Time
	fall            *successFall
	clients         clientHistory
	latest          problem.Successes
}

// successFall begins with a period that has far fewer successes than usual.
type successFall struct {
	usualUntil    time.Time
	missingCount  float64
	steadyPeriods int // with successes, in a row
}

// record takes two reads that follow each other.
func (sh *successHistory) record(previous, current timedValue[Statements], findStopped stoppedTrafficFinder) {
	counts, isKnown := countSuccesses(previous, current)
	if !isKnown {
		sh.beginPeriod(current.readAt)
		return
	}

	for client, count := range counts {
		sh.periodCounts[client] += count
	}
	if current.readAt.Sub(sh.periodStart) >= minFailingPeriod {
		sh.endPeriod(current.readAt, findStopped)
		sh.beginPeriod(current.readAt)
	}
}

func (sh *successHistory) beginPeriod(now time.Time) {
	sh.periodStart = now
	sh.periodCounts = map[problem.Client]int64{}
}

func (sh *successHistory) endPeriod(now time.Time, findStopped stoppedTrafficFinder) {
	period := sh.measurePeriod(now)
	rate := period.applicationRate
	sh.trackFall(period, findStopped)

	earlier := sh.latest
	sh.latest = problem.Successes{
		At:            now,
		Rate:          rate,
		UsualRate:     findUsualRate(sh.usualRates),
		LastSuccessBy: earlier.LastSuccessBy,
		QueueRate:     period.rates[problem.JobQueue],
		RatesByClient: period.rates,
	}
	if rate > 0 {
		sh.latest.LastSuccessBy = now
	}

	sh.clients.add(period)
	sh.latest = sh.latest.AddClientStops(slices.Concat(earlier.ClientStops, sh.clients.listStops()))

	switch {
	case sh.fall == nil:
		sh.usualRates = keepLast(append(sh.usualRates, rate), maxUsualPeriods)
	case sh.fall.missingCount >= problem.MinMissingCalls:
		sh.latest.UsualUntil = sh.fall.usualUntil
	}
}

// successPeriod has the successes a minute.
type successPeriod struct {
	start, end      time.Time
	applicationRate float64                    // of all clients but the job queue
	rates           map[problem.Client]float64 // only those above zero, without the provider's roles
}

func (sp successPeriod) countMinutes() float64 { return sp.end.Sub(sp.start).Minutes() }

func (sh *successHistory) measurePeriod(now time.Time) successPeriod {
	period := successPeriod{start: sh.periodStart, end: now, rates: map[problem.Client]float64{}}
	var applicationCount int64
	for client, count := range sh.periodCounts {
		// The provider's services start and stop by themselves.
		if count > 0 && ownership.IsApplicationRole(client.Role) {
			period.rates[client] = float64(count) / period.countMinutes()
		}
		if client != problem.JobQueue {
			applicationCount += count
		}
	}

	period.applicationRate = float64(applicationCount) / period.countMinutes()
	return period
}

// trackFall begins, continues or ends a fall.
func (sh *successHistory) trackFall(period successPeriod, findStopped stoppedTrafficFinder) {
	usualUntil, hasFallen := sh.judgePeriod(period, findStopped)
	if !hasFallen {
		sh.fall = nil
		return
	}

	rate := period.applicationRate
	sh.lastFallAt = period.end
	sh.fall = cmp.Or(sh.fall, &successFall{usualUntil: usualUntil})
	sh.fall.missingCount += (findUsualRate(sh.usualRates) - rate) * period.countMinutes()
	sh.fall.steadyPeriods++
	if rate == 0 {
		sh.fall.steadyPeriods = 0
	}

	if sh.fall.steadyPeriods >= maxUsualPeriods && period.end.Sub(sh.fall.usualUntil) >= problem.MinNewLevelAge {
		sh.fall = nil
		sh.usualRates = []float64{rate}
		sh.lastFallAt = time.Time{}
	}
}

// judgePeriod reports whether a period has far fewer successes than usual. Background work with the application's role
// may go on in an outage. So half of the rate is a fall too, if the missing statements have stopped completely.
func (sh *successHistory) judgePeriod(
	period successPeriod, findStopped stoppedTrafficFinder,
) (usualUntil time.Time, hasFallen bool) {
	rate := period.applicationRate
	usualRate := findUsualRate(sh.usualRates)
	if rate < problem.MaxFallenShare*usualRate {
		return period.start, true
	}

	if rate >= problem.MinRecoveredShare*usualRate {
		if period.end.Sub(sh.lastFallAt) > maxUsualPeriods*time.Minute { // a burst in an outage is not normal
			sh.lastNormalStart = period.start
		}
		return time.Time{}, false
	}

	stopped := findStopped(sh.lastNormalStart)
	return stopped.usualUntil, stopped.usualRate >= (usualRate-rate)/2
}

// findUsualRate returns 0 if there is no earlier period.
func findUsualRate(rates []float64) float64 { return findMedian(keepLast(rates, maxUsualPeriods)) }

func findMedian(rates []float64) float64 {
	if len(rates) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(rates))
	return sorted[(len(sorted)-1)/2]
}

func keepLast[T any](values []T, count int) []T { return values[max(len(values)-count, 0):] }
