package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
)

type SlowStatementReport struct {
	ReportHeader
	Order     StatementOrder
	Stats     Reading[StatementStats]
	Total     StatementCosts  // since the counters were reset
	Recent    *StatementCosts // of the last 15 minutes or more; nil if no stored reading of these counters is that old
	TextFault *ops.Error      // why texts of statements are missing; nil if none is missing
}

// StatementOrder is the value by which statements are sorted, the highest first.
type StatementOrder string

const (
	ByTotalTime StatementOrder = "total" // total time: it shows what keeps the server busy
	ByMeanTime  StatementOrder = "mean"  // average time of a call: it shows what people wait for
	ByCalls     StatementOrder = "calls"
)

type StatementCosts struct {
	Period    ops.Duration // 0 if unknown
	TotalTime ops.Duration // of all statements except dbbot's own
	Worst     []StatementCost
}

// StatementCost is the cost of one statement. In a StatementCosts of a recent period, only Calls and TotalTime are of that
// period; the other values are since the counters were reset.
type StatementCost struct {
	ID                    int64         // queryid in pg_stat_statements
	Query                 NormalizedSQL // empty if the text could not be read
	Calls                 int64
	TotalTime             ops.Duration
	MaxTime               ops.Duration // of one call
	Deviation             ops.Duration // standard deviation of the calls' time
	Rows                  int64
	BlocksHit, BlocksRead int64        // found in PostgreSQL's cache, and read from the system or the disk
	TempBytes             ops.Bytes    // written to temporary files
	IOTime                ops.Duration // part of TotalTime; 0 if the server does not measure it
	JITTime               ops.Duration // part of TotalTime; 0 before PostgreSQL 15
	AllStatementsTime     ops.Duration // of all statements in the same period
}

func (s StatementCost) MeanTime() ops.Duration { return s.TotalTime / ops.Duration(max(s.Calls, 1)) }

// TimePercent is the statement's share of the time of all statements.
func (s StatementCost) TimePercent() float64 {
	return ops.Percent(int64(s.TotalTime), int64(s.AllStatementsTime))
}

// ShortStatementID shortens a statement's id for people. The result is long enough to be unique among the thousands of
// statements that a server counts.
func ShortStatementID(id int64) string { return fmt.Sprintf("%016x", uint64(id))[:6] }

const (
	maxWorstTotal  = 10 // statements since the counters were reset
	maxWorstRecent = 5  // statements of the recent period
	// spareTextsFactor is how many times more texts dbbot reads than it needs, because some of them will be its own
	// statements.
	spareTextsFactor = 3
)

// SlowStatements lists the statements that take the most time, since the counters were reset and since a stored reading. Like
// Status, it never fails, and never takes longer than ctx. It reads the numbers in one round trip. It reads each text once and
// then remembers it.
func (r *Reader) SlowStatements(ctx context.Context, name string, order StatementOrder) SlowStatementReport {
	// The first texts show which of the worst statements are dbbot's own. The second texts are those of the statements that
	// take their places.
	const maxTextReads = 3
	s := SlowStatementReport{Order: order}
	s.ReportHeader = r.RunQueries(ctx, name, QueryInto("slow", &s.Stats))
	if s.Down != nil || s.Stats.Fault != nil {
		return s
	}

	d := r.databases[name]
	cache := &d.statementCache
	period, isOfMigration := r.findRecentPeriod(ctx, name, s.Stats.Value.ResetAt), r.newMigrationMatcher(ctx, name)
	for range maxTextReads {
		unknownIDs := cache.fillWorstStatements(&s, period, cache.findMatches(s.Stats.Value, isOfMigration))
		if len(unknownIDs) == 0 {
			break
		}
		var texts Reading[statementTexts]
		header := r.RunQueries(ctx, name, QueryInto("slow_texts", &texts).WithArgs(formatArray(unknownIDs), d.queryRole))
		s.Took += header.Took
		s.TextFault = cmp.Or(header.Down, texts.Fault)
		if s.TextFault != nil {
			break
		}
		cache.rememberTexts(unknownIDs, texts.Value)
	}
	return s
}

