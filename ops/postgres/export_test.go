package postgres

import (
	"time"

	"github.com/dbbot/dbbot/ops"
)

// For the tests in package postgres_test, which may import package checks.
var (
	NewTestReader    = newTestReader
	ReadStatus       = readStatus
	WaitForStatus    = waitForStatus
	SubtractCounters = CounterValues.minus
)

// AgeCounters makes the last read of the counters look older.
func AgeCounters(r *Reader, by time.Duration) {
	last := &r.databases["orders"].statusHistory.counters.newer
	last.readAt = last.readAt.Add(-by)
}

func NewStatusHistory() (fillChanges func(*Status, time.Time)) { return new(statusHistory).fillChanges }

func StatusSections() []string {
	return ops.Map(buildStatusQueries(Database{}), func(q Query) string { return q.fileName })
}

// StoreFault lets the query of a section fail.
func StoreFault(s *Status, section string, fault *ops.Error) {
	query, _ := ops.Find(buildStatusQueries(Database{}), func(q Query) bool { return q.fileName == section })
	query.storeAnswer(s, nil, fault)
}
