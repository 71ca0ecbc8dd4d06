package migrations

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/commands/savedrows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// This file has what the card of an undo says beyond the ordinary review.

func isGenerated(s apply.PreparedStep) bool { return s.Step.File().IsGenerated }

func areAllGenerated(steps []apply.PreparedStep) bool {
	return len(ops.Filter(steps, isGenerated)) == len(steps)
}

// describeChosenFiles says whether an undo runs dbbot's reverses or the team's down files, if there are down files.
func (m migrationPreview) describeChosenFiles() string {
	var line string
	if m.undo.hasDownFiles {
		line = "This runs dbbot's reverse instead of the down file."
	}

	runsDownFile := func(s apply.PreparedStep) bool { return s.Step.Down && !isGenerated(s) }
	names := ops.Map(ops.Filter(m.steps, runsDownFile), getName)
	if len(names) == 0 || m.undo.stored == nil {
		return line
	}
	files := ops.Plural(len(names), "file", "files")
	reason := cmp.Or(m.undo.reverseRefusal, "dbbot has no reverse of "+ops.Plural(len(names), "it.", "them."))
	if m.undo.isFirstPart {
		reason += " Afterwards, undo the earlier files too. Their reverses do not fit the database before that."
	}
	return answer.JoinNonEmpty(" ", line, "This runs the down "+files+" of "+answer.JoinFewNames(names)+".", reason)
}

// adaptReviewToUndo replaces the linter's losses in generated steps by the rows that were written since. What else
// these steps drop or overwrite is the migration's own work. Nobody can edit them, so they get no advice.
func (m *migrationPreview) adaptReviewToUndo() {
	first := slices.IndexFunc(m.steps, isGenerated)
	if first < 0 {
		return
	}

	var findings []lint.Finding
	for _, count := range m.undo.since.Destroyed {
		findings = append(findings, m.buildLossFinding(count, first))
	}
	for step, s := range m.steps {
		if isGenerated(s) {
			findings = append(findings, m.timeLocksOfReverse(step)...)
		}
	}
	// The migration has moved these values. Their old form returns although the new one is gone.
	for _, count := range m.undo.since.Removed {
		loss := lint.Finding{Rule: "drop-table", Level: lint.Warning, Step: first, Statement: -1, LosesData: true}
		loss.Message = savedrows.DescribeNamed([]saved.Count{count}, savedrows.Forecast)[0]
		findings = append(findings, loss)
	}
	for _, f := range m.Findings {
		if file := m.steps[f.Step].Step.File(); file.IsGenerated {
			isDrop := f.LosesData && strings.HasPrefix(f.Rule, "drop-")
			if isDrop || f.HarmKind() == harm.BreaksOlderCode { // rollbackFirstSection says that once
				m.undo.breaksNewerCode = m.undo.breaksNewerCode || f.Level != lint.Note
				continue
			}
			if f.LosesData || f.Rule == "password-in-file" || m.isAboutSavedValues(f) || m.isAboutFilledColumn(f) {
				continue
			}
			f.SaferSQL = ""
			f.BatchedSQL = ""
			f.OffendingRowsSQL = wording.ShowSQL(file, f.OffendingRowsSQL)
		}
		findings = append(findings, f)
	}
	m.ReplaceFindings(findings)

	m.mayOverwrite = m.mayOverwrite && !areAllGenerated(m.steps)
}

// isAboutSavedValues is true for a finding about the statements that return values, unless they would fail or wait.
func (m migrationPreview) isAboutSavedValues(f lint.Finding) bool {
	if !m.isAboutOwnStatement(f) || f.PredictsRefusal() {
		return false
	}
	return m.returnsValues(f.Step, f.Statement)
}

// isAboutOwnStatement is false for a finding about a whole file, or about another session that holds a lock.
func (m migrationPreview) isAboutOwnStatement(f lint.Finding) bool {
	statements := m.steps[f.Step].Script.Statements
	return f.Statement >= 0 && f.Statement < len(statements) && f.Holder == nil
}

// trimStatement returns the SQL of a statement as the reverse stores it, without its semicolon.
func (m migrationPreview) trimStatement(step, statement int) string {
	return strings.TrimSuffix(strings.TrimSpace(m.steps[step].Script.Statements[statement].Text), ";")
}

func (m migrationPreview) returnsValues(step, statement int) bool {
	_, file, _ := m.undo.stored.find(m.steps[step].Step.Migration.Name)
	return !strings.Contains(file.Reverse.FormatSchemaSQL(), m.trimStatement(step, statement))
}

// minStatedRowTime is the shortest lock on the returning rows of which the card warns.
const minStatedRowTime = 2 * time.Second

