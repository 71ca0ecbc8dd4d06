package releases

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// FindUnmigratedReleases finds the live releases on a database whose migrations have not all run. If it returns an
// error, there may be others. It wakes a database that suspends when idle once for each release.
func (t Tools) FindUnmigratedReleases(ctx context.Context, target ops.Target) (findings []ops.Finding, readError error) {
	for _, app := range command.FindAppsOfDatabase(t.Apps, target) {
		releases, err := command.FetchDeployments(ctx, app)
		if err != nil {
			readError = err
			continue
		}

		for _, d := range listVisitedBuilds(releases) {
			key := buildKey{database: target.Database, deployment: d.ID, liveSince: releases.LiveSince()}
			if d.IsRolling {
				key.liveSince = d.ReadyAt
			}

			check := t.checkBuildSparingly(ctx, target, key, time.Since(key.liveSince), func() buildCheck {
				return t.checkMigrationsOfLiveBuild(ctx, target, d)
			})
			if check.err == nil && !check.hasRun {
				findings = append(findings, newUnmigratedReleaseFinding(releases, d, check.missing))
			}
			readError = cmp.Or(check.err, readError)
		}
	}
	return findings, readError
}

// listVisitedBuilds returns the live build, and the one that a rolling release gives to some of the visitors.
func listVisitedBuilds(releases command.AppDeployments) []vercel.Deployment {
	return ops.Filter(releases.Builds, func(d vercel.Deployment) bool { return d.ID == releases.Production.LiveDeployment || d.IsRolling })
}

// checkMigrationsOfLiveBuild ignores later migrations that run or have failed, because the live code does not need them.
// It finds nothing missing if dbbot cannot know the build's migrations.
func (t Tools) checkMigrationsOfLiveBuild(ctx context.Context, target ops.Target, live vercel.Deployment) buildCheck {
	if live.Commit.SHA == "" || t.Databases[target.Database].Migrations.Repository == nil {
		return buildCheck{hasRun: true}
	}

	facts, _, err := t.Migrations.ReadReleaseFacts(ctx, target, migrations.ReleaseCandidate{Commit: live.Commit.SHA})
	if err != nil {
		return buildCheck{err: err}
	}

	status := facts.Status
	pending, deferred := migrate.Names(status.Pending), migrate.Names(status.DeferredMigrations())
	missing := ops.Filter(facts.Files.Migrations, func(m migrate.Migration) bool {
		hasFailed := slices.Contains(status.Failed, m.Name) || slices.Contains(status.Failed, status.RecordedVersion(m))
		return hasFailed || slices.Contains(pending, m.Name) && !slices.Contains(deferred, m.Name)
	})
	return buildCheck{hasRun: len(missing) == 0, missing: migrate.Names(missing)}
}

func newUnmigratedReleaseFinding(releases command.AppDeployments, d vercel.Deployment, missing []string) ops.Finding {
	state := " is live"
	if d.IsRolling {
		state += " for some visitors"
	}

	f := ops.Finding{
		Topic: ops.Topic{ID: "app_release", Title: "Release of " + releases.App.Name}, Severity: ops.Critical,
		Summary: DeploymentName(d).String() + state + ", but " + answer.JoinFewNames(missing) +
			ops.Plural(len(missing), " has", " have") + " not run",
		Why: "Its code may need columns that do not exist yet.",
	}
	command.SetFixCall(&f, command.MigratePlanInfo.DatabaseCall(releases.App.Target.Database))
	return f
}
