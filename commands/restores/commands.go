package restores

import "github.com/dbbot/dbbot/commands/command"

// Commands returns the commands of this subject. Add a new one here.
func Commands(t Tools) []command.Command {
	return []command.Command{
		StateBeforeLossCommand(t),
		RestoreIntoCommand(t),
		RestoreOverCommand(t),
		DropReplacedDatabaseCommand(t),
		RestoreUndoCommand(t),
		DeleteTemporaryCopyCommand(t),
		RewindLiveCommand(t),
		CreateTemporaryCopyCommand(t),
	}
}
