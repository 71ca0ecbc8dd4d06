package releases

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// buildGateCheck carries out the decisions about the builds of an application at Vercel.
type buildGateCheck struct {
	gateCheck
	releases      command.AppDeployments
	beforeRelease func(vercel.Deployment) error
	outcome       *ReleaseOutcome
}

// releaseNewestAllowedBuild also stores why the newer builds keep waiting.
func (b buildGateCheck) releaseNewestAllowedBuild(ctx context.Context) error {
	var held []release.WaitingCommit
	var outageErr error
	waiting := listWaitingBuilds(b.releases)
	for i, d := range waiting {
		facts, err := b.readFactsOfBuild(ctx, d)
		if err != nil && facts.Outage == nil {
			return err
		}
		outageErr = cmp.Or(outageErr, err)

		decision := release.Decide(facts)
		if !decision.IsHeld() {
			b.outcome.HasDeferredMigrations = len(facts.Status.DeferredMigrations()) > 0
			b.storeHeldBuilds(ctx, held) // the old reasons have ended, even if the release fails
			return b.releaseBuild(ctx, d, facts, waiting[i+1:])
		}

		held = append(held, release.WaitingCommit{
			ID: d.Commit.SHA, Subject: d.Commit.Subject, App: b.name, Build: d.ID, IsByBot: facts.IsByBot(),
			Decision: decision.KeepKnownReason(b.findLastDecision(d)),
		})
		b.writePendingStatus(ctx, d, decision)

		if b.releases.Production.HoldsPushesSinceRollback() {
			continue // the rollback has its own message
		}
		if facts.Live.Name != "" { // only the live release holds it, so no older build may replace that either
			b.outcome.block(d, migrations.DescribeHold(decision))
			break
		}
		b.reportWaitingBuild(d, decision, i == 0)
	}

	b.storeHeldBuilds(ctx, held)
	return outageErr
}

func (b buildGateCheck) findLastDecision(d vercel.Deployment) release.Decision {
	last, _ := ops.Find(b.Waiting, func(c release.WaitingCommit) bool { return c.Build == d.ID })
	return last.Decision
}

func (b buildGateCheck) storeHeldBuilds(ctx context.Context, held []release.WaitingCommit) {
	err := b.storeDecisions(ctx, release.Gate{Waiting: held})
	b.outcome.StatusErr = cmp.Or(b.outcome.StatusErr, err)
}

func listWaitingBuilds(releases command.AppDeployments) (waiting []vercel.Deployment) {
	for _, d := range listBuildsSinceLive(releases) {
		if d.WasLive && releases.Production.HoldsPushesSinceRollback() {
			break // it has replaced the older ones
		}
		if d.State == vercel.Ready && !d.WasLive && !d.IsRolling {
			waiting = append(waiting, d)
		}
	}
	return waiting
}

// listBuildsSinceLive returns builds in all states, the newest first.
func listBuildsSinceLive(releases command.AppDeployments) []vercel.Deployment {
	live, _ := releases.LiveDeployment()
	return ops.Filter(releases.Builds, func(d vercel.Deployment) bool { return d.CreatedAt.After(live.CreatedAt) })
}

func newCandidate(releases command.AppDeployments, d vercel.Deployment) release.Candidate {
	live, _ := releases.LiveDeployment()
	candidate := release.Candidate{Commit: d.Commit.SHA, Released: live.Commit.SHA, IsBuild: true, ReadyAt: d.ReadyAt}
	candidate.ModelBase = candidate.Released
	candidate.ReleasedAt = releases.LiveSince()

	for _, other := range listBuildsSinceLive(releases) {
		if other.CreatedAt.Before(d.CreatedAt) {
			candidate.Earlier = append(candidate.Earlier, other.Commit.SHA)
		} else if other.Commit.SHA != d.Commit.SHA {
			candidate.HasLaterCommit = true
		}
	}
	return candidate
}

// readFactsOfBuild returns an error only if the next check may succeed, or with facts about an outage. It reads the
// facts about the live release only if nothing else holds the build, because they need a fetch.
func (b buildGateCheck) readFactsOfBuild(ctx context.Context, d vercel.Deployment) (release.Facts, error) {
	if b.releases.Production.HoldsPushesSinceRollback() {
		live := release.LiveRelease{Name: b.outcome.Live.ShortName(), IsRolledBack: true}
		return release.Facts{ReadyAt: d.ReadyAt, Live: live}, nil
	}

	facts, err := b.ReadFacts(ctx, newCandidate(b.releases, d))
	isHeld := release.Decide(facts).IsHeld()
	if isHeld && (facts.Outage != nil || release.IsRetriedSilently(err, time.Since(d.ReadyAt))) {
		return facts, err
	}
	if isHeld || b.outcome.Live.ID == "" {
		return facts, nil
	}

	facts.Live, err = b.compareWithLive(ctx, d)
	if err != nil {
		return release.Facts{}, err
	}
	return facts, nil
}

