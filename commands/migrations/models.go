package migrations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/models"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/runner"
)

// The advice for release.ModelCheck.Missing, and its consequences.
const (
	MissingMigrationFix  = "Create the migration with prisma migrate dev, or write it by hand."
	ReleasedModelsEffect = "This code is already released, so queries that use it fail. No release waits for it."
	UnheldModelsEffect   = "No release waits for dbbot, so queries of this code fail when it is live."
)

// FormatMissingTitle names the first of at least one missing table or column.
func FormatMissingTitle(database string, missing []string) string {
	title := answer.ShortName(database) + " lacks a migration for " + answer.ShortName(missing[0])
	if len(missing) > 1 {
		return fmt.Sprintf("%s and %d more", title, len(missing)-1)
	}
	return title
}

// AddsColumns is also true if a model only begins to name its schema.
func AddsColumns(m release.ModelCheck) bool { return len(m.ListAdded("")) > 0 }

// DescribeModelProblem returns "" if there is none.
func DescribeModelProblem(m release.ModelCheck) string {
	switch {
	case len(m.Missing) > 0:
		return "schema.prisma needs " + answer.JoinNames(m.Missing) + ", which no migration creates."
	case m.UncheckedReason != "":
		return "dbbot could not compare schema.prisma with the migrations. " + m.UncheckedReason
	}
	return ""
}

// ReadModelChange reads only the repository. It returns the zero value for a project without such models, and an error
// only if another attempt may help.
func (t Tools) ReadModelChange(
	ctx context.Context, target ops.Target, set planner.MigrationSet, base string,
) (check release.ModelCheck, _ error) {
	folder := t.Databases[target.Database].Migrations
	repository, isInGit := folder.Repository.(*git.Repository)
	if !isInGit || set.Tool != planner.Prisma || base == "" {
		return check, nil
	}

	var beforeErr, afterErr error
	check.Before, beforeErr = repository.ReadModels(ctx, folder.Dir, base)
	check.After, afterErr = repository.ReadModels(ctx, folder.Dir, set.Commit.ID)
	switch {
	case errors.Is(beforeErr, models.ErrNoSchema) && (afterErr == nil || errors.Is(afterErr, models.ErrNoSchema)):
		return check, nil
	case errors.Is(errors.Join(beforeErr, afterErr), ops.ErrUnavailable), ctx.Err() != nil:
		return release.ModelCheck{}, cmp.Or(ctx.Err(), errors.Join(beforeErr, afterErr))
	case afterErr != nil:
		check.UncheckedReason = ops.ErrorMessageWithHint(afterErr, "It cannot read the file.")
	case beforeErr != nil:
		check.Before, check.UncheckedReason = check.After, "It cannot read the earlier version of the file."
	}
	return check, nil
}

// CheckModels judges the change from a base commit to the commit of the set, whose SQL must be trusted. It reads the
// database only if the change adds columns.
func (t Tools) CheckModels(
	ctx context.Context, target ops.Target, set planner.MigrationSet, base string,
) (release.ModelCheck, error) {
	check, err := t.ReadModelChange(ctx, target, set, base)
	if err != nil || !AddsColumns(check) {
		return check, err
	}

	session := t.Migrator.NewSession(target.Database)
	defer session.Close()
	server, history, err := session.ReadHistory(ctx) // first, so that no migration ends unnoticed between the two reads
	comparison := models.Comparison{Change: check.Change, DefaultSchema: server.Schema}
	if err == nil {
		_, err = session.RunReadOnly(ctx, comparison.ReadDatabase)
	}
	if errors.Is(err, ops.ErrUnavailable) {
		return check, err
	}
	if err != nil {
		check.UncheckedReason = "It cannot read the columns of the database."
		return check, ctx.Err()
	}

	changedColumns, reason := t.rehearsePendingColumns(ctx, session, target, set.CompareWith(history))
	check.Missing, check.IsDuringMigration = comparison.ListMissing(changedColumns), history.Running != nil
	if reason != "" && len(check.Missing) > 0 {
		check.Missing, check.UncheckedReason = nil, reason
	}
	return check, ctx.Err()
}

