package migrations

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
)

func isAllowed(f lint.Finding) bool { return f.AllowReason != "" }

func warnsOfLock(f lint.Finding) bool {
	return (hasDuration(f) || f.Rule == lint.LockHeldRule) && f.Level != lint.Note && !isAllowed(f)
}

// hasDuration reports whether the harm of a finding depends on how long its statement takes.
func hasDuration(f lint.Finding) bool {
	return f.IsAboutLock && f.Statement >= 0 && !f.PredictsRefusal()
}

// describeDuration says how long the statement of a finding takes: as measured in a rehearsal with rows, otherwise as estimated.
func (m migrationPreview) describeDuration(f lint.Finding) string {
	if !hasDuration(f) {
		return ""
	}
	if work := m.WorkByStep[f.Step][f.Statement]; !work.IsMeasured && !work.MayTakeLonger && work.Duration > 0 {
		return " That takes " + FormatApproximateDuration(work.Duration) + "."
	}
	return m.describeMeasuredDuration(f)
}

func (m migrationPreview) describeMeasuredDuration(f lint.Finding) string {
	if !hasDuration(f) || !m.WorkByStep[f.Step][f.Statement].IsMeasured {
		return ""
	}
	return " It took " + ops.Duration(m.WorkByStep[f.Step][f.Statement].Duration).String() + " on a copy of the rows."
}

// maxBlockedTables limits the lines of blockedTablesParagraph, and the names in each. The details have all locks.
const maxBlockedTables = 6

// blockedTable is a table that a transaction blocks until it commits.
type blockedTable struct {
	lock     locking.Lock // the strongest one
	position string       // of the first statement that blocks the table
	lint.BlockedTime
}

// blockedTablesParagraph names the tables that a transaction with a warning about locks blocks. A card with other
// warnings also has the tables that stay blocked during a backfill.
func (m migrationPreview) blockedTablesParagraph() *answer.Section {
	var lines []answer.Text
	var longLocks []blockedTable // the longest of each transaction
	isHarmful := m.severity() >= ops.Warning
	for step, s := range m.steps {
		file, harms := s.Script, m.Harms.OfFile(s.Step.Migration.Name)
		for first := s.Step.AppliedStatements; first < len(file.Statements); first = file.AtomicGroupEnd(first) {
			end := file.AtomicGroupEnd(first)
			warnings := ops.Filter(harms, func(h harm.Harm) bool {
				return h.Finding.Statement >= first && h.Finding.Statement < end && warnsOfLock(h.Finding)
			})
			tables := ops.Filter(m.listBlockedTables(step, first, end), func(t blockedTable) bool {
				return len(warnings) > 0 || t.UntimedStatement != "" && isHarmful
			})

			isOnlyLock := len(m.steps) == 1 && len(file.Statements) == 1 && len(tables) == 1
			joinedWarnings := ops.Filter(warnings, func(h harm.Harm) bool {
				return m.warnsOfTableLock(h) && h.Finding.Rule != lint.LockHeldRule
			})
			switch {
			case isOnlyLock && len(warnings) == 1 && warnings[0].Kind == harm.Blocks:
				name := answer.LiteralName(schema.DisplayName(tables[0].lock.Relation)) // the warning says who waits
				lines = append(lines, answer.Textf("For %v, %s", name, tables[0].describeDuration()))
			case len(joinedWarnings) > 1: // their sentence names the tables
				longLocks = append(longLocks, m.omitUnnoticedLocks(tables)[0])
			default:
				lines = append(lines, describeBlockedTables(tables)...)
			}
		}
	}

	lines = slices.Concat(describeLongestLock(longLocks), lines)
	lines = answer.TruncateLines(maxBlockedTables, lines, "The full plan has %d more locks.")
	if len(lines) == 0 {
		return nil
	}

	heldLocks := ops.Filter(m.Harms, func(h harm.Harm) bool { return h.Finding.Rule == lint.LockHeldRule })
	paragraph := answer.Paragraph(harm.List(heldLocks).WorstLevel(), lines...)
	paragraph.ID = requests.EstimateSectionID
	paragraph.Forecast = m.forecastTableLock()
	return paragraph
}

// describeLongestLock returns at most one line. A lock without an estimate may be the longest.
func describeLongestLock(locks []blockedTable) []answer.Text {
	if len(locks) == 0 {
		return nil
	}

	longest, isUntimed := ops.Find(locks, func(t blockedTable) bool { return t.UntimedStatement != "" })
	if !isUntimed {
		longest = slices.MaxFunc(locks, func(a, b blockedTable) int { return cmp.Compare(a.InServer, b.InServer) })
	}
	const format = "For the longest lock, from %s, %s"
	return []answer.Text{answer.Textf(format, longest.position, longest.describeDuration())}
}

