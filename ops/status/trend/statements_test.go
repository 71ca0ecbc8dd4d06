package trend

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// fakeServer counts what its statements cost, like pg_stat_statements.
type fakeServer struct {
	random  *rand.Rand
	reading StatementReading
	history []StatementReading
	usual   map[int64]StatementCost // for one call; Calls are those of a minute
}

const (
	ordersQuery, cartsQuery, rareQuery, cheapQuery = 1, 2, 3, 4
	statementCount                                 = 30
)

func newFakeServer(seed uint64) *fakeServer {
	began := time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
	s := &fakeServer{random: rand.New(rand.NewPCG(seed, 1)), usual: map[int64]StatementCost{
		ordersQuery: {Calls: 60, Milliseconds: 4, Rows: 10, Blocks: 12},
		cartsQuery:  {Calls: 300, Milliseconds: 1, Rows: 1, Blocks: 4},
		rareQuery:   {Calls: 0, Milliseconds: 4, Rows: 10, Blocks: 12},
		cheapQuery:  {Calls: 5, Milliseconds: 0.05, Rows: 1, Blocks: 3},
	}}
	for id := int64(len(s.usual) + 1); id <= statementCount; id++ {
		s.usual[id] = StatementCost{Calls: s.random.Int64N(100), Milliseconds: 10 * s.random.Float64(), Rows: s.random.Int64N(50), Blocks: 1 + s.random.Int64N(500)}
	}
	s.reading = StatementReading{At: began, ServerStartedAt: began, CountedSince: began, Statements: map[int64]StatementCost{}}
	return s
}

// workload says how a period differs from the usual one.
type workload struct {
	calls, milliseconds, rows, blocks float64              // factors for all statements; 0 means 1
	changed                           map[int64][3]float64 // factors for milliseconds, rows and blocks of some statements
	extraCalls                        map[int64]int64      // in each minute
}

func factorOrOne(f float64) float64 {
	if f == 0 {
		return 1
	}
	return f
}

// runWorkload lets time pass. Each value varies by a third.
func (fs *fakeServer) runWorkload(minutes int, w workload) {
	vary := func(x float64) float64 { return x * (0.67 + 0.66*fs.random.Float64()) }
	fs.reading.At = fs.reading.At.Add(time.Duration(minutes) * time.Minute)
	fs.reading.CountedSeconds += float64(60 * minutes)
	for _, id := range slices.Sorted(maps.Keys(fs.usual)) { // in order, so that a seed always gives the same values
		usual := fs.usual[id]
		calls := vary(factorOrOne(w.calls)*float64(usual.Calls)*float64(minutes)) + float64(w.extraCalls[id])*float64(minutes)
		f, isChanged := w.changed[id]
		if !isChanged {
			f = [3]float64{1, 1, 1}
		}
		total := fs.reading.Statements[id]
		total.Calls += int64(calls)
		total.Milliseconds += vary(calls * usual.Milliseconds * factorOrOne(w.milliseconds) * f[0])
		total.Rows += int64(vary(calls * float64(usual.Rows) * factorOrOne(w.rows) * f[1]))
		total.Blocks += int64(vary(calls * float64(usual.Blocks) * factorOrOne(w.blocks) * f[2]))
		fs.reading.Statements[id] = total
	}
}

func (fs *fakeServer) storeReading() {
	stored := fs.reading
	stored.Statements = maps.Clone(stored.Statements)
	fs.history = append(fs.history, stored)
}

// runAndStore lets half hours pass and stores a reading after each.
func (fs *fakeServer) runAndStore(halfHours int, w workload) {
	for range halfHours {
		fs.runWorkload(30, w)
		fs.storeReading()
	}
}

func (fs *fakeServer) resetCounters() {
	fs.reading.CountedSince, fs.reading.CountedSeconds, fs.reading.Statements = fs.reading.At, 0, map[int64]StatementCost{}
}

