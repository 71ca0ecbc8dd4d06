package migrations

import (
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// GotoCommand goes up or down to a version. It has the risk destroy because it may go down. migrate up to <version> only goes up.
func GotoCommand(t Tools) command.Command {
	gotoSteps := func(status planner.Status, wanted wantedSteps) ([]planner.Step, error) {
		return status.PlanGoto(wanted.toVersion)
	}
	return migrationChange{tools: t, chooseSteps: gotoSteps}.newCommand(command.MigrateGotoInfo, func(v command.Values) (wantedSteps, ops.Target, error) {
		return parseMigrationCountOrVersion(v, "", 0, "")
	})
}
