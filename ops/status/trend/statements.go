package trend

import (
	"cmp"
	"slices"
	"time"
)

// StatementReading is what the most expensive statements of a database have cost since the server began to count, and which indexes
// queries use. Readings before and after a change show which statements it has made slower.
type StatementReading struct {
	At              time.Time               `json:"-"` // by the clock of dbbot's own database
	ServerStartedAt time.Time               `json:"started"`
	CountedSince    time.Time               `json:"reset"`     // when somebody reset the counters, or a crash lost them
	CountedSeconds  float64                 `json:"counted"`   // since CountedSince, by the server's clock
	EvictionCount   int64                   `json:"evictions"` // how often the server dropped the least used statements
	Statements      map[int64]StatementCost `json:"statements"`
	Calls           map[int64]int64         `json:"calls,omitempty"` // also of cheap statements; nil in readings of older versions
	Indexes         []UsedIndex             `json:"indexes"`
}

// StatementCost has the counters of one statement in pg_stat_statements, added up over all roles.
type StatementCost struct {
	Calls        int64   `json:"calls"`
	Milliseconds float64 `json:"ms"`
	Rows         int64   `json:"rows"`
	Blocks       int64   `json:"blocks"` // read from the cache or from the disk

	MaxMilliseconds float64 `json:"longest,omitempty"` // of one call; 0 in readings of older versions
}

// A reading has the costs and the calls of at most so many statements.
const (
	maxStoredCosts = 200
	maxStoredCalls = 2000
)

// EstimateCost returns what a statement had cost at this reading, given its cost now. The result is exact for the most
// expensive statements, and zero for one that is new or that the server has counted anew.
func (s StatementReading) EstimateCost(id int64, now StatementCost) StatementCost {
	cost, isStored := s.Statements[id]
	if !isStored && len(s.Statements) >= maxStoredCosts {
		limit := now.Milliseconds // it was cheaper than all stored statements
		for _, stored := range s.Statements {
			limit = min(limit, stored.Milliseconds)
		}

		cost.Calls = s.Calls[id]
		mayBeOld := cost.Calls == 0 && len(s.Calls) >= maxStoredCalls && limit == now.Milliseconds
		if mayBeOld {
			return now
		}
		cost.Milliseconds = min(limit, now.Milliseconds*float64(cost.Calls)/float64(max(now.Calls, 1)))
	}

	if cost.Calls > now.Calls || cost.Milliseconds > now.Milliseconds+1 { // stored times are rounded
		return StatementCost{}
	}
	return cost
}

// UsedIndex is an index that queries have read.
type UsedIndex struct {
	Name        string `json:"name"`
	Table       string `json:"table"`  // with its schema, quoted for SQL
	FirstColumn string `json:"column"` // empty for an expression
	Definition  string `json:"sql"`    // the statement that creates it
}

// StatementChange is a statement that takes longer, or less time, than before a change.
type StatementChange struct {
	ID                int64
	Before, Since     time.Duration // of one call; Before is zero for a new statement
	TimePercent       float64       // its share of the time of all statements since the change
	totalMilliseconds float64       // the difference for all calls since the change
}

// A statement is slower or faster only if it exceeds all of these limits. A server under load takes more time for the same blocks, and so does one
// whose cache is empty or whose rows are locked. Only a worse plan reads more blocks for each call. The values are dbbot's own choice.
const (
	minComparedCalls      = 20
	minTimeFactor         = 3
	minBlocksFactor       = 2
	minTotalMilliseconds  = 1000
	minSlowerPercent      = 5 // of the time or of the blocks of all statements
	maxRecountFactor      = 3
	maxUsualPeriodSeconds = 24 * 60 * 60
)

