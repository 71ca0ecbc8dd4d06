// Package problems makes the one list of a database's present problems. It joins what a caller has just read with what
// dbbot has recorded: open alarms, failing tasks, and the last failed migration or backup. Begin with problems.go.
package problems

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/problem"
)

type Tools struct {
	Alarms    incidents.AlarmReader // nil without a state database, like Failures
	Failures  FailureReader
	Databases map[string]command.Database // by name
	Migrator  migrations.Migrator
}

// FailureReader returns the last run of each command on each database, if it did not succeed. The newest comes first.
type FailureReader interface {
	ListLastFailures(ctx context.Context, databases, commands []string) ([]approval.Request, error)
}

// Records is what the state database knows about problems.
type Records struct {
	alarms   alarm.State
	failures []approval.Request
	Err      error // why a part is missing
}

// recordsTimeout limits the wait for the state database, because every answer is useful without it.
const recordsTimeout = 8 * time.Second

// ReadRecords needs two parallel queries for any number of databases.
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
	var alarmsErr, failuresErr error
	ops.RunParallel(
		func() { r.alarms, alarmsErr = t.Alarms.ReadAlarmState(ctx) },
		func() { r.failures, failuresErr = t.Failures.ListLastFailures(ctx, names, paths) })

	r.Err = cmp.Or(alarmsErr, failuresErr)
	if r.alarms.CheckFreshness() != nil { // no instance has been able to end them
		r.alarms = alarm.State{ReadAt: r.alarms.ReadAt}
	}
	return r
}

// Reading is what a caller has just found out about a database. It is newer than the records, so it overrules them.
type Reading struct {
	Target   ops.Target // zero for the tasks of dbbot itself
	Problems []command.Problem
	Checked  []problem.Kind // those that hold are among Problems
	Backups  []backup.Backup
	// ReadMigrations is called only after a failed migration. It is nil if the caller does not ask about migrations.
	ReadMigrations func() migrations.MigrationState

	IsUp, IsDown bool // both are false if the caller has not asked the server
	HasComplaint bool // somebody says that the application fails
}

// List returns the problems of the reading, and the recorded ones that are not over. Each cause appears once.
func (t Tools) List(ctx context.Context, records Records, now Reading) []command.Problem {
	list := slices.Clone(now.Problems)
	for _, failure := range slices.Concat(t.findFailedBackup(records, now), t.findFailedMigration(records, now)) {
		list = addFailure(list, failure)
	}

	list = append(list, records.listAlarms(now)...)
	if !now.IsDown { // otherwise that is why they fail
		list = append(list, t.listFailingTasks(ctx, records, now)...)
	}
	return list
}

// addFailure joins a failed run with its consequence, such as a migration that is still pending.
func addFailure(list []command.Problem, failure command.Problem) []command.Problem {
	i := slices.IndexFunc(list, func(p command.Problem) bool { return p.Topic == failure.Topic && p.Severity >= ops.Warning })
	if i < 0 {
		return append(list, failure)
	}

	failure.Severity = max(failure.Severity, list[i].Severity)
	failure.Advice = append(failure.Advice, list[i].Headline)
	list[i] = failure
	return list
}

// AddFinding adds the result of a check that covers these conditions. A check that was impossible adds nothing.
func (r *Reading) AddFinding(f ops.Finding, conditions ...problem.Kind) {
	if f.Severity != ops.Unknown {
		r.Checked = append(r.Checked, conditions...)
	}
	if f.Severity >= ops.Warning {
		r.Problems = append(r.Problems, command.NewProblem(f))
	}
}

// SetBackups lets a store that has answered overrule the alarms about it.
func (r *Reading) SetBackups(state backups.BackupState) {
	r.Backups = state.Backups
	if state.Fault == nil {
		r.Checked = append(r.Checked, problem.BackupTooOld, problem.BackupSpaceLow, problem.BackupStoreUnreadable)
	}
}