// pickWorst sorts the statements and returns the first maxCount of them. It also returns the ids of the statements whose texts are
// worth reading: these, and some that follow.
func pickWorst(statements []StatementCost, order StatementOrder, maxCount int) (worst []StatementCost, idsOfTextsToRead []int64) {
	value := map[StatementOrder]func(StatementCost) int64{
		ByTotalTime: func(s StatementCost) int64 { return int64(s.TotalTime) },
		ByMeanTime:  func(s StatementCost) int64 { return int64(s.MeanTime()) },
		ByCalls:     func(s StatementCost) int64 { return s.Calls },
	}[order]
	slices.SortFunc(statements, func(a, b StatementCost) int {
		return cmp.Or(cmp.Compare(value(b), value(a)), cmp.Compare(a.ID, b.ID))
	})
	idsOfTextsToRead = ops.Map(statements[:min(len(statements), spareTextsFactor*maxCount)], func(s StatementCost) int64 { return s.ID })
	return statements[:min(len(statements), maxCount)], idsOfTextsToRead
}

// maxRememberedTexts limits the remembered texts. Each has at most 1,000 characters.
const maxRememberedTexts = 1000

// statementCache holds what dbbot has learned from the texts of statements, which are expensive to read.
type statementCache struct {
	mu         sync.Mutex
	texts      map[int64]NormalizedSQL
	dbbotIDs   map[int64]bool
	queriedIDs []int64
	groupIDs   map[int64]int64 // see statementTexts.GroupIDs
}

// findMatches returns the ids of the statements that match. isMatch may be slow, so it runs without the lock.
func (s *statementCache) findMatches(stats StatementStats, isMatch func(Statement) bool) map[int64]bool {
	s.mu.Lock()
	texts := maps.Clone(s.texts)
	s.mu.Unlock()

	matches := map[int64]bool{}
	for i, id := range stats.ID {
		matches[id] = isMatch(Statement{Query: texts[id], Calls: stats.Calls[i]})
	}
	return matches
}

// fillWorstStatements fills in the worst statements, without those that dbbot already knows as its own. It returns the ids of
// statements whose text is still unknown.
func (s *statementCache) fillWorstStatements(report *SlowStatementReport, period recentPeriod, migrationIDs map[int64]bool) (unknownIDs []int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stats := report.Stats.Value
	var total, recent []StatementCost
	totalTime, recentTime := ops.Duration(stats.TotalTime), ops.Duration(0)
	for i, id := range stats.ID {
		cost := stats.costAt(i)
		if s.dbbotIDs[id] || migrationIDs[id] || slices.Contains(s.queriedIDs, id) {
			totalTime -= cost.TotalTime
			continue
		}
		total = append(total, cost)
		inPeriod := period.subtractEarlierCalls(Statement{ID: id, Calls: cost.Calls, TotalTime: cost.TotalTime})
		cost.Calls, cost.TotalTime = inPeriod.Calls, inPeriod.TotalTime
		if cost.Calls > 0 {
			recent = append(recent, cost)
			recentTime += cost.TotalTime
		}
	}
	report.Total = StatementCosts{Period: stats.SinceReset, TotalTime: max(totalTime, 0)}
	report.Total.Worst, unknownIDs = s.worstWithTexts(s.mergeSimilarStatements(total), report.Order, maxWorstTotal, report.Total.TotalTime)
	if period.length > 0 {
		var unknownRecentIDs []int64
		report.Recent = &StatementCosts{Period: period.length, TotalTime: recentTime}
		report.Recent.Worst, unknownRecentIDs = s.worstWithTexts(s.mergeSimilarStatements(recent), report.Order, maxWorstRecent, recentTime)
		unknownIDs = append(unknownIDs, unknownRecentIDs...)
	}
	return unknownIDs
}

