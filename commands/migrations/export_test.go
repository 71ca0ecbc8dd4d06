package migrations

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/parse"
)

// The tests in package migrations_test use these private names.

func (m MigrationState) DescribeLastMigrationInFolder() answer.Text {
	return m.describeLastMigrationInFolder()
}

func (t Tools) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(t.Targets, t.Apps, Commands(t))
}