func (b buildGateCheck) compareWithLive(ctx context.Context, d vercel.Deployment) (release.LiveRelease, error) {
	live := b.outcome.Live
	found := release.LiveRelease{Name: live.ShortName()}

	last := b.releases.Production.LastChange
	if last.To == live.ID && d.CreatedAt.Before(last.At) {
		isOwnRelease, err := b.tools.hasReleased(ctx, live.ID)
		if err != nil {
			return found, err
		}
		found.WasChosenLater = !isOwnRelease
	}

	// Vercel may not list its last change. Then only this shows a rollback, which has no other effect on staged builds.
	newer := b.releases.Builds[:max(b.releases.IndexOf(live.ID), 0)]
	wasNewerLive := slices.ContainsFunc(newer, func(other vercel.Deployment) bool { return other.WasLive })
	found.IsRolledBack = b.releases.Production.IsStaged && last.At.IsZero() && wasNewerLive
	if found.WasChosenLater || found.IsRolledBack {
		return found, nil
	}

	repository := b.tools.Databases[b.target.Database].Migrations.Repository
	containsLive, err := repository.HasRecentAncestor(ctx, d.Commit.SHA, live.Commit.SHA)
	if release.IsRetriedSilently(err, time.Since(d.ReadyAt)) {
		return found, err
	}
	if err != nil {
		found.AncestryError = ops.ErrorMessage(err, "See dbbot's log.")
	}
	found.IsUnrelated = !containsLive
	return found, nil
}

func (b buildGateCheck) writePendingStatus(ctx context.Context, d vercel.Deployment, decision release.Decision) {
	description, link := b.describeForGitHub(ctx, decision)
	err := b.releases.App.Deployments.ReportWaitingBuild(ctx, d, description, link)
	b.outcome.StatusErr = cmp.Or(b.outcome.StatusErr, err)
}

func (b buildGateCheck) reportWaitingBuild(d vercel.Deployment, decision release.Decision, isNewest bool) {
	mayNeedNoRun := decision.Next == release.MergeFixOrAccept || decision.Hold == release.UnreadDatabase
	if !mayNeedNoRun { // a later message says that its SQL ran first
		b.outcome.WaitingIDs = append(b.outcome.WaitingIDs, d.ID)
	}

	isReplacedSoon := decision.Hold == release.ReplacedMigration && b.releases.Builds[0].State.IsBuilding()
	if isNewest && !decision.Hold.ConcernsDatabase() && !isReplacedSoon {
		b.outcome.block(d, migrations.DescribeHold(decision))
		b.outcome.CanPromoteBlocked = decision.Next == release.Promote
	}
}

func (b buildGateCheck) releaseBuild(
	ctx context.Context, d vercel.Deployment, facts release.Facts, older []vercel.Deployment,
) error {
	app := b.releases.App
	olderIDs := ops.Map(older, func(o vercel.Deployment) string { return o.ID })
	startedAt := time.Now()
	result, err := app.Deployments.ReleaseDeployment(ctx, d.ID, olderIDs, func() error {
		if err := b.ConfirmRelease(ctx, newCandidate(b.releases, d), facts); err != nil {
			return err
		}
		if err := b.beforeRelease(d); err != nil {
			return err
		}
		return b.tools.recordOwnRelease(ctx, app, d.ID)
	})
	if err != nil {
		return err
	}

	b.markReplaced(ctx, d, older)
	b.outcome.Released = d
	if result.IsLive {
		b.outcome.Live = d
		return b.releases.RecordRelease(ctx, d.ID, startedAt)
	}
	if reason := explainWhyVercelWaits(b.releases.Production, d, result); reason != "" {
		b.outcome.block(d, reason)
		b.outcome.CanPromoteBlocked = !result.IsQueued
	}
	return nil
}

// markReplaced removes the reasons from pending statuses that no later check updates.
func (b buildGateCheck) markReplaced(ctx context.Context, released vercel.Deployment, older []vercel.Deployment) {
	for _, d := range older {
		sharesStatus := d.Commit.SHA == released.Commit.SHA
		if !sharesStatus && b.findLastDecision(d).IsHeld() {
			err := b.releases.App.Deployments.ReportWaitingBuild(ctx, d, replacedText, "")
			b.outcome.StatusErr = cmp.Or(b.outcome.StatusErr, err)
		}
	}
}
