package app

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/clock"
	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// listTasks returns the end of the scheduler's list: the tasks whose work is outside of bot/clock.
func (a *App) listTasks(tools commands.Tools) []clock.Task {
	cfg := a.config
	tasks := []clock.Task{
		{Task: clock.StateBackupTask, Timeout: time.Minute, Run: a.State.BackUpIfDue},
		{Task: clock.PruneTask, Interval: time.Hour, Timeout: time.Minute, Run: a.State.DeferredStore().Prune},
		{
			Task: clock.CheckpointTask, Interval: cfg.Audit.CheckpointInterval, Timeout: time.Minute,
			Run: a.State.PublishCheckpoint,
		},
	}

	if cfg.Redis.URL != "" {
		tasks = append(tasks, clock.Task{Task: clock.RedisTask, Timeout: time.Minute, Run: a.coordinator.Ping})
	}
	for _, d := range cfg.Databases {
		if d.WritesCommitStatuses() {
			tasks = append(tasks, newStatusTask(d.Target(), tools.Releases))
		}
	}
	return slices.Concat(tasks, newCommentTasks(cfg, tools.Migrations), a.listCleanupTasks())
}

func (a *App) newHeartbeat() clock.Heartbeat {
	if a.config.HeartbeatURL == "" {
		return clock.Heartbeat{}
	}

	checker := endpoint.NewChecker()
	return clock.Heartbeat{
		Send: func(ctx context.Context) error {
			return checker.SendHeartbeat(ctx, a.config.HeartbeatURL, a.config.Advisor)
		},
		Readiness:  a.Health.CurrentReadiness,
		CheckToken: a.Slack.CheckPostingRights,
	}
}

func newStatusTask(target ops.Target, tools releases.Tools) clock.Task {
	name := target.Database
	repository := tools.Databases[name].Migrations.Repository.(*git.Repository)
	statuses := &releases.CommitStatuses{Tools: tools, Target: target, Repository: repository}
	return clock.Task{Timeout: bot.AnswerTimeout, Run: statuses.Update, Task: problem.Task{
		Name: clock.CommitStatusesTaskName, Database: name, Activity: "Writing commit statuses for " + name,
		Consequence: "Deployments that wait for " + name + " cannot start",
	}}
}
