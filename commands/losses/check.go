// Package losses has the background checks for lost data and lost privileges, and stores the answers to their alarms.
// It reads what the packages loss and checks need, and describes their decisions as problems. Begin with check.go.
package losses

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
)

type Tools struct {
	Databases map[string]command.Database // by name
	Server    *postgres.Reader
	Requests  requests.RequestReader
	Records   task.Store
	Store     backups.BackupEditor
}

// Result is what a check has found. Each open loss of data is a problem of its own, and those that it omits are over.
type Result struct {
	Problems []problem.Problem
	Dropped  loss.DroppedTables // needs a notice if it has tables
}

// CheckLosses compares a database with its record, and updates that. If only a part cannot be read, it returns the
// result together with the error.
func (t Tools) CheckLosses(ctx context.Context, status postgres.Status, watchesData bool) (Result, error) {
	database := status.Target.Database
	if status.Server.Fault != nil {
		return Result{}, status.Server.Fault
	}

	tool := t.Databases[database].Migrations.Tool
	source := fmt.Sprint(status.ServerAddress, "/", status.Server.Value.Database, " ", tool)

	var next Record
	var newest backup.ID
	var contentsErr, rolesErr error
	err := Records.Update(ctx, t.Records, database, func(record *Record, now time.Time) {
		if record.Source != source {
			*record = Record{Source: source}
		}

		readAt := now.Add(-time.Since(status.At))
		next = Record{Source: source}
		next.Roles, rolesErr = t.compareRoles(ctx, status, record.Roles, readAt)
		if watchesData {
			next.Contents, newest, contentsErr = t.checkContents(ctx, status, record.Contents, readAt)
		}

		*record = next
	})
	if err != nil {
		return Result{}, err
	}

	if connect.IsLockTimeout(contentsErr) { // usually a migration; a lock that lasts has its own alarm
		contentsErr = nil
	}

	results := ops.Map(next.Contents.ListWipes(), func(wipe loss.Wipe) problem.Problem {
		return t.describeWipe(ctx, database, wipe, newest)
	})
	results = append(results, describeRoles(database, next.Roles))
	return Result{Problems: results, Dropped: next.Contents.Dropped}, errors.Join(contentsErr, rolesErr)
}

// checkContents returns the earlier contents if an error prevents the decision. While a wipe is open, it also returns
// the newest backup, if there is one.
func (t Tools) checkContents(
	ctx context.Context, status postgres.Status, earlier loss.Contents, at time.Time,
) (next loss.Contents, newest backup.ID, _ error) {
	database := status.Target.Database
	now, err := t.readContents(ctx, status, earlier, at)
	if err != nil {
		return earlier, "", err
	}

	if limits := earlier.PlanCounts(now); len(limits) > 0 {
		now.Counts, err = t.countRows(ctx, database, limits)
	}
	next = earlier.Compare(now)
	if err != nil && len(next.ListWipes()) == len(earlier.ListWipes()) {
		return earlier, "", err
	}
	if next.Wipe == nil {
		return next, "", nil
	}

	changes, changesErr := t.readChanges(ctx, database, next.Wipe.LastGoodAt)
	newest, err = t.updateLosses(ctx, database, &next, func(record *loss.Record) { record.ApplyCheck(now, changes) })
	return next, newest, errors.Join(changesErr, err)
}

// readContents reads more than the estimates only if something seems to be missing.
func (t Tools) readContents(
	ctx context.Context, status postgres.Status, earlier loss.Contents, at time.Time,
) (_ loss.Reading, err error) {
	database := status.Target.Database

	now := loss.Reading{At: at}
	if reading := status.MigrationHistory; reading.Fault == nil {
		now.Watched = findCompleteState(reading.Value)
		if history, isConfigured := reading.Value.(planner.History); isConfigured {
			now.History = &history
		}
	}

	now.Estimates, err = t.estimateRows(ctx, database, earlier.ListTables())
	since, isSuspected := earlier.FindSuspicion(now)
	if err != nil || !isSuspected {
		return now, err
	}

	if now.Watched != nil { // a migration may have ended between the status and the estimates
		now.Watched, err = t.readWatchedHistories(ctx, database)
		if err != nil {
			return now, err
		}
	}

	now.Changes, err = t.readChanges(ctx, database, since)
	return now, err
}

// compareRoles returns the earlier roles if an error prevents the decision.
func (t Tools) compareRoles(
	ctx context.Context, status postgres.Status, earlier []checks.KnownRole, at time.Time,
) ([]checks.KnownRole, error) {
	database := status.Target.Database
	logins := status.LatentRisks.Logins
	if logins.Fault != nil {
		return earlier, nil
	}

	for _, role := range ops.Filter(earlier, func(role checks.KnownRole) bool { return role.IsAccepted }) {
		t.Server.ForgetLostPrivileges(database, role.Name)
	}

	var next []checks.KnownRole
	for _, role := range checks.CompareRoles(earlier, logins.Value, at) {
		old, _ := ops.Find(earlier, func(old checks.KnownRole) bool { return old.Name == role.Name })
		if role.HasLoss() && !old.HasLoss() {
			changes, err := t.readChanges(ctx, database, role.GoodAt)
			if err != nil {
				return earlier, err
			}
			if changes.SumApproved().Privileges {
				continue // the next check records the role as it is then
			}
		}

		next = append(next, role)
	}

	return next, nil
}
