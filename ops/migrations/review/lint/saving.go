package lint

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// Saving is what dbbot adds to a file's transaction, to save the values for its undo.
type Saving struct {
	Locks     []locking.Lock
	Statement int // the locks precede it
	Duration  time.Duration

	LargeStatements []int // they are the reason for the locks on their tables
}

// listAwaitedLocks omits the tables for which nobody would wait. The schema is the one before the file.
func (s Saving) listAwaitedLocks(state *schema.State) []locking.Lock {
	return slices.DeleteFunc(slices.Clone(s.Locks), func(l locking.Lock) bool {
		_, isUsed := levelBySize(state.TableWithPartitions(l.Relation))
		return !isUsed
	})
}

// addToWork counts the saving like work of the file. If one of its locks would make others wait for slow work, it only
// sets OutlastedCopy.
func (s Saving) addToWork(work []StatementWork, locks []locking.Lock) {
	if len(work) == 0 {
		return
	}

	first := &work[s.Statement]
	for _, lock := range locks {
		if s.isSlowUntilLocked(work, lock) {
			first.OutlastedCopy = lock.Relation
			return
		}
	}

	first.SavingLocks = locks
	if len(locks) > 0 && first.blockedTable == "" {
		first.blockedTable = locks[0].Relation
	}
	work[len(work)-1].SavingTime = s.Duration
}

// isSlowUntilLocked reports whether slow or untimed work precedes the file's own lock of that strength, or its commit.
// A large statement does not count for its own table, since it cannot move to another file.
func (s Saving) isSlowUntilLocked(work []StatementWork, lock locking.Lock) bool {
	writeLock := locking.Lock{Relation: lock.Relation, Mode: locking.RowExclusive}
	var duration time.Duration
	for i := s.Statement; i < len(work); i++ {
		w := work[i]
		if slices.ContainsFunc(w.Locks, lock.IsCoveredBy) {
			break
		}
		if slices.Contains(s.LargeStatements, i) && slices.ContainsFunc(w.Locks, writeLock.IsCoveredBy) {
			continue
		}
		duration += w.Duration
		if w.MayTakeLonger || duration >= MinWarningWait {
			return true
		}
	}
	return false
}
