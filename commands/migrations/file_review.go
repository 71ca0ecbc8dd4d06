package migrations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/render"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/report"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// The plan of a branch or a pull request judges only its own change. Other pending migrations wait, and run before it.

var (
	errNothingToRun    = &ops.Error{Message: "This change runs no migration on the database."}
	errBreaksTheFolder = &ops.Error{Message: "No migration can run after this change."}
)

// changesMigrations is false if only other files of the folder change, such as a README.
func (d DatabaseMigrations) changesMigrations() bool {
	change := d.Set.Change
	return change != nil &&
		(slices.ContainsFunc(d.Set.Migrations, change.AddsOrEdits) || len(report.CheckMerge(d.Set, nil)) > 0)
}

// checkChangeHasPlan returns nil for merged files.
func (d DatabaseMigrations) checkChangeHasPlan() error {
	change := d.Set.Change
	switch {
	case change == nil:
		return nil
	case len(change.Conflicts) > 0, len(d.Set.Faults) > len(change.Base.Faults):
		return errBreaksTheFolder
	case len(d.Status.Failed)+len(d.Status.Faults) == 0 && !slices.ContainsFunc(d.Status.Pending, change.AddsOrEdits):
		return errNothingToRun
	}
	return nil
}

// splitWaitingSteps lets the waiting steps run first even if they are newer, because they are merged first. But those
// after an edited file may need it, so they keep their place.
func splitWaitingSteps(change *planner.Change, steps []apply.PreparedStep) (waiting, judged []apply.PreparedStep) {
	isOwn := func(s apply.PreparedStep) bool { return change.AddsOrEdits(s.Step.Migration) }
	if change == nil || !slices.ContainsFunc(steps, isOwn) {
		return nil, steps
	}

	followsEdit := false
	for i, s := range steps {
		switch {
		case isOwn(s):
			judged = append(judged, s)
			followsEdit = followsEdit || !change.Adds(s.Step.Migration)
		case !followsEdit:
			waiting = append(waiting, s)
		case slices.ContainsFunc(steps[i:], isOwn):
			judged = append(judged, s)
		}
	}
	return waiting, judged
}

func (m migrationPreview) waitingStepsSection() *answer.Section {
	names := ops.Map(m.waitingSteps, getName)
	if len(names) == 0 {
		return nil
	}

	const format = "%s had not run yet. This plan begins after %s."
	summary := answer.Textf(format, answer.JoinNames(names), ops.Plural(len(names), "it", "them"))
	return newSection("waiting_migrations", "Merged earlier", ops.NoSeverity, summary)
}

// checkMerge returns what an unmerged change breaks in the folder.
func (d DatabaseMigrations) checkMerge() []report.Finding {
	if d.Set.Change == nil {
		return nil
	}
	return report.CheckMerge(d.Set, d.Status.UnappliedOfBase())
}

// changedFilesSection shows the findings of checkMerge. It may be nil.
func (d DatabaseMigrations) changedFilesSection() *answer.Section {
	var severity ops.Severity
	var lines []answer.Text
	for _, f := range d.checkMerge() {
		severity = max(severity, f.Level.ToSeverity())
		lines = append(lines, answer.PlainText(f.What+" "+f.Why))
	}
	lines = answer.TruncateLines(1+maxShownRisks, lines, "and %d more files")
	return newSection("changed_files", "Files", severity, lines...)
}

// viewWithoutPlan says what the files of a change show, and why there is no plan.
func (d DatabaseMigrations) viewWithoutPlan(ctx context.Context, planErr error) answer.View {
	view := d.viewOfFiles(ctx, planErr)
	if !isExplainedByFiles(planErr) {
		reason := ops.ErrorMessageWithHint(planErr, "See dbbot's log.")
		view.AddProblem(ops.Unknown, answer.PlainText(noPlanText+" "+reason))
	}
	return view
}

const noPlanText = "dbbot has no plan for the database."

func isExplainedByFiles(planErr error) bool {
	return errors.Is(planErr, errNothingToRun) || errors.Is(planErr, errBreaksTheFolder)
}

