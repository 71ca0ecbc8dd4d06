package releases

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// ReleaseOutcome says what visitors of an application get, and which builds wait.
type ReleaseOutcome struct {
	Live          vercel.Deployment // visitors get it now; zero if that is not known
	Released      vercel.Deployment // dbbot no longer holds it back, but Vercel may; zero if there is none
	WaitingIDs    []string          // deployments whose migrations have not run
	Blocked       vercel.Deployment // a deployment that needs a person; zero if there is none
	BlockedReason string            // a sentence

	Outdated []vercel.Deployment // older than Live, so they wait no longer

	HasDeferredMigrations bool  // some migrations of Released run only after it is live
	CanPromoteBlocked     bool  // a person may solve it with a promotion
	StatusErr             error // why the git host or Slack does not show that a build waits; the build waits anyway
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
	outcome.Live, _ = releases.LiveDeployment()
	if last := releases.Production.LastChange; last.IsRunning() && time.Since(last.At) < release.WarningDelay {
		return outcome, nil
	}

	gate, err := t.beginGateCheck(ctx, app.Target, app.Name)
	if err != nil {
		return outcome, err
	}

	check := buildGateCheck{gateCheck: gate, releases: releases, beforeRelease: beforeRelease, outcome: &outcome}
	err = check.releaseNewestAllowedBuild(ctx)
	outcome.Outdated = ops.Filter(releases.Builds, func(d vercel.Deployment) bool {
		return d.CreatedAt.Before(outcome.Live.CreatedAt)
	})
	return outcome, err
}

// explainWhyVercelWaits says why visitors do not get a build that dbbot no longer holds back. It returns an empty string if Vercel may only
// need some more minutes.
func explainWhyVercelWaits(production vercel.Production, d vercel.Deployment, result vercel.BuildRelease) string {
	isOverdue := func(since time.Time) bool { return !since.IsZero() && time.Since(since) > release.WarningDelay }
	switch {
	case result.IsQueued:
		return "Its migrations have run. It goes live after the active rolling release."
	case isOverdue(result.UnreadStatusAt):
		return "Its migrations have run, but Vercel has not reacted to dbbot's commit status."
	case len(result.OpenChecks) > 0 && isOverdue(d.ReadyAt):
		return "Its migrations have run, but Vercel still waits for " + answer.JoinNames(result.OpenChecks) + "."
	case len(result.OpenChecks) == 0 && !production.DeploysAutomatically:
		return "New pushes go live only when someone promotes them."
	case isOverdue(d.ChecksCompletedAt):
		return "All its checks have succeeded, but Vercel has not put it live."
	}
	return ""
}

// checkMigrationsRan refuses to release a build before its migrations, even if people ask for it. If dbbot cannot know, people
// may decide.
func (t Tools) checkMigrationsRan(ctx context.Context, releases command.AppDeployments, d vercel.Deployment) error {
	app := releases.App
	check := t.newReader(app.Target).ReadCommit(ctx, release.Candidate{Commit: d.Commit.SHA})
	if check.HasRun || check.Err != nil || d.Commit.SHA == "" {
		return nil
	}

	if decision := release.Decide(check.Facts); decision.Next == release.ReplaceUndone {
		return &ops.Error{
			Message: DeploymentName(d).String() + " needs undone migrations. " + migrations.DescribeHold(decision),
			Hint:    migrations.AdviseOnUndone(len(decision.Undone)),
		}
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

// missingSQLSection warns the people who promote a build whose SQL will never run. It is nil for other builds.
func (t Tools) missingSQLSection(ctx context.Context, r AppReleases, to vercel.Deployment) *answer.Section {
	if t.Databases[r.App.Target.Database].Migrations.Repository == nil || !r.isNewerThanLive(to) {
		return nil
	}

	check := t.newReader(r.App.Target).ReadCommit(ctx, newCandidate(r.AppDeployments, to))
	decision := release.Decide(check.Facts)
	if !check.HasRun || !decision.IsHeld() {
		return nil
	}

	reason := answer.PlainText(migrations.DescribeHold(decision))
	return &answer.Section{ID: "database", Title: "Database", Severity: ops.Critical, Summary: reason}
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
					if check := t.readLiveBuild(ctx, target, d); check.Err == nil && !check.HasRun {
						findings = append(findings, newUnmigratedReleaseFinding(releases, d, check))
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
