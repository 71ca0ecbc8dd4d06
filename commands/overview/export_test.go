package overview

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

// The tests in package overview_test use these private names.

func (t Tools) DatabaseStatusView(ctx context.Context, asker command.Asker, target ops.Target) answer.View {
	return t.databaseStatusView(ctx, asker, target)
}

func (t Tools) StatusOverview(ctx context.Context, asker command.Asker, targets []ops.Target) answer.View {
	return t.statusOverview(ctx, asker, targets)
}

func (t Tools) ReportDbbot(ctx context.Context) command.Report {
	return t.withRecords(ctx, nil).reportDbbot(ctx)
}

func (t Tools) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(t.Targets, nil, ops.Map(Commands(t), t.WithPresentProblems))
}
