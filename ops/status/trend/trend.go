// Package trend defines what dbbot remembers about a database from minute to minute: the sample of one read, and the points of
// a chart, which each sum up many samples. It does no I/O, and imports no other package of dbbot except ops. ops/state/storage
// stores the samples. Read trend.go first.
package trend

import "time"

// Reading is the sample that one read of a database leaves. Values that could not be read are nil.
type Reading struct {
	Database      string `json:"database"`
	UptimeSeconds *int64 `json:"running"` // seconds since the server was started, by which another server is recognized; nil if it did not answer
	Gauges
	Counters
}

// Gauges are values at one moment. A Point has the highest value of its samples, so that no peak is lost.
type Gauges struct {
	Connections       *int64 `json:"connections"`         // of the whole server
	Usable            *int64 `json:"usable"`              // slots of the whole server that ordinary roles can use
	Active            *int64 `json:"active"`              // working sessions in this database
	IdleInTransaction *int64 `json:"idle_in_transaction"` // sessions in this database
	Blocked           *int64 `json:"blocked"`             // sessions in this database
	Size              *int64 `json:"size"`                // bytes
	Lag               *int64 `json:"lag"`                 // milliseconds that the slowest replica is behind, or this server if it is a replica
	LagBytes          *int64 `json:"lag_bytes"`           // the same in bytes
}

// Counters are events. A Reading has their number since the statistics were reset, and a Point has those of its own period.
type Counters struct {
	Transactions *int64 `json:"transactions"` // committed or rolled back
	Rollbacks    *int64 `json:"rollbacks"`
	Hit          *int64 `json:"hit"`   // blocks found in PostgreSQL's cache
	Read         *int64 `json:"read"`  // blocks that were not in the cache
	Spent        *int64 `json:"spent"` // milliseconds that statements have taken
	Deadlocks    *int64 `json:"deadlocks"`
	TempBytes    *int64 `json:"temp_bytes"`
}

// Point is one point of a chart. It sums up the samples of a period. Package storage finds the column of each field
// by its name.
type Point struct {
	At      time.Time // beginning of the period
	Looks   int64     // how often dbbot tried to read the database
	Up      int64     // how often the database answered
	Seconds *int64    // the time that Counters cover; longer than the period if there was no sample before it
	Gauges
	Counters
}

// minGapPercent is the share of failed reads from which a point is a gap in the chart. The line must not cross a time when the
// database was down, but one lost minute in six hours is no such time.
const minGapPercent = 10

// IsGap reports whether the database was down during the period.
func (p Point) IsGap() bool { return 100*(p.Looks-p.Up) >= minGapPercent*p.Looks }

// PerSecond returns a counter as a rate. ok is false if there is no value.
func (p Point) PerSecond(count *int64) (rate float64, ok bool) {
	if count == nil || p.Seconds == nil || *p.Seconds <= 0 {
		return 0, false
	}
	return float64(*count) / float64(*p.Seconds), true
}

// CacheHitPercent is the share of blocks that were found in PostgreSQL's cache. ok is false if no blocks were read.
func (p Point) CacheHitPercent() (share float64, ok bool) {
	if p.Hit == nil || p.Read == nil || *p.Hit+*p.Read <= 0 {
		return 0, false
	}
	return 100 * float64(*p.Hit) / float64(*p.Hit+*p.Read), true
}

type History struct {
	ReadAt         time.Time // by the same clock as the points
	OldestSampleAt time.Time // zero if there is no sample
	FirstPointAt   time.Time // start of the chart, whether there is a point or not
	PointWidth     time.Duration
	Points         []Point // the oldest first; periods without samples have no point
	LatestPoint    *Point  // the newest minute; nil if dbbot has not read the database for a few minutes

	// Totals are the server's own counters at the newest reading. They include the time before the first sample.
	Totals Counters
}

// MaxPoints limits the points of a History. On a phone, nobody could distinguish more.
const MaxPoints = 120

// pointWidths are periods that fit a clock. Samples that are older than a day or two weeks are stored in periods of ten
// minutes or an hour, and a History that goes back that far has points at least as wide.
var pointWidths = []time.Duration{
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, day, 2 * day, 4 * day,
}

const day = 24 * time.Hour

// PointWidth returns the width of a point for a History of this length, so that it has at most MaxPoints, incomplete ones
// included.
func PointWidth(back time.Duration) time.Duration {
	for _, width := range pointWidths {
		if back/width < MaxPoints-1 {
			return width
		}
	}
	return pointWidths[len(pointWidths)-1]
}

// maxSampleDelay is how late a sample may arrive. A newer period without a sample is no gap yet.
const maxSampleDelay = 2 * time.Minute

// Series returns one value for each point from FirstPointAt until now. The value is nil in a gap.
func (h History) Series(value func(Point) (float64, bool)) []*float64 {
	end := h.ReadAt.Add(-maxSampleDelay)
	if n := len(h.Points); n > 0 && h.Points[n-1].At.After(end) {
		end = h.Points[n-1].At
	}
	if h.PointWidth <= 0 || end.Before(h.FirstPointAt) {
		return nil
	}
	line := make([]*float64, min(int(end.Sub(h.FirstPointAt)/h.PointWidth)+1, MaxPoints))
	for _, p := range h.Points {
		i := int(p.At.Sub(h.FirstPointAt) / h.PointWidth)
		v, ok := value(p)
		if ok && !p.IsGap() && i >= 0 && i < len(line) {
			line[i] = &v
		}
	}
	return line
}
