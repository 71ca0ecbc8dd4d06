package incidents

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/load"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// readingComparison says in half sentences how the readings of a database got worse after a change.
type readingComparison struct {
	deadlocks  string // for example "3 deadlocks, usually 0"; empty if there are no more than before
	rollbacks  string // empty if their share has not risen
	isComplete bool   // there are readings from before and after the change
}

// usualSharePeriod gives the usual share of rollbacks if there were too few transactions right before a change.
const usualSharePeriod = 24 * time.Hour

// compareReadings compares the time between a change and the next one with the time before it.
func (t Tools) compareReadings(
	ctx context.Context, r approval.Request, next LaterChange, elapsed time.Duration,
) readingComparison {
	if t.Trends == nil {
		return readingComparison{}
	}
	history, err := t.Trends.ReadHistory(ctx, r.Target.Database, 2*elapsed+r.EndedAt.Sub(r.StartedAt)+time.Minute)
	if err != nil {
		return readingComparison{}
	}

	before, since := splitAroundRun(history, r)
	since = ops.Filter(since, func(p trend.Point) bool { return !next.precedes(p.At.Add(history.PointWidth)) })
	comparison := readingComparison{isComplete: len(before) > 0 && len(since) > 0}

	usual := sumCounters(before)
	if count := sumCounters(since).Deadlocks; count > usual.Deadlocks {
		comparison.deadlocks = fmt.Sprintf("%s, usually %d", ops.FormatCount(int(count), "deadlock"), usual.Deadlocks)
	}

	if usual.Transactions() < postgres.MinUsualTransactions {
		if longer, err := t.Trends.ReadHistory(ctx, r.Target.Database, usualSharePeriod); err == nil {
			earlier, _ := splitAroundRun(longer, r)
			if sum := sumCounters(earlier); sum.Transactions() > usual.Transactions() {
				usual = sum
			}
		}
	}
	if usual.Transactions() < postgres.MinUsualTransactions {
		if total := countAllBeforeRun(history, r); total.Transactions() > usual.Transactions() {
			usual = total
		}
	}

	comparison.rollbacks = describeRiseOfRollbacks(usual, since)
	return comparison
}

// splitAroundRun leaves out the time of the run, in which dbbot itself rolls back whenever it gets no lock. A point
// counts what happened in the minute before each of its readings.
func splitAroundRun(history trend.History, r approval.Request) (before, since []trend.Point) {
	for _, p := range history.Points {
		switch {
		case p.Up > 0 && !p.At.Add(history.PointWidth).After(r.StartedAt):
			before = append(before, p)
		case p.Transactions != nil && !p.At.Before(r.EndedAt.Add(time.Minute)):
			since = append(since, p)
		}
	}
	return before, since
}

// countAllBeforeRun returns the server's own counters at the last reading before a run, or zero if they are unknown.
// A new installation and a database that has slept have no other history.
func countAllBeforeRun(history trend.History, r approval.Request) postgres.CounterValues {
	isLater := func(p trend.Point) bool { return p.Up > 0 && p.At.Add(history.PointWidth).After(r.StartedAt) }
	later := ops.Filter(history.Points, isLater)

	beginsCounting := func(p trend.Point) bool { return p.Transactions == nil } // the first reading, or a reset
	if history.Totals.Transactions == nil || slices.ContainsFunc(later, beginsCounting) {
		return postgres.CounterValues{}
	}

	total := sumCounters([]trend.Point{{Counters: history.Totals}})
	added := sumCounters(later)
	return postgres.CounterValues{
		Commits:   max(0, total.Commits-added.Commits),
		Rollbacks: max(0, total.Rollbacks-added.Rollbacks),
	}
}

func sumCounters(points []trend.Point) (sum postgres.CounterValues) {
	for _, p := range points {
		if p.Transactions != nil && p.Rollbacks != nil {
			sum.Commits += *p.Transactions - *p.Rollbacks
			sum.Rollbacks += *p.Rollbacks
		}
		if p.Deadlocks != nil {
			sum.Deadlocks += *p.Deadlocks
		}
	}
	return sum
}

// describeRiseOfRollbacks judges every period that begins with the change, and describes the worst one. So the good
// minutes after a repair do not hide the failures before it.
func describeRiseOfRollbacks(usual postgres.CounterValues, since []trend.Point) string {
	var worstPercent float64
	for i := range since {
		period := postgres.RollbackComparison{CounterValues: sumCounters(since[:i+1]), Usual: usual}
		if period.Rollbacks >= postgres.MinFailedTransactions && period.JudgeRise() >= postgres.ClearRise {
			worstPercent = max(worstPercent, period.RollbackPercent())
		}
	}
	if worstPercent == 0 {
		return ""
	}

	rise := fmt.Sprintf("up to %.0f%% of the transactions failed or were rolled back", worstPercent)
	if usual.Transactions() == 0 {
		return rise
	}
	return fmt.Sprintf("%s, usually %.0f%%", rise, usual.RollbackPercent())
}

// findFailureSince returns what the statuses have found since a change, even if it is over. They also see failures
// with few or no rollbacks. The zero value means nothing.
func (t Tools) findFailureSince(r approval.Request) load.Failure {
	if t.FindLastFailure == nil {
		return load.Failure{}
	}

	failure := t.FindLastFailure(r.Target.Database)
	if !failure.Since.After(r.EndedAt) {
		return load.Failure{}
	}
	return failure
}
