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
