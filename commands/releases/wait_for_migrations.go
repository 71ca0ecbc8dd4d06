package releases

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// ReleaseOutcome says what visitors of an application get, and which builds wait.
type ReleaseOutcome struct {
	Live          vercel.Deployment // visitors get it now; zero if that is not known
	Released      vercel.Deployment // dbbot no longer holds it back, but Vercel may; zero if there is none
	WaitingIDs    []string          // deployments whose migrations have not run
	Blocked       vercel.Deployment // a deployment that needs a person; zero if there is none
	BlockedReason string            // a sentence

	HasDeferredMigrations bool  // some migrations of Released run only after it is live
	CanPromoteBlocked     bool  // a person may solve it with a promotion
	StatusErr             error // why the git host does not show that a build waits; the build waits anyway
}

func (r *ReleaseOutcome) block(d vercel.Deployment, reason string) {
	r.Blocked, r.BlockedReason, r.CanPromoteBlocked = d, reason, true
}

// ReleaseNewestMigratedBuild lets the newest build go live whose migrations have run. The build's commit must contain the commit of the
// live release, so that an older build never replaces a newer one. beforeRelease runs before each change at Vercel, and can prevent it with
// an error. After a rollback dbbot releases nothing, because a person decides what comes next.
func (t Tools) ReleaseNewestMigratedBuild(
	ctx context.Context, app command.App, beforeRelease func(vercel.Deployment) error,
) (outcome ReleaseOutcome, err error) {
	releases, err := command.FetchDeployments(ctx, app)
	if err != nil {
		return outcome, err
	}
	live, hasLive := releases.LiveDeployment()
	outcome.Live = live
	last := releases.Production.LastChange
	if releases.Production.HoldsPushesSinceRollback() || last.IsRunning() && time.Since(last.At) < releaseWarningDelay {
		return outcome, nil
	}
	waiting := slices.DeleteFunc(slices.Clone(releases.Builds), func(d vercel.Deployment) bool {
		isOlder := hasLive && !d.CreatedAt.After(live.CreatedAt)
		return d.State != vercel.Ready || d.WasLive || d.IsRolling || d.ID == live.ID || isOlder
	})
	for i, d := range waiting {
		check := t.checkWaitingCommit(ctx, app.Target, newWaitingBuildKey(releases, d), time.Since(d.ReadyAt))
		err := check.err
		if isRetriedSilently(err, time.Since(d.ReadyAt)) {
			return outcome, err
		}
		if check.allowsRelease() {
			err = t.releaseBuild(ctx, releases, waiting[i:], beforeRelease, &outcome)
			return outcome, err
		}

		outcome.WaitingIDs = append(outcome.WaitingIDs, d.ID)
		if err == nil {
			outcome.StatusErr = cmp.Or(outcome.StatusErr, app.Deployments.ReportWaitingBuild(ctx, d))
		}
		if reason := t.explainWhyBuildWaits(ctx, app.Target, d, check); i == 0 && reason != "" {
			outcome.block(d, reason)
			outcome.CanPromoteBlocked = err != nil || d.Commit.SHA == "" || check.hasRun // otherwise its migrations must run first
		}
	}
	return outcome, nil
}