// rehearsePendingColumns shares its rehearsal with the plan of the same files.
func (t Tools) rehearsePendingColumns(
	ctx context.Context, session runner.Session, target ops.Target, status planner.Status,
) (existsAfterwards map[string]bool, unknownReason string) {
	const notRehearsed = "The pending migrations have not passed a rehearsal."
	switch {
	case status.UnknownReason != nil, status.Running != nil, len(status.Failed) > 0:
		return nil, notRehearsed
	case len(status.Pending) == 0:
		return nil, ""
	case !t.Rehearsals.CanRehearse(target.Database):
		return nil, "Before they have run, this needs rehearse: true in dbbot.yml."
	}

	steps, err := planUpSteps(status, wantedSteps{target: target})
	preview := migrationPreview{steps: apply.ParseSteps(steps)}
	if err != nil || preview.checkStepsCanRun() != nil {
		return nil, notRehearsed
	}

	trace := session.Rehearse(ctx, review.ToParsedSteps(preview.steps), t.findOriginWithoutRows(ctx, target, steps))
	if trace.Schema.ChangedColumns == nil {
		return nil, notRehearsed
	}
	return trace.Schema.ChangedColumns, ""
}

// findOriginWithoutRows counts the steps as merged if the configured branch has each of their files.
func (t Tools) findOriginWithoutRows(ctx context.Context, target ops.Target, steps []planner.Step) review.Origin {
	branch := ReadFolderForStatus(ctx, t.Databases[target.Database].Migrations)
	for _, step := range steps {
		hasFile := func(m planner.Migration) bool { return m.Up != nil && m.Up.Sum == step.File().Sum }
		if branch.Err != nil || !slices.ContainsFunc(branch.Set.Migrations, hasFile) {
			return review.Unmerged
		}
	}
	return review.MergedWithoutRows
}

// addModelProblem puts a missing migration before the plan. The view is zero if the pull request has no migration.
func (p pullRequestReview) addModelProblem(ctx context.Context, view *answer.View) error {
	check, err := p.checkModels(ctx)
	if err != nil || DescribeModelProblem(check) == "" {
		return err
	}

	problem := answer.Paragraph(ops.Unknown, answer.PlainText(DescribeModelProblem(check)))
	title := view.Title
	if len(check.Missing) > 0 {
		problem.Severity = ops.Critical
		problem.Lines = answer.NonEmptyLines(MissingMigrationFix)
		title = "A migration is missing"
	}
	if view.Title == "" {
		view.Lead = answer.Textf("This concerns %v.", requests.DescribeTarget(p.target))
	}

	plan := view.Parts
	view.Title = cmp.Or(title, "The models were not checked")
	view.Parts = nil
	view.AddWithSeverity(problem)
	view.Parts = append(view.Parts, plan...)
	return nil
}

// checkModels compares with the commit at which the pull request left its base, so it judges only its own models.
func (p pullRequestReview) checkModels(ctx context.Context) (release.ModelCheck, error) {
	wanted := wantedSteps{target: p.target, revision: p.pull.Head.SHA, baseBranch: p.pull.Base.Ref}
	files := p.tools.readMigrationFilesAfterMerge(ctx, wanted)
	switch {
	case errors.Is(files.Err, ops.ErrUnavailable):
		return release.ModelCheck{}, files.Err
	case files.Err != nil:
		return release.ModelCheck{UncheckedReason: "It cannot read the migrations."}, ctx.Err()
	case files.Set.Change == nil: // the base has this commit already
		return release.ModelCheck{}, nil
	case files.Set.Change.AncestorID == "":
		return release.ModelCheck{UncheckedReason: "The branch has no recent commit in common with its base."}, nil
	case p.pull.IsFromFork():
		check, err := p.tools.ReadModelChange(ctx, p.target, files.Set, files.Set.Change.AncestorID)
		if AddsColumns(check) {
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
