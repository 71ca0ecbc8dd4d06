package releases

import (
	"context"
	"sync"
	"time"

	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/git"
	"github.com/dbbot/dbbot/ops/release"
)

// gateCheck reads the facts for release.Decide during one check of a gate, and stores the decisions.
type gateCheck struct {
	tools  Tools
	target ops.Target
	name   string
	record release.Record // before the check

	// All commits of the check share these readings.
	readBranch   func() migrations.FolderReading
	listRequests func() ([]release.Request, error)
}

func (t Tools) beginGateCheck(ctx context.Context, target ops.Target, name string) (gateCheck, error) {
	readBranch := func() migrations.FolderReading { return t.Migrations.ReadFilesOfCommit(ctx, target, "") }
	listRequests := func() ([]release.Request, error) { return t.Migrations.ListReleaseRequests(ctx, target) }

	record, err := release.Records.Read(ctx, t.TaskRecords, target.Database)
	return gateCheck{
		tools: t, target: target, name: name, record: record.Value,
		readBranch: sync.OnceValue(readBranch), listRequests: sync.OnceValues(listRequests),
	}, err
}

func (t Tools) checkCommit(ctx context.Context, target ops.Target, candidate migrations.ReleaseCandidate) buildCheck {
	facts, models, err := t.Migrations.ReadReleaseFacts(ctx, target, candidate)
	hasRun := err == nil && candidate.Commit != "" && !facts.LacksMigrations()
	return buildCheck{facts: facts, hasRun: hasRun, models: models, err: err}
}

// readFacts also describes its error in the facts, so that they hold the commit.
func (g gateCheck) readFacts(
	ctx context.Context, candidate migrations.ReleaseCandidate, readyAt time.Time,
) (release.Facts, error) {
	check := g.tools.checkBuildSparingly(ctx, g.target, g.newKey(candidate), time.Since(readyAt), func() buildCheck {
		return g.tools.checkCommit(ctx, g.target, candidate)
	})

	facts, err := check.facts, check.err
	facts.Commit = candidate.Commit
	facts.IsBuild = g.name != release.StatusGate
	facts.ReadyAt = readyAt
	facts.HasLaterCommit = candidate.HasLaterCommit

	if err == nil && facts.LacksMigrations() {
		facts.Requests, err = g.listRequests()
	}
	if err == nil && facts.NeedsBranch() {
		if branch := g.readBranch(); branch.Err == nil && branch.Set.UnreachableReason() == "" {
			facts.Branch = &branch.Set
		}
	}
	if err != nil {
		facts.ReadError = ops.ErrorMessageWithHint(err, "See dbbot's log.")
	}
	return facts, err
}

func (g gateCheck) newKey(candidate migrations.ReleaseCandidate) buildKey {
	return buildKey{
		database: g.target.Database, commit: candidate.Commit, base: candidate.ModelBase, released: candidate.Released,
	}
}

// confirmRelease reads a database that suspends when idle again, so that no commit goes live because of an old answer.
func (g gateCheck) confirmRelease(ctx context.Context, candidate migrations.ReleaseCandidate) error {
	if !g.tools.Databases[g.target.Database].SuspendsWhenIdle {
		return nil
	}

	check := g.tools.checkCommit(ctx, g.target, candidate)
	check.facts.IsBuild = g.name != release.StatusGate
	if check.err != nil || !release.Decide(check.facts).IsHeld() {
		return check.err
	}

	g.tools.BuildChecks.store(g.newKey(candidate), buildCheck{}) // the zero value has expired
	name := migrate.Commit{ID: candidate.Commit}.ShortID()
	return &ops.Error{Message: "The migrations of " + name + " are no longer applied."}
}

// describeForGitHub names no file, request or Slack workspace, unless GitHub confirms that the repository is private.
func (g gateCheck) describeForGitHub(ctx context.Context, decision release.Decision) (description, link string) {
	repository, isInGit := g.tools.Databases[g.target.Database].Migrations.Repository.(*git.Repository)
	if !isInGit || !repository.IsKnownPrivate(ctx) {
		return describeHoldInPublic(decision), ""
	}

	if decision.Detail != "" { // errors can name servers and roles
		return describeHoldInPublic(decision), g.record.Link
	}
	decision.Request.Reason = "" // its author wrote it for the channel
	return git.FitDescription(describeHold(decision)), g.record.Link
}

func (g gateCheck) storeDecisions(ctx context.Context, gate release.Gate) error {
	last := g.record.Gates[g.name]
	if len(last.Waiting)+len(gate.Waiting) == 0 && last.Released == gate.Released {
		return nil
	}

	return release.Records.Update(ctx, g.tools.TaskRecords, g.target.Database, func(r *release.Record, _ time.Time) {
		r.SetGate(g.name, gate)
	})
}
