package migrations

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// blockingLines lists the statements that block other sessions, with the size and use of each table. Statements that block nobody
// are only counted, like those that block only empty tables.
func (m migrationPreview) blockingLines(step int) (lines []answer.Text) {
	nonBlocking, sizeShown := 0, map[string]bool{}
	hasEmptyTables := false
	for i, statement := range m.steps[step].Script.Statements {
		if i < m.steps[step].Step.AppliedStatements { // already applied, and not run again
			continue
		}
		for _, lock := range m.WorkByStep[step][i].SavingLocks {
			if slices.ContainsFunc(m.WorkByStep[step][i].Locks, lock.IsCoveredBy) {
				continue
			}
			effect := describeLockEffect(lock, m.WorkByStep[step][i].UntilCommit)
			lines = append(lines, answer.Textf("Before line %d, saving values for Undo: %s", statement.Line, effect))
		}

		blocking := 0
		for _, lock := range m.WorkByStep[step][i].Locks {
			effect := describeLockEffect(lock, m.WorkByStep[step][i].UntilCommit)
			if effect == "" {
				continue
			}
			if m.isLockUnnoticed(lock.Relation) {
				hasEmptyTables = true
				continue
			}
			blocking++
			if !sizeShown[lock.Relation] { // once per file
				effect += m.tableSizeAndUseInBrackets(lock.Relation)
				sizeShown[lock.Relation] = true
			}
			lines = append(lines, answer.Text{{Text: fmt.Sprintf("Line %d, ", statement.Line)}, answer.LiteralSpan(statement.Tag), {Text: ": " + effect}})
		}
		if blocking == 0 {
			nonBlocking++
		} else if work := m.WorkByStep[step][i]; !work.IsMeasured && !work.MayTakeLonger && work.Duration >= time.Second {
			lines = append(lines, answer.Textf("That takes %s.", FormatApproximateDuration(work.Duration)))
		}
		lines = append(lines, m.rehearsedDurationLines(step, i)...)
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
func (m migrationPreview) isLockUnnoticed(key string) bool {
	table := m.Facts.TableWithPartitions(key)
	storesRows := table.Kind == schema.OrdinaryTable || table.Kind == schema.PartitionedTable
	isEmpty := table.RowCount() == 0 && (table.IsCounted || table.Bytes == 0)
	if !storesRows || !isEmpty || table.IsBusy() || len(table.Holders) > 0 {
		return false
	}
	return !slices.ContainsFunc(m.Findings, func(f lint.Finding) bool { return f.Table == key && warnsOfLock(f) })
}

func (m migrationPreview) isNoteOnUnnoticedLock(f lint.Finding) bool {
	return f.Level == lint.Note && f.HarmKind() == harm.Blocks && !isAllowed(f) && m.isLockUnnoticed(f.Table)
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

func (m migrationPreview) tableSizeAndUseInBrackets(key string) string {
	t, known := m.Facts.Tables[key]
	if !known {
		return ""
	}
	return " (" + t.Size() + describeTableUse(t) + ")"
}

func describeTableUse(t schema.Table) string {
	use := ""
	if rate := t.ScansPerSecond + t.WritesPerSecond; rate >= 1 {
		use += fmt.Sprintf(", used %.0f times a second", rate)
	}
	if t.LongestTransaction > 0 {
		use += ", a transaction has used it for " + ops.Duration(t.LongestTransaction).String()
	}

	return use
}

// lockHolderWarning names the session for which the run will have to wait, and the command that ends this session.
func (m migrationPreview) lockHolderWarning() string {
	h, isFound := ops.Find(m.Harms.ListWarnings(), func(h harm.Harm) bool { return h.Finding.Holder != nil })
	if !isFound {
		return ""
	}

	warning := strings.TrimSuffix(h.Finding.Message, ".") + ". The run will wait for it, for up to ten minutes."
	if pid := h.Finding.Holder.PID; pid != 0 {
		warning += fmt.Sprintf(" To end it: /db terminate %d %s.", pid, command.QuoteArg(m.Target.Database))
	}
	return warning
}

// endLockHolderButtons are buttons that end the sessions for which the run would wait. They include only the buttons that the
// asker may press.
func (m migrationPreview) endLockHolderButtons(asker command.Asker) (buttons []answer.Button) {
	offered := map[int]bool{}
	for _, f := range m.Findings {
		h := f.Holder
		if h == nil || h.PID == 0 || offered[h.PID] || len(offered) == databases.MaxEndableSessions {
			continue
		}
		offered[h.PID] = true
		session := postgres.Session{
			PID: h.PID, State: h.State, SessionStart: &h.SessionStart, TransactionStart: &h.TransactionStart, QueryStart: &h.QueryStart,
		}
		for _, b := range databases.EndSessionButtons(asker, m.Target, session) {
			b.Reason = strings.TrimSuffix(f.Message, ".")
			buttons = append(buttons, b)
		}
	}
	return buttons
}

// wholeFileTraceLines shows the locks of a file that could only be traced as a whole, and why a file was not rehearsed.
func (m migrationPreview) wholeFileTraceLines(step int) []answer.Text {
	if step >= len(m.Rehearsal.Steps) {
		return nil
	}

	trace := m.Rehearsal.Steps[step]
	var lines []answer.Text
	if trace.WasSkipped() {
		lines = append(lines, answer.PlainText("Not rehearsed: "+trace.Gap.String()))
	}
	if m.steps[step].Script.Mode != script.AsWritten || trace.WholeFile == nil {
		return lines
	}

	held := lint.BlockedTime{InServer: trace.WholeFile.Took, IsEstimated: !trace.WholeFile.Trace.HadRows}
	for _, lock := range trace.WholeFile.Trace.Locks {
		if effect := describeLockEffect(lock, held); effect != "" && !m.isLockUnnoticed(lock.Relation) {
			lines = append(lines, answer.PlainText("In the rehearsal: "+effect+m.tableSizeAndUseInBrackets(lock.Relation)))
		}
	}

	return lines
}
