package locking

import (
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// lockCollector collects the locks of a statement, at most one for each relation.
type lockCollector struct {
	facts schema.Facts
	locks []Lock
}

// addLock adds a lock, or strengthens the existing lock on the relation. Callers set the other fields of the result.
func (l *lockCollector) addLock(mode, key string) *Lock {
	if key == "" {
		return &Lock{}
	}
	i := slices.IndexFunc(l.locks, func(lock Lock) bool { return lock.Relation == key })
	if i < 0 {
		l.locks = append(l.locks, Lock{Relation: key, New: l.facts.IsNewRelation(key)})
		i = len(l.locks) - 1
	}
	l.locks[i].Mode = StrongerMode(l.locks[i].Mode, mode)
	return &l.locks[i]
}

// addIndexOrSequenceLock adds a lock on an index or a sequence. Facts does not list these, so a missing one is not necessarily new.
func (l *lockCollector) addIndexOrSequenceLock(mode, key string) *Lock {
	lock := l.addLock(mode, key)
	lock.New = false
	return lock
}

type rowWork struct{ rewrites, scans bool }

func (l *lockCollector) addLockWithPartitions(mode, key string, work rowWork) {
	if key == "" {
		return
	}
	for _, k := range append([]string{key}, l.facts.Tables[key].Partitions...) {
		lock := l.addLock(mode, k)
		hasRows := l.facts.Tables[k].Kind != schema.PartitionedTable
		lock.Rewrite = lock.Rewrite || work.rewrites && hasRows
		lock.Scan = lock.Scan || work.scans && hasRows
	}
}

// Merge adds the locks of another statement to those of earlier ones.
func Merge(earlier, added []Lock) []Lock {
	merged := lockCollector{locks: earlier}
	for _, l := range added {
		lock := merged.addLock(l.Mode, l.Relation)
		lock.Rewrite = lock.Rewrite || l.Rewrite
		lock.Scan = lock.Scan || l.Scan
		lock.New = l.New
	}
	return merged.locks
}
