package migrations

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
)

// addWaitingReleases tells in the outcome of a migration what happens to the builds that waited for it. It adds nothing
// if they need more migrations.
func (t Tools) addWaitingReleases(ctx context.Context, outcome *answer.View, target ops.Target) {
	apps := ops.Filter(command.FindAppsOfDatabase(t.Apps, target), func(a command.App) bool { return a.ReleaseAfterMigrations })
	if len(apps) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, outcomeReadTimeout)
	defer cancel()
	branch := t.ReadFilesOfCommit(ctx, target, "")

	for _, app := range apps {
		section, isFound, err := t.readWaitingRelease(ctx, app, branch)
		if err != nil {
			question := "Not checked: whether a release of " + answer.ShortName(app.Name) + " still waits."
			summary := answer.PlainText(answer.JoinNonEmpty(" ", question, ops.ErrorMessage(err, "")))
			section = answer.Section{ID: "release", Title: "Release", Summary: summary}
			section.Buttons = []answer.Button{command.CallButton(command.DeployListInfo.AppCall(app.Name))}
		} else if !isFound {
			continue
		}

		outcome.AddSection(section)
		outcome.Short.AddParagraph(section.Severity, section.Summary).Buttons = section.Buttons
	}
}

func (t Tools) readWaitingRelease(
	ctx context.Context, app command.App, branch FolderReading,
) (section answer.Section, isFound bool, _ error) {
	commit := branch.Set.Commit
	if branch.Err != nil || commit == nil {
		return section, false, branch.Err
	}

	deployments, err := command.FetchDeployments(ctx, app)
	if err != nil {
		return section, false, err
	}

	section, isFound = deployments.MigratedBuildSection(commit.ID)
	if !isFound {
		return section, false, nil
	}

	live, _ := deployments.LiveDeployment()
	reading := t.NewReleaseReader(app.Target).ReadCommit(ctx, release.Candidate{
		Commit:    commit.ID,
		Released:  live.Commit.SHA,
		ModelBase: live.Commit.SHA,
		IsBuild:   true,
	})
	if reading.Err != nil {
		return section, false, reading.Err
	}
	return section, !release.Decide(reading.Facts).IsHeld(), nil
}
