package migrations

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

// The tests in package migrations_test use these private names.

func (m MigrationState) DescribeLastMigrationInFolder() answer.Text {
	return m.describeLastMigrationInFolder()
}

func (t Tools) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(t.Targets, t.Apps, Commands(t))
}

func (t Tools) AddWaitingReleases(ctx context.Context, outcome *answer.View, target ops.Target) {
	t.addWaitingReleases(ctx, outcome, target)
}
