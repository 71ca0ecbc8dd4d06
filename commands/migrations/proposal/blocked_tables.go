package proposal

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// A transaction holds all its locks until the commit, so the time of one statement does not say how long others wait.

// blockedTable is a table that a transaction blocks until it commits.
type blockedTable struct {
	relation string
	access   string // what waits: see locking.Lock.BlockedAccess
	position string // of the first statement that blocks the table
	lint.BlockedTime
}

// describeBlockedTables returns one harm for all locks on tables with a warning, or none.
func describeBlockedTables(r review.Result) []Harm {
	warnings, tables := listWarnedTables(r)
	if len(tables) == 0 {
		return NewHarms(ops.Map(warnings, func(h harm.Harm) Note { return describeHarm(r, h) })...)
	}

	note := Note{Topic: RisksTopic, Level: warnings.WorstLevel(), Subject: LocksSubject}
	note.Sentence = describeWaits(tables, estimateWait(tables))
	for _, group := range ops.GroupBy(tables, blockedTable.describeHold) {
		names := answer.LiteralNames(listTableNames(group))
		note.Details = append(note.Details, answer.Textf("%v: %s", names, group[0].describeHold()))
	}
	reasons := ops.Map(warnings, func(h harm.Harm) string { return h.Finding.Why })
	note.Advice = answer.NonEmptyLines(ops.AppendNew(nil, reasons...)...)

	forecast := forecastTableLock(r)
	if r.MayFail() {
		forecast = ""
	}
	return []Harm{{Note: note, Forecast: forecast}}
}

// listWarnedTables returns the warnings about locks on tables, and all tables that their transactions block. Beside any
// other warning, it also has the tables that stay blocked during a backfill.
func listWarnedTables(r review.Result) (warnings harm.List, tables []blockedTable) {
	warnings = ops.Filter(r.Harms.ListWarnings(), func(h harm.Harm) bool { return warnsOfTableLock(r, h) })
	isHarmful := r.Harms.WorstLevel() >= ops.Warning
	for step := range r.WorkByStep {
		file := r.TracedSteps[step].Script
		for first := r.TracedSteps[step].Step.AppliedStatements; first < len(file.Statements); {
			end := file.AtomicGroupEnd(first)
			isWarned := slices.ContainsFunc(warnings, func(h harm.Harm) bool {
				return h.Finding.Step == step && h.Finding.Statement >= first && h.Finding.Statement < end
			})
			blocked := ops.Filter(listBlockedTables(r, step, first, end), func(t blockedTable) bool {
				return isWarned || (isHarmful && t.UntimedStatement != "" && !isLockUnnoticed(r, t.relation))
			})
			isNoticed := func(t blockedTable) bool { return !isLockUnnoticed(r, t.relation) }
			if slices.ContainsFunc(blocked, isNoticed) { // empty tables are named only if there are no others
				blocked = ops.Filter(blocked, isNoticed)
			}
			tables = append(tables, blocked...)
			first = end
		}
	}
	return warnings, tables
}

// describeWaits returns a sentence like "For about 40 seconds, nobody can read or write tags, or write to orders."
func describeWaits(tables []blockedTable, duration string) answer.Text {
	verbs := map[string]string{"reads and writes": "read or write", "writes": "write to", "reads": "read"}
	var clauses, named []string
	for _, access := range []string{"reads and writes", "writes", "reads"} {
		blocked := ops.Filter(tables, func(t blockedTable) bool { return t.access == access })
		if names := ops.Subtract(listTableNames(blocked), named); len(names) > 0 {
			clauses = append(clauses, verbs[access]+" "+joinAll(names, "or"))
			named = append(named, names...)
		}
	}

	return answer.Textf("For %s, nobody can %s.", duration, strings.Join(clauses, ", or "))
}

// estimateWait returns the time of the longest lock.
func estimateWait(tables []blockedTable) string {
	switch longest, isKnown := findLongestWait(tables); {
	case isKnown && longest < time.Second: // the harm is that others queue while the run waits for its lock
		return "up to 2 seconds at a time"
	case isKnown:
		return wording.FormatApproximateDuration(longest)
	case longest >= lint.MinWarningWait:
		return wording.FormatApproximateDuration(longest) + " or longer"
	}
	return "an unknown time"
}

