package migrations

import (
	"cmp"
	"context"
	"errors"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
)

// addModelProblem puts a missing migration before the plan. The view is zero if the pull request has no migration.
func (p pullRequestReview) addModelProblem(ctx context.Context, view *answer.View) error {
	check, err := p.checkModels(ctx)
	if err != nil || check.DescribeProblem() == "" {
		return err
	}

	problem, title := answer.Paragraph(ops.Unknown, answer.PlainText(check.DescribeProblem())), view.Title
	if len(check.Missing) > 0 {
		problem.Severity, problem.Lines = ops.Critical, answer.NonEmptyLines(MissingMigrationFix)
		title = "A migration is missing"
	}
	if view.Title == "" {
		view.Lead = answer.Textf("This concerns %v.", requests.DescribeTarget(p.target))
	}

	plan := view.Parts
	view.Title, view.Parts = cmp.Or(title, "The models were not checked"), nil
	view.AddWithSeverity(problem)
	view.Parts = append(view.Parts, plan...)
	return nil
}

// checkModels compares with the commit at which the pull request left its base, so it judges only its own models.
func (p pullRequestReview) checkModels(ctx context.Context) (ModelCheck, error) {
	files := p.tools.readMigrationFilesAfterMerge(ctx, wantedSteps{target: p.target, revision: p.pull.Head.SHA, baseBranch: p.pull.Base.Ref})
	switch {
	case errors.Is(files.Err, ops.ErrUnavailable):
		return ModelCheck{}, files.Err
	case files.Err != nil:
		return ModelCheck{UncheckedReason: "It cannot read the migrations."}, ctx.Err()
	case files.Set.Change == nil: // the base has this commit already
		return ModelCheck{}, nil
	case files.Set.Change.AncestorID == "":
		return ModelCheck{UncheckedReason: "The branch has no recent commit in common with its base."}, nil
	case p.pull.IsFromFork():
		check, err := p.tools.ReadModelChange(ctx, p.target, files.Set, files.Set.Change.AncestorID)
		if check.AddsColumns() {
			check.UncheckedReason = "It does not ask the database about a fork."
		}
		return check, err
	}

	check, err := p.tools.CheckModels(ctx, p.target, files.Set, files.Set.Change.AncestorID)
	if check.IsDuringMigration {
		return check, errMigrationRuns
	}
	return check, err
}