// FindSlowerStatements compares the time since a change with the periods before it, and returns the worst statement first. history has
// the stored readings, the oldest first. It returns nothing if the server was restarted or its counters were reset since the change.
func FindSlowerStatements(history []StatementReading, changeStartedAt, changeEndedAt time.Time, latest StatementReading) (slower []StatementChange) {
	first := slices.IndexFunc(history, func(r StatementReading) bool { return !r.At.Before(changeEndedAt) })
	if first < 0 {
		return nil
	}
	usual, since := findUsualCosts(history[:first+1], changeStartedAt), latest.costsSince(history[first])
	for id, cost := range since.costs {
		before, isKnown := usual.statements[id]
		// The server may have dropped the statement and counted it anew, up to more calls than before.
		mayBeRecounted := latest.EvictionCount != history[first].EvictionCount && latest.Statements[id].Calls <= maxRecountFactor*before.calls
		if !isKnown || cost.Calls < minComparedCalls || mayBeRecounted {
			continue
		}
		is := cost.perCall()
		// More calls or more rows for each call are more work, and no fault of the change.
		growth := max(1, since.callsPerSecond()/usual.callsPerSecond, is.rows/max(before.rows, 1))
		isSlower := is.milliseconds > minTimeFactor*growth*before.milliseconds && is.blocks > minBlocksFactor*growth*before.blocks
		s := StatementChange{
			ID: id, Before: toDuration(before.milliseconds), Since: toDuration(is.milliseconds),
			TimePercent:       100 * cost.Milliseconds / since.total.Milliseconds,
			totalMilliseconds: cost.Milliseconds - before.milliseconds*float64(cost.Calls),
		}
		// The time of all statements includes their waits for locks, so one blocked statement can hide the others.
		blocksPercent := 100 * float64(cost.Blocks) / float64(max(since.total.Blocks, 1))
		isNotable := s.totalMilliseconds >= minTotalMilliseconds && max(s.TimePercent, blocksPercent) >= minSlowerPercent
		if isSlower && isNotable && !usual.wasSlowBeforeChange(id, is) {
			slower = append(slower, s)
		}
	}
	for _, s := range findSlowNewStatements(history[:first+1], changeStartedAt, latest, usual) {
		if !slices.ContainsFunc(slower, func(known StatementChange) bool { return known.ID == s.ID }) {
			slower = append(slower, s)
		}
	}
	sortByTotal(slower)
	return slower
}

// WereCountersReset reports whether the server has restarted, or reset its counters, between the first reading after a
// moment and the latest one. Neon does so whenever it suspends a database.
func WereCountersReset(history []StatementReading, moment time.Time, latest StatementReading) bool {
	first := slices.IndexFunc(history, func(r StatementReading) bool { return !r.At.Before(moment) })
	return first >= 0 && !latest.continues(history[first])
}

func (s StatementReading) continues(earlier StatementReading) bool {
	return s.ServerStartedAt.Equal(earlier.ServerStartedAt) && s.CountedSince.Equal(earlier.CountedSince)
}

// CanCompareSince reports whether the readings cover a time before a moment, and the time since then without a restart.
func CanCompareSince(history []StatementReading, moment time.Time) bool {
	first := slices.IndexFunc(history, func(r StatementReading) bool { return !r.At.Before(moment) })
	return first > 0 && history[len(history)-1].costsSince(history[first]).total.Calls > 0
}

// FindFasterStatements compares the time since an index was built with the last period before it, and returns the statement first that saves
// the most time. isKnown is false if the server was restarted or its counters were reset since.
func FindFasterStatements(history []StatementReading, builtAt time.Time, latest StatementReading) (faster []StatementChange, isKnown bool) {
	first := slices.IndexFunc(history, func(r StatementReading) bool { return !r.At.Before(builtAt) })
	if first < 0 {
		return nil, false
	}
	before := map[int64]callCost{}
	for i := first; i > 0; i-- {
		for id, cost := range history[i].costsSince(history[i-1]).costs {
			if _, isKnown := before[id]; !isKnown && cost.Calls >= minComparedCalls {
				before[id] = cost.perCall()
			}
		}
	}
	since := latest.costsSince(history[first])
	for id, cost := range since.costs {
		was, isKnown := before[id]
		if !isKnown || cost.Calls < minComparedCalls {
			continue
		}
		is := cost.perCall()
		s := StatementChange{
			ID: id, Before: toDuration(was.milliseconds), Since: toDuration(is.milliseconds),
			totalMilliseconds: was.milliseconds*float64(cost.Calls) - cost.Milliseconds,
		}
		isFaster := was.milliseconds > minTimeFactor*is.milliseconds && was.blocks > minBlocksFactor*is.blocks
		if isFaster && s.totalMilliseconds >= minTotalMilliseconds {
			faster = append(faster, s)
		}
	}
	sortByTotal(faster)
	return faster, len(before) > 0 && len(since.costs) > 0
}

func sortByTotal(changes []StatementChange) {
	slices.SortFunc(changes, func(a, b StatementChange) int {
		return cmp.Or(cmp.Compare(b.totalMilliseconds, a.totalMilliseconds), cmp.Compare(a.ID, b.ID))
	})
}

func toDuration(milliseconds float64) time.Duration {
	return time.Duration(milliseconds * float64(time.Millisecond))
}

