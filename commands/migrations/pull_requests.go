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