// mergeSimilarStatements adds up statements that differ only in the length of a list, such as IN ($1, $2) and IN ($1, $2, $3).
func (s *statementCache) mergeSimilarStatements(statements []StatementCost) []StatementCost {
	positions, merged := map[int64]int{}, statements[:0]
	for _, cost := range statements {
		groupID, isInGroup := s.groupIDs[cost.ID]
		if !isInGroup {
			merged = append(merged, cost)
			continue
		}
		if i, isMerged := positions[groupID]; isMerged {
			merged[i].add(cost)
			continue
		}
		positions[groupID] = len(merged)
		cost.ID = groupID
		merged = append(merged, cost)
	}
	return merged
}

func (s *StatementCost) add(o StatementCost) {
	s.Calls += o.Calls
	s.TotalTime += o.TotalTime
	s.Rows += o.Rows
	s.IOTime += o.IOTime
	s.JITTime += o.JITTime
	s.BlocksHit += o.BlocksHit
	s.BlocksRead += o.BlocksRead
	s.TempBytes += o.TempBytes
	s.MaxTime, s.Deviation = max(s.MaxTime, o.MaxTime), max(s.Deviation, o.Deviation)
}

// worstWithTexts returns the worst statements with their texts. If a text is unknown, it also returns the ids of the texts to read.
func (s *statementCache) worstWithTexts(
	statements []StatementCost, order StatementOrder, maxCount int, allStatementsTime ops.Duration,
) (worst []StatementCost, unknownIDs []int64) {
	worst, ids := pickWorst(statements, order, maxCount)
	worst = slices.Clone(worst) // so that the report does not keep the whole list in memory
	isTextMissing := false
	for i := range worst {
		text, known := s.texts[worst[i].ID]
		worst[i].Query, worst[i].AllStatementsTime = text, allStatementsTime
		isTextMissing = isTextMissing || !known
	}
	if isTextMissing {
		return worst, ids
	}
	return worst, nil
}

// rememberTexts remembers the texts that were read for these ids. A text that the server no longer has is remembered as empty.
func (s *statementCache) rememberTexts(ids []int64, t statementTexts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.texts == nil || len(s.texts)+len(ids) > maxRememberedTexts {
		s.texts = map[int64]NormalizedSQL{}
	}
	if t.GroupIDs != nil { // a status does not read these
		s.groupIDs, s.queriedIDs = t.GroupIDs, t.QueriedIDs
	}
	s.dbbotIDs = make(map[int64]bool, len(t.DbbotIDs))
	for _, id := range t.DbbotIDs {
		s.dbbotIDs[id] = true
	}
	for _, id := range ids {
		s.texts[id] = t.Texts[id]
	}
}

// StatementStats has the statistics of pg_stat_statements for one database.
type StatementStats struct {
	SinceReset    ops.Duration        `json:"since"`
	ResetAt       time.Time           `json:"reset"`
	EvictionCount int64               `json:"forgotten"` // how often the server has dropped the least used statements to make room
	MaxStatements int                 `json:"kept"`      // how many statements the server can count
	TracksIOTime  bool                `json:"times_io"`  // track_io_timing is on
	HiddenTime    MillisecondDuration `json:"hidden"`    // of other roles' statements, which dbbot's role may not see
	TotalTime     MillisecondDuration `json:"spent"`     // of all statements

	statementColumns
	BlockSize ops.Bytes `json:"block"`
}

// statementColumns have one element for each statement, sorted by id.
type statementColumns struct {
	ID         []int64               `json:"id"`
	Calls      []int64               `json:"calls"`
	TotalTimes []MillisecondDuration `json:"ms"`
	MaxTimes   []MillisecondDuration `json:"longest"`
	Deviation  []MillisecondDuration `json:"deviation"`
	Rows       []int64               `json:"rows"`
	BlocksHit  []int64               `json:"hit"`
	BlocksRead []int64               `json:"read"`
	TempBlocks []int64               `json:"temp"`
	IOTimes    []MillisecondDuration `json:"io"`
	JITTimes   []MillisecondDuration `json:"jit"`
}