// viewOfFiles has no names, sizes or errors from the database. planErr may be nil.
func (d DatabaseMigrations) viewOfFiles(ctx context.Context, planErr error) answer.View {
	view := answer.NewShort(ops.OK, "The migrations have changed")
	view.Lead = answer.Textf("This concerns %v.", requests.DescribeTarget(d.Target))
	if section := d.changedFilesSection(); section != nil {
		view.AddWithSeverity(requests.AsParagraph(*section))
	}

	switch {
	case d.Set.Change == nil:
		view.AddProblem(ops.Critical, answer.PlainText("dbbot cannot read the migrations of this pull request."))
	case errors.Is(planErr, errNothingToRun):
		view.AddParagraph(ops.NoSeverity, answer.PlainText(errNothingToRun.Message))
	default:
		addLinterFindings(ctx, view, d.Set)
	}
	return *view
}

func addLinterFindings(ctx context.Context, view *answer.View, set planner.MigrationSet) {
	var added, earlier []planner.Step
	addedBytes := 0
	for _, step := range listUpSteps(set) {
		if set.Change.Adds(step.Migration) {
			added = append(added, step)
			addedBytes += len(step.File().SQL)
		} else {
			earlier = append(earlier, step)
		}
	}
	if len(added) == 0 {
		return
	}
	if addedBytes > maxParsedBytes {
		const format = "The new files have more than %s, so the linter has not read them."
		view.AddProblem(ops.Unknown, answer.Textf(format, ops.Bytes(maxParsedBytes)))
		return
	}

	request := review.Request{Steps: apply.ParseSteps(added), EarlierSteps: earlier, Tool: set.Tool}
	result, _ := review.Run(ctx, request) // only a database causes errors
	view.Title, _ = proposal.FormatTitles(result)
	for _, h := range result.Harms.OfDetector(harm.Linter).ListWarnings() {
		view.AddProblem(h.Level, proposal.DescribeWithReason(h.Finding))
	}
	if section := newRenameSection(result.Findings, set.Tool); section != nil {
		view.AddWithSeverity(requests.AsParagraph(*section))
	}
}

// maxNewestFiles is how many migrations ViewNewestFiles shows.
const maxNewestFiles = 5

// ViewNewestFiles shows what the linter says about the newest migrations, the newest first. It judges each one as if it
// were the only pending one, and reads no database. The short answer sums it up, and is nil if there are no migrations.
func ViewNewestFiles(ctx context.Context, set planner.MigrationSet, explainsLocks bool) (view answer.View) {
	steps := listUpSteps(set)
	count := min(len(steps), maxNewestFiles)
	if count == 0 {
		return view
	}

	var sections []answer.Section
	var worst lint.Finding
	for i := len(steps) - 1; i >= len(steps)-count; i-- {
		section, warnings := lintFile(ctx, set.Tool, steps[i], steps[:i], explainsLocks)
		if len(warnings) > 0 && warnings[0].Level.ToSeverity() > worst.Level.ToSeverity() {
			worst = warnings[0]
		}
		sections = append(sections, section)
		view.AddSection(section)
	}

	subject := ops.Plural(count, "the only migration", fmt.Sprintf("the newest %d migrations", count))
	view.Title = "The linter's view of " + subject
	view.Lead = answer.PlainText("dbbot has read only the files. A plan also knows the size and use of the tables.")
	view.Short = summarizeFiles(sections, subject)
	view.Short.Title = answer.JoinNonEmpty(". ", view.Short.Title, worst.Message)
	return view
}

func listUpSteps(set planner.MigrationSet) []planner.Step {
	withFile := ops.Filter(set.Migrations, func(m planner.Migration) bool { return m.Up != nil })
	return ops.Map(withFile, func(m planner.Migration) planner.Step { return planner.Step{Migration: m, To: m.Name} })
}

// summarizeFiles is never green, because the files alone do not prove that a migration is harmless.
func summarizeFiles(sections []answer.Section, subject string) *answer.View {
	openings := map[ops.Severity]string{
		ops.Critical: "The linter has severe findings in ",
		ops.Warning:  "The linter warns about ",
		ops.Unknown:  "The linter could not check ",
	}
	for _, severity := range []ops.Severity{ops.Critical, ops.Warning, ops.Unknown} {
		chosen := ops.Filter(sections, func(s answer.Section) bool { return s.Severity == severity })
		if names := ops.Map(chosen, func(s answer.Section) string { return s.Title }); len(names) > 0 {
			return answer.NewShort(severity, openings[severity]+ops.JoinNames(names, len(names)))
		}
	}
	return answer.NewShort(ops.NoSeverity, "The linter has no warning about "+subject)
}

