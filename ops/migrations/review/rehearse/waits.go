package rehearse

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// TableWait is how long a migration keeps other sessions from using a table.
type TableWait struct {
	Relation string // for example "public.orders"; only "orders" if the files have not written it
	Access   string // what waits: "writes", or "reads and writes"
	Duration time.Duration
}

// minRowLockWait is the shortest wait that counts for a table without a lock. A shorter one may come from a busy server, not from locked rows.
const minRowLockWait = time.Second

// TableWaits returns the longest wait for each table, the longest first. A transaction keeps its locks until it ends, so the statements after
// the one that took the lock count, too. Where the application's own statements ran at the same time, their waits count instead.
func (o *Observation) TableWaits() (waits []TableWait) {
	blockedReads := o.measureLocks(locking.AccessExclusive)
	rowLockWaits := maps.Clone(o.MeasuredWaits)
	for relation, duration := range o.measureLocks(locking.Share) {
		wait := TableWait{Relation: relation, Access: "writes", Duration: duration}
		// A moment without reads, such as after a long CREATE INDEX, does not make the whole wait one of reads.
		if blockedReads[relation] > min(duration/2, lint.MinWarningWait) {
			wait.Access = "reads and writes"
		}
		_, name := schema.SplitKey(relation)
		delete(rowLockWaits, name)
		if measured, isMeasured := o.MeasuredWaits[name]; isMeasured {
			wait.Duration = measured
		}
		waits = append(waits, wait)
	}
	for name, measured := range rowLockWaits {
		if measured >= minRowLockWait {
			waits = append(waits, TableWait{Relation: o.findWrittenTable(name), Access: "writes", Duration: measured})
		}
	}
	slices.SortFunc(waits, func(a, b TableWait) int {
		return cmp.Or(cmp.Compare(b.Duration, a.Duration), cmp.Compare(a.Relation, b.Relation))
	})
	return waits
}

// findWrittenTable returns the key of a table with this name, or else the name.
func (o *Observation) findWrittenTable(name string) string {
	hasName := func(key string) bool { return strings.HasSuffix(key, "."+name) }
	key, _ := ops.Find(slices.Sorted(maps.Keys(o.WrittenRows)), hasName)
	return cmp.Or(key, name)
}

// measureLocks returns the longest time for which a transaction holds each relation in minMode or a stronger one.
func (o *Observation) measureLocks(minMode string) map[string]time.Duration {
	longest := map[string]time.Duration{}
	for _, step := range o.Steps {
		held := map[string]time.Duration{} // by the open transaction
		for _, s := range step.Statements {
			maps.DeleteFunc(held, func(key string, _ time.Duration) bool { return s.Trace.HeldModes[key] == "" })
			for _, lock := range s.Trace.Locks {
				if _, isHeld := held[lock.Relation]; !isHeld && locking.StrongerMode(lock.Mode, minMode) == lock.Mode {
					held[lock.Relation] = 0
				}
			}
			for relation := range held {
				held[relation] += max(0, s.Took-o.Copy.roundTrip)
				longest[relation] = max(longest[relation], held[relation])
			}
		}
	}
	return longest
}

// StatementTime returns how long all statements took together, without the network.
func (o *Observation) StatementTime() (total time.Duration) {
	for _, step := range o.Steps {
		for _, s := range step.Statements {
			total += max(0, s.Took-o.Copy.roundTrip)
		}
		if step.WholeFile != nil {
			total += step.WholeFile.Took
		}
	}
	return total
}
