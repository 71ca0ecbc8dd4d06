package migrations

import (
	"context"
	"errors"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/report"
)

// The plan of a branch or a pull request judges only its own change. Other pending migrations wait, and run before it.

var (
	errNothingToRun    = &ops.Error{Message: "This change runs no migration on the database."}
	errBreaksTheFolder = &ops.Error{Message: "No migration can run after this change."}
)

// changesMigrations is false if only other files of the folder change, such as a README.
func (d DatabaseMigrations) changesMigrations() bool {
	change := d.Set.Change
	return change != nil && (slices.ContainsFunc(d.Set.Migrations, change.AddsOrEdits) || len(report.CheckMerge(d.Set, nil)) > 0)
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

// splitWaitingSteps lets the waiting steps run first even if they are newer, because they are merged first. But those after
// an edited file may need it, so they keep their place.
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
		view.AddProblem(ops.Unknown, answer.PlainText(noPlanText+" "+ops.ErrorMessageWithHint(planErr, "See dbbot's log.")))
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
		view.AddProblem(ops.Unknown, answer.Textf("The new files have more than %s, so the linter has not read them.", ops.Bytes(maxParsedBytes)))
		return
	}

	steps := apply.ParseSteps(added)
	result, _ := review.Run(ctx, review.Request{Steps: steps, EarlierSteps: earlier, Tool: set.Tool}) // only a database causes errors
	view.Title, _ = proposal.FormatTitles(result)
	for _, h := range result.Harms.OfDetector(harm.Linter).ListWarnings() {
		view.AddProblem(h.Level, proposal.DescribeWithReason(h.Finding))
	}
	if section := newRenameSection(result.Findings, set.Tool); section != nil {
		view.AddWithSeverity(requests.AsParagraph(*section))
	}
}