// FindUsedIndexes returns the indexes that queries used before a change.
func FindUsedIndexes(history []StatementReading, changeStartedAt time.Time) []UsedIndex {
	for _, reading := range slices.Backward(history) {
		if reading.At.Before(changeStartedAt) {
			return reading.Indexes
		}
	}
	return nil
}

// statementPeriod is what statements have cost between two readings.
type statementPeriod struct {
	costs   map[int64]StatementCost
	total   StatementCost
	seconds float64
}

func (s statementPeriod) callsPerSecond() float64 { return float64(s.total.Calls) / max(s.seconds, 1) }

// costsSince returns nothing if the counters began anew in between. It leaves out statements that the earlier reading does not have,
// because they were evicted or cheap, unless the earlier reading is the beginning of the counters.
func (s StatementReading) costsSince(earlier StatementReading) statementPeriod {
	p := statementPeriod{costs: map[int64]StatementCost{}, seconds: s.At.Sub(earlier.At).Seconds()}
	if !s.continues(earlier) {
		return p
	}
	for id, cost := range s.Statements {
		before, isKnown := earlier.Statements[id]
		cost.Calls -= before.Calls
		cost.Milliseconds -= before.Milliseconds
		cost.Rows -= before.Rows
		cost.Blocks -= before.Blocks
		if cost.Calls < 0 || cost.Milliseconds < 0 || cost.Rows < 0 || cost.Blocks < 0 { // evicted, and counted anew
			continue
		}
		p.total.Calls += cost.Calls
		p.total.Milliseconds += cost.Milliseconds
		p.total.Blocks += cost.Blocks
		if isKnown || earlier.Statements == nil {
			p.costs[id] = cost
		}
	}
	return p
}

// beginning is the reading that would have been taken when the server began to count.
func (s StatementReading) beginning() StatementReading {
	began := s.At.Add(-toDuration(1000 * s.CountedSeconds))
	return StatementReading{At: began, ServerStartedAt: s.ServerStartedAt, CountedSince: s.CountedSince}
}

// callCost is the average of a statement's calls in one period, or the highest averages of several periods.
type callCost struct {
	milliseconds, blocks, rows float64
	calls                      int64 // in one period
}

func (s StatementCost) perCall() callCost {
	calls := float64(s.Calls)
	return callCost{milliseconds: s.Milliseconds / calls, blocks: float64(s.Blocks) / calls, rows: float64(s.Rows) / calls, calls: s.Calls}
}

// usualCosts are the highest values of the periods before a change, so that what happens once a day is usual.
type usualCosts struct {
	statements     map[int64]callCost
	callsPerSecond float64
	lastPeriod     statementPeriod // contains the change
	changedShare   float64         // part of lastPeriod since the change began
}

// wasSlowBeforeChange reports whether a statement read more blocks in the last period than the change explains.
func (u usualCosts) wasSlowBeforeChange(id int64, since callCost) bool {
	last, before := u.lastPeriod.costs[id], u.statements[id]
	const maxVariation = 0.1
	maxBlocks := before.blocks + (2*u.changedShare+maxVariation)*(since.blocks-before.blocks)
	return last.Calls >= minComparedCalls && last.perCall().blocks > maxBlocks
}

// findUsualCosts compares each reading with the one before it. The last period contains the change, so it counts only for statements
// that no earlier period has.
func findUsualCosts(history []StatementReading, changeStartedAt time.Time) usualCosts {
	usual := usualCosts{statements: map[int64]callCost{}}
	for i, reading := range history {
		earlier := reading.beginning()
		isContinued := i > 0 && history[i-1].CountedSince.Equal(reading.CountedSince)
		if isContinued {
			earlier = history[i-1]
		} else if reading.CountedSeconds > maxUsualPeriodSeconds {
			continue
		}
		period := reading.costsSince(earlier)
		usual.lastPeriod, usual.changedShare = period, reading.At.Sub(changeStartedAt).Seconds()/max(period.seconds, 1)
		usual.callsPerSecond = max(usual.callsPerSecond, period.callsPerSecond())
		containsChange := reading.At.After(changeStartedAt)
		for id, cost := range period.costs {
			known, isKnown := usual.statements[id]
			if cost.Calls < minComparedCalls || containsChange && isKnown {
				continue
			}
			is := cost.perCall()
			usual.statements[id] = callCost{
				max(known.milliseconds, is.milliseconds), max(known.blocks, is.blocks), max(known.rows, is.rows), max(known.calls, is.calls),
			}
		}
	}
	return usual
}
