package releases

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
)

// maxWaitingCommits limits the calls of GitHub. Older commits keep their status.
const maxWaitingCommits = 10

// StatusName cannot equal the name of a status for Vercel, which also waits after a rollback.
func StatusName(database string) string { return "dbbot/migrations/" + database }

// CommitStatuses shows at GitHub which commits of a database's branch may be deployed. It is not safe for concurrent use.
type CommitStatuses struct {
	Tools      Tools
	Target     ops.Target
	Repository *git.Repository

	head      string
	released  string // the newest commit with a successful status; empty if dbbot knows none
	firstSeen string
	modelBase string
	waiting   []waitingCommit         // the newest first
	skipped   []string                // between the head and the last commit with a status; the newest first
	older     []release.WaitingCommit // they wait beyond maxWaitingCommits
}

type waitingCommit struct {
	release.WaitingCommit
	status git.Status
}

// Update gives a status to the head of the branch, and updates the commits before it that are pending. It never repeats
// or replaces a success, because that starts a deployment, and a person may have written it.
func (c *CommitStatuses) Update(ctx context.Context) error {
	gate, err := c.Tools.beginGateCheck(ctx, c.Target, release.StatusGate)
	if err != nil {
		return err
	}
	branch, branchErr := gate.ReadBranch(ctx)
	if branchErr != nil && !planner.IsFolderMissing(branchErr) {
		return branchErr
	}
	if head := branch.Commit.ID; head != c.head {
		if err := c.findWaitingCommits(ctx, head, gate.record.Gates[release.StatusGate]); err != nil {
			return err
		}
	}

	for i := range slices.Backward(c.waiting) {
		err = cmp.Or(c.updateCommit(ctx, gate, i), err)
	}
	if err == nil {
		err = c.addSkippedCommits(ctx, gate)
	}

	isReleased := func(w waitingCommit) bool { return w.status.State == git.StatusSuccess }
	if i := slices.IndexFunc(c.waiting, isReleased); i >= 0 {
		c.setReleased(ctx, c.waiting[i].ID)
		err = cmp.Or(err, c.markReplaced(ctx, c.waiting[i+1:]))
		c.waiting = c.waiting[:i] // older ones must not be deployed after it
	}
	return cmp.Or(err, gate.storeDecisions(ctx, c.summarize()))
}

// addSkippedCommits adds the last commit of each other author below a held head, so that these people are told too.
func (c *CommitStatuses) addSkippedCommits(ctx context.Context, gate gateCheck) error {
	skipped := c.skipped
	c.skipped = nil

	isHeadHeld := len(c.waiting) > 0 && c.waiting[0].IsHeld()
	if len(skipped) == 0 || !isHeadHeld {
		return nil
	}

	authors := []string{c.Tools.FindAuthorEmail(ctx, c.Target, c.head)}
	for _, id := range skipped {
		author := c.Tools.FindAuthorEmail(ctx, c.Target, id)
		if slices.Contains(authors, author) {
			continue
		}

		position := len(authors)
		authors = append(authors, author)
		commit := waitingCommit{WaitingCommit: release.WaitingCommit{ID: id, IsSkipped: true}}
		c.waiting = slices.Insert(c.waiting, position, commit)
		if err := c.updateCommit(ctx, gate, position); err != nil {
			return err
		}
	}
	return nil
}

// markReplaced removes the reasons from pending statuses that no later check updates.
func (c *CommitStatuses) markReplaced(ctx context.Context, commits []waitingCommit) error {
	replaced := git.Status{
		Name:        StatusName(c.Target.Database),
		State:       git.StatusPending,
		Description: replacedText,
	}

	for _, commit := range commits {
		if commit.status.State != git.StatusPending {
			continue
		}
		if err := c.writeStatus(ctx, &commit, replaced); err != nil {
			return err
		}
	}
	return nil
}

func (c *CommitStatuses) summarize() release.Gate {
	gate := release.Gate{Released: c.released, FirstSeen: c.firstSeen}
	for _, commit := range c.waiting {
		if commit.IsHeld() {
			gate.Waiting = append(gate.Waiting, commit.WaitingCommit)
		}
	}

	gate.Waiting = append(gate.Waiting, c.older...)
	return gate
}

