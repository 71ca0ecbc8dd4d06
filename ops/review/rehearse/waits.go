package rehearse

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/review/lint/locking"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
)

// TableWait is how long a migration keeps other sessions from using a table.
type TableWait struct {
	Relation string // for example "public.orders", or only "orders"
	Access   string // what waits: "writes", or "reads and writes"
	Duration time.Duration
}

// minRowLockWait is the shortest wait that counts for a table without a lock. A shorter one may come from a busy server, not from locked rows.
const minRowLockWait = time.Second

// TableWaits returns the longest wait for each table, the longest first. A transaction keeps its locks until it ends, so the statements after
// the one that took the lock count, too. Where the application's own statements ran at the same time, their waits count instead.
func (t *Trace) TableWaits() (waits []TableWait) {
	longest := map[string]TableWait{}
	for _, step := range t.Steps {
		held := map[string]TableWait{} // by the open transaction
		for _, s := range step.Statements {
			for relation, wait := range held {
				if s.Trace.HeldModes[relation] == "" {
					delete(held, relation)
					continue
				}
				wait.Duration += s.Took
				held[relation] = wait
			}
			for _, lock := range s.Trace.Locks {
				addLock(held, lock, s.Took)
			}
			for relation, wait := range held {
				if wait.Duration > longest[relation].Duration {
					longest[relation] = wait
				}
			}
		}
	}
	rowLockWaits := maps.Clone(t.MeasuredWaits)
	for relation, wait := range longest {
		_, name := schema.SplitKey(relation)
		delete(rowLockWaits, name)
		if measured, isMeasured := t.MeasuredWaits[name]; isMeasured {
			wait.Duration = measured
		}
		waits = append(waits, wait)
	}
	for name, measured := range rowLockWaits {
		if measured >= minRowLockWait {
			waits = append(waits, TableWait{Relation: name, Access: "writes", Duration: measured})
		}
	}
	slices.SortFunc(waits, func(a, b TableWait) int {
		return cmp.Or(cmp.Compare(b.Duration, a.Duration), cmp.Compare(a.Relation, b.Relation))
	})
	return waits
}

func addLock(held map[string]TableWait, lock locking.Lock, took time.Duration) {
	access := lock.BlockedAccess()
	if access == "" {
		return
	}
	wait, isHeld := held[lock.Relation]
	if !isHeld {
		wait = TableWait{Relation: lock.Relation, Duration: took}
	}
	wait.Access = access
	held[lock.Relation] = wait
}

// StatementTime returns how long all statements took together.
func (t *Trace) StatementTime() (total time.Duration) {
	for _, step := range t.Steps {
		for _, s := range step.Statements {
			total += s.Took
		}
		if step.WholeFile != nil {
			total += step.WholeFile.Took
		}
	}
	return total
}
