package backups

import "github.com/dbbot/dbbot/commands/command"

// Commands returns the commands of this subject. Add a new one here.
func Commands(t Tools) []command.Command {
	return []command.Command{
		DeleteCommand(t),
		KeepCommand(t),
		ListCommand(t),
		TakeBackupCommand(t),
		StopKeepingBackupCommand(t),
		ScheduleCommand(t),
		ShowCommand(t),
		VerifyCommand(t),
	}
}
