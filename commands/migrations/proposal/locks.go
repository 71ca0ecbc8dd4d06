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
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// describeLocks lists the statements that block other sessions, with the size and use of each table. Statements that
// block nobody are only counted, like those that block only empty tables.
func describeLocks(r review.Result, step int) (lines []answer.Text) {
	nonBlocking := 0
	sizeShown := map[string]bool{}
	hasEmptyTables := false
	for i, statement := range r.TracedSteps[step].Script.Statements {
		if i < r.TracedSteps[step].Step.AppliedStatements { // already applied, and not run again
			continue
		}
		for _, lock := range r.WorkByStep[step][i].SavingLocks {
			if slices.ContainsFunc(r.WorkByStep[step][i].Locks, lock.IsCoveredBy) {
				continue
			}
			effect := describeLockEffect(lock, r.WorkByStep[step][i].UntilCommit)
			lines = append(lines, answer.Textf("Before line %d, saving values for Undo: %s", statement.Line, effect))
		}

		blocking := 0
		for _, lock := range r.WorkByStep[step][i].Locks {
			effect := describeLockEffect(lock, r.WorkByStep[step][i].UntilCommit)
			if effect == "" {
				continue
			}
			if isLockUnnoticed(r, lock.Relation) {
				hasEmptyTables = true
				continue
			}
			blocking++
			if !sizeShown[lock.Relation] { // once per file
				effect += formatSizeAndUse(r, lock.Relation)
				sizeShown[lock.Relation] = true
			}
			tag := answer.LiteralSpan(statement.Tag)
			lines = append(lines, answer.Textf("Line %d, %v: %s", statement.Line, tag, effect))
		}
		if blocking == 0 {
			nonBlocking++
		} else if w := r.WorkByStep[step][i]; !w.IsMeasured && !w.MayTakeLonger && w.Duration >= time.Second {
			lines = append(lines, answer.Textf("That takes %s.", wording.FormatApproximateDuration(w.Duration)))
		}
		if s, _ := r.Rehearsal.StatementAt(step, i); r.Rehearsal.Copy.HasRows() && s.Took >= minNotableDuration {
			lines = append(lines, answer.Textf("It took %s on a copy of the rows.", ops.Duration(s.Took)))
		}
	}

	blocked := "nothing"
	if hasEmptyTables {
		blocked = "at most empty tables"
	}
	switch {
	case nonBlocking > 0 && len(lines) > 0:
		others := ops.Plural(nonBlocking, "statement blocks", fmt.Sprintf("%d statements block", nonBlocking))
		lines = append(lines, answer.Textf("The other %s %s.", others, blocked))
	case nonBlocking > 0:
		lines = append(lines, answer.Textf("Blocks %s.", blocked))
	}
	return lines
}

// isLockUnnoticed reports whether a table is empty, and neither its use nor a warning shows that a lock on it matters.
func isLockUnnoticed(r review.Result, key string) bool {
	table := r.Facts.TableWithPartitions(key)
	storesRows := table.Kind == schema.OrdinaryTable || table.Kind == schema.PartitionedTable
	isEmpty := table.RowCount() == 0 && (table.IsCounted || table.Bytes == 0)
	if !storesRows || !isEmpty || table.IsBusy() || len(table.Holders) > 0 {
		return false
	}
	return !slices.ContainsFunc(r.Findings, func(f lint.Finding) bool { return f.Table == key && warnsOfLock(f) })
}

func isNoteOnUnnoticedLock(r review.Result, f lint.Finding) bool {
	return f.Level == lint.Note && f.HarmKind() == harm.Blocks && !isAllowed(f) && isLockUnnoticed(r, f.Table)
}

