package migrations

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// The tests in package migrations_test use these private names.

func (m MigrationState) DescribeLastMigrationInFolder() answer.Text {
	return m.describeLastMigrationInFolder()
}

func (t Tools) AddStatementButtons(view answer.View, asker command.Asker, targets []ops.Target) answer.View {
	return t.addStatementButtons(view, asker, targets)
}
