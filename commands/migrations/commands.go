package migrations

import "github.com/dbbot/dbbot/commands/command"

// Commands returns the commands of this subject. Add a new one here.
func Commands(t Tools) []command.Command {
	return []command.Command{
		AcceptDifferencesCommand(t),
		BaselineCommand(t),
		DeferUntilReleaseCommand(t),
		DownCommand(t),
		ForceCommand(t),
		GotoCommand(t),
		HistoryCommand(t),
		PlanCommand(t),
		ResolveCommand(t),
		StatusCommand(t),
		UpCommand(t),
	}
}
