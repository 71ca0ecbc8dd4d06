package rows

import "github.com/dbbot/dbbot/commands/command"

// Commands returns the commands of this subject. Add a new one here.
func Commands(t Tools) []command.Command {
	return []command.Command{
		RestoreRowsCommand(t),
		RunStatementCommand(t),
		SeriesCommand(t),
		UndoRowChangeCommand(t),
	}
}
