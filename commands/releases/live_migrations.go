package releases

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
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

		key := buildKey{database: target.Database, deployment: releases.Production.LiveDeployment, liveSince: releases.LiveSince()}
		hasRun, err := t.checkBuildSparingly(ctx, target, key, time.Since(key.liveSince), func() (bool, error) {
			return t.hasMigrationsOfLiveBuild(ctx, releases)
		})
		if err == nil && !hasRun {
			findings = append(findings, newUnmigratedReleaseFinding(releases))
		}
		readError = cmp.Or(err, readError)
	}
	return findings, readError
}

// hasMigrationsOfLiveBuild ignores later migrations that run or have failed, because the live code does not need them.
// It also returns true if dbbot cannot know the build's migrations.
func (t Tools) hasMigrationsOfLiveBuild(ctx context.Context, releases command.AppDeployments) (bool, error) {
	live, _ := releases.LiveDeployment()
	target := releases.App.Target
	if live.Commit.SHA == "" || t.Databases[target.Database].Migrations.Repository == nil {
		return true, nil
	}

	set, status, err := t.compareCommitWithHistory(ctx, target, live.Commit.SHA)
	if err != nil {
		return false, err
	}

	hasFailed := slices.ContainsFunc(set.Migrations, func(m migrate.Migration) bool {
		return slices.Contains(status.Failed, m.Name) || slices.Contains(status.Failed, status.RecordedVersion(m))
	})
	return len(status.Pending) == len(status.DeferredMigrations()) && !hasFailed, nil
}

func newUnmigratedReleaseFinding(releases command.AppDeployments) ops.Finding {
	live, _ := releases.LiveDeployment()
	f := ops.Finding{
		Topic: ops.Topic{ID: "app_release", Title: "Release of " + releases.App.Name}, Severity: ops.Critical,
		Summary: live.ShortName() + " is live since " + releases.LiveSince().UTC().Format("2006-01-02 15:04 UTC") +
			", and not all of its migrations have run",
		Why: "Its code may need columns that do not exist yet.",
	}
	command.SetFixCall(&f, command.DatabaseCall("migrate plan", releases.App.Target.Database))
	return f
}
