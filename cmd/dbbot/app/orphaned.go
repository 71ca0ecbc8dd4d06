package app

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
)

// These tasks remove what killed processes have left. Each instance runs them at its start, without waiting for a tick.

const (
	// branchCheckInterval is how soon dbbot notices the branch of another process that has died.
	branchCheckInterval = 5 * time.Minute
	// backupCleanupRetryDelay is long, because each attempt wakes a database that suspends when idle.
	backupCleanupRetryDelay = time.Hour
)

// deleteOrphanedBranches regularly deletes the branches of rehearsals at Neon, until ctx ends.
func (a *App) deleteOrphanedBranches(ctx context.Context) {
	a.State.WaitForFirstOpenAttempt(ctx) // the result of the task is stored there

	for ; ctx.Err() == nil; ops.Sleep(ctx, branchCheckInterval) {
		for _, d := range a.config.Databases {
			if branches, isNeon := services.FindBranchSource(a.config, d); isNeon {
				_ = a.Scheduler.RunTask(ctx, newCleanupTask("branch_cleanup", "branches of rehearsals", d), branches.DeleteOrphanedBranches)
			}
		}
	}
}

// removeOrphanedBackupParts returns when it has succeeded once for each database, or when ctx ends.
func (a *App) removeOrphanedBackupParts(ctx context.Context) {
	a.State.WaitForFirstOpenAttempt(ctx) // the result of the task is stored there

	pending := ops.Filter(a.config.Databases, func(d config.Database) bool { return d.Backup != nil })
	for ; ctx.Err() == nil; ops.Sleep(ctx, backupCleanupRetryDelay) {
		pending = ops.Filter(pending, func(d config.Database) bool {
			remove := func(ctx context.Context) error { return a.Backups.RemoveOrphaned(ctx, d.Name, a.log) }
			return a.Scheduler.RunTask(ctx, newCleanupTask("backup_cleanup", "parts of backups and restores", d), remove) != nil
		})
		if len(pending) == 0 {
			return
		}
	}
}

func newCleanupTask(name, things string, d config.Database) alarm.Task {
	return alarm.Task{
		Name: name, Database: d.Name, IsSecondary: true,
		Activity: "Deleting orphaned " + things, Consequence: "Orphaned " + things + " may remain for " + d.Name,
	}
}