// findLongestWait omits the statements that dbbot cannot time. isKnown is false if there are any.
func findLongestWait(tables []blockedTable) (longest time.Duration, isKnown bool) {
	isKnown = true
	for _, t := range tables {
		longest = max(longest, t.InServer)
		isKnown = isKnown && t.UntimedStatement == ""
	}
	return longest, isKnown
}

func listTableNames(tables []blockedTable) []string {
	return ops.AppendNew(nil, ops.Map(tables, func(t blockedTable) string { return schema.DisplayName(t.relation) })...)
}

func (b blockedTable) describeHold() string {
	hold := "blocked for " + b.access + " from " + b.position + " until the commit. "
	if b.UntimedStatement != "" {
		return hold + "dbbot cannot say how long, because that includes the " + b.UntimedStatement + "."
	}
	return hold + "dbbot estimates " + wording.FormatApproximateDuration(b.InServer) + "."
}

// forecastTableLock returns the words for a title, or "" unless a lock on a table is among the worst harms.
func forecastTableLock(r review.Result) string {
	warnings, tables := listWarnedTables(r)
	if len(warnings) == 0 || len(tables) == 0 || warnings.WorstLevel() < r.Harms.WorstLevel() {
		return ""
	}
	return forecastWaits(tables)
}

// forecastWaits omits a duration that is unknown or short.
func forecastWaits(tables []blockedTable) string {
	names := listTableNames(tables)
	blocksReads := slices.ContainsFunc(tables, func(t blockedTable) bool { return t.access != "writes" })

	forecast := names[0]
	if len(names) > 1 {
		forecast = ops.FormatCount(len(names), "table")
	}
	if blocksReads {
		forecast = "blocks " + forecast
	} else {
		forecast = "blocks writes to " + forecast
	}

	if longest, isKnown := findLongestWait(tables); isKnown && longest >= lint.MinWarningWait {
		return forecast + " for " + wording.FormatApproximateDuration(longest)
	}
	return forecast
}

// listBlockedTables follows the statements of one transaction, from the index first to before end.
func listBlockedTables(r review.Result, step, first, end int) (tables []blockedTable) {
	var locks []locking.Lock // the strongest one of each table
	for i := first; i < end; i++ {
		statement := r.TracedSteps[step].Script.Statements[i]
		for _, lock := range slices.Concat(r.WorkByStep[step][i].SavingLocks, r.WorkByStep[step][i].Locks) {
			n := slices.IndexFunc(locks, func(l locking.Lock) bool { return l.Relation == lock.Relation })
			if n >= 0 {
				locks[n].Mode = locking.StrongerMode(locks[n].Mode, lock.Mode)
				tables[n].access = locks[n].BlockedAccess()
			} else if access := lock.BlockedAccess(); access != "" && !lock.New {
				position := describePosition(r, step, statement)
				locks = append(locks, lock)
				blocked := r.WorkByStep[step][i].UntilCommit
				tables = append(tables, blockedTable{lock.Relation, access, position, blocked})
			}
		}
	}
	return tables
}

// warnsOfTableLock is false for locks on rows, and for a session that the run would wait for.
func warnsOfTableLock(r review.Result, h harm.Harm) bool {
	f := h.Finding
	if h.Kind != harm.Blocks || !hasDuration(f) || !warnsOfLock(f) || f.Holder != nil || f.Step >= len(r.WorkByStep) {
		return false
	}

	blocksTable := func(l locking.Lock) bool { return l.BlockedAccess() != "" && !l.New }
	return f.Rule == lint.LockHeldRule || slices.ContainsFunc(r.WorkByStep[f.Step][f.Statement].Locks, blocksTable)
}

func isAllowed(f lint.Finding) bool { return f.AllowReason != "" }

func warnsOfLock(f lint.Finding) bool {
	return (hasDuration(f) || f.Rule == lint.LockHeldRule) && f.Level != lint.Note && !isAllowed(f)
}

// hasDuration reports whether the harm of a finding depends on how long its statement takes.
func hasDuration(f lint.Finding) bool {
	return f.IsAboutLock && f.Statement >= 0 && !f.PredictsRefusal()
}

func describePosition(r review.Result, step int, statement script.Statement) string {
	if len(r.TracedSteps) == 1 {
		return fmt.Sprintf("line %d", statement.Line)
	}
	return fmt.Sprintf("line %d of %s", statement.Line, answer.ShortName(getName(r.TracedSteps[step])))
}
