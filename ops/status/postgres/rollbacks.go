package postgres

import (
	"cmp"
	"math"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// RollbackRise says how far a share of rollbacks is above the usual one of its database.
type RollbackRise int

// The rises, the smallest first. Less traffic raises the share too, so the smaller ones need more evidence.
const (
	NoRise RollbackRise = iota
	SlightRise
	ClearRise
	SteepRise
)

// Some frameworks end every read with ROLLBACK, so only a share far above the usual one means that transactions fail.
// A release that begins to roll back on purpose looks the same. Without `pg_stat_statements`, so can a fall in traffic.
// The values are dbbot's own choice.
const (
	// MinFailedTransactions is the number of rollbacks that a few people with bad input do not reach.
	MinFailedTransactions = 20
	// MinUsualTransactions is the number of transactions from which their share of rollbacks is known.
	MinUsualTransactions = 100
	// MinNotableRollbackPercent is the lowest share of a steep rise.
	MinNotableRollbackPercent = 10

	minClearRisePercent = 5
	riseFactor          = 3  // times the usual share
	steepRiseFactor     = 5  // times the usual share
	steepRisePoints     = 40 // above the usual share, if that is high already

	// unseenRollbacks is how many rollbacks the usual transactions may lack by chance.
	unseenRollbacks = 3
	// rollbackRateFactor is how many times more rollbacks than lately there must be in the same time.
	rollbackRateFactor = 1.5
	// chanceDeviations is how many standard deviations a number of rollbacks may be higher by chance.
	chanceDeviations = 3
)

// RollbackComparison has the transactions of a period, and those that are usual for the database.
type RollbackComparison struct {
	CounterValues
	Usual        CounterValues
	DailyPercent float64 // the usual share at this time of day; 0 if unknown
}

func (rc RollbackComparison) UsualPercent() float64 {
	return max(rc.Usual.RollbackPercent(), rc.DailyPercent)
}

// JudgeRise is the one rule for rollbacks, in a status and after a change.
func (rc RollbackComparison) JudgeRise() RollbackRise {
	rise := rc.judgeShare()
	if rise < SteepRise && rc.Rollbacks < MinFailedTransactions {
		return NoRise
	}
	return rise
}

func (rc RollbackComparison) judgeShare() RollbackRise {
	percent, usual := rc.RollbackPercent(), rc.UsualPercent()
	steepPercent := max(MinNotableRollbackPercent, min(steepRiseFactor*usual, usual+steepRisePoints))
	highestUsual := ops.Percent(rc.Usual.Rollbacks+unseenRollbacks, max(rc.Usual.Transactions(), 1))

	switch {
	case percent >= steepPercent:
		return SteepRise
	case percent < riseFactor*usual:
		return NoRise
	case percent >= minClearRisePercent:
		return ClearRise
	case percent >= riseFactor*highestUsual:
		return SlightRise
	}
	return NoRise
}

// FailingTransactions are the transactions since dbbot first saw unusually many rollbacks. The zero value means none.
type FailingTransactions struct {
	RollbackComparison
	Since  time.Time
	Period ops.Duration
}

// IsUnusual reports whether the rollbacks are evidence that statements fail.
func (ft FailingTransactions) IsUnusual(limits Thresholds) bool {
	return ft.Transactions() >= limits.RollbacksMinTransactions && ft.JudgeRise() != NoRise
}

// recentRateMemory is the age at which an event has lost most of its weight in a recentRate.
const recentRateMemory = 15 * time.Minute

// recentRate is an average in which older events count less.
type recentRate struct{ events, seconds float64 }

func (rr *recentRate) add(events int64, period time.Duration) {
	weight := math.Exp(-period.Seconds() / recentRateMemory.Seconds())
	rr.events = weight*rr.events + float64(events)
	rr.seconds = weight*rr.seconds + period.Seconds()
}

// predict returns the number of events in a period. It is 0 if the rate is unknown.
func (rr *recentRate) predict(period time.Duration) float64 {
	return rr.events / max(rr.seconds, 1) * period.Seconds()
}

// rollbackHistory keeps failures out of the usual share, so that they do not become usual while they last.
type rollbackHistory struct {
	latest     timedValue[CounterValues]
	usual      CounterValues // the transactions up to the first read, and those of all periods without failures
	usualRate  recentRate
	suspicion  *rollbackSuspicion // nil while the rollbacks are usual
	lacksCalls bool               // the latest read has nothing from pg_stat_statements
}

// rollbackSuspicion begins with a period that has unusually many rollbacks.
type rollbackSuspicion struct {
	before       timedValue[CounterValues] // the read at the start of that period
	first        timedValue[CounterValues] // the read at its end
	lastSeenAt   time.Time
	wasConfirmed bool // chance does not explain the rollbacks
}

// hasRisen reports whether both the share and the number of rollbacks are unusual, so that less traffic is no failure.
// Without the calls of statements, a steep rise of the share is enough, because nothing else would show an outage.
func (rh *rollbackHistory) hasRisen(added CounterValues, period time.Duration, deviations float64) bool {
	rise := RollbackComparison{CounterValues: added, Usual: rh.usual}.judgeShare()
	expected := rh.usualRate.predict(period)
	hasMoreRollbacks := float64(added.Rollbacks) > rollbackRateFactor*expected+deviations*math.Sqrt(expected)

	return rise != NoRise && hasMoreRollbacks || rise == SteepRise && rh.lacksCalls
}

func (rh *rollbackHistory) record(status *Status, now time.Time) {
	previous, current := rh.latest, timedValue[CounterValues]{status.Counters.Value.CounterValues, now}
	rh.latest, rh.lacksCalls = current, len(status.Statements.Value.Calls) == 0
	added, period := current.value.minus(previous.value), now.Sub(previous.readAt)

	switch {
	case previous.readAt.IsZero():
		rh.beginWithTotals(status)
		return
	case added.hasNegative(): // a reset does not change what is usual
		rh.suspicion = nil
		return
	}

	if rh.usual.Transactions() >= MinUsualTransactions && rh.hasRisen(added, period, 0) {
		rh.suspicion = cmp.Or(rh.suspicion, &rollbackSuspicion{before: previous, first: current})
		rh.suspicion.lastSeenAt = now
	}

	if rh.suspicion == nil {
		rh.addUsual(added, period)
		return
	}
	rh.reviewSuspicion()
}

func (rh *rollbackHistory) beginWithTotals(status *Status) {
	counters := status.Counters.Value
	rh.usual = counters.CounterValues

	// The average since the reset counts like one check, so that the present rate soon replaces it.
	if age := cmp.Or(counters.SinceReset, status.Server.Value.Uptime).Seconds(); age > 0 {
		seconds := min(age, time.Minute.Seconds())
		rh.usualRate = recentRate{events: float64(counters.Rollbacks) * seconds / age, seconds: seconds}
	}
}

func (rh *rollbackHistory) addUsual(added CounterValues, period time.Duration) {
	rh.usual.Commits += added.Commits
	rh.usual.Rollbacks += added.Rollbacks
	rh.usualRate.add(added.Rollbacks, period)
}

// reviewSuspicion ends a suspicion that is over or wrong. What was only chance becomes usual, because otherwise the
// usual share would lack its peaks.
func (rh *rollbackHistory) reviewSuspicion() {
	suspicion, now := rh.suspicion, rh.latest.readAt
	all := rh.latest.value.minus(suspicion.before.value)
	period := now.Sub(suspicion.before.readAt)

	isBeyondChance := all.Rollbacks >= MinFailedTransactions && rh.hasRisen(all, period, chanceDeviations)
	suspicion.wasConfirmed = suspicion.wasConfirmed || isBeyondChance

	isOver := now.Sub(suspicion.lastSeenAt) >= minFailingPeriod
	isWrong := period >= minFailingPeriod && !rh.hasRisen(all, period, 0)
	if !isOver && !isWrong {
		return
	}

	rh.suspicion = nil
	if !suspicion.wasConfirmed {
		rh.addUsual(all, period)
	}
}

// findFailing leaves out the first period of a suspicion, which may have been a single burst.
func (rh *rollbackHistory) findFailing() FailingTransactions {
	suspicion := rh.suspicion
	if suspicion == nil || suspicion.lastSeenAt.Sub(suspicion.first.readAt) < minFailingPeriod {
		return FailingTransactions{}
	}

	added := rh.latest.value.minus(suspicion.first.value)
	period := rh.latest.readAt.Sub(suspicion.first.readAt)
	if !rh.hasRisen(added, period, chanceDeviations) {
		return FailingTransactions{}
	}

	return FailingTransactions{
		RollbackComparison: RollbackComparison{CounterValues: added, Usual: rh.usual},
		Since:              suspicion.first.readAt,
		Period:             ops.Duration(period),
	}
}
