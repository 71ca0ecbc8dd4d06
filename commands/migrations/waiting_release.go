package migrations

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/release"
)

// addWaitingReleases tells in the outcome of a migration what happens to the builds that waited for it. It adds nothing if
// they need more migrations, or if something cannot be read.
func (t Tools) addWaitingReleases(ctx context.Context, outcome *answer.View, target ops.Target) {
	apps := ops.Filter(command.FindAppsOfDatabase(t.Apps, target), func(a command.App) bool { return a.ReleaseAfterMigrations })
	if len(apps) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, outcomeReadTimeout)
	defer cancel()
	branch := t.ReadFilesOfCommit(ctx, target, "").Set
	if branch.Commit == nil {
		return
	}

	for _, app := range apps {
		deployments, err := command.FetchDeployments(ctx, app)
		if err != nil {
			continue
		}

		section, isFound := deployments.MigratedBuildSection(branch.Commit.ID)
		if !isFound {
			continue
		}

		live, _ := deployments.LiveDeployment()
		reading := t.NewReleaseReader(target).ReadCommit(ctx, release.Candidate{
			Commit: branch.Commit.ID, Released: live.Commit.SHA, ModelBase: live.Commit.SHA, IsBuild: true,
		})
		if reading.Err == nil && !release.Decide(reading.Facts).IsHeld() {
			outcome.AddSection(section)
			outcome.Short.AddParagraph(section.Severity, section.Summary).Buttons = section.Buttons
		}
	}
}
