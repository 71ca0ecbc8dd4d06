package migrations

import (
	"cmp"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/summary"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// formatTitles says what the steps will change and have changed: "Add column orders.note", "Added column orders.note".
func formatTitles(steps []apply.PreparedStep, result review.Result) (title, pastTitle string) {
	verb, pastVerb := "Apply ", "Applied "
	if steps[0].Step.Down {
		verb, pastVerb = "Undo ", "Undid "
	}
	if slices.ContainsFunc(steps, isGenerated) { // their statements do not show what people want
		names := formatNameRange(ops.Map(steps, func(s apply.PreparedStep) string { return s.Step.Migration.Name }))
		return verb + names, pastVerb + names
	}
	count, suffix := ops.FormatCount(len(steps), "migration"), ""
	if slices.ContainsFunc(steps, undoesDeletion) {
		suffix = ", without restoring data"
	}

	changes := summarizeSteps(steps).MarkHarmful(listWorstStatements(steps, result))
	changes = changes.OmitKeptColumns(result.Rehearsal.Schema.KeptColumns)
	return changes.Title(verb+count) + suffix, changes.PastTitle(pastVerb+count) + suffix
}

// forecastHarm returns the words for a title, or "" if other harms are worse. For tables, see forecastTableLock.
func (m migrationPreview) forecastHarm(h harm.Harm) string {
	isCertain := slices.ContainsFunc(m.Harms.OfKind(h.Kind).ListWarnings(), func(other harm.Harm) bool {
		return other.Detector == harm.Statements || (other.Evidence == harm.Observed && other.Level == ops.Critical)
	})

	switch {
	case h.Level < m.Harms.WorstLevel():
		return ""
	case h.Kind == harm.Fails:
		return "may fail"
	case h.Kind == harm.LosesData && h.Level == ops.Critical:
		return "loses data"
	case h.Kind == harm.LosesData:
		return "may lose data"
	case h.Kind == harm.BreaksQueries && isCertain:
		return "breaks queries"
	case h.Kind == harm.BreaksQueries:
		return "may break queries"
	case h.Kind == harm.BreaksOlderCode && isCertain:
		return "breaks live code"
	case h.Kind == harm.BreaksOlderCode:
		return "may break live code"
	case h.Kind == harm.ChangesAccess:
		return "changes access"
	case h.Kind == harm.Blocks && hasDuration(h.Finding) && !m.warnsOfTableLock(h) && m.forecastTableLock() == "":
		return "locks many rows of " + schema.DisplayName(h.Finding.Table)
	}
	return ""
}

// forecastTableLock names the largest table that stays blocked, if that is among the worst harms.
func (m migrationPreview) forecastTableLock() string {
	worst := m.Harms.WorstLevel()
	isWorstLock := func(h harm.Harm) bool { return h.Level == worst && m.warnsOfTableLock(h) }

	var tables []blockedTable
	for _, h := range m.joinTransactionLocks(ops.Filter(m.Harms, isWorstLock)) {
		f := h.Finding
		tables = append(tables, m.listBlockedTables(f.Step, m.findTransaction(f).first, f.Statement+1)...)
	}
	if len(tables) == 0 {
		return ""
	}

	countRows := func(t blockedTable) int64 { return m.Facts.TableWithPartitions(t.lock.Relation).RowCount() }
	largest := slices.MaxFunc(tables, func(a, b blockedTable) int {
		return cmp.Or(cmp.Compare(countRows(a), countRows(b)), cmp.Compare(a.InServer, b.InServer))
	})
	if largest.UntimedStatement != "" {
		largest.InServer = 0
	}
	return formatLockForecast(largest.lock.BlockedAccess(), largest.lock.Relation, largest.InServer)
}

// formatLockForecast omits a duration that is unknown or short.
func formatLockForecast(access, relation string, duration time.Duration) string {
	forecast := "blocks " + access + " " + choosePreposition(access) + " " + schema.DisplayName(relation)
	if duration < lint.MinWarningWait {
		return forecast
	}
	return forecast + " for " + FormatApproximateDuration(duration)
}

// choosePreposition returns the word between an access and its table.
func choosePreposition(access string) string {
	if access == "writes" {
		return "to"
	}
	return "of"
}

// listWorstStatements returns the statements that cause the worst warnings.
func listWorstStatements(steps []apply.PreparedStep, result review.Result) (statements []script.Statement) {
	var harms harm.List = ops.Filter(result.Harms.WithRepeats().ListWarnings(), func(h harm.Harm) bool {
		f := h.Finding
		return f.Statement >= 0 && f.Statement < len(steps[f.Step].Script.Statements) && !isAllowed(f)
	})

	worst := harms.WorstLevel()
	for _, h := range ops.Filter(harms, func(h harm.Harm) bool { return h.Level == worst }) {
		f := h.Finding
		file, cause := steps[f.Step].Script, f.Statement
		if warnsOfLock(f) && f.Step < len(result.WorkByStep) { // a quick statement keeps its lock until the commit
			cause += findSlowestWork(result.WorkByStep[f.Step][cause:file.AtomicGroupEnd(cause)])
		}
		statements = append(statements, file.Statements[cause])
	}
	return statements
}

// findSlowestWork returns an index. Work without an estimate counts as the shortest wait that is a warning.
func findSlowestWork(work []lint.StatementWork) int {
	durations := ops.Map(work, func(w lint.StatementWork) time.Duration {
		if w.MayTakeLonger {
			return max(w.Duration, lint.MinWarningWait)
		}
		return w.Duration
	})
	return slices.Index(durations, slices.Max(durations))
}

// chooseOutcomeTitle names the change that the approved card has named. Older versions stored no past title.
func chooseOutcomeTitle(request approval.Request, steps []apply.PreparedStep, hasFailed bool) string {
	title, pastTitle := requests.PlanTitle(request), requests.PastPlanTitle(request)
	if pastTitle == "" {
		title, pastTitle = formatTitles(steps, review.Result{})
	}

	if hasFailed {
		return "Failed: " + title
	}
	return pastTitle
}

// undoesDeletion reports whether a step undoes a migration that has deleted data, and writes no rows that could replace it.
func undoesDeletion(s apply.PreparedStep) bool {
	up := s.Step.Migration.Up
	if !s.Step.Down || up == nil {
		return false
	}

	writesRows := func(statement script.Statement) bool { return statement.Tag == "UPDATE" || statement.Tag == "INSERT" }
	return summary.OfScripts(up.Parse()).DeletesData() && !slices.ContainsFunc(s.Script.Statements, writesRows)
}

// summarizeSteps leaves out the statements that an earlier attempt has applied.
func summarizeSteps(steps []apply.PreparedStep) summary.Summary {
	return summary.OfScripts(ops.Map(steps, func(s apply.PreparedStep) script.Script {
		remaining := s.Script
		remaining.Statements = remaining.Statements[min(s.Step.AppliedStatements, len(remaining.Statements)):]
		return remaining
	})...)
}

// nameVersion returns the name of the migration that leads to a version, or the version itself if the folder lacks it.
func nameVersion(set planner.MigrationSet, version string) string {
	hasVersion := func(m planner.Migration) bool { return set.Tool.Definition().RecordedVersion(m) == version }
	if i := slices.IndexFunc(set.Migrations, hasVersion); i >= 0 {
		return answer.ShortName(set.Migrations[i].Name)
	}
	return answer.VersionText(version)
}

// describeRecordedVersion is for the details, which have the number of a version if the tool itself shows that.
func describeRecordedVersion(set planner.MigrationSet, version string) string {
	if set.Tool.Definition().UsesNames {
		return nameVersion(set, version)
	}
	return answer.VersionText(version)
}

// versionSpan is nameVersion inside a sentence.
func versionSpan(set planner.MigrationSet, version string) answer.Span {
	if version == "" {
		return answer.Span{Text: nameVersion(set, version)}
	}
	return answer.LiteralSpan(nameVersion(set, version))
}

// formatNameRange names one or two migrations, or the first and the last of more.
func formatNameRange(names []string) string {
	first, last := answer.ShortName(names[0]), answer.ShortName(names[len(names)-1])
	switch len(names) {
	case 1:
		return first
	case 2:
		return first + " and " + last
	}
	return first + " to " + last
}

// commitLink returns the short id of a commit, as a link if the repository has a web page. It returns nil for nil.
func commitLink(c *planner.Commit) answer.Text {
	switch {
	case c == nil:
		return nil
	case c.URL != "":
		return answer.Text{{Kind: answer.Link, Text: c.ShortID(), URL: c.URL}}
	}
	return answer.Text{answer.LiteralSpan(c.ShortID())}
}

// describeCommitDoubts says why the files may not be those that people expect. It returns nil if there is no reason.
func describeCommitDoubts(c *planner.Commit) (doubts answer.Text) {
	if c == nil {
		return nil
	}

	if c.ForcePushed {
		doubts = answer.PlainText("A force push removed earlier commits from the branch.")
	}
	if c.UnreachableReason != "" {
		outdated := answer.Textf("%s This uses %v.", c.UnreachableReason, describeCommitAge(c))
		doubts = answer.JoinTexts(" ", doubts, outdated)
	}
	return doubts
}
