package proposal

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/summary"
	"github.com/dbbot/dbbot/ops/pg/script"
)

func newTitles(r review.Result, set planner.MigrationSet) Titles {
	titles := Titles{Versions: formatVersions(r.TracedSteps, set), Summary: summarizeRisks(r)}
	titles.Change, titles.Past = FormatTitles(r)
	if set.Commit != nil && !r.TracedSteps[0].Step.Down {
		titles.Intent = strings.TrimSpace(set.Commit.Subject)
	}
	return titles
}

func formatVersions(steps []lint.ParsedStep, set planner.MigrationSet) string {
	first := steps[0].Step
	last := steps[len(steps)-1].Step
	direction := "Up"
	if first.Down {
		direction = "Down"
	}

	if !set.Tool.Definition().StoresOnlyVersion {
		return fmt.Sprintf("%s to %s", direction, wording.DescribeRecordedVersion(set, last.To))
	}
	return fmt.Sprintf("%s from %s to %s", direction, answer.VersionText(first.From), answer.VersionText(last.To))
}

func summarizeRisks(r review.Result) string {
	losses := map[ops.Severity]string{ops.Critical: "Data will be lost.", ops.Warning: "Data may be lost."}
	return answer.JoinNonEmpty(" ",
		ops.FormatCount(len(r.TracedSteps), "migration")+".",
		losses[r.Harms.OfKind(harm.LosesData).WorstLevel()],
		summarizeLinterWarnings(r),
		summarizeRehearsal(r))
}

func summarizeLinterWarnings(r review.Result) string {
	counts := answer.CountIfAny(len(r.FindingsOfLevel(lint.Severe)), "severe")
	if warnings := len(r.FindingsOfLevel(lint.Warning)); warnings > 0 {
		counts = answer.JoinNonEmpty(", ", counts, ops.FormatCount(warnings, "warning"))
	}

	switch {
	case counts != "":
		return "The linter warns: " + counts + "."
	case r.Gaps.Has(gap.Facts):
		return "The linter could not check the tables."
	}

	return "No linter warnings."
}

// summarizeRehearsal summarizes the rehearsal in a sentence. It is empty if the rehearsal was not complete.
func summarizeRehearsal(r review.Result) string {
	trace := r.Rehearsal
	switch {
	case trace.Failure != nil:
		return "It failed in a rehearsal."
	case !r.HasPassedRehearsal():
		return ""
	}

	lead := "It succeeded in a rehearsal"
	if !trace.Copy.HasRows() {
		lead += " without rows"
	}
	if r.MayFail() {
		lead += ", but the real database refuses it"
	}

	return answer.JoinNonEmpty(" ", lead+".", describeLiveStatementGap(r))
}

// FormatTitles says what the steps will change and have changed: "Add column orders.note", "Added column orders.note".
func FormatTitles(r review.Result) (title, pastTitle string) {
	steps := r.TracedSteps
	verb := "Apply "
	pastVerb := "Applied "
	if steps[0].Step.Down {
		verb = "Undo "
		pastVerb = "Undid "
	}
	if slices.ContainsFunc(steps, isGenerated) { // their statements do not show what people want
		names := wording.FormatNameRange(ops.Map(steps, getName))
		return verb + names, pastVerb + names
	}
	count := ops.FormatCount(len(steps), "migration")
	suffix := ""
	if slices.ContainsFunc(steps, undoesDeletion) {
		suffix = ", without restoring data"
	}

	changes := SummarizeSteps(steps).MarkHarmful(listWorstStatements(r))
	changes = changes.OmitKeptColumns(r.Rehearsal.Schema.KeptColumns)
	return changes.Title(verb+count) + suffix, changes.PastTitle(pastVerb+count) + suffix
}

// listWorstStatements returns the statements that cause the worst warnings.
func listWorstStatements(r review.Result) (statements []script.Statement) {
	steps := r.TracedSteps
	var harms harm.List = ops.Filter(r.Harms.WithRepeats().ListWarnings(), func(h harm.Harm) bool {
		f := h.Finding
		return f.Statement >= 0 && f.Statement < len(steps[f.Step].Script.Statements) && !isAllowed(f)
	})

	worst := harms.WorstLevel()
	for _, h := range ops.Filter(harms, func(h harm.Harm) bool { return h.Level == worst }) {
		f := h.Finding
		file := steps[f.Step].Script
		cause := f.Statement
		if warnsOfLock(f) && f.Step < len(r.WorkByStep) { // a quick statement keeps its lock until the commit
			cause += findSlowestWork(r.WorkByStep[f.Step][cause:file.AtomicGroupEnd(cause)])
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

// undoesDeletion reports whether a step undoes a migration that has deleted data, and writes no rows that could replace
// it.
func undoesDeletion(s lint.ParsedStep) bool {
	up := s.Step.Migration.Up
	if !s.Step.Down || up == nil {
		return false
	}

	writesRows := func(s script.Statement) bool { return s.Tag == "UPDATE" || s.Tag == "INSERT" }
	return summary.OfScripts(up.Parse()).DeletesData() && !slices.ContainsFunc(s.Script.Statements, writesRows)
}

// SummarizeSteps leaves out the statements that an earlier attempt has applied.
func SummarizeSteps(steps []lint.ParsedStep) summary.Summary {
	return summary.OfScripts(ops.Map(steps, func(s lint.ParsedStep) script.Script {
		remaining := s.Script
		remaining.Statements = remaining.Statements[min(s.Step.AppliedStatements, len(remaining.Statements)):]
		return remaining
	})...)
}

func isGenerated(s lint.ParsedStep) bool { return s.Step.File().IsGenerated }

func getName(s lint.ParsedStep) string { return s.Step.Migration.Name }
