package releases

import (
	"cmp"
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/release"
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
			key := release.CacheKey{Database: target.Database, Deployment: d.ID, LiveSince: releases.LiveSince()}
			if d.IsRolling {
				key.LiveSince = d.ReadyAt
			}

			check := t.newReader(target).ReadSparingly(ctx, key, time.Since(key.LiveSince), func() release.Reading {
				return t.readLiveBuild(ctx, target, d)
			})
			if check.Err == nil && !check.HasRun {
				findings = append(findings, newUnmigratedReleaseFinding(releases, d, check.Missing))
			}
			readError = cmp.Or(check.Err, readError)
		}
	}
	return findings, readError
}

// listVisitedBuilds returns the live build, and the one that a rolling release gives to some of the visitors.
func listVisitedBuilds(releases command.AppDeployments) []vercel.Deployment {
	return ops.Filter(releases.Builds, func(d vercel.Deployment) bool { return d.ID == releases.Production.LiveDeployment || d.IsRolling })
}

// readLiveBuild finds nothing missing if dbbot cannot know the build's migrations.
func (t Tools) readLiveBuild(ctx context.Context, target ops.Target, live vercel.Deployment) release.Reading {
	if live.Commit.SHA == "" || t.Databases[target.Database].Migrations.Repository == nil {
		return release.Reading{HasRun: true}
	}
	return t.newReader(target).ReadLiveCommit(ctx, live.Commit.SHA)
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