// MillisecondDuration is a duration that JSON has in milliseconds, as in pg_stat_statements.
type MillisecondDuration ops.Duration

func (m *MillisecondDuration) UnmarshalJSON(b []byte) error {
	var ms float64
	err := json.Unmarshal(b, &ms)
	*m = MillisecondDuration(ms * float64(time.Millisecond))
	return err
}

// HiddenPercent is the share of time that went to statements which dbbot's role may not see.
func (s StatementStats) HiddenPercent() float64 {
	return ops.Percent(int64(s.HiddenTime), int64(s.TotalTime))
}

func (s StatementStats) costAt(i int) StatementCost {
	return StatementCost{
		ID: s.ID[i], Calls: s.Calls[i], Rows: s.Rows[i],
		TotalTime: ops.Duration(s.TotalTimes[i]), MaxTime: ops.Duration(s.MaxTimes[i]), Deviation: ops.Duration(s.Deviation[i]),
		BlocksHit: s.BlocksHit[i], BlocksRead: s.BlocksRead[i], TempBytes: ops.Bytes(s.TempBlocks[i]) * s.BlockSize,
		IOTime: ops.Duration(s.IOTimes[i]), JITTime: ops.Duration(s.JITTimes[i]),
	}
}

// statementTexts has the texts of some statements, and the ids of all statements that are dbbot's own.
type statementTexts struct {
	DbbotIDs   []int64                 `json:"own"`
	QueriedIDs []int64                 `json:"queried"` // only /db query has run them
	GroupIDs   map[int64]int64         `json:"alike"`   // for statements that differ only in the length of a list: the id of the first one, by id
	Texts      map[int64]NormalizedSQL `json:"texts"`
}

// formatArray writes ids as a PostgreSQL array.
func formatArray(ids []int64) string {
	b, _ := json.Marshal(append([]int64{}, ids...)) // numbers cannot fail; the copy makes nil an empty array and not null
	return "{" + strings.Trim(string(b), "[]") + "}"
}

// skipKnownStatementTexts changes the statements query of a status so that it does not read texts which dbbot remembers.
func (s *statementCache) skipKnownStatementTexts(q Query, queryRole string) Query {
	s.mu.Lock()
	texts, dbbotIDs := maps.Clone(s.texts), slices.Collect(maps.Keys(s.dbbotIDs))
	s.mu.Unlock()
	var knownIDs []int64
	for id, text := range texts {
		if text != "" {
			knownIDs = append(knownIDs, id)
		}
	}
	q = q.WithArgs(formatArray(dbbotIDs), formatArray(knownIDs), queryRole)
	store := q.storeAnswer
	q.storeAnswer = func(status *Status, answer []byte, fault *ops.Error) {
		store(status, answer, fault)
		if status.Statements.Fault == nil {
			s.fillAndRememberTexts(status.Statements.Value.Top, answer, texts)
			s.fillAndRememberTexts(status.Statements.Value.EverSlow, answer, texts)
		}
	}
	return q
}

// fillAndRememberTexts adds the texts to the statements: those in the answer, and those that were known before.
func (s *statementCache) fillAndRememberTexts(top []Statement, answer []byte, knownTexts map[int64]NormalizedSQL) {
	var received statementTexts
	if json.Unmarshal(answer, &received) != nil {
		return // storing the answer has failed already, and the section shows that fault
	}
	var ids []int64
	for i, t := range top {
		text, isReceived := received.Texts[t.ID]
		if !isReceived {
			text = knownTexts[t.ID]
		}
		top[i].Query = text
		ids = append(ids, t.ID)
	}
	hasTexts := len(received.DbbotIDs)+len(received.Texts) > 0
	if hasTexts {
		s.rememberTexts(ids, received)
	}
}
