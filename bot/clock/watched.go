package clock

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

const watchedMigrationsTaskName = "watched_migrations"

func (t *tick) newWatchedMigrationsTask(target ops.Target) Task {
	name := target.Database
	return Task{
		Task: problem.Task{
			Name: watchedMigrationsTaskName, Database: name, Activity: "Noting the migrations of " + name,
			Consequence: "The timeline of " + name + " lacks migrations", IsSecondary: true,
		},
		Timeout: tickTimeout, After: []string{statusesTask.Name},
		Run: func(ctx context.Context) error { return t.noteWatchedMigrations(ctx, name) },
	}
}

// noteWatchedMigrations uses only the tick's status, so that it wakes no database.
func (t *tick) noteWatchedMigrations(ctx context.Context, database string) error {
	status, _ := t.findStatus(database)
	history, isRead := findWatchedHistory(status)
	if !isRead || status.Server.Fault != nil {
		return errSkipped
	}

	source := status.ServerAddress + "/" + status.Server.Value.Database
	return watched.Records.Update(ctx, t.state, database, func(record *watched.Record, now time.Time) {
		record.AddReading(source, history, now)
	})
}

func findWatchedHistory(status postgres.Status) (_ toolhistory.State, isRead bool) {
	history, isWatched := status.MigrationHistory.Value.(toolhistory.State)
	return history, isWatched && status.MigrationHistory.Fault == nil
}

// canCompareWatchedSchema is false without a readable history, because then every migration would look like drift.
func (t *tick) canCompareWatchedSchema(status postgres.Status) bool {
	history, isRead := findWatchedHistory(status)
	return isRead && len(history.Tables) > 0 && history.ExplainGap() == "" &&
		t.isConditionWatched(status.Target.Database, problem.SchemaChanged)
}

// startFailuresUntilNotice counts the first check, its retries and one regular check.
const startFailuresUntilNotice = maxDriftRetries + 2

// startFailures are the errors of a drift check that has never worked.
type startFailures struct {
	Count       int // in a row
	IsAnnounced bool
}

// announceLastingFailure posts one notice. It raises no alarm, because nobody has set up the drift check of a watched
// database, and nothing has stopped working.
func (t *tick) announceLastingFailure(
	ctx context.Context, target ops.Target, failures *startFailures, checkErr error,
) error {
	if checkErr == nil {
		failures.Count = 0
		return nil
	}

	name := target.Database
	failures.Count++
	if failures.IsAnnounced || failures.Count < startFailuresUntilNotice {
		return nil
	}

	t.Log.Warn("the drift check has never worked", "database", name, "error", ops.Redact(checkErr.Error()))
	if t.ChannelOf(name) == "" {
		return nil
	}

	view := migrations.BuildUncheckedDriftNotice(target, checkErr)
	err := t.postOrUpdateNotice(ctx, t.state, target, "unchecked drift "+name, view, audit.DriftUnchecked)
	failures.IsAnnounced = err == nil
	return err
}
