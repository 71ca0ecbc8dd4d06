package commandtest

import (
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// NewUndoableMigration returns a request that has just run migrations on orders, and that can be undone.
func NewUndoableMigration(id approval.RequestID) approval.Request {
	now := time.Now()
	return approval.Request{
		ID:          id,
		Command:     command.MigrateUpInfo.Path,
		EncodedCall: "migrate up orders",
		State:       approval.Succeeded,
		Target:      Orders,
		RequestedAt: now,
		StartedAt:   now,
		EndedAt:     now,
		Result:      &ops.RequestResult{CanUndoMigration: true},
	}
}
