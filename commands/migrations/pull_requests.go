package migrations

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/render"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/models"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/text/markdown"
)

// One call of UpdateComments does only so much, to keep within GitHub's limits. The next call continues.
const (
	maxCheckedPullRequests = 20
	maxWrittenComments     = 3
)

const (
	commentMarker   = "<!-- dbbot migrations "
	maxCommentBytes = 60_000 // GitHub accepts 65,536 characters
)

// BranchDatabase is a database that gets the migrations of a branch.
type BranchDatabase struct {
	Target ops.Target
	Branch string // empty for the default branch
}

// Commenter keeps one comment on each open pull request that changes migrations.
type Commenter struct {
	Tools     Tools
	GitHub    *git.PullRequestClient
	Databases []BranchDatabase // all of one repository

	mu      sync.Mutex
	baseSum string         // of the migrations on the branches of all databases
	handled map[int]string // by number, the marker for which the pull request was last checked
	unsent  map[int]string // by number, a comment that GitHub has not accepted, so that dbbot does not plan again
}

// UpdateComments plans a pull request once after each push, and after each change of the merged migrations. It wakes no
// database at other times.
func (c *Commenter) UpdateComments(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	open, err := c.GitHub.ListOpen(ctx)
	if err == nil && len(open) > 0 {
		c.baseSum, err = c.hashMergedMigrations(ctx)
	}
	if err != nil {
		return err
	}

	if c.handled == nil {
		c.handled, c.unsent = map[int]string{}, map[int]string{}
	}
	isClosed := func(number int, _ string) bool {
		return !slices.ContainsFunc(open, func(pull git.PullRequest) bool { return pull.Number == number })
	}
	maps.DeleteFunc(c.handled, isClosed)
	maps.DeleteFunc(c.unsent, isClosed)

	changed := ops.Filter(open, func(pull git.PullRequest) bool { return c.handled[pull.Number] != c.formatMarker(pull) })
	writtenCount, startedAt := 0, time.Now()
	deadline, hasDeadline := ctx.Deadline()
	for _, pull := range changed[:min(len(changed), maxCheckedPullRequests)] {
		isLate := hasDeadline && time.Since(startedAt) > deadline.Sub(startedAt)/4 // each rehearsal must get most of the time
		if writtenCount == maxWrittenComments || isLate {
			break
		}

		needsComment, pullErr := c.updateComment(ctx, pull)
		if needsComment {
			writtenCount++
		}
		if pullErr == nil {
			c.handled[pull.Number] = c.formatMarker(pull)
			delete(c.unsent, pull.Number)
		}
		if !errors.Is(pullErr, errMigrationRuns) {
			err = cmp.Or(err, pullErr)
		}
	}
	return err
}

// hashMergedMigrations ignores commits that change no migration. It fails only if it can read no branch, so that a deleted
// branch of staging stops no comment.
func (c *Commenter) hashMergedMigrations(ctx context.Context) (string, error) {
	readings := ops.MapParallel(c.Databases, func(d BranchDatabase) FolderReading {
		return ReadMigrationFiles(ctx, c.folderOf(d))
	})
	if !slices.ContainsFunc(readings, func(r FolderReading) bool { return r.Err == nil }) {
		return "", readings[0].Err
	}

	sum := sha256.New()
	for _, reading := range readings {
		fmt.Fprintln(sum, reading.Set.Faults)
		for _, m := range reading.Set.Migrations {
			if m.Up != nil {
				fmt.Fprintln(sum, m.Name, m.Version, m.Up.Sum+m.Up.WholeSum)
			}
		}
	}
	return string(sum.Sum(nil)), nil
}

func (c *Commenter) folderOf(d BranchDatabase) planner.Folder {
	return c.Tools.Databases[d.Target.Database].Migrations
}

// formatMarker returns the invisible first line of a comment. It tells a new process whether the comment is current.
func (c *Commenter) formatMarker(pull git.PullRequest) string {
	state := sha256.Sum256(fmt.Appendln(nil, pull.Head.SHA, pull.Base.Ref, pull.Base.Repo.Private, c.baseSum))
	return fmt.Sprintf("%s%x -->", commentMarker, state[:8])
}

