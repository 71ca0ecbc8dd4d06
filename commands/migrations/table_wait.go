package migrations

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/runner"
)

// minReportedWait is the time above which a result mentions a wait.
const minReportedWait = time.Second

// TableWaiter waits until no old transaction holds a table that a run needs.
type TableWaiter interface {
	AwaitTables(ctx context.Context, run runner.Run) (apply.Report, error)
}

// AwaitTablesFirst waits before the backup or restore point of the plan, if it has one, and adds the wait to the run.
// The view belongs to the error.
func (r RecoveryPlan) AwaitTablesFirst(
	ctx context.Context, waiter TableWaiter, run *runner.Run,
) (answer.View, error) {
	if r == (RecoveryPlan{}) {
		return answer.View{}, nil
	}

	report, err := waiter.AwaitTables(ctx, *run)
	run.EarlierWait = report.Wait
	return BuildBlockedView(run.Database, report), err
}

// BuildBlockedView has the buttons that end the session because of which a run has failed. Without one, it is empty.
func BuildBlockedView(database string, report apply.Report) answer.View {
	buttons := listBlockerButtons(database, report)
	if len(buttons) == 0 {
		return answer.View{}
	}

	view := answer.View{Title: "Blocked by", Short: answer.NewShort(ops.Critical, "")}
	view.AddSections(newSection("blocked_by", "Blocked by", ops.Warning, answer.PlainText(report.Blocker.String())))
	view.Short.Buttons = buttons
	return view
}

func listBlockerButtons(database string, report apply.Report) []answer.Button {
	return databases.MigrationBlockerView(ops.Target{Database: database}, report.Blocker).Buttons
}

// AddWaits says how long a run has waited, and how long it has blocked the application, if either is worth mentioning.
func AddWaits(outcome *answer.View, report apply.Report) {
	hasEndedByWaiting := report.Failure != nil && report.Failure.IsEndedWait // its error has the time
	hasWaited := report.Wait.Duration > minReportedWait && !hasEndedByWaiting
	hasBlocked := report.Blocked != nil && *report.Blocked > minReportedWait
	if !hasWaited && !hasBlocked {
		return
	}

	var waited, blocked string
	if hasWaited {
		others := "other sessions"
		if report.Wait.Blocker != nil {
			others = report.Wait.Blocker.FormatName()
		}
		waited = "dbbot waited " + ops.Duration(report.Wait.Duration).String() + " for " + others + "."
	}
	if hasBlocked {
		blocked = "The run blocked the application for " + ops.Duration(*report.Blocked).String() + "."
	} else if report.Blocked != nil && !report.MayHaveBlockedLonger {
		blocked = "It blocked the application for less than a second."
	}

	summary := answer.PlainText(answer.JoinNonEmpty(" ", waited, blocked))
	outcome.AddToBothLevels(answer.Section{ID: "lock_waits", Title: "Waits", Summary: summary})
}
