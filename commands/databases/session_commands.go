package databases

import (
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/postgres"
)

func ActivityCommand(read ReadFunc[postgres.ActivityReport]) command.Command {
	return command.ReportQuestion("Activity", command.ActivityInfo, activityQuestion, newReporter(read, reportActivity, shortActivity))
}

func LocksCommand(read ReadFunc[postgres.Status]) command.Command {
	return command.ReportQuestion("Locks", command.LocksInfo, locksQuestion, newReporter(read, reportLocks, shortLocks))
}
