package app

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/bot/clock"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/problem"
)

const (
	// branchCheckInterval is how soon dbbot notices the branch of another process that has died.
	branchCheckInterval = 5 * time.Minute
	// cleanupRetryDelay is long, because each attempt wakes a database that suspends when idle.
	cleanupRetryDelay = time.Hour
	cleanupTimeout    = 30 * time.Minute
)

// listCleanupTasks returns the tasks that remove what killed processes have left. Each instance runs them at its start.
func (a *App) listCleanupTasks() (tasks []clock.Task) {
	migrator := services.NewMigrations(a.config, a.rehearser, a.Backups, a.State)
	tasks = append(tasks, newServerCleanupTask())

	for _, d := range a.config.Databases {
		if a.config.HasBackups(d) {
			remove := func(ctx context.Context) error { return a.Backups.RemoveOrphaned(ctx, d.Name, a.log) }
			tasks = append(tasks, newCleanupTask("backup_cleanup", "parts of backups and restores", d, remove))
		}

		if migrator.MayRehearseOnTeamServer(d.Name) {
			remove := func(ctx context.Context) error { return migrator.RemoveOrphanedRehearsals(ctx, d.Name) }
			tasks = append(tasks, newCleanupTask("rehearsal_cleanup", "databases of rehearsals", d, remove))
		}

		if branches, isNeon := services.FindBranchSource(a.config, d); isNeon {
			task := newCleanupTask("branch_cleanup", "branches of rehearsals", d, branches.DeleteOrphanedBranches)
			task.Interval = branchCheckInterval
			task.EndsWithSuccess = false
			tasks = append(tasks, task)
		}
	}
	return tasks
}

// newServerCleanupTask also runs if temporary servers are turned off, because they may have been on before.
func newServerCleanupTask() clock.Task {
	remove := func(context.Context) error {
		_, err := privateserver.RemoveOrphanedServers()
		return err
	}

	task := newCleanupTask("server_cleanup", "temporary servers", config.Database{}, remove)
	task.Consequence = "Copied rows may remain on the disk of dbbot's machine"
	return task
}

func newCleanupTask(name, things string, d config.Database, remove func(context.Context) error) clock.Task {
	return clock.Task{
		Task: problem.Task{
			Name: name, Database: d.Name, IsSecondary: true,
			Activity: "Deleting orphaned " + things, Consequence: "Orphaned " + things + " may remain for " + d.Name,
		},
		Interval: cleanupRetryDelay, Timeout: cleanupTimeout, IsLocal: true, EndsWithSuccess: true, Run: remove,
	}
}