// listBlockedTables follows the statements of one transaction, from the index first to before end.
func (m migrationPreview) listBlockedTables(step, first, end int) (tables []blockedTable) {
	for i := first; i < end; i++ {
		statement := m.steps[step].Script.Statements[i]
		for _, lock := range slices.Concat(m.WorkByStep[step][i].SavingLocks, m.WorkByStep[step][i].Locks) {
			n := slices.IndexFunc(tables, func(t blockedTable) bool { return t.lock.Relation == lock.Relation })
			if n >= 0 {
				tables[n].lock.Mode = locking.StrongerMode(tables[n].lock.Mode, lock.Mode)
			} else if lock.BlockedAccess() != "" && !lock.New {
				tables = append(tables, blockedTable{lock, m.describePosition(step, statement), m.WorkByStep[step][i].UntilCommit})
			}
		}
	}
	return tables
}

func (m migrationPreview) describePosition(step int, statement script.Statement) string {
	if len(m.steps) == 1 {
		return fmt.Sprintf("line %d", statement.Line)
	}
	return fmt.Sprintf("line %d of %s", statement.Line, answer.ShortName(m.steps[step].Step.Migration.Name))
}

// describeBlockedTables has at most one line for each kind of access that a transaction blocks, with the time of the
// first such table, which is the longest.
func describeBlockedTables(tables []blockedTable) (lines []answer.Text) {
	durations := map[string]string{}
	for _, t := range slices.Backward(tables) {
		durations[t.lock.BlockedAccess()] = t.describeDuration()
	}

	findDuration := func(t blockedTable) string { return durations[t.lock.BlockedAccess()] }
	for _, group := range ops.GroupBy(tables, findDuration) {
		lines = append(lines, answer.Textf("%v %s", describeBlockedAccess(group), group[0].describeDuration()))
	}
	return lines
}

// describeBlockedAccess has one sentence for each kind of access.
func describeBlockedAccess(tables []blockedTable) (sentences answer.Text) {
	for _, group := range ops.GroupBy(tables, func(t blockedTable) string { return t.lock.BlockedAccess() }) {
		access, position := group[0].lock.BlockedAccess(), group[0].position
		names := ops.Map(group, func(t blockedTable) string { return schema.DisplayName(t.lock.Relation) })

		format := "%v is blocked for %s from %s until the commit."
		if len(names) > 1 {
			format = "%v are blocked for %s until the commit, the first from %s."
		}
		sentence := answer.Textf(format, answer.TruncatedLiteralNames(names, maxBlockedTables), access, position)
		sentences = answer.JoinTexts(" ", sentences, sentence)
	}
	return sentences
}

func (b blockedTable) describeDuration() string {
	if b.UntimedStatement != "" {
		return "dbbot cannot say how long, because that includes the " + b.UntimedStatement + "."
	}
	return "dbbot estimates " + FormatApproximateDuration(b.InServer) + "."
}

// FormatApproximateDuration rounds a time, since the estimate is not exact.
func FormatApproximateDuration(d time.Duration) string {
	switch {
	case d < time.Second:
		return "less than a second"
	case d < 90*time.Second:
		return "about " + ops.FormatCount(int(math.Round(d.Seconds())), "second")
	case d < 90*time.Minute:
		return "about " + ops.FormatCount(int(math.Round(d.Minutes())), "minute")
	}
	return "about " + ops.FormatCount(int(math.Round(d.Hours())), "hour")
}

// batchAdviceParts has a line to type for each statement that locks its rows for too long.
func (m migrationPreview) batchAdviceParts(findings []lint.Finding) []answer.Part {
	findings = ops.Filter(findings, func(f lint.Finding) bool { return f.BatchedSQL != "" && f.Level != lint.Note && !isAllowed(f) })
	findings = slices.CompactFunc(findings, func(a, b lint.Finding) bool { return a.BatchedSQL == b.BatchedSQL })
	return ops.Map(findings, func(f lint.Finding) answer.Part {
		title := fmt.Sprintf("Not part of this plan: line %d in batches", f.Line)
		line := "/db " + command.FormatCall(command.RunInfo.Call(f.BatchedSQL, m.Target.Database))
		return answer.Part{Code: &answer.Code{Title: title, Text: line, IsAdvice: true}}
	})
}

// batchAdviceParagraph is nil unless the details have a statement for batches.
func (m migrationPreview) batchAdviceParagraph() *answer.Section {
	if len(m.batchAdviceParts(m.Findings)) == 0 {
		return nil
	}

	const advice = "To avoid the long lock, end the file before that statement, and then type the /db run line " +
		"of the full plan. Put it and the rest into a later migration, with a condition that excludes finished rows."
	paragraph := answer.Paragraph(ops.NoSeverity, answer.PlainText(advice))
	paragraph.ID = requests.LockAdviceSectionID
	return paragraph
}
