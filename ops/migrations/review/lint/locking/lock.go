// Package locking predicts which locks a statement takes, and whether it rewrites or reads all rows. Read lock.go first,
// then predict.go.
//
// Its tests are in ops/migrations/review/lint.
package locking

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/lockwait"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Lock is the lock of a statement on one relation, and its work there.
type Lock struct {
	Mode     string // PostgreSQL's name without the word Lock, for example "AccessExclusive"
	Relation string // key, for example "public.orders"
	Rewrite  bool   // the statement rewrites every row
	Scan     bool   // the statement reads every row
	New      bool   // the relation does not exist yet, so nobody waits for the lock
}

// The lock modes, in ascending order of strength.
const (
	AccessShare          = "AccessShare"
	RowShare             = "RowShare"
	RowExclusive         = "RowExclusive"
	ShareUpdateExclusive = "ShareUpdateExclusive"
	Share                = "Share"
	ShareRowExclusive    = "ShareRowExclusive"
	Exclusive            = "Exclusive"
	AccessExclusive      = "AccessExclusive"
)

// Modes has the order of the parser's numbers, which begin with 1.
var Modes = []string{AccessShare, RowShare, RowExclusive, ShareUpdateExclusive, Share, ShareRowExclusive, Exclusive, AccessExclusive}

func StrongerMode(a, b string) string { return StrongestMode([]string{a, b}) }

// StrongestMode returns the strongest of the lock modes, or "" if there are none.
func StrongestMode(modes []string) string {
	compareStrength := func(a, b string) int { return slices.Index(Modes, a) - slices.Index(Modes, b) }
	return slices.MaxFunc(append([]string{""}, modes...), compareStrength)
}

func (l Lock) BlocksReads() bool { return l.Mode == AccessExclusive }

func (l Lock) BlocksWrites() bool { return StrongerMode(l.Mode, Share) == l.Mode }

// BlockedAccess returns which access the lock blocks, in words. It returns "" if others can still read and write rows.
func (l Lock) BlockedAccess() string {
	switch {
	case l.BlocksReads():
		return "reads and writes"
	case l.BlocksWrites():
		return "writes"
	}
	return ""
}

// IsCoveredBy reports whether the other lock is on the same relation, and at least as strong.
func (l Lock) IsCoveredBy(other Lock) bool {
	return other.Relation == l.Relation && StrongerMode(other.Mode, l.Mode) == other.Mode
}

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

// addIndexOrSequenceLock adds a lock on an index or a sequence. Facts does not list these, so a missing one is not
// necessarily new.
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
		lock.Rewrite = lock.Rewrite || (work.rewrites && hasRows)
		lock.Scan = lock.Scan || (work.scans && hasRows)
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

// ListLocks returns the locks that a file certainly needs, by the names in its text. A missing lock only costs a short
// attempt, but a wrong one would make the file wait without a reason.
func ListLocks(s script.Script) (locks []lockwait.Lock) {
	facts := schema.Facts{SearchPath: []string{unnamedSchema}}
	hasOwnSearchPath := false
	listed := map[lockwait.Lock]bool{}
	for n, statement := range s.Statements {
		hasOwnSearchPath = hasOwnSearchPath || changesSearchPath(statement)
		if statement.IsConcurrent() || mayTakeNoLock(statement.Node) { // nobody queues behind CONCURRENTLY
			continue
		}
		if s.Mode != script.InTransaction {
			clear(listed)
		}

		for _, predicted := range Predict(statement, facts) {
			schemaName, name := splitWrittenName(predicted.Relation)
			lock := lockwait.Lock{Relation: sqltree.TableSQL(schemaName, name), Mode: predicted.Mode}
			if listed[lock] || (schemaName == "" && hasOwnSearchPath) {
				continue
			}
			listed[lock] = true
			lock.Statement = n
			locks = append(locks, lock)
		}
	}
	return locks
}

func changesSearchPath(s script.Statement) bool {
	isSearchPath := func(change script.SettingChange) bool { return change.Name == "search_path" }
	isSet := s.Node.GetVariableSetStmt().GetName() == "search_path"
	return isSet || slices.ContainsFunc(script.SetConfigCalls(s.Node), isSearchPath)
}

// mayTakeNoLock reports whether a statement locks its table only if another object exists, or does not exist.
func mayTakeNoLock(statement *pg.Node) bool {
	partsOfTable := []pg.ObjectType{
		pg.ObjectType_OBJECT_TRIGGER, pg.ObjectType_OBJECT_RULE, pg.ObjectType_OBJECT_POLICY,
	}
	drop := statement.GetDropStmt()
	dropsPartIfExists := drop.GetMissingOk() && slices.Contains(partsOfTable, drop.GetRemoveType())
	return dropsPartIfExists || statement.GetCreateStmt().GetIfNotExists()
}

// unnamedSchema stands for the schema of a name that has none, which only the server can resolve.
const unnamedSchema = "\x00"

// splitWrittenName returns an empty schema for a name that has none.
func splitWrittenName(key string) (schemaName, name string) {
	schemaName, name = schema.SplitKey(key)
	if schemaName == unnamedSchema {
		return "", name
	}
	return schemaName, name
}

// FindUpgrades returns, by the index of a statement, the quoted names of the tables whose lock it strengthens from
// blocking writes to blocking reads.
func FindUpgrades(s script.Script) map[int][]string {
	upgrades := map[int][]string{}
	modes := map[string]string{}
	facts := schema.Facts{SearchPath: []string{unnamedSchema}}
	for n, statement := range s.Statements {
		followsCommit := n > 0 && s.Statements[n-1].IsFollowedByCommit
		if s.Mode == script.OneByOne || followsCommit || statement.EndsTransaction() {
			clear(modes)
		}
		if statement.Node.GetDropStmt().GetMissingOk() { // it may take no lock
			continue
		}

		for _, lock := range Predict(statement, facts) {
			schemaName, name := splitWrittenName(lock.Relation)
			held := Lock{Mode: modes[name]}
			if held.BlocksWrites() && !held.BlocksReads() && lock.BlocksReads() {
				upgrades[n] = append(upgrades[n], sqltree.TableSQL(schemaName, name))
			}
			modes[name] = StrongerMode(held.Mode, lock.Mode)
		}
	}
	return upgrades
}
