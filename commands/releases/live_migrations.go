package releases

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/status/problem"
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
				findings = append(findings, newUnmigratedReleaseFinding(releases, d, check))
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

func newUnmigratedReleaseFinding(
	releases command.AppDeployments, d vercel.Deployment, check release.Reading,
) ops.Finding {
	missing := check.Missing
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
	if len(check.Undone) > 0 {
		f.Summary = DeploymentName(d).String() + state + ". " +
			strings.TrimSuffix(migrations.DescribeUndo(check.Undone), ".")
		f.Why = "Its code may need what was undone."
		f.Fix = ops.Words("If it does, roll the release back. " + migrations.AdviseOnUndone(len(check.Undone)))
		f.FixCall = new(command.DeployRollbackInfo.AppCall(releases.App.Name))
	}
	return f
}

// DescribeUnmigratedRelease converts a finding of FindUnmigratedReleases. It never offers to run an undone migration.
func DescribeUnmigratedRelease(database string, f ops.Finding) problem.Problem {
	p := problem.Problem{
		Database:    database,
		Kind:        problem.ReleaseUnmigrated,
		Summary:     f.Title + ": " + f.Summary,
		Consequence: f.Why,
		Fix:         "Run the migration, or roll the release back.",
		Suggestion:  &ops.Suggestion{Name: "Request migration", Call: command.MigrateUpInfo.DatabaseCall(database)},
	}
	if f.FixCall != nil && f.FixCall.Path == command.DeployRollbackInfo.Path {
		p.Fix = f.Fix.Verbatim()
		p.Suggestion = &ops.Suggestion{Call: *f.FixCall}
	}
	return p
}