func (c *Commenter) updateComment(ctx context.Context, pull git.PullRequest) (needsComment bool, _ error) {
	comment, err := c.GitHub.FindOwnComment(ctx, pull.Number, commentMarker)
	if err != nil || strings.HasPrefix(comment.Body, c.formatMarker(pull)) {
		return false, err
	}

	if strings.HasPrefix(c.unsent[pull.Number], c.formatMarker(pull)) {
		comment.Body = c.unsent[pull.Number]
		return true, c.GitHub.WriteComment(ctx, pull.Number, comment)
	}

	changedFiles, err := c.GitHub.ListChangedFiles(ctx, pull.Number)
	if err != nil {
		return false, err
	}
	blocks, err := c.describeForDatabases(ctx, pull, changedFiles)
	if err != nil || len(blocks) == 0 && comment.ID == 0 {
		return err != nil, err
	}
	if len(blocks) == 0 {
		blocks = []string{"This pull request no longer changes migrations that dbbot runs."}
	}

	commit := markdown.Escape(pull.Head.SHA[:min(len(pull.Head.SHA), 7)])
	comment.Body = c.formatMarker(pull) + "\n" + markdown.JoinBlocks(blocks, maxCommentBytes) +
		"<sub>dbbot checked " + commit + ". It checks again after a push, and when other migrations are merged.</sub>"
	c.unsent[pull.Number] = comment.Body
	return true, c.GitHub.WriteComment(ctx, pull.Number, comment)
}

// describeForDatabases plans for production, even if the pull request goes to the branch of staging first.
func (c *Commenter) describeForDatabases(ctx context.Context, pull git.PullRequest, changedFiles []string) (blocks []string, err error) {
	followsBase := func(d BranchDatabase) bool { return cmp.Or(d.Branch, pull.Base.Repo.DefaultBranch) == pull.Base.Ref }
	for _, d := range c.Databases {
		folder := c.folderOf(d)
		related := ops.Filter(c.Databases, func(other BranchDatabase) bool { return isSameFolder(folder, c.folderOf(other)) })
		staging := ops.Filter(related, func(other BranchDatabase) bool { return !other.Target.IsProduction() })
		if len(staging) == len(related) { // without production, each database gets a plan
			staging = nil
		}

		getsPlan := !slices.Contains(staging, d) && (followsBase(d) || slices.ContainsFunc(staging, followsBase))
		if !getsPlan {
			continue
		}

		var view answer.View
		review := pullRequestReview{tools: c.Tools, target: d.Target, pull: pull, staging: staging}
		if hasFileInFolder(changedFiles, folder.Dir) {
			view, err = review.buildView(ctx)
		}
		if err == nil && folder.Tool == planner.Prisma && slices.ContainsFunc(changedFiles, models.IsSchemaFile) {
			err = review.addModelProblem(ctx, &view)
		}
		if err != nil {
			return nil, err
		}
		blocks = append(blocks, formatMarkdown(view)...)
	}
	return blocks, nil
}

func hasFileInFolder(files []string, dir string) bool {
	prefix := strings.TrimPrefix(path.Clean(dir)+"/", "./")
	return slices.ContainsFunc(files, func(file string) bool { return strings.HasPrefix(file, prefix) })
}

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
		verdict := answer.Textf("%v: %s. %v", database, view.Severity.String(), p.describeCommand())
		return answer.Paragraph(view.Severity, verdict)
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
	preview.otherDatabases = ops.Filter(preview.otherDatabases, func(other otherDatabase) bool { // only with news
		i := slices.IndexFunc(p.staging, func(d BranchDatabase) bool { return d.Target == other.target })
		severity, _ := preview.describeRunOn(other)
		return i < 0 || stagingLines[i] == nil || severity > ops.OK
	})

	view := p.describePlan(ctx, preview, err)
	view.AddSections(stagingLines...)
	view.Notes = []answer.Text{p.describeCommand()}
	return view, nil
}

// previewChange reads only the files of a fork. Its SQL never reaches the database, not even to count rows.
func (p pullRequestReview) previewChange(ctx context.Context) (migrationPreview, error) {
	wanted := wantedSteps{target: p.target, revision: p.pull.Head.SHA, baseBranch: p.pull.Base.Ref}
	wanted.isTrusted = !p.pull.IsFromFork()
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
	line := fmt.Sprintf("/db migrate plan %s from #%d", command.QuoteArg(p.target.Database), p.pull.Number)
	return answer.Textf("In Slack: %v", answer.LiteralSpan(line))
}

// maxCommentSQLBytes is small, because the pull request itself shows the files.
const maxCommentSQLBytes = 4000

// formatMarkdown returns the paragraphs of a short view.
func formatMarkdown(view answer.View) []string {
	if view.Title == "" {
		return nil
	}

	heading := "### " + markdown.SeverityMark(view.Severity) + markdown.Escape(view.Title)
	blocks := []string{heading, markdown.Line(view.Lead)}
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
