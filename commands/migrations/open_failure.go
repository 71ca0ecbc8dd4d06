package migrations

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// failedUndoTTL ends the problem of a down migration that changed nothing, because people may decide to keep the migration.
const failedUndoTTL = 24 * time.Hour

func (t Tools) ReadMigrationState(ctx context.Context, target ops.Target) MigrationState {
	s, err := t.ReadDatabaseMigrations(ctx, target)
	return NewMigrationState(s.Set, s.Status, err)
}

// ReadMigrationStateWithoutWaking reads only the folder of a database that suspends when idle.
func (t Tools) ReadMigrationStateWithoutWaking(ctx context.Context, target ops.Target) MigrationState {
	database := t.Databases[target.Database]
	if !database.SuspendsWhenIdle || !database.HasMigrations() {
		return t.ReadMigrationState(ctx, target)
	}
	files := ReadMigrationFiles(ctx, database.Migrations)
	return NewMigrationState(files.Set, planner.Status{}, &ops.Error{Message: "dbbot has not woken the database."})
}

// FindOpenFailure returns the migration at which a request failed. isOpen is false if its file has run, changed or gone
// since, and if Finding reports the failure. While the migration history is unknown, a failure counts for a week.
func (m MigrationState) FindOpenFailure(r approval.Request, now time.Time) (name string, isOpen bool) {
	if m.Status.Running != nil || len(m.Status.Failed) > 0 {
		return "", false
	}

	age := now.Sub(r.EndedAt)
	step, isOpen := ops.Find(listUnfinishedSteps(r), func(step plannedStep) bool {
		file := planner.Step{Migration: findMigration(m.Set, step.Name), Down: step.Down}.File()
		switch {
		case file == nil, file.Sum != step.Sum, step.Down && age > failedUndoTTL:
			return false
		case m.fault != nil:
			return age < trend.Week
		case step.Down:
			return m.Status.CurrentVersion == step.From
		}
		return slices.Contains(planner.Names(m.Status.Pending), step.Name)
	})
	return step.Name, isOpen
}

// listUnfinishedSteps returns the step that failed. If the run was interrupted, that may be any step.
func listUnfinishedSteps(r approval.Request) []plannedStep {
	var plan MigrationPlan
	_ = json.Unmarshal(r.Plan, &plan) // it has run, so it is valid
	if r.State == approval.Interrupted {
		return plan.Steps
	}

	finished := requests.ReadResult(r).FinishedSteps
	if finished >= len(plan.Steps) {
		return nil
	}
	return plan.Steps[finished : finished+1]
}

// ListStillPending returns the files of a request that are pending and unchanged. While the migration history is
// unknown, they count for a week.
func (m MigrationState) ListStillPending(r approval.Request, now time.Time) []string {
	pending := m.Status.Pending
	if m.fault != nil && now.Sub(r.EndedAt) < trend.Week {
		pending = m.Set.Migrations
	}

	steps := readUpPlan(r).Steps
	return planner.Names(ops.Filter(pending, func(file planner.Migration) bool {
		isSame := func(step plannedStep) bool { return step.Name == file.Name && step.Sum == file.Up.Sum }
		return file.Up != nil && slices.ContainsFunc(steps, isSame)
	}))
}
