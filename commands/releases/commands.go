package releases

import "github.com/dbbot/dbbot/commands/command"

// Commands returns the commands of this subject. Add a new one here.
func Commands(t Tools) []command.Command {
	return []command.Command{
		BranchesCommand(t),
		BranchesDeleteCommand(t),
		DeployListCommand(t),
		DeployPromoteCommand(t),
		DeployRollbackCommand(t),
		EnvCommand(t),
		SetWaitForMigrationsCommand(t),
	}
}
