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
	// cleanupRetryDelay is long, because each attempt wakes a database that suspends when idle.
	cleanupRetryDelay = time.Hour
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

// cleanup is a task that must succeed once.
type cleanup struct {
	task   alarm.Task
	remove func(context.Context) error
}

// removeOrphanedCopies returns when each cleanup has succeeded, or when ctx ends.
func (a *App) removeOrphanedCopies(ctx context.Context) {
	a.State.WaitForFirstOpenAttempt(ctx) // the result of the task is stored there

	for pending := a.listCleanups(); ctx.Err() == nil; ops.Sleep(ctx, cleanupRetryDelay) {
		pending = ops.Filter(pending, func(c cleanup) bool { return a.Scheduler.RunTask(ctx, c.task, c.remove) != nil })
		if len(pending) == 0 {
			return
		}
	}
}

func (a *App) listCleanups() (cleanups []cleanup) {
	migrator := services.NewMigrations(a.config, a.rehearser, a.Backups, a.State.ShowOnCard)
	for _, d := range a.config.Databases {
		if d.Backup != nil {
			cleanups = append(cleanups, cleanup{
				task:   newCleanupTask("backup_cleanup", "parts of backups and restores", d),
				remove: func(ctx context.Context) error { return a.Backups.RemoveOrphaned(ctx, d.Name, a.log) },
			})
		}

		if migrator.CanRehearse(d.Name) {
			cleanups = append(cleanups, cleanup{
				task:   newCleanupTask("rehearsal_cleanup", "databases of rehearsals", d),
				remove: func(ctx context.Context) error { return migrator.RemoveOrphanedRehearsals(ctx, d.Name) },
			})
		}
	}
	return cleanups
}

func newCleanupTask(name, things string, d config.Database) alarm.Task {
	return alarm.Task{
		Name: name, Database: d.Name, IsSecondary: true,
		Activity: "Deleting orphaned " + things, Consequence: "Orphaned " + things + " may remain for " + d.Name,
	}
}
