package postgres

import (
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// sequenceCheckInterval is how long a status uses checks of sequences that have found nothing. These two queries cost more
// than all others of a status together, and their answers rarely change.
const sequenceCheckInterval = time.Hour

const sequenceUsageQueryFile = "ready_sequences"

// almostFullPercent is a share of the values that a sequence's column can hold. It is dbbot's own choice, below PgHero's 90
// and the 85 of check_postgres.
const almostFullPercent = 75.0

// AlmostFull returns the sequences that every status checks again.
func (s SequenceUsage) AlmostFull() []Sequence {
	return ops.Filter(s.Fullest, func(sequence Sequence) bool { return sequence.UsedPercent >= almostFullPercent })
}

// sequenceChecks remembers the last checks of sequences. It forgets checks that have found a problem, so that a status
// shows at once when the problem is fixed.
type sequenceChecks struct {
	mu        sync.Mutex
	usage     Reading[SequenceUsage]
	nextIDs   Reading[FixableNames]
	checkedAt time.Time // zero if nothing is remembered
}

// skipIfRecent fills in the remembered checks if they are recent. It returns the queries that must still run.
func (s *sequenceChecks) skipIfRecent(queries []Query, risks *LatentRisks, now time.Time) []Query {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.checkedAt) >= sequenceCheckInterval {
		return queries
	}

	risks.Sequences, risks.NextIDs, risks.SequencesCheckedAt = s.usage, s.nextIDs, s.checkedAt
	return slices.DeleteFunc(slices.Clone(queries), func(q Query) bool {
		return q.fileName == sequenceUsageQueryFile || q.fileName == nextIDsQueryFile
	})
}

// remember stores checks that have just run.
func (s *sequenceChecks) remember(risks LatentRisks, now time.Time) {
	if !risks.SequencesCheckedAt.IsZero() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	isComplete := risks.Sequences.Fault == nil && risks.NextIDs.Fault == nil
	hasProblem := len(risks.Sequences.Value.AlmostFull()) > 0 || risks.NextIDs.Value.Count > 0
	s.usage, s.nextIDs, s.checkedAt = risks.Sequences, risks.NextIDs, now
	if !isComplete || hasProblem {
		s.checkedAt = time.Time{}
	}
}
