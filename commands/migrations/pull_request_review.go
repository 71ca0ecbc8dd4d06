package migrations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/render"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/text/markdown"
)

// stagingTimeout limits the plan for a database that gets only one line, so that it cannot hold up the comment.
const stagingTimeout = time.Minute

// errMigrationRuns postpones a comment, because there is no plan during a migration.
var errMigrationRuns = errors.New("a migration is running")

// pullRequestReview is the part of a comment that is about one database.
type pullRequestReview struct {
	tools   Tools
	target  ops.Target
	pull    git.PullRequest
	staging []BranchDatabase // they get the migrations before target, and one line each
}

// summarizePlan returns nil if the branch of the database has the change already.
func (p pullRequestReview) summarizePlan(ctx context.Context) *answer.Section {
	timeout := stagingTimeout
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline { // the comment must still be sent
		timeout = min(timeout, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	database := requests.DescribeTarget(p.target)
	switch view, err := p.buildView(ctx); {
	case err != nil, view.Severity == ops.Unknown:
		return answer.Paragraph(ops.Unknown, answer.Textf("%v: not checked. %v", database, p.describeCommand()))
	case view.Title == "":
		return nil
	case view.Severity == ops.OK:
		return answer.Paragraph(ops.OK, answer.Textf("%v: OK.", database))
	default:
		return answer.Paragraph(view.Severity, answer.Textf("%v: %s. %v", database, view.Severity.String(), p.describeCommand()))
	}
}

// buildView returns the zero value if the pull request changes no migration of the database, and an error if another
// attempt may help.
func (p pullRequestReview) buildView(ctx context.Context) (answer.View, error) {
	preview, err := p.previewChange(ctx)
	wasRead := preview.Set.Commit != nil
	if !wasRead {
		if base := p.tools.readMigrationFilesAfterMerge(ctx, wantedSteps{target: p.target}); base.Err != nil {
			return answer.View{}, base.Err // the pull request is not the cause
		}
	}

	switch {
	case wasRead && !preview.changesMigrations():
		return answer.View{}, nil
	case errors.Is(err, ops.ErrUnavailable), err != nil && ctx.Err() != nil:
		return answer.View{}, err
	case preview.Status.Running != nil:
		return answer.View{}, errMigrationRuns
	case p.pull.IsFromFork():
		view := preview.viewOfFiles(ctx, err)
		view.AddProblem(ops.Unknown, answer.PlainText("dbbot has read only the files, because they come from a fork."))
		return view, nil
	}

	stagingLines := ops.MapParallel(p.staging, func(d BranchDatabase) *answer.Section {
		return pullRequestReview{tools: p.tools, target: d.Target, pull: p.pull}.summarizePlan(ctx)
	})
	preview.otherDatabases = ops.Filter(preview.otherDatabases, func(other otherDatabase) bool { // only with further news
		i := slices.IndexFunc(p.staging, func(d BranchDatabase) bool { return d.Target == other.target })
		severity, _ := preview.describeRunOn(other)
		return i < 0 || stagingLines[i] == nil || severity > ops.OK
	})

	view := p.describePlan(ctx, preview, err)
	view.AddSections(stagingLines...)
	view.Notes = []answer.Text{p.describeCommand()}
	return view, nil
}

// previewChange reads only the files of a fork. Its SQL never reaches the database, not even as a question about the rows.
func (p pullRequestReview) previewChange(ctx context.Context) (migrationPreview, error) {
	wanted := wantedSteps{target: p.target, revision: p.pull.Head.SHA, baseBranch: p.pull.Base.Ref, isTrusted: !p.pull.IsFromFork()}
	if wanted.isTrusted {
		return p.tools.proposeMigration(ctx, wanted, ops.RiskChange, planUpSteps)
	}

	files := p.tools.readMigrationFilesAfterMerge(ctx, wanted)
	return migrationPreview{DatabaseMigrations: DatabaseMigrations{Target: p.target, Set: files.Set}}, files.Err
}

// describePlan gives a public comment only what follows from the files, and the severity of the plan.
func (p pullRequestReview) describePlan(ctx context.Context, preview migrationPreview, planErr error) answer.View {
	reader := render.Reader{Asker: command.UnrestrictedAsker, IsOnPullRequest: true}
	isPrivate := p.pull.Base.Repo.Private
	switch {
	case isPrivate && planErr == nil:
		return *render.BuildAnswer(preview.decide(), reader) // without the databases that have their own line
	case isPrivate, isExplainedByFiles(planErr):
		return preview.viewWithoutPlan(ctx, planErr)
	}

	view := preview.viewOfFiles(ctx, planErr)
	if planErr != nil {
		view.AddProblem(ops.Unknown, answer.PlainText(noPlanText))
		return view
	}

	const limit = "This repository is public, so its details are only in Slack."
	plan := preview.proposal
	verdict := "The plan for the database is " + plan.Verdict().String() + "."

	var gaps string // without their reasons, which can name objects and servers
	switch {
	case plan.Missing.Rehearsal != "":
		gaps = "The files were not tried, and no live statement was checked."
	case plan.Missing.LiveStatements != "" && preview.HasPassedRehearsal():
		gaps = "Live statements were not checked."
	}
	view.NotChecked = plan.Missing
	view.AddProblem(plan.Verdict(), answer.PlainText(answer.JoinNonEmpty(" ", verdict, gaps, limit)))
	return view
}

func (p pullRequestReview) describeCommand() answer.Text {
	return answer.Textf("In Slack: %v", answer.LiteralSpan(fmt.Sprintf("/db migrate plan %s from #%d", command.QuoteArg(p.target.Database), p.pull.Number)))
}

// maxCommentSQLBytes is small, because the pull request itself shows the files.
const maxCommentSQLBytes = 4000

// formatMarkdown returns the paragraphs of a short view.
func formatMarkdown(view answer.View) []string {
	if view.Title == "" {
		return nil
	}

	blocks := []string{"### " + markdown.SeverityMark(view.Severity) + markdown.Escape(view.Title), markdown.Line(view.Lead)}
	for _, part := range view.Parts {
		if s := part.Section; s != nil {
			lines := ops.Map(append([]answer.Text{s.Summary}, s.Lines...), markdown.Line)
			blocks = append(blocks, markdown.SeverityMark(s.Severity)+strings.Join(lines, "\n"))
		}
		if code := part.Code; code != nil && len(code.Text) <= maxCommentSQLBytes {
			blocks = append(blocks, markdown.SQLBlock(code.Text))
		}
	}
	return append(blocks, ops.Map(view.Notes, markdown.Line)...)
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