// findSlowerAfterChange returns the slower statements half an hour after a change that took a minute.
func (fs *fakeServer) findSlowerAfterChange(since func()) string {
	startedAt := fs.reading.At
	fs.runWorkload(1, workload{})
	endedAt := fs.reading.At
	fs.storeReading()
	since()
	return formatIDs(FindSlowerStatements(fs.history, startedAt, endedAt, fs.reading))
}

var (
	droppedIndex = workload{changed: map[int64][3]float64{ordersQuery: {75, 1, 100}}}
	trafficPeak  = workload{calls: 15, milliseconds: 10}
)

func TestSlowerStatementsReportOnlyRealRegressions(t *testing.T) {
	t.Parallel()
	const day = 48 // half hours
	for name, tt := range map[string]struct {
		before, since func(*fakeServer)
		want          string
	}{
		"a dropped index":                  {since: func(s *fakeServer) { s.runWorkload(30, droppedIndex) }, want: "1 "},
		"a dropped index on a new server":  {before: func(s *fakeServer) { s.resetCounters(); s.history = nil; s.runWorkload(5, workload{}) }, since: func(s *fakeServer) { s.runWorkload(30, droppedIndex) }, want: "1 "},
		"a dropped index before evictions": {since: func(s *fakeServer) { s.runWorkload(30, droppedIndex); s.reading.EvictionCount++ }, want: "1 "},
		"a dropped index after a restart":  {before: func(s *fakeServer) { s.reading.ServerStartedAt = s.reading.At; s.runAndStore(2, workload{}) }, since: func(s *fakeServer) { s.runWorkload(30, droppedIndex) }, want: "1 "},
		"a dropped index beside a blocked statement": {since: func(s *fakeServer) {
			s.runWorkload(30, workload{changed: map[int64][3]float64{ordersQuery: {75, 1, 100}, cartsQuery: {5000, 1, 1}}})
		}, want: "1 "},
		"nothing": {since: func(s *fakeServer) { s.runWorkload(30, workload{}) }},
		"a restart since": {since: func(s *fakeServer) {
			s.runWorkload(10, workload{})
			s.reading.ServerStartedAt = s.reading.At
			s.runWorkload(20, droppedIndex)
		}},
		"a reset since":                      {since: func(s *fakeServer) { s.runWorkload(5, workload{}); s.resetCounters(); s.runWorkload(25, droppedIndex) }},
		"a reset before, and nothing stored": {before: func(s *fakeServer) { s.runWorkload(10, workload{}); s.resetCounters() }, since: func(s *fakeServer) { s.runWorkload(30, workload{}) }},
		"a traffic peak":                     {since: func(s *fakeServer) { s.runWorkload(30, trafficPeak) }},
		"an empty cache":                     {since: func(s *fakeServer) { s.runWorkload(30, workload{milliseconds: 20}) }},
		"locked rows": {since: func(s *fakeServer) {
			s.runWorkload(30, workload{changed: map[int64][3]float64{ordersQuery: {500, 1, 1}}})
		}},
		"an export of more rows": {since: func(s *fakeServer) {
			s.runWorkload(30, workload{changed: map[int64][3]float64{ordersQuery: {60, 60, 60}}})
		}},
		"a rare statement": {since: func(s *fakeServer) {
			s.runWorkload(30, workload{changed: map[int64][3]float64{rareQuery: {900, 1, 900}}})
		}},
		"a cheap statement": {since: func(s *fakeServer) {
			s.runWorkload(30, workload{changed: map[int64][3]float64{cheapQuery: {50, 1, 50}}})
		}},
		"slow since yesterday":                {before: func(s *fakeServer) { s.runAndStore(day, droppedIndex) }, since: func(s *fakeServer) { s.runWorkload(30, droppedIndex) }},
		"slow some minutes before the change": {before: func(s *fakeServer) { s.runWorkload(10, workload{}); s.runWorkload(10, droppedIndex) }, since: func(s *fakeServer) { s.runWorkload(30, droppedIndex) }},
		"slow every night":                    {before: func(s *fakeServer) { s.runAndStore(1, droppedIndex); s.runAndStore(day-2, workload{}) }, since: func(s *fakeServer) { s.runWorkload(30, droppedIndex) }},
		"a statement that was counted anew": {since: func(s *fakeServer) {
			s.runWorkload(5, workload{})
			s.reading.EvictionCount++
			delete(s.reading.Statements, ordersQuery)
			s.runWorkload(25, workload{})
		}},
		"no reading after the change": {since: func(s *fakeServer) { s.history = s.history[:len(s.history)-1]; s.runWorkload(30, droppedIndex) }},
	} {
		for seed := range uint64(20) {
			s := newFakeServer(seed)
			s.runAndStore(49, workload{})
			if tt.before != nil {
				tt.before(s)
			}
			if got := s.findSlowerAfterChange(func() { tt.since(s) }); got != tt.want {
				t.Errorf("%s, seed %d: %q is slower, want %q", name, seed, got, tt.want)
				break
			}
		}
	}
}

