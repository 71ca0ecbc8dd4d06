package trend

import (
	"slices"
	"time"
)

// MaxReadingDelay is how long after a release the scheduler takes its reading at the latest.
const MaxReadingDelay = 5 * time.Minute

// FindReadingAtRelease returns the reading after which all calls came from the release that is live since releasedAt. If there
// is none, it returns the last reading before the release, and false if there is none either. history has the oldest reading first.
func FindReadingAtRelease(history []StatementReading, releasedAt, now time.Time) (_ StatementReading, found bool) {
	chosen := -1
	for i, reading := range history {
		delay := reading.At.Sub(releasedAt)
		isFirst := delay >= 0 && (i == 0 || history[i-1].At.Before(releasedAt))
		coversMostOfRelease := now.Sub(reading.At) >= delay
		switch {
		case delay < 0, isFirst && (coversMostOfRelease || i > 0 && delay <= MaxReadingDelay):
			chosen = i
		case coversMostOfRelease && delay <= 2*MaxReadingDelay: // the old release has finished its last requests by then
			chosen = i
		}
	}

	if chosen < 0 {
		return StatementReading{}, false
	}
	return history[chosen], true
}

// CountCalls returns 0 for a statement that the reading does not have.
func (s StatementReading) CountCalls(id int64) int64 {
	if calls, isKnown := s.Calls[id]; isKnown {
		return calls
	}
	return s.Statements[id].Calls
}

// A new statement has no earlier cost, so it must be expensive by itself. The values are dbbot's own choice.
const (
	minNewBlocksPerCall = 200
	minNewBlocksPerRow  = 10
	minNewPercent       = 25 // of the time or of the blocks of all statements
	maxRenamedFactor    = 10 // a statement with a new text gets at most this many times the calls of the old text
)

// findSlowNewStatements judges the statements that did not exist before a change. Prisma and Drizzle list all columns, so a
// new column gives each query of its table a new text and id. The last reading of history is the first one after the change.
func findSlowNewStatements(history []StatementReading, changeStartedAt time.Time, latest StatementReading, usual usualCosts) (slow []StatementChange) {
	first := history[len(history)-1]
	if !latest.continues(first) || !history[0].At.Before(changeStartedAt) {
		return nil
	}

	since := latest.costsSince(first)
	for id, cost := range latest.Statements {
		existed := func(r StatementReading) bool { return r.At.Before(changeStartedAt) && r.CountCalls(id) > 0 }
		if costSince, isKnown := since.costs[id]; isKnown {
			cost = costSince
		}
		if cost.Calls < minComparedCalls || cost.Milliseconds < minTotalMilliseconds || slices.ContainsFunc(history, existed) {
			continue
		}

		is := cost.perCall()
		s := StatementChange{
			ID: id, Since: toDuration(is.milliseconds), TimePercent: 100 * cost.Milliseconds / since.total.Milliseconds,
			totalMilliseconds: cost.Milliseconds,
		}
		blocksPercent := 100 * float64(cost.Blocks) / float64(max(since.total.Blocks, 1))
		readsTooMuch := is.blocks >= max(minNewBlocksPerCall, minNewBlocksPerRow*is.rows)
		if readsTooMuch && max(s.TimePercent, blocksPercent) >= minNewPercent && !usual.mayHaveOldText(id, is, since) {
			slow = append(slow, s)
		}
	}
	return slow
}

// mayHaveOldText reports whether a statement that was about as frequent and as expensive has become rare.
func (u usualCosts) mayHaveOldText(newID int64, is callCost, since statementPeriod) bool {
	for id, old := range u.statements {
		hasBecomeRare := since.costs[id].Calls < is.calls/2 && is.calls <= maxRenamedFactor*old.calls
		isCheaper := minTimeFactor*old.milliseconds < is.milliseconds && minBlocksFactor*old.blocks < is.blocks
		if id != newID && hasBecomeRare && !isCheaper {
			return true
		}
	}
	return false
}
