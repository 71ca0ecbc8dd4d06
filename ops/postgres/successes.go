package postgres

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/problem"
)

// usesDataSQL is the condition for statements in pg_stat_statements that name a table, or call a function that may use
// one. Pings such as SELECT 1 and SELECT now() do neither. The search for a function is slow, so it has a limit.
const usesDataSQL = `(query ~* '\m(from|into|update|call)\M'
    OR left(query, 300) ~* '\m(?!(now|version|cast|select|set_config)\M|current_|pg_)\w+"?[(]')`

// maxUsualPeriods is the number of periods whose median is the usual rate. So a short batch does not change it.
const maxUsualPeriods = 15

// successHistory adds up the successes of the application's statements in periods of about a minute.
type successHistory struct {
	periodStart time.Time
	periodCount int64

	usualRates []float64 // of the last periods without a fall
	fall       *successFall
	latest     problem.Successes
}

// successFall begins with a period that has far fewer successes than usual.
type successFall struct {
	usualUntil    time.Time
	missingCount  float64
	steadyPeriods int // with successes, in a row
}

// record takes two reads that follow each other.
func (sh *successHistory) record(previous, current timedValue[Statements]) {
	count, isKnown := countSuccesses(previous, current)
	if !isKnown {
		sh.periodStart = current.readAt
		sh.periodCount = 0
		return
	}

	sh.periodCount += count
	if current.readAt.Sub(sh.periodStart) >= minFailingPeriod {
		sh.endPeriod(current.readAt)
	}
}

func countSuccesses(previous, current timedValue[Statements]) (count int64, isKnown bool) {
	before := previous.value
	now := current.value
	isComplete := before.IsTracked && now.IsTracked && now.Hidden == 0
	if !isComplete || !now.ResetAt.Equal(before.ResetAt) || current.readAt.Sub(previous.readAt) > maxCounterPeriod {
		return 0, false
	}

	for id, calls := range now.Calls {
		earlierCalls, wasListed := before.Calls[id]
		switch {
		case now.UncountedIDs[id]:
		case calls < earlierCalls: // its counter has started again
			count += calls
		case wasListed || len(before.Calls) < maxCountedStatements:
			count += calls - earlierCalls
		}
	}
	return count, true
}

func (sh *successHistory) endPeriod(now time.Time) {
	rate := float64(sh.periodCount) / now.Sub(sh.periodStart).Minutes()
	sh.trackFall(rate, now)

	sh.latest = problem.Successes{
		At:            now,
		Rate:          rate,
		UsualRate:     sh.findUsualRate(),
		LastSuccessBy: sh.latest.LastSuccessBy,
	}
	if rate > 0 {
		sh.latest.LastSuccessBy = now
	}

	switch {
	case sh.fall == nil:
		sh.usualRates = append(sh.usualRates, rate)
		sh.usualRates = sh.usualRates[max(len(sh.usualRates)-maxUsualPeriods, 0):]
	case sh.fall.missingCount >= minMissingCalls:
		sh.latest.UsualUntil = sh.fall.usualUntil
	}

	sh.periodStart = now
	sh.periodCount = 0
}

// trackFall begins, continues or ends a fall.
func (sh *successHistory) trackFall(rate float64, now time.Time) {
	usualRate := sh.findUsualRate()
	if rate >= problem.MaxFallenShare*usualRate {
		sh.fall = nil
		return
	}

	if sh.fall == nil {
		sh.fall = &successFall{usualUntil: sh.periodStart}
	}
	sh.fall.missingCount += (usualRate - rate) * now.Sub(sh.periodStart).Minutes()
	sh.fall.steadyPeriods++
	if rate == 0 {
		sh.fall.steadyPeriods = 0
	}

	if sh.fall.steadyPeriods >= maxUsualPeriods && now.Sub(sh.fall.usualUntil) >= problem.MinNewLevelAge {
		sh.fall = nil
		sh.usualRates = []float64{rate}
	}
}

// findUsualRate returns 0 if there is no earlier period.
func (sh *successHistory) findUsualRate() float64 {
	if len(sh.usualRates) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(sh.usualRates))
	return sorted[(len(sorted)-1)/2]
}