func (c *CommitStatuses) findWaitingCommits(ctx context.Context, head string, last release.Gate) error {
	record, err := c.Tools.readModelRecord(ctx, c.Target)
	if err != nil {
		return err
	}
	commits, err := c.Repository.ListRecentCommits(ctx, head, maxWaitingCommits)
	if err != nil {
		return err
	}

	*c = CommitStatuses{
		Tools: c.Tools, Target: c.Target, Repository: c.Repository,
		released: last.Released, firstSeen: cmp.Or(last.FirstSeen, head), modelBase: record.IdempotencyKey,
		older: ops.Filter(last.Waiting, func(w release.WaitingCommit) bool { return !slices.Contains(commits, w.ID) }),
	}
	for _, id := range commits {
		status, err := c.Repository.ReadStatus(ctx, id, StatusName(c.Target.Database))
		if err != nil {
			return err
		}
		if status.State == git.StatusSuccess {
			c.setReleased(ctx, id)
			break
		}

		commit, isKnown := ops.Find(last.Waiting, func(w release.WaitingCommit) bool { return w.ID == id })
		commit.ID = id
		commit.IsSkipped = id != head && status.State == ""
		switch {
		case !commit.IsSkipped || isKnown:
			c.waiting = append(c.waiting, waitingCommit{WaitingCommit: commit, status: status})
		case len(c.waiting) == 1:
			c.skipped = append(c.skipped, id)
		}
	}

	if c.released == "" { // without a release, dbbot cannot tell new commits from old ones
		c.skipped = nil
	}
	c.head = head
	return nil
}

// setReleased keeps the files and models of a released commit from holding later ones.
func (c *CommitStatuses) setReleased(ctx context.Context, commit string) {
	c.released = commit
	c.older = nil

	folder := c.Tools.Databases[c.Target.Database].Migrations
	if folder.Tool != planner.Prisma {
		return
	}
	if _, err := c.Repository.ReadModels(ctx, folder.Dir, commit); err == nil || errors.Is(err, ops.ErrUnavailable) {
		c.modelBase = commit
	}
}

func (c *CommitStatuses) updateCommit(ctx context.Context, gate gateCheck, i int) error {
	commit := &c.waiting[i]
	candidate := release.Candidate{
		Commit: commit.ID, Released: cmp.Or(c.released, c.firstSeen), ModelBase: c.modelBase,
		Earlier:        ops.Map(c.waiting[i+1:], func(w waitingCommit) string { return w.ID }),
		HasLaterCommit: i > 0, IsReleaseAssumed: c.released == "",
		ReadyAt: cmp.Or(commit.Since, time.Now().UTC()),
	}

	if last := gate.record.Gates[release.StatusGate]; last.Released == c.released {
		candidate.ReleasedAt = last.ReleasedAt
	}

	facts, readErr := gate.ReadFacts(ctx, candidate)
	decision := release.Decide(facts)
	if decision.Hold != release.Unchecked { // otherwise the last reason stays, and the failing task gets an alarm
		commit.Decision = decision.KeepKnownReason(commit.Decision)
		commit.Subject = facts.Files.Commit.Subject
		commit.IsByBot = facts.IsByBot()
	}
	commit.Since = facts.ReadyAt
	if commit.IsSkipped {
		return readErr
	}

	wanted := git.Status{Name: StatusName(c.Target.Database), State: git.StatusPending}
	if decision.IsHeld() {
		wanted.Description, wanted.Link = gate.describeForGitHub(ctx, decision)
		return cmp.Or(c.writeStatus(ctx, commit, wanted), readErr)
	}

	if err := gate.ConfirmRelease(ctx, candidate, facts); err != nil {
		return err
	}
	wanted.State = git.StatusSuccess
	switch {
	case facts.Outage != nil:
		wanted.Description = "It has the migrations and models of the last release."
	case facts.HasAcceptedDifference():
		wanted.Description = "Somebody has accepted it as it is. No migration needs to run first."
	case len(facts.Status.DeferredMigrations()) > 0:
		wanted.Description = "Its remaining migrations run after the release."
	default:
		wanted.Description = "Its migrations have run."
	}
	return c.writeStatus(ctx, commit, wanted)
}

// writeStatus reads the status of the head in every check, because a person may set it to success.
func (c *CommitStatuses) writeStatus(ctx context.Context, commit *waitingCommit, wanted git.Status) (err error) {
	if wanted == commit.status && commit.ID != c.head {
		return nil
	}

	commit.status, err = c.Repository.ReadStatus(ctx, commit.ID, wanted.Name)
	if err != nil || commit.status == wanted || commit.status.State == git.StatusSuccess {
		return err
	}

	if wanted.State == git.StatusPending {
		err = c.Repository.WritePendingStatus(ctx, commit.ID, wanted.Name, wanted.Description, wanted.Link)
	} else {
		err = c.Repository.WriteStatus(ctx, commit.ID, wanted.Name, wanted.State, wanted.Description)
	}
	if err == nil {
		commit.status = wanted
	}
	return err
}