// timeLocksOfReverse corrects the times of a generated step, because the linter does not know how many rows return. It
// returns a warning if a table stays blocked for long.
func (m migrationPreview) timeLocksOfReverse(step int) (warning []lint.Finding) {
	described := m.describeReturn(step)
	firstLocking := m.clearWorkOfStages(step, described)
	untimed := described.LockedTime

	var blocked lint.BlockedTime
	for i, statement := range slices.Backward(m.steps[step].Script.Statements) {
		if i < firstLocking {
			break
		}
		work := &m.WorkByStep[step][i]
		work.HasUncheckedRows = work.HasUncheckedRows && !m.returnsValues(step, i) // refused rows are skipped
		if !work.IsMeasured && (work.MayTakeLonger || work.Duration > 0) && m.returnsValues(step, i) {
			work.Duration = untimed
			work.MayTakeLonger = false
			untimed = 0
		}
		if work.MayTakeLonger {
			blocked.UntimedStatement = fmt.Sprintf("%s in line %d", statement.Tag, statement.Line)
		}
		blocked.InServer += work.Duration
		blocked.IsEstimated = work.UntilCommit.IsEstimated
		work.UntilCommit = blocked

		lock, blocks := ops.Find(work.Locks, func(l locking.Lock) bool { return l.BlockedAccess() != "" && !l.New })
		if blocks && blocked.InServer >= lint.MinWarningWait {
			f := lint.Finding{Rule: lint.LockHeldRule, Level: lint.Warning, Step: step, Statement: i}
			f.Table = lock.Relation
			f.Message = fmt.Sprintf("%s stays blocked for %s, until the commit.",
				schema.DisplayName(f.Table), wording.FormatApproximateDuration(blocked.InServer))
			warning = []lint.Finding{f}
		}
	}

	if warning == nil && described.LockedTime >= minStatedRowTime {
		f := lint.Finding{Rule: lint.LockHeldRule, Level: lint.Warning, Step: step, Statement: -1}
		took := wording.FormatApproximateDuration(described.LockedTime)
		f.Message = "The returning rows stay locked for " + took + "."
		return []lint.Finding{f}
	}
	return warning
}

// buildLossFinding keeps the level that the linter gives the drop, and with it the policy's number of approvals.
func (m migrationPreview) buildLossFinding(count saved.Count, step int) lint.Finding {
	loss := lint.Finding{Rule: "drop-table", Level: lint.Warning, Step: step, Statement: -1, LosesData: true}
	rows := savedrows.FormatRowCount(count)
	column := savedrows.DescribeColumn(count)
	switch {
	case count.IsUnknown:
		loss.Message = fmt.Sprintf("dbbot could not count what was written to %s since.", column)
	case count.Reason == saved.Narrowed:
		loss.Message = savedrows.DescribeNamed([]saved.Count{count}, savedrows.Forecast)[0]
	case count.Column == "":
		loss.Message = fmt.Sprintf("This destroys %s written to %s since.", rows, column)
	default:
		loss.Message = fmt.Sprintf("This destroys the values of %s in %s written since.", column, rows)
	}

	for _, f := range m.Findings {
		isOfTable := strings.TrimPrefix(f.Table, "public.") == count.Table.Describe()
		if f.LosesData && isOfTable && f.Level == lint.Severe && strings.HasPrefix(f.Rule, "drop-") {
			loss.Level = lint.Severe
		}
	}
	return loss
}

// rollbackFirstSection is for an undo that takes away what the live code may use. It may be nil.
func (m migrationPreview) rollbackFirstSection() *answer.Section {
	undone := ops.Map(ops.Filter(m.steps, isDown), getName)
	apps := ops.Filter(m.LiveCode.Apps, func(app review.LiveApp) bool { // they have an undone file, or may have one
		return len(undone) > 0 && (app.Migrations == nil || ops.ContainsAny(app.Migrations, undone))
	})
	isRolledBack := len(apps) == 0 && len(m.LiveCode.Apps) > 0
	isNeeded := len(apps) > 0 && len(m.LiveFailures) > 0
	if isRolledBack || (!isNeeded && !m.undo.breaksNewerCode) {
		return nil
	}

	names := answer.JoinNames(ops.Map(apps, func(app review.LiveApp) string { return app.Name }))
	section := &answer.Section{ID: "rollback_first", Title: "Live code", Severity: ops.Warning}
	switch {
	case isNeeded:
		section.Summary = answer.Textf("The release of %s needs this migration. Roll the release back first.", names)
	case len(apps) > 0:
		section.Summary = answer.Textf("The release of %s may need this migration. If so, roll it back first.", names)
	default:
		section.Summary = answer.PlainText("If the live code needs this migration, roll that code back first.")
	}

	for _, app := range ops.Filter(apps, func(app review.LiveApp) bool { return !app.IsAssumed }) {
		button := command.CallButton(command.DeployRollbackInfo.AppCall(app.Name))
		if len(apps) > 1 {
			button.Name += " " + answer.ShortName(app.Name)
		}
		section.Buttons = append(section.Buttons, button)
	}
	return section
}
