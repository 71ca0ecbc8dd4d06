package requests

import (
	"slices"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// FindUrgentRequest returns one of the open requests to which a run should give way while it waits for a table, or
// zero. A backup and a further migration can wait, but every other request may be a repair. One that waits for batches
// would gain nothing.
func FindUrgentRequest(open []approval.Request, running approval.Request) approval.RequestID {
	canWait := []string{command.BackupNowInfo.Path, command.BackupVerifyInfo.Path, command.MigrateUpInfo.Path}
	others := ops.Filter(open, func(r approval.Request) bool { return r.ID != running.ID })
	for _, r := range open {
		waitsForDatabase := r.WaitsFor != 0 && r.DatabaseIdentity == running.DatabaseIdentity
		if waitsForDatabase && !slices.Contains(canWait, r.Command) && r.FindAwaitedBatches(others) == 0 {
			return r.ID
		}
	}
	return 0
}
