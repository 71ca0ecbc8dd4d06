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

var anaAndLee = []string{anaID, leeID}

// listGuideSteps returns the steps that the page shows. A phone has room only for short titles.
func (d *Demo) listGuideSteps() []workspace.GuideStep {
	status := workspace.GuideStep{
		Title: "Status", People: anaAndLee,
		Text: "You are Ana, an engineer. Type `/db status shop` below, and press *Terminate*. " +
			"Then *Approve* as Lee, a lead. A new status is green.",
	}
	steps := append([]workspace.GuideStep{status}, d.shop.listMigrationSteps()...)

	steps = append(steps,
		workspace.GuideStep{
			Title: "Backup", People: []string{leeID},
			Text: "Type `/db backup now shop` as Lee. dbbot tests the backup by restoring it.",
		},
		workspace.GuideStep{
			Title: "Lost rows", People: anaAndLee,
			Action: &workspace.GuideAction{Label: "Delete orders", Run: d.DeleteOrders},
			Text: "Delete some orders. As Ana, type `/db restore shop`. " +
				"Press *Restore to a copy*, then *Restore orders*. Lee approves both.",
		},
		workspace.GuideStep{
			Title: "Query", People: []string{anaID},
			Text: "Type `/db query SELECT name, country FROM customers LIMIT 3 shop`. " +
				"Then try the hidden column `email`.",
		},
		workspace.GuideStep{
			Title: "Rollback", People: anaAndLee,
			Action: &workspace.GuideAction{Label: "Release a bug", Run: d.BreakCheckout},
			Text:   "Release a bug. As Ana, type `/db status shop`, and press *Roll back*. Lee approves.",
		},
	)

	// This step follows all releases, because its undone file holds them until somebody reverts it.
	if d.shop.repositoryDir != "" {
		steps = append(steps, d.shop.newUndoStep())
	}

	return append(steps, workspace.GuideStep{
		Title: "Your project",
		Text: "Run `go install ./cmd/dbbot` in the clone, then `~/go/bin/dbbot ask migrate plan` " +
			"in your application's folder. It needs no Slack, and writes nothing to your server.",
	})
}

func (d *demoShop) newUndoStep() workspace.GuideStep {
	mergeSale := func(ctx context.Context) (string, error) { return d.mergeBranch(ctx, teapotSale) }
	return workspace.GuideStep{
		Title:  "Undo",
		People: anaAndLee,
		Action: &workspace.GuideAction{Label: "Merge " + teapotSale.name, Run: mergeSale},
		Text: "Merge a sale, and *Request it*. After Lee's approval, " +
			"`/db query SELECT name, price FROM products ORDER BY price LIMIT 3 shop` shows free teapots. " +
			"Press *Undo*, approve, and run the revert that your terminal shows.",
	}
}

func (d *demoShop) listMigrationSteps() []workspace.GuideStep {
	if d.repositoryDir == "" {
		return []workspace.GuideStep{{
			Title: "Migration", People: anaAndLee,
			Text: "Type `/db migrate up shop` as Ana. Then press *Approve* as Lee.",
		}}
	}

	mergeMistake := func(ctx context.Context) (string, error) { return d.mergeBranch(ctx, renameStock) }
	return []workspace.GuideStep{
		{
			Title:  "Mistake",
			Action: &workspace.GuideAction{Label: "Merge " + renameStock.name, Run: mergeMistake},
			Text:   "This branch renames a column by dropping it. dbbot's card shows the loss before anything runs.",
		},
		{
			Title: "Migration", People: anaAndLee,
			Action: &workspace.GuideAction{Label: "Revert and merge", Run: d.replaceMistakeWithGiftNotes},
			Text: "Revert the mistake, and merge a new column. Press *Request it* as Ana, and *Approve* as Lee. " +
				"The release follows.",
		},
	}
}