// lintFile also returns the warnings that count for the verdict.
func lintFile(
	ctx context.Context, tool planner.Tool, step planner.Step, earlier []planner.Step, explainsLocks bool,
) (_ answer.Section, worstFirst []lint.Finding) {
	section := answer.Section{ID: "migration", Title: step.Migration.Name, Severity: ops.Unknown}
	if len(step.File().SQL) > maxParsedBytes {
		section.Summary = answer.Textf("not read, because it has more than %s", ops.Bytes(maxParsedBytes))
		return section, nil
	}

	steps := apply.ParseSteps([]planner.Step{step})
	result, err := review.Run(ctx, review.Request{Steps: steps, EarlierSteps: earlier, Tool: tool})
	if err != nil {
		section.Summary = answer.PlainText(ops.ErrorMessage(err, "The linter has failed."))
		return section, nil
	}

	findings := slices.Concat(result.FindingsOfLevel(lint.Severe), result.FindingsOfLevel(lint.Warning))
	warnings, lockNotes := splitLockNotes(findings)
	section.Severity = lint.WorstUnallowedLevel(warnings).ToSeverity()
	section.Summary = answer.PlainText(ops.FormatCount(len(warnings), "finding"))
	if len(warnings) == 0 {
		section.Summary = answer.PlainText("no warning")
	}

	section.Lines = listFirstFindings(result, warnings)
	if explainsLocks {
		section.Lines = append(section.Lines, listFirstFindings(result, lockNotes)...)
	} else if len(lockNotes) > 0 {
		section.Lines = append(section.Lines, summarizeLockNotes(lockNotes))
	}
	return section, warnings
}

// splitLockNotes turns the warnings whose only harm is a lock into notes. Whether they matter depends on the size of
// the table, which the files do not tell.
func splitLockNotes(findings []lint.Finding) (warnings, lockNotes []lint.Finding) {
	for _, f := range findings {
		if f.IsAboutLock && f.Level == lint.Warning && !f.LosesData {
			f.Level = lint.Note
			lockNotes = append(lockNotes, f)
		} else {
			warnings = append(warnings, f)
		}
	}
	return warnings, lockNotes
}

func summarizeLockNotes(notes []lint.Finding) answer.Text {
	keys := ops.AppendNew(nil, ops.Map(notes, func(f lint.Finding) string { return f.Table })...)
	tables := ops.Map(ops.Subtract(keys, []string{""}), schema.DisplayName)
	names := cmp.Or(ops.JoinNames(tables, len(tables)), "tables")
	return answer.Textf("note: It locks %s. That matters only for large or busy tables. --details shows more.", names)
}

func listFirstFindings(result review.Result, findings []lint.Finding) []answer.Text {
	first := proposal.ConvertFindings(result, findings[:min(len(findings), maxShownRisks)])
	lines := slices.Concat(ops.Map(first, render.DescribeFinding)...)
	if hidden := len(findings) - maxShownRisks; hidden > 0 {
		lines = append(lines, answer.Textf("and %d more, which dbbot lint --all shows", hidden))
	}
	return lines
}

// DescribeState says in a few words whether a database has its migrations, and reports whether a fault stops them.
func (t Tools) DescribeState(ctx context.Context, target ops.Target) (state string, cannotRun bool) {
	d, err := t.ReadDatabaseMigrations(ctx, target)
	switch {
	case err != nil:
		return "unknown", false
	case d.Status.Running != nil:
		return "one is running", false
	case len(d.Status.Failed) > 0:
		return "one has failed", true
	case len(d.Status.Faults) > 0:
		return "cannot run", true
	case len(d.Status.Pending) > 0:
		return fmt.Sprintf("%d pending", len(d.Status.Pending)), false
	}
	return "none pending", false
}