func TestStatementCountsAsFasterOnlyIfImprovedWithoutCounterGap(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		since     func(*fakeServer)
		want      string
		isUnknown bool
	}{
		"helps":           {since: func(s *fakeServer) { s.runWorkload(60, workload{}) }, want: "1 "},
		"does not help":   {since: func(s *fakeServer) { s.runWorkload(60, droppedIndex) }},
		"a restart since": {since: func(s *fakeServer) { s.reading.ServerStartedAt = s.reading.At; s.runWorkload(60, workload{}) }, isUnknown: true},
		"a reset since":   {since: func(s *fakeServer) { s.resetCounters(); s.runWorkload(60, workload{}) }, isUnknown: true},
		"no reading":      {since: func(s *fakeServer) { s.history = s.history[:2]; s.runWorkload(60, workload{}) }, isUnknown: true},
	} {
		for seed := range uint64(20) {
			s := newFakeServer(seed)
			s.runAndStore(3, workload{})
			s.runAndStore(1, droppedIndex)
			s.runWorkload(2, droppedIndex)
			builtAt := s.reading.At
			s.storeReading()
			tt.since(s)
			faster, isKnown := FindFasterStatements(s.history, builtAt, s.reading)
			if got := formatIDs(faster); got != tt.want || isKnown == tt.isUnknown {
				t.Errorf("%s, seed %d: %q is faster, known: %v; want %q, %v",
					name, seed, got, isKnown, tt.want, !tt.isUnknown)
				break
			}
		}
	}
}

func formatIDs(changes []StatementChange) (ids string) {
	for _, c := range changes {
		ids += fmt.Sprint(c.ID, " ")
	}
	return ids
}

// Ten restarts, resets, peaks and harmless releases in any order cause no report.
func TestRestartsResetsAndPeaksReportNoSlowerStatements(t *testing.T) {
	t.Parallel()
	events := []func(*fakeServer){
		func(s *fakeServer) { s.reading.ServerStartedAt = s.reading.At },
		func(s *fakeServer) { s.resetCounters() },
		func(s *fakeServer) { s.runWorkload(20, trafficPeak) },
		func(s *fakeServer) { s.runWorkload(20, workload{milliseconds: 15}) },
		func(s *fakeServer) {
			s.reading.EvictionCount++
			delete(s.reading.Statements, s.random.Int64N(statementCount)+1)
		},
		func(s *fakeServer) { s.storeReading() },
		func(*fakeServer) {},
	}
	for seed := range uint64(100) {
		s := newFakeServer(seed)
		s.runAndStore(s.random.IntN(60), workload{})
		for release := range 10 {
			found := s.findSlowerAfterChange(func() {
				for range s.random.IntN(4) {
					s.runWorkload(s.random.IntN(10), workload{})
					events[s.random.IntN(len(events))](s)
				}
				s.runWorkload(10, workload{})
			})
			if found != "" {
				t.Fatalf("seed %d, release %d: %sis slower, want none", seed, release, found)
			}
			s.runAndStore(s.random.IntN(3), workload{})
		}
	}
}
