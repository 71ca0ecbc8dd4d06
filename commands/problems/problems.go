// Package problems reads a database's open problems for an answer (problems.go), and turns them into items of a report
// (items.go). Begin with problems.go.
package problems

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

type Tools struct {
	Alarms    command.AlarmReader // nil without a state database, like Failures
	Failures  FailureReader
	Databases map[string]command.Database // by name
	Migrator  migrations.Migrator

	// These are needed only for databases with release gates or models.
	TaskRecords task.Store
	Requests    requests.RequestReader
}

// FailureReader returns the last run of each command on each database, if it did not succeed. The newest comes first.
type FailureReader interface {
	ListLastFailures(ctx context.Context, databases, commands []string) ([]approval.Request, error)
}

// Records is what the state database knows about problems.
type Records struct {
	alarms       alarm.State
	failures     []approval.Request
	heldReleases map[string]release.Queue // by database
	modelGaps    map[string]release.ModelGap
	Err          error // why a part is missing

	// LastRequestAt is when a request was last made or ended, by this machine's clock.
	// An older reading may be outdated.
	LastRequestAt time.Time
}

// recordsTimeout limits the wait for the state database, because every answer is useful without it.
const recordsTimeout = 8 * time.Second

// ReadRecords needs up to four parallel queries for any number of databases, and one more for each held one.
func (t Tools) ReadRecords(ctx context.Context, targets ...ops.Target) (r Records) {
	if t.Alarms == nil || t.Failures == nil {
		return r
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()

	names := ops.Map(targets, func(target ops.Target) string { return target.Database })
	paths := []string{
		command.BackupNowInfo.Path, command.MigrateUpInfo.Path, command.MigrateDownInfo.Path, command.MigrateGotoInfo.Path,
	}
	var alarmsErr, failuresErr, releasesErr, modelsErr error
	ops.RunParallel(
		func() {
			r.alarms, alarmsErr = t.Alarms.ReadAlarmState(ctx)
			if last := r.alarms.LastRequestAt; !last.IsZero() {
				r.LastRequestAt = time.Now().Add(last.Sub(r.alarms.ReadAt))
			}
		},
		func() { r.heldReleases, releasesErr = t.readHeldReleases(ctx, names) },
		func() { r.modelGaps, modelsErr = t.readModelGaps(ctx, names) },
		func() { r.failures, failuresErr = t.Failures.ListLastFailures(ctx, names, paths) })

	r.Err = cmp.Or(alarmsErr, failuresErr, releasesErr, modelsErr)
	return r
}

// IsCurrent reports whether an instance has checked the databases lately. Older problems still count, because nothing
// has shown their end.
func (r Records) IsCurrent() bool {
	return !r.alarms.CheckedAt.IsZero() && r.alarms.CheckFreshness() == nil
}

// FindProblem finds a problem that a background check has opened.
func (r Records) FindProblem(database string, kind problem.Kind) (_ problem.Problem, isOpen bool) {
	return r.alarms.FindProblem(database, kind)
}

// RecheckAlarms returns the problems that background checks have opened, as newer results show them.
func (r Records) RecheckAlarms(now Reading) []problem.Problem {
	return problem.Recheck(r.alarms.ListProblems(now.Target.Database), now.Results)
}

// FindSuccesses returns what the last check has stored about the successful statements of a database.
func (r Records) FindSuccesses(database string) problem.Successes {
	return r.alarms.Successes[database]
}

// Reading is what a caller has just found out about a database. It is newer than the records, so it overrules them.
type Reading struct {
	Target   ops.Target        // zero for the tasks of dbbot itself
	Results  []problem.Problem // of the checks that the caller has repeated
	Findings []ops.Finding     // those that the answer shows
	Backups  []backup.Backup
	// ReadMigrations is called only for a problem with migrations. It is nil if the caller does not ask about them.
	ReadMigrations func() migrations.MigrationState

	IsUp, IsDown bool // both are false if the caller has not asked the server
	HasComplaint bool // somebody says that the application fails
}

// List returns the open problems, except those that a finding of the answer shows already.
func (t Tools) List(ctx context.Context, records Records, now Reading) []problem.Problem {
	stored := slices.DeleteFunc(records.RecheckAlarms(now), now.isEndedByMigration)
	if now.IsDown { // that explains the others, and nobody can check them
		stored = ops.Filter(stored, func(p problem.Problem) bool {
			return p.Concerns(problem.Backups) && p.Kind != problem.TaskFailing
		})
	}

	open := slices.Concat(
		t.findMissingMigration(records, now),
		t.findFailedBackup(records, now),
		t.findFailedMigration(records, now),
		t.findRejectedMigration(records, now),
		stored,
	)
	open = addHeldReleases(open, records, now)
	open = t.addRefusedLogin(ctx, open, records, now)

	return slices.DeleteFunc(open, func(p problem.Problem) bool {
		return slices.ContainsFunc(now.Findings, p.IsShownBy)
	})
}

// isEndedByMigration reports whether the migration that a live release lacked has run since the last check.
func (r *Reading) isEndedByMigration(p problem.Problem) bool {
	if p.Kind != problem.ReleaseUnmigrated || r.ReadMigrations == nil {
		return false
	}
	return r.ReadMigrations().Finding().Severity == ops.OK
}

// CloseProblem records that the caller has checked a kind, and found nothing wrong.
func (r *Reading) CloseProblem(kind problem.Kind) {
	r.Results = append(r.Results, kind.AbsentFrom(r.Target.Database))
}

// SetBackups closes the problems that the contents of the store disprove.
func (r *Reading) SetBackups(state backups.BackupState) {
	r.Backups = state.Backups
	if state.Fault != nil {
		return
	}

	r.CloseProblem(problem.BackupStoreUnreadable)
	if state.SpaceWarning == "" {
		r.CloseProblem(problem.BackupSpaceLow)
	}

	health := state.JudgeHealth()
	if !health.IsOverdue {
		r.CloseProblem(problem.BackupTooOld)
	}
	if !health.IsKeyLost {
		r.CloseProblem(problem.BackupKeyLost)
	}
}
