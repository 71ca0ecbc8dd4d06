package migrations

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/markdown"
	"github.com/dbbot/dbbot/ops/migrate/git"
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
	handled map[int]string // by number, the marker for which the pull request was last checked
	unsent  map[int]string // by number, a comment that GitHub has not accepted, so that dbbot does not plan again
}

// UpdateComments plans a pull request once after each push, so it wakes no database at other times.
func (c *Commenter) UpdateComments(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	open, err := c.GitHub.ListOpen(ctx)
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

	changed := ops.Filter(open, func(pull git.PullRequest) bool { return c.handled[pull.Number] != formatMarker(pull) })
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
			c.handled[pull.Number] = formatMarker(pull)
			delete(c.unsent, pull.Number)
		}
		err = cmp.Or(err, pullErr)
	}
	return err
}

// formatMarker returns the invisible first line of a comment. It tells a new process whether the comment is current.
func formatMarker(pull git.PullRequest) string {
	state := sha256.Sum256(fmt.Appendln(nil, pull.Head.SHA, pull.Base.Ref, pull.Base.Repo.Private))
	return fmt.Sprintf("%s%x -->", commentMarker, state[:8])
}

func (c *Commenter) updateComment(ctx context.Context, pull git.PullRequest) (needsComment bool, _ error) {
	comment, err := c.GitHub.FindOwnComment(ctx, pull.Number, commentMarker)
	if err != nil || strings.HasPrefix(comment.Body, formatMarker(pull)) {
		return false, err
	}

	if strings.HasPrefix(c.unsent[pull.Number], formatMarker(pull)) {
		comment.Body = c.unsent[pull.Number]
		return true, c.GitHub.WriteComment(ctx, pull.Number, comment)
	}

	databases := ops.Filter(c.Databases, func(d BranchDatabase) bool { return cmp.Or(d.Branch, pull.Base.Repo.DefaultBranch) == pull.Base.Ref })
	dirs := ops.Map(databases, func(d BranchDatabase) string { return c.Tools.Databases[d.Target.Database].Migrations.Dir })
	changesMigrations, err := c.GitHub.ChangesFolder(ctx, pull.Number, dirs)
	if err != nil || !changesMigrations && comment.ID == 0 {
		return false, err
	}

	var blocks []string
	if changesMigrations {
		blocks, err = c.describeForDatabases(ctx, pull, databases)
	}
	if err != nil || len(blocks) == 0 && comment.ID == 0 {
		return true, err
	}
	if len(blocks) == 0 {
		blocks = []string{"This pull request no longer changes migrations that dbbot runs."}
	}

	commit := markdown.Escape(pull.Head.SHA[:min(len(pull.Head.SHA), 7)])
	comment.Body = formatMarker(pull) + "\n" + markdown.JoinBlocks(blocks, maxCommentBytes) +
		"<sub>dbbot checked " + commit + ", and updates this comment after each push.</sub>"
	c.unsent[pull.Number] = comment.Body
	return true, c.GitHub.WriteComment(ctx, pull.Number, comment)
}

func (c *Commenter) describeForDatabases(ctx context.Context, pull git.PullRequest, databases []BranchDatabase) ([]string, error) {
	isTrusted, err := c.GitHub.IsTrusted(ctx, pull)
	if err != nil {
		return nil, err
	}

	type result struct {
		blocks []string
		err    error
	}
	results := ops.MapParallel(databases, func(d BranchDatabase) result {
		view, err := pullRequestReview{tools: c.Tools, target: d.Target, pull: pull, isTrusted: isTrusted}.buildView(ctx)
		return result{formatMarkdown(view), err}
	})

	var blocks []string
	for _, r := range results {
		blocks, err = append(blocks, r.blocks...), cmp.Or(err, r.err)
	}
	return blocks, err
}
