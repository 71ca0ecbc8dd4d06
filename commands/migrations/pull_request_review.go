package migrations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/markdown"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/migrate/git"
	"github.com/dbbot/dbbot/ops/migrate/review"
	"github.com/dbbot/dbbot/ops/migrate/review/lint"
)

// pullRequestReview is the part of a comment that is about one database.
type pullRequestReview struct {
	tools     Tools
	target    ops.Target
	pull      git.PullRequest
	isTrusted bool
}

// buildView returns the zero value if the pull request changes no migration of the database, and an error if another
// attempt may help.
//
// SQL that is not trusted never reaches the database, not even as a question about its rows. A public comment has only
// what follows from the files, and the severity of the plan.
func (p pullRequestReview) buildView(ctx context.Context) (answer.View, error) {
	view, folderProblems, err := p.checkFiles(ctx)
	switch {
	case err != nil || view.Title == "":
		return view, err
	case !p.isTrusted:
		view.AddProblem(ops.Unknown, answer.PlainText("dbbot has read only the files, because they come from a fork or from a person who cannot push."))
		return view, nil
	}

	wanted := wantedSteps{target: p.target, revision: p.pull.Head.SHA, isTrusted: true}
	preview, err := p.tools.previewAndRehearseMigration(ctx, wanted, ops.RiskChange, planUpSteps)
	isPrivate := p.pull.Base.Repo.Private
	switch {
	case errors.Is(err, ops.ErrUnavailable):
		return view, err
	case err != nil && isPrivate:
		p.addLimit(&view, ops.Unknown, "dbbot has no plan for the database. "+ops.ErrorMessageWithHint(err, "See dbbot's log."))
	case err != nil:
		p.addLimit(&view, ops.Unknown, "dbbot has no plan for the database.")
	case isPrivate:
		view = *preview.shortAnswerView(preview.planView(), command.UnrestrictedAsker)
		view.AddProblem(ops.Critical, folderProblems...)
		view.Notes = []answer.Text{p.describeCommand()}
	default:
		severity := preview.shortAnswerView(preview.planView(), command.UnrestrictedAsker).Severity
		p.addLimit(&view, severity, "The plan for the database is "+severity.String()+". This repository is public, so its details are only in Slack.")
	}
	return view, nil
}

func (p pullRequestReview) addLimit(view *answer.View, severity ops.Severity, sentence string) {
	view.AddProblem(severity, answer.PlainText(sentence))
	view.Notes = []answer.Text{p.describeCommand()}
}

func (p pullRequestReview) describeCommand() answer.Text {
	return answer.Textf("In Slack: %v", answer.LiteralSpan(fmt.Sprintf("/db migrate plan %s from #%d", command.QuoteArg(p.target.Database), p.pull.Number)))
}

// checkFiles reads only the repository. The view includes folderProblems.
func (p pullRequestReview) checkFiles(ctx context.Context) (none answer.View, folderProblems []answer.Text, _ error) {
	folder := p.tools.Databases[p.target.Database].Migrations
	branch := p.tools.ReadMigrationFiles(ctx, folder)
	folder.Revision = p.pull.Head.SHA
	changed := p.tools.ReadMigrationFiles(ctx, folder)
	if branch.Err != nil || errors.Is(changed.Err, ops.ErrUnavailable) {
		return none, nil, cmp.Or(branch.Err, changed.Err)
	}

	problems := slices.Clone(changed.Set.Faults)
	if changed.Err != nil {
		problems = []string{"dbbot cannot read the migrations of this pull request."}
	}
	added, edited := findAddedAndEdited(branch.Set, changed.Set)
	for _, name := range edited {
		problems = append(problems, answer.ShortName(name)+" differs from the merged file. Databases that have it do not run it again.")
	}
	if len(added)+len(problems) == 0 {
		return none, nil, nil
	}

	view := answer.NewShort(ops.OK, "The migrations have changed")
	view.Lead = answer.Textf("This concerns %v.", requests.DescribeTarget(p.target))
	folderProblems = answer.NonEmptyLines(problems...)
	view.AddProblem(ops.Critical, folderProblems...)
	if len(added) > 0 {
		addLinterFindings(ctx, view, branch.Set, added)
	}
	return *view, folderProblems, nil
}

func findAddedAndEdited(branch, changed migrate.MigrationSet) (added []migrate.Step, editedNames []string) {
	for _, m := range changed.Migrations {
		i := slices.IndexFunc(branch.Migrations, func(merged migrate.Migration) bool { return merged.Name == m.Name })
		switch {
		case m.Up == nil:
		case i < 0:
			added = append(added, migrate.Step{Migration: m, To: m.Name})
		case branch.Migrations[i].Up != nil && !ops.HasSameSQLTokens(string(branch.Migrations[i].Up.SQL), string(m.Up.SQL)):
			editedNames = append(editedNames, m.Name)
		}
	}
	return added, editedNames
}

func addLinterFindings(ctx context.Context, view *answer.View, branch migrate.MigrationSet, added []migrate.Step) {
	size := 0
	for _, step := range added {
		size += len(step.File().SQL)
	}
	if size > maxParsedBytes {
		view.AddProblem(ops.Unknown, answer.Textf("The new files have more than %s, so the linter has not read them.", ops.Bytes(maxParsedBytes)))
		return
	}

	merged, _ := findAddedAndEdited(migrate.MigrationSet{}, branch)
	steps := apply.ParseSteps(added)
	view.Title = formatPlanTitle(steps)
	result, _ := review.Run(ctx, review.Request{Steps: steps, EarlierSteps: merged, Tool: branch.Tool}) // only a database causes errors
	for _, f := range result.Findings {
		if f.Level != lint.Note && f.AllowReason == "" {
			view.AddProblem(severityOfFinding(f), answer.PlainText(answer.JoinNonEmpty(" ", f.Message, f.Why)))
		}
	}
}

// maxCommentSQLBytes is small, because the pull request itself shows the files.
const maxCommentSQLBytes = 4000

// formatMarkdown returns the paragraphs of a short view.
func formatMarkdown(view answer.View) []string {
	if view.Title == "" {
		return nil
	}

	blocks := []string{"### " + markdown.SeverityMark(view.Severity) + markdown.Escape(view.Title), formatMarkdownLine(view.Lead)}
	for _, part := range view.Parts {
		if s := part.Section; s != nil {
			lines := ops.Map(append([]answer.Text{s.Summary}, s.Lines...), formatMarkdownLine)
			blocks = append(blocks, markdown.SeverityMark(s.Severity)+strings.Join(lines, "\n"))
		}
		if code := part.Code; code != nil && len(code.Text) <= maxCommentSQLBytes {
			blocks = append(blocks, markdown.SQLBlock(code.Text))
		}
	}
	return append(blocks, ops.Map(view.Notes, formatMarkdownLine)...)
}

// formatMarkdownLine keeps a literal at the end of a line in one piece, such as a command to copy.
func formatMarkdownLine(line answer.Text) string {
	last := len(line) - 1
	if last < 0 || line[last].Kind != answer.Literal {
		return markdown.Escape(line.String())
	}
	return markdown.Escape(line[:last].String()) + " " + markdown.Code(line[last].Text)
}
