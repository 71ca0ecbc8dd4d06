package migrations

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/review/lint"
	"github.com/dbbot/dbbot/ops/migrate/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrate/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

func isAllowed(f lint.Finding) bool { return f.AllowReason != "" }

// hasDuration reports whether the harm of a finding depends on how long its statement takes.
func hasDuration(f lint.Finding) bool {
	return f.IsAboutLock && f.Statement >= 0 && !f.PredictsRefusal()
}

// describeDuration says how long the statement of a finding takes: as measured in a rehearsal with rows, otherwise as estimated.
func (m migrationPreview) describeDuration(f lint.Finding) string {
	if !hasDuration(f) {
		return ""
	}
	if estimate := m.estimateIfUnmeasured(f.Step, f.Statement); estimate.Duration > 0 {
		return " That takes " + formatApproximateDuration(estimate.Duration) + "."
	}
	return m.describeMeasuredDuration(f)
}

func (m migrationPreview) describeMeasuredDuration(f lint.Finding) string {
	if !hasDuration(f) || !m.Rehearsal.HasRows {
		return ""
	}
	if s, isTraced := m.Rehearsal.StatementAt(f.Step, f.Statement); isTraced {
		return " It took " + ops.FormatMilliseconds(s.Took) + " on a copy of the rows."
	}
	return ""
}

// estimateIfUnmeasured returns zero for a statement that a rehearsal has run on rows.
func (m migrationPreview) estimateIfUnmeasured(step, statement int) lint.Estimate {
	if _, isTraced := m.Rehearsal.StatementAt(step, statement); isTraced && m.Rehearsal.HasRows {
		return lint.Estimate{}
	}
	return m.WorkByStep[step][statement].Estimate
}

// maxBlockedTables limits the lines of blockedTablesParagraph. The details have all locks.
const maxBlockedTables = 6

// blockedTable is a table that a transaction blocks until it commits.
type blockedTable struct {
	lock             locking.Lock // the strongest one
	position         string       // of the first statement that blocks the table
	duration         time.Duration
	untimedStatement string // the first one whose time is unknown; empty if there is none
}

// blockedTablesParagraph has a line for each table that a transaction with a warning about locks blocks. A card with
// other warnings also has the tables that stay blocked during a backfill.
func (m migrationPreview) blockedTablesParagraph() *answer.Section {
	var lines []answer.Text
	severity := ops.NoSeverity
	for step, s := range m.steps {
		for first := s.Step.AppliedStatements; first < len(s.Script.Statements); first = s.Script.AtomicGroupEnd(first) {
			end := s.Script.AtomicGroupEnd(first)
			warnings := ops.Filter(m.StepFindings(step), func(f lint.Finding) bool {
				return f.Statement >= first && f.Statement < end && (hasDuration(f) || f.Rule == "lock-held") && f.Level != lint.Note && !isAllowed(f)
			})
			tables := m.listBlockedTables(step, first, end)
			if len(warnings) == 0 {
				tables = ops.Filter(tables, func(t blockedTable) bool { return t.untimedStatement != "" && m.severity() > ops.OK })
			}

			for _, f := range ops.Filter(warnings, func(f lint.Finding) bool { return f.Rule == "lock-held" }) {
				severity = max(severity, severityOfFinding(f))
			}
			lines = append(lines, ops.Map(tables, blockedTable.describe)...)
		}
	}
	if len(lines) == 0 {
		return nil
	}

	paragraph := answer.Paragraph(severity, answer.TruncateLines(maxBlockedTables, lines, "The full plan has %d more blocked tables.")...)
	paragraph.ID = requests.EstimateSectionID
	return paragraph
}

// listBlockedTables follows the statements of one transaction, from the index first to before end.
func (m migrationPreview) listBlockedTables(step, first, end int) (tables []blockedTable) {
	for i := first; i < end; i++ {
		statement := m.steps[step].Script.Statements[i]
		for _, lock := range m.WorkByStep[step][i].Locks {
			n := slices.IndexFunc(tables, func(t blockedTable) bool { return t.lock.Relation == lock.Relation })
			if n >= 0 {
				tables[n].lock.Mode = locking.StrongerMode(tables[n].lock.Mode, lock.Mode)
			} else if lock.BlockedAccess() != "" && !lock.New {
				tables = append(tables, blockedTable{lock: lock, position: m.describePosition(step, statement)})
			}
		}

		duration, isKnown := m.timeStatement(step, i)
		for n := range tables {
			tables[n].duration += duration
			if !isKnown && tables[n].untimedStatement == "" {
				tables[n].untimedStatement = fmt.Sprintf("%s in line %d", statement.Tag, statement.Line)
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

// timeStatement returns the measured or estimated time of a statement. The size of a table says nothing about a query.
func (m migrationPreview) timeStatement(step, index int) (_ time.Duration, isKnown bool) {
	if s, isTraced := m.Rehearsal.StatementAt(step, index); isTraced && m.Rehearsal.HasRows {
		return s.Took, true
	}

	runsQuery := slices.ContainsFunc(m.steps[step].Script.Statements[index].ExecutedStatements(), func(s script.Statement) bool {
		insertsValues := s.Node.GetInsertStmt() != nil && !sqltree.InsertsFromSelect(s.Node.GetInsertStmt())
		return sqltree.UsesPlanner(s.Node) && !insertsValues || s.Node.GetRefreshMatViewStmt() != nil || schema.RunsUnknownCode(s)
	})
	work := m.WorkByStep[step][index]
	readsUnknownTable := slices.ContainsFunc(work.Locks, func(l locking.Lock) bool {
		_, hasSize := m.Facts.Tables[l.Relation]
		return (l.Scan || l.Rewrite) && !l.New && !hasSize && work.Estimate.Duration == 0
	})
	return work.Estimate.Duration, !runsQuery && !readsUnknownTable
}

func (b blockedTable) describe() answer.Text {
	duration := "dbbot estimates " + formatApproximateDuration(b.duration) + "."
	if b.untimedStatement != "" {
		duration = "dbbot cannot say how long, because that includes the " + b.untimedStatement + "."
	}
	return answer.Textf("%v is blocked for %s from %s until the commit. %s",
		answer.LiteralName(schema.DisplayName(b.lock.Relation)), b.lock.BlockedAccess(), b.position, duration)
}

// formatApproximateDuration rounds a time, since the estimate is not exact.
func formatApproximateDuration(d time.Duration) string {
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
