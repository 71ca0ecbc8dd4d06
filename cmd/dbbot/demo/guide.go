package demo

import (
	"context"

	"github.com/dbbot/dbbot/bot/workspace"
)

// The engineer and the lead of the workspace's default seed.
const (
	anaID = "U0ANA"
	leeID = "U0LEE"
)

// listGuideSteps returns the steps that the page shows.
func (d *demoShop) listGuideSteps() []workspace.GuideStep {
	onlyAna, anaAndLee := []string{anaID}, []string{anaID, leeID}
	steps := []workspace.GuideStep{
		{
			Title: "Find the fault", People: onlyAna,
			Text: "You are Ana, an engineer, and the shop's checkout fails. Type `/db status orders` below.",
		},
		{
			Title: "Roll back", People: anaAndLee,
			Text: "Press *Roll back* as Ana, then *Approve* as Lee, who is a lead.",
		},
		{
			Title: "Release Ben's fix", People: anaAndLee,
			Text: "His fix arrives soon after the rollback. Press *Promote deployment* as Ana, then *Approve* as Lee.",
		},
	}

	if d.repositoryDir == "" {
		return append(steps, workspace.GuideStep{
			Title: "Run a migration", People: anaAndLee,
			Text: "Type `/db migrate up orders` as Ana. Then press *Approve* as Lee.",
		})
	}

	return append(steps,
		workspace.GuideStep{
			Title: "Merge a migration", Action: d.newMergeAction(giftNotes),
			Text: "This branch adds a column. Its release waits for the migration.",
		},
		workspace.GuideStep{
			Title: "Approve it", People: anaAndLee,
			Text: "Press *Request it* as Ana, then *Approve* as Lee. dbbot runs the migration, then releases the code.",
		},
		workspace.GuideStep{
			Title: "Catch a mistake", Action: d.newMergeAction(renameStock),
			Text: "This branch renames a column by dropping it. dbbot's card shows the loss before anything runs.",
		},
	)
}

func (d *demoShop) newMergeAction(branch shopCommit) *workspace.GuideAction {
	return &workspace.GuideAction{
		Label: "Merge " + branch.name,
		Run:   func(ctx context.Context) (string, error) { return d.mergeBranch(ctx, branch.name) },
	}
}
