package postgres

import (
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Counters are the activity counters of a database since its statistics were reset.
type Counters struct {
	CounterValues
	SinceReset   ops.Duration   `json:"since"` // time since the reset; 0 if the server does not know it
	Recent       *CounterValues `json:"-"`     // change in RecentPeriod; nil at the first read and after a reset
	RecentPeriod ops.Duration   `json:"-"`     // about CounterPeriod, if dbbot reads the database regularly

	// PeakTempBytes is the part of Recent.TempBytes from the minute with most; 0 if the reads were too rare to tell.
	PeakTempBytes ops.Bytes `json:"-"`
}

type CounterValues struct {
	Commits    int64     `json:"commits"`
	Rollbacks  int64     `json:"rollbacks"`
	BlocksRead int64     `json:"read"` // blocks that were not in PostgreSQL's cache
	BlocksHit  int64     `json:"hit"`  // blocks that were in the cache
	Deadlocks  int64     `json:"deadlocks"`
	TempFiles  int64     `json:"temp_files"`
	TempBytes  ops.Bytes `json:"temp_bytes"`
}

func (c CounterValues) Transactions() int64 { return c.Commits + c.Rollbacks }

func (c CounterValues) RollbackPercent() float64 { return ops.Percent(c.Rollbacks, c.Transactions()) }

func (c CounterValues) CacheHitPercent() float64 {
	return ops.Percent(c.BlocksHit, c.BlocksHit+c.BlocksRead)
}

func (c CounterValues) minus(o CounterValues) CounterValues {
	return CounterValues{
		c.Commits - o.Commits, c.Rollbacks - o.Rollbacks, c.BlocksRead - o.BlocksRead, c.BlocksHit - o.BlocksHit,
		c.Deadlocks - o.Deadlocks, c.TempFiles - o.TempFiles, c.TempBytes - o.TempBytes,
	}
}

// hasNegative reports whether a counter has decreased, which means that the statistics were reset in between.
func (c CounterValues) hasNegative() bool {
	return min(c.Commits, c.Rollbacks, c.BlocksRead, c.BlocksHit, c.Deadlocks, c.TempFiles, int64(c.TempBytes)) < 0
}

// Checkpoints counts the checkpoints of the whole server since the statistics were reset.
type Checkpoints struct {
	Timed              int64        `json:"timed"`
	Requested          int64        `json:"requested"`
	RequestedByCommand int64        `json:"commanded"` // part of Requested that a command caused, such as DROP DATABASE, and not too much WAL
	SinceReset         ops.Duration `json:"since"`
}

// RequestedPercent is the share of checkpoints that came early because of too much WAL. Checkpoints by command are left out.
func (c Checkpoints) RequestedPercent() float64 {
	return ops.Percent(c.Requested-c.RequestedByCommand, c.Timed+c.Requested-c.RequestedByCommand)
}

// minGrowthPeriod is the shortest period for which growth is shown, because files grow in steps.
const minGrowthPeriod = time.Minute

// statusHistory holds the values of earlier status reads. It needs no lock, because a database has one status read at a time.
type statusHistory struct {
	counters counterHistory
	failures failureHistory
	sizes    sizeHistory
}

// earlierValues keeps two earlier values: older is old enough to compare with, newer will replace it later.
type earlierValues[T any] struct{ older, newer timedValue[T] }

type timedValue[T any] struct {
	value  T
	readAt time.Time
}

// rememberAndGetEarlier remembers a value and returns an earlier one that is at least minAge old. ok is false if there is none.
func (e *earlierValues[T]) rememberAndGetEarlier(value T, now time.Time, minAge time.Duration) (before T, age ops.Duration, ok bool) {
	if now.Sub(e.newer.readAt) >= minAge {
		e.older, e.newer = e.newer, timedValue[T]{value, now}
	}
	if e.older.readAt.IsZero() {
		return before, 0, false
	}
	return e.older.value, ops.Duration(now.Sub(e.older.readAt)), true
}

func (s *statusHistory) fillChanges(status *Status, now time.Time) {
	if status.Counters.Fault == nil {
		s.counters.fillRecent(&status.Counters.Value, now)
	}
	status.Failures = s.failures.findFailures(status, now)
	s.sizes.fillDatabaseGrowth(&status.Size, now)
}
