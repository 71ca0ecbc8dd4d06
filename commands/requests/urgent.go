package requests

import (
	"slices"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// FindUrgentRequest returns one of the approved requests to which a run should give way while it waits for a table, or
// zero. A backup and a further migration can wait, but every other request may be a repair.
func FindUrgentRequest(approved []approval.Request, running approval.Request) approval.RequestID {
	canWait := []string{command.BackupNowInfo.Path, command.BackupVerifyInfo.Path, command.MigrateUpInfo.Path}
	for _, r := range approved {
		waitsForDatabase := r.WaitsFor != 0 && r.DatabaseIdentity == running.DatabaseIdentity
		if waitsForDatabase && !slices.Contains(canWait, r.Command) {
			return r.ID
		}
	}
	return 0
}