// releaseBuild releases the first of the builds, whose migrations have run. The others are older.
func (t Tools) releaseBuild(
	ctx context.Context, releases command.AppDeployments, builds []vercel.Deployment,
	beforeRelease func(vercel.Deployment) error, outcome *ReleaseOutcome,
) error {
	app, d := releases.App, builds[0]
	reason, err := t.explainWhyPersonMustRelease(ctx, releases, d)
	if err != nil || reason != "" {
		outcome.block(d, reason)
		return err
	}

	older := ops.Map(builds[1:], func(o vercel.Deployment) string { return o.ID })
	startedAt := time.Now()
	release, err := app.Deployments.ReleaseDeployment(ctx, d.ID, older, func() error {
		if err := t.confirmStoredCheck(ctx, app.Target, newWaitingBuildKey(releases, d)); err != nil {
			return err
		}
		if err := beforeRelease(d); err != nil {
			return err
		}
		return t.recordOwnRelease(ctx, app, d.ID)
	})
	if err != nil {
		return err
	}

	_, status, err := t.compareCommitWithHistory(ctx, app.Target, d.Commit.SHA)
	outcome.Released, outcome.HasDeferredMigrations = d, err == nil && len(status.DeferredMigrations()) > 0
	if release.IsLive {
		outcome.Live = d
		return releases.RecordRelease(ctx, d.ID, startedAt)
	}
	if reason := explainWhyVercelWaits(releases.Production, d, release); reason != "" {
		outcome.block(d, reason)
		outcome.CanPromoteBlocked = !release.IsQueued
	}
	return nil
}

// explainWhyPersonMustRelease says why dbbot must not replace the live deployment with a build. It returns an empty string if it may.
func (t Tools) explainWhyPersonMustRelease(ctx context.Context, releases command.AppDeployments, d vercel.Deployment) (string, error) {
	live, _ := releases.LiveDeployment()
	if live.ID == "" { // every build is newer
		return "", nil
	}
	last := releases.Production.LastChange
	if last.To == live.ID && d.CreatedAt.Before(last.At) {
		isOwnRelease, err := t.hasReleased(ctx, releases.App, live.ID)
		if err != nil || !isOwnRelease {
			return "Someone put " + live.ShortName() + " live after this build. Only a person can replace it.", err
		}
	}
	// Vercel may not list its last change. Then only this shows a rollback, which has no other effect on staged builds.
	newer := releases.Builds[:max(releases.IndexOf(live.ID), 0)]
	if releases.Production.IsStaged && last.At.IsZero() && slices.ContainsFunc(newer, func(b vercel.Deployment) bool { return b.WasLive }) {
		return "Someone went back to " + live.ShortName() + ". Only a person can replace it.", nil
	}

	isNewer, err := t.Databases[releases.App.Target.Database].Migrations.Repository.HasRecentAncestor(ctx, d.Commit.SHA, live.Commit.SHA)
	switch {
	case isRetriedSilently(err, time.Since(d.ReadyAt)):
		return "", err
	case err != nil:
		return "Could not check if its commit is based on the live commit. " + ops.ErrorMessage(err, "See dbbot's log."), nil
	case !isNewer:
		return "Its commit is not based on the live commit.", nil
	}
	return "", nil
}

// explainWhyVercelWaits says why visitors do not get a build that dbbot no longer holds back. It returns an empty string if Vercel may only
// need some more minutes.
func explainWhyVercelWaits(production vercel.Production, d vercel.Deployment, release vercel.BuildRelease) string {
	isOverdue := func(since time.Time) bool { return !since.IsZero() && time.Since(since) > releaseWarningDelay }
	switch {
	case release.IsQueued:
		return "Its migrations have run. It goes live after the active rolling release."
	case isOverdue(release.UnreadStatusAt):
		return "Its migrations have run, but Vercel has not reacted to dbbot's commit status."
	case len(release.OpenChecks) > 0 && isOverdue(d.ReadyAt):
		return "Its migrations have run, but Vercel still waits for " + answer.JoinNames(release.OpenChecks) + "."
	case len(release.OpenChecks) == 0 && !production.DeploysAutomatically:
		return "New pushes go live only when someone promotes them."
	case isOverdue(d.ChecksCompletedAt):
		return "All its checks have succeeded, but Vercel has not put it live."
	}
	return ""
}

