package load

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// An application that loads the rows of a list one by one calls one statement far more often than all others. The values
// are dbbot's own choice.
const (
	minLoopCallsPerSecond = 100
	minLoopFactor         = 10 // times the calls of the next statement
	maxLoopCallTime       = ops.Duration(time.Second / minLoopCallsPerSecond)
)

// maxStatements limits the statements of a Load.
const maxStatements = 2

// window is what was seen of a database within a fraction of a second.
type window struct {
	samples  []postgres.SessionSample
	counters []postgres.StatementStats // the oldest first; none without pg_stat_statements
}

// seenStatement sums up the sessions that had one statement, over all samples.
type seenStatement struct {
	postgres.LoadStatement
	busyCount        int
	justBegunCount   int
	justBegunSamples map[int]bool
}

func isBusyOrJustBegun(s postgres.RecentSession) bool {
	return s.IsBusy || s.QueryAge < maxLoopCallTime
}

// hasEnoughSamples reports whether the samples show that there is no problem, or are all that a problem gets.
func (w window) hasEnoughSamples(t postgres.Thresholds) bool {
	switch len(w.samples) {
	case 2:
		return !slices.ContainsFunc(slices.Concat(w.samples[0].RecentSessions, w.samples[1].RecentSessions), isBusyOrJustBegun)
	case minSampleCount:
		load := w.summarize()
		return !checks.MayBeLoadProblem(load, t) && !load.TopStatement().IsLooped
	}
	return len(w.samples) == maxSampleCount
}

// summarize does no I/O, so the result has neither the usual load nor an index.
func (w window) summarize() postgres.Load {
	busyCount := 0
	for _, sample := range w.samples {
		busyCount += sample.BusyCount
	}
	load := postgres.Load{IsMeasured: true, BusySessions: float64(busyCount) / float64(len(w.samples))}

	seen := w.groupByStatement()
	costs, seconds := w.countCalls()
	listedBusyCount := 0
	for _, s := range seen {
		listedBusyCount += s.busyCount
	}
	for _, s := range seen {
		s.TimePercent = 100 * float64(s.busyCount) / float64(max(listedBusyCount, 1))
		cost, isCounted := costs[s.ID]
		if !isCounted {
			s.ID, s.IsLooped = 0, w.isAlwaysJustBegun(s, seen)
			continue
		}
		s.CallsPerSecond, s.MeanTime = float64(cost.Calls)/seconds, cost.MeanTime()
		s.IsLooped = isCalledFarMoreOften(s, seen, costs)
		if !s.IsLooped { // a few calls in a fraction of a second say nothing about their rate
			s.CallsPerSecond = 0
		}
	}

	for _, s := range rankStatements(seen, load.BusySessions) {
		load.Statements = append(load.Statements, s.LoadStatement)
	}
	return load
}

// rankStatements puts the busiest statement first. A loop comes before it, unless the other statements keep at least one
// session busy.
func rankStatements(seen []*seenStatement, busySessions float64) []*seenStatement {
	seen = ops.Filter(seen, func(s *seenStatement) bool { return s.busyCount > 0 || s.IsLooped })
	slices.SortStableFunc(seen, func(a, b *seenStatement) int { return cmp.Compare(b.busyCount, a.busyCount) })

	loop := slices.IndexFunc(seen, func(s *seenStatement) bool { return s.IsLooped })
	if loop > 0 && busySessions*seen[0].TimePercent/100 <= 1 {
		seen[0], seen[loop] = seen[loop], seen[0]
	}
	return seen[:min(len(seen), maxStatements)]
}

// groupByStatement groups by the text, because sessions do not always report the id of their statement.
func (w window) groupByStatement() (seen []*seenStatement) {
	byQuery := map[postgres.NormalizedSQL]*seenStatement{}
	for i, sample := range w.samples {
		for _, session := range sample.RecentSessions {
			s := byQuery[session.Query]
			if s == nil {
				s = &seenStatement{justBegunSamples: map[int]bool{}}
				s.Query, byQuery[session.Query] = session.Query, s
				seen = append(seen, s)
			}

			s.ID = cmp.Or(s.ID, session.StatementID)
			if session.IsBusy {
				s.busyCount++
				s.LongestRunning = max(s.LongestRunning, session.QueryAge)
			}
			if session.QueryAge < maxLoopCallTime {
				s.justBegunCount++
				s.justBegunSamples[i] = true
			}
		}
	}
	return seen
}

// countCalls returns the calls that have ended during the window, by the id of their statement.
func (w window) countCalls() (costs map[int64]postgres.StatementCost, seconds float64) {
	if len(w.counters) < 2 {
		return nil, 0
	}
	before, after := w.counters[0], w.counters[len(w.counters)-1]
	seconds = (after.SinceReset - before.SinceReset).Seconds()
	if seconds <= 0 { // somebody has reset the counters
		return nil, 0
	}

	costs = map[int64]postgres.StatementCost{}
	for i, id := range after.ID {
		cost := postgres.StatementCost{Calls: after.Calls[i], TotalTime: ops.Duration(after.TotalTimes[i])}
		if j, existed := slices.BinarySearch(before.ID, id); existed && before.Calls[j] <= cost.Calls {
			cost.Calls -= before.Calls[j]
			cost.TotalTime -= ops.Duration(before.TotalTimes[j])
		}
		costs[id] = cost
	}
	return costs, seconds
}

// isCalledFarMoreOften compares with the other statements that sessions were seen with, because the counters also have
// dbbot's own statements, BEGIN and COMMIT.
func isCalledFarMoreOften(s *seenStatement, seen []*seenStatement, costs map[int64]postgres.StatementCost) bool {
	if !isSelect(s.Query) || s.CallsPerSecond < minLoopCallsPerSecond || s.MeanTime >= maxLoopCallTime {
		return false
	}
	return !slices.ContainsFunc(seen, func(other *seenStatement) bool {
		return other.ID != s.ID && other.Query.IsPlannable() && minLoopFactor*costs[other.ID].Calls > costs[s.ID].Calls
	})
}

// isAlwaysJustBegun recognizes a loop without counters: whenever dbbot looks, a session has just begun this statement, and
// hardly ever another one.
func (w window) isAlwaysJustBegun(s *seenStatement, seen []*seenStatement) bool {
	isInAllSamples := len(s.justBegunSamples) >= max(len(w.samples), minSampleCount)
	if !isSelect(s.Query) || !isInAllSamples || s.LongestRunning >= maxLoopCallTime {
		return false
	}
	return !slices.ContainsFunc(seen, func(other *seenStatement) bool {
		return other != s && other.Query.IsPlannable() && minLoopFactor*other.justBegunCount > s.justBegunCount
	})
}

// isSelect leaves out statements that write, because an import that writes row by row is no fault.
func isSelect(query postgres.NormalizedSQL) bool {
	keyword, _, _ := strings.Cut(string(query), " ")
	return strings.EqualFold(keyword, "SELECT")
}
