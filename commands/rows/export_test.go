package rows

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

// The tests in package rows_test use these private names.

func (t Tools) AddStatementButtons(view answer.View, asker command.Asker, targets []ops.Target) answer.View {
	return t.addStatementButtons(view, asker, targets)
}

func (t Tools) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(commandtest.ShopTargets, nil, Commands(t))
}