// explainWhyBuildWaits says why a build waits. It returns an empty string if the card about the merged migrations already explains it.
func (t Tools) explainWhyBuildWaits(ctx context.Context, target ops.Target, d vercel.Deployment, check buildCheck) string {
	if d.Commit.SHA == "" {
		return "It was built without a commit, so dbbot cannot know which migrations it needs."
	}
	if check.err != nil {
		return "Could not check if its migrations have run. " + ops.ErrorMessageWithHint(check.err, "See dbbot's log.")
	}
	if len(check.models.Missing) > 0 {
		return t.explainUnannouncedHold(ctx, target, d.ReadyAt, check.models)
	}

	dir := t.Databases[target.Database].Migrations
	branch := t.Migrations.ReadMigrationFiles(ctx, dir)
	dir.Revision = d.Commit.SHA
	own := t.Migrations.ReadMigrationFiles(ctx, dir)
	if own.Err != nil || branch.Err != nil {
		return "" // the task that announces merges reports a repository that keeps failing
	}

	merged := migrate.Names(branch.Set.Migrations)
	missing := ops.Filter(migrate.Names(own.Set.Migrations), func(name string) bool { return !slices.Contains(merged, name) })
	switch {
	case len(own.Set.Faults) > 0:
		return own.Set.Faults[0]
	case len(missing) > 0 && branch.Set.UnreachableReason() == "": // if the branch was not read, it may have them by now
		return "It needs " + answer.JoinNames(missing) + ". Merge that into the branch from which dbbot migrates."
	}
	return ""
}

// checkMigrationsRan refuses to release a build before its migrations, even if people ask for it. If dbbot cannot know, people
// may decide.
func (t Tools) checkMigrationsRan(ctx context.Context, releases command.AppDeployments, d vercel.Deployment) error {
	app := releases.App
	check := t.checkCommit(ctx, app.Target, d.Commit.SHA, "")
	if check.hasRun || check.err != nil || d.Commit.SHA == "" {
		return nil
	}

	next := "It goes live automatically after them."
	if !releases.Production.DeploysAutomatically {
		next = "Run them first, then promote it."
	}
	return &ops.Error{
		Message: DeploymentName(d).String() + " needs migrations that have not run.",
		Hint:    next + " To see them: /db migrate plan " + command.QuoteArg(app.Target.Database),
	}
}

// ReleaseFindings checks the live releases on a database: whether their migrations ran, whether their variables fit, and whether
// their build runs migrations without approval. /db check shows all findings, and /db status the critical ones.
func (t Tools) ReleaseFindings(ctx context.Context, target ops.Target) []ops.Finding {
	return slices.Concat(ops.MapParallel(command.FindAppsOfDatabase(t.Apps, target), func(app command.App) (findings []ops.Finding) {
		releases, err := command.FetchDeployments(ctx, app)
		if err != nil || releases.Production.LiveDeployment == "" { // deploy list shows the reason
			return nil
		}
		var variableFindings []ops.Finding
		ops.RunParallel(
			func() {
				command, err := app.Deployments.FindBuildMigration(ctx, releases.Production.LiveDeployment)
				if err == nil && command != "" {
					findings = append(findings, ops.Finding{
						Topic: ops.Topic{ID: "app_build", Title: "Build of " + app.Name}, Severity: ops.Critical,
						Summary: "it runs " + command + " itself",
						Why:     SelfMigratingBuildRisk, Fix: ops.Words(SelfMigratingBuildFix),
					})
				}
				for _, d := range listVisitedBuilds(releases) {
					if check := t.checkMigrationsOfLiveBuild(ctx, target, d); check.err == nil && !check.hasRun {
						findings = append(findings, newUnmigratedReleaseFinding(releases, d, check.missing))
					}
				}
			},
			func() { variableFindings = AppReleases{AppDeployments: releases}.missingVariableFindings(ctx) })
		return append(findings, variableFindings...)
	})...)
}

// These sentences explain a build command that runs migrations.
const (
	SelfMigratingBuildRisk = "The database changes before anyone has approved it."
	SelfMigratingBuildFix  = "Remove it from the build command, but keep prisma generate."
)