// describeLockEffect says who waits for a lock. It returns an empty string if nobody notices the lock.
func describeLockEffect(l locking.Lock, held lint.BlockedTime) string {
	reason := ""
	switch {
	case l.New:
		return ""
	case l.Rewrite:
		reason = " while it rewrites every row"
	case l.Scan:
		reason = " while it reads every row"
	}

	table := answer.ShortName(strings.TrimPrefix(l.Relation, "public."))
	switch blocked := l.BlockedAccess(); {
	case blocked != "" && reason == "" && held.IsBrief():
		return "briefly blocks " + blocked + " of " + table
	case blocked != "" && reason == "":
		return "blocks " + blocked + " of " + table + " until the commit"
	case blocked != "":
		return "blocks " + blocked + " of " + table + reason
	case reason != "" && l.Mode == locking.RowExclusive:
		return "locks the rows that it changes in " + table
	case reason != "":
		return "does not block " + table + reason
	}

	return ""
}

func formatSizeAndUse(r review.Result, key string) string {
	t, known := r.Facts.Tables[key]
	if !known {
		return ""
	}

	facts := t.Size()
	if rate := t.ScansPerSecond + t.WritesPerSecond; rate >= 1 {
		facts += fmt.Sprintf(", used %.0f times a second", rate)
	}
	if t.LongestTransaction > 0 {
		facts += ", a transaction has used it for " + ops.Duration(t.LongestTransaction).String()
	}
	return " (" + facts + ")"
}

// describeWholeFile shows the locks of a file that could only be traced as a whole, and why a file was not rehearsed.
func describeWholeFile(r review.Result, step int) []answer.Text {
	if step >= len(r.Rehearsal.Steps) {
		return nil
	}

	trace := r.Rehearsal.Steps[step]
	var lines []answer.Text
	if trace.WasSkipped() {
		lines = append(lines, answer.PlainText("Not rehearsed: "+trace.Gap.String()))
	}
	if r.TracedSteps[step].Script.Mode != script.AsWritten || trace.WholeFile == nil {
		return lines
	}

	held := lint.BlockedTime{InServer: trace.WholeFile.Took, IsEstimated: !trace.WholeFile.Trace.HadRows}
	for _, lock := range trace.WholeFile.Trace.Locks {
		if effect := describeLockEffect(lock, held); effect != "" && !isLockUnnoticed(r, lock.Relation) {
			lines = append(lines, answer.PlainText("In the rehearsal: "+effect+formatSizeAndUse(r, lock.Relation)))
		}
	}

	return lines
}

// minNotableDuration is the shortest duration of a statement that is shown.
const minNotableDuration = 100 * time.Millisecond

// listHolders returns each session once that people can end.
func listHolders(findings []lint.Finding) (holders []Holder) {
	for _, f := range findings {
		h := f.Holder
		isSame := func(known Holder) bool { return known.Session.PID == h.PID }
		if h == nil || h.PID == 0 || slices.ContainsFunc(holders, isSame) {
			continue
		}
		session := postgres.Session{
			PID:              h.PID,
			State:            h.State,
			SessionStart:     &h.SessionStart,
			TransactionStart: &h.TransactionStart,
			QueryStart:       &h.QueryStart,
		}
		holders = append(holders, Holder{Session: session, Reason: strings.TrimSuffix(f.Message, ".")})
	}
	return holders
}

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

	note := Note{Topic: RisksTopic, Level: warnings.WorstLevel()}
	if longest, isKnown := findLongestWait(tables); isKnown && longest < time.Second {
		// The harm is that others queue while the run waits for its lock, which no rehearsal measures.
		note.Sentence = describeWaits(tables, "up to 2 seconds at a time")
	} else {
		note.Sentence = describeWaits(tables, estimateWait(tables))
		note.Subject = LocksSubject
	}
	for _, group := range ops.GroupBy(tables, blockedTable.describeHold) {
		names := answer.LiteralNames(listTableNames(group))
		note.Details = append(note.Details, answer.Textf("%v: %s", names, group[0].describeHold()))
	}
	for _, similar := range ops.GroupBy(warnings, func(h harm.Harm) string { return h.Finding.Why }) {
		note.Advice = append(note.Advice, DescribeWithReason(similar[0].Finding))
	}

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
