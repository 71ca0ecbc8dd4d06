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
		if isSlowUntilLocked(work[s.Statement:], lock) {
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
func isSlowUntilLocked(work []StatementWork, lock locking.Lock) bool {
	var duration time.Duration
	for _, w := range work {
		if slices.ContainsFunc(w.Locks, lock.IsCoveredBy) {
			break
		}
		duration += w.Duration
		if w.MayTakeLonger || duration >= MinWarningWait {
			return true
		}
	}
	return false
}
