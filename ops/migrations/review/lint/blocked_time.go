package lint

import (
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

const (
	// MinWarningWait is the shortest wait of other sessions that is a warning.
	MinWarningWait = time.Second
	minSevereWait  = 10 * time.Second
)

// StatementWork is what a statement does to relations that exist when it runs.
type StatementWork struct {
	Locks         []locking.Lock
	Duration      time.Duration // in the server
	IsMeasured    bool          // on a copy of the rows; otherwise Duration is an estimate
	UntilCommit   BlockedTime
	MayTakeLonger bool // Duration lacks a part that dbbot cannot estimate

	HasUncheckedRows bool // it casts or writes, and neither a count nor a rehearsal has shown that the rows allow it
	MayOverwrite     bool // nothing proves that it keeps all values from before the plan
	MayFillNulls     bool // in a column with other values, from which nothing tells the new ones afterwards

	OverwrittenColumns []string       // such as "orders.total". It has those of MayFillNulls too
	SavingLocks        []locking.Lock // dbbot takes them before the statement, to save values for an undo
	SavingTime         time.Duration  // of the whole file's values, at its last statement
	OutlastedCopy      string         // the table whose copy for an undo would keep others waiting for slow work

	blockedTable string // one that has rows or users; empty if the statement blocks none
}

// BlockedTime is how long a statement holds its locks: until its transaction ends.
type BlockedTime struct {
	InServer         time.Duration
	UntimedStatement string // the first one that may take longer, as "UPDATE in line 3"; empty if there is none
	IsEstimated      bool   // InServer includes work on rows that was not measured
}

// IsBrief reports whether the time is short, and is either measured or independent of the rows.
func (b BlockedTime) IsBrief() bool {
	return b.InServer < MinWarningWait && b.UntimedStatement == "" && !b.IsEstimated
}

// addWork adds the statement to the work of its DO block, or to an empty one. A statement without work on rows is not
// measured, because its time would only show how busy the scratch server was.
func (j *judgedStatement) addWork(work StatementWork) StatementWork {
	work.Locks = locking.Merge(work.Locks, j.locks)
	work.Duration += j.estimateDuration()
	work.MayTakeLonger = work.MayTakeLonger || j.hasUnknownWork()

	worksOnRows := work.Duration > 0 || work.MayTakeLonger || slices.ContainsFunc(j.locks, readsRows)
	trace := j.rehearsalTrace()
	isReliable := trace != nil && trace.HadRows && (trace.HadLiveRows || trace.Took > max(work.Duration, MinWarningWait))
	if isReliable && worksOnRows {
		work.Duration, work.IsMeasured, work.MayTakeLonger = trace.Took, true, false
	}

	for _, l := range j.locks {
		if _, isUsed := levelBySize(j.schema.TableWithPartitions(l.Relation)); isUsed && !l.New && l.BlocksWrites() {
			work.blockedTable = l.Relation
		}
	}
	return work
}

// addUpBlockedTimes sets UntilCommit for the statements of one transaction, from the index first to before end.
func (p ParsedStep) addUpBlockedTimes(work []StatementWork, first, end int) {
	var blocked BlockedTime
	for i := end - 1; i >= first; i-- {
		blocked.InServer += work[i].Duration + work[i].SavingTime
		blocked.IsEstimated = blocked.IsEstimated || work[i].Duration > 0 && !work[i].IsMeasured
		if s := p.Script.Statements[i]; work[i].MayTakeLonger {
			blocked.UntimedStatement = fmt.Sprintf("%s in line %d", s.Tag, s.Line)
		}
		work[i].UntilCommit = blocked
	}
}

// judgeBlockedTimes gives the findings about locks their levels. It adds one for each transaction that blocks a table for
// long without such a warning.
func (p ParsedStep) judgeBlockedTimes(findings []Finding, work []StatementWork) []Finding {
	for first := p.Step.AppliedStatements; first < len(work); first = p.Script.AtomicGroupEnd(first) {
		end := p.Script.AtomicGroupEnd(first)
		p.addUpBlockedTimes(work, first, end)

		hasWarning := false
		for i := range findings {
			if f := &findings[i]; f.lockedTable != nil && f.Statement >= first && f.Statement < end {
				f.Level = f.levelByTime(work[f.Statement].UntilCommit)
				if f.Level == Note && f.isUntimedOnLargeTable(work[f.Statement]) {
					f.Level = Warning
				}
				hasWarning = hasWarning || f.Level != Note
			}
		}

		n := first + slices.IndexFunc(work[first:end], func(w StatementWork) bool { return w.blockedTable != "" })
		if !hasWarning && n >= first && work[n].UntilCommit.InServer >= MinWarningWait {
			f := Finding{Rule: "lock-held", Level: Warning, Statement: n, Line: p.Script.Statements[n].Line, Table: work[n].blockedTable}
			f.Why, f.SaferSQL = "Other sessions wait for that table.", "-- last in the file, or in a migration of its own"
			findings = append(findings, f.withMessage("%s stays blocked for about %s, until the commit.",
				schema.DisplayName(f.Table), ops.Duration(work[n].UntilCommit.InServer.Round(time.Second))))
		}
	}
	return findings
}

// isUntimedOnLargeTable is true for work on a table that an earlier statement blocks, and that is too large for a fresh
// copy. An estimate knows nothing about the expressions of a backfill, so a short one does not make it harmless.
func (f Finding) isUntimedOnLargeTable(work StatementWork) bool {
	return f.Rule == "lock-held" && work.UntilCommit.IsEstimated && f.lockedTable.Bytes >= SmallTableBytes
}

// levelByTime lowers the rule's level only if the time is known, and is the only harm.
func (f Finding) levelByTime(blocked BlockedTime) Level {
	level := Note
	switch {
	case blocked.InServer >= minSevereWait, blocked.InServer >= MinWarningWait && f.lockedTable.IsBusy():
		level = Severe
	case blocked.InServer >= MinWarningWait, f.lockedTable.HasLongTransaction():
		level = Warning
	}

	mayBeWorse := blocked.UntimedStatement != "" || f.hasOtherHarm
	if mayBeWorse && levelRank[f.Level] > levelRank[level] {
		return f.Level
	}
	return level
}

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
