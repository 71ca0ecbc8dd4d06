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

const ReportsQueryIDsSQL = reportsQueryIDsSQL

// AgeCounters makes the earlier reads of the counters look older.
func AgeCounters(r *Reader, by time.Duration) {
	reads := r.databases["orders"].statusHistory.counters.reads
	for i := range reads {
		reads[i].readAt = reads[i].readAt.Add(-by)
	}
}

// SetClock replaces the clock by which the reads are compared.
func SetClock(r *Reader, now func() time.Time) { r.databases["orders"].now = now }

func NewStatusHistory() (fillChanges func(*Status, time.Time)) { return new(statusHistory).fillChanges }

func StatusSections() []string {
	return ops.Map(buildStatusQueries(Database{}), func(q Query) string { return q.fileName })
}

// StoreFault lets the query of a section fail.
func StoreFault(s *Status, section string, fault *ops.Error) {
	query, _ := ops.Find(buildStatusQueries(Database{}), func(q Query) bool { return q.fileName == section })
	query.storeAnswer(s, nil, fault)
}
