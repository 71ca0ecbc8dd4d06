package clock

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/losses"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

const lossesTaskName = "losses"

func (t *tick) newLossesTask(d Database) Task {
	return Task{
		Task: problem.Task{
			Name: lossesTaskName, Database: d.Name, Activity: "Looking for lost data on " + d.Name,
			Consequence: "Lost data and privileges go unnoticed on " + d.Name,
		},
		Timeout: tickTimeout, After: []string{statusesTask.Name, watchedMigrationsTaskName},
		Run: func(ctx context.Context) error { return t.checkLosses(ctx, d) },
	}
}

// checkLosses checks only a database that dbbot has just read, so that it wakes none.
func (t *tick) checkLosses(ctx context.Context, d Database) error {
	status, isRead := t.findStatus(d.Name)
	if !isRead {
		return errSkipped
	}

	found, err := t.Losses.CheckLosses(ctx, status, d.Watches(problem.DataWiped))
	if len(found.Problems) == 0 { // nothing was read, so no loss has ended
		return err
	}

	alarmsErr := t.reportResults(ctx, d.Name, problem.DataWiped, found.Problems...)
	return errors.Join(err, alarmsErr, t.announceDropped(ctx, status.Target, found))
}

// announceDropped posts one notice about the tables that a watched migration has dropped.
func (t *tick) announceDropped(ctx context.Context, target ops.Target, found losses.Result) error {
	tables := found.Dropped.Tables
	if len(tables) == 0 || t.ChannelOf(target.Database) == "" {
		return nil
	}

	key := fmt.Sprint("dropped tables ", target.Database, " ", tables[0].OID, " ", tables[0].GoodAt.Unix())
	view := losses.BuildDroppedNotice(target, found.Dropped)
	return t.postOrUpdateNotice(ctx, t.state, target, key, view, audit.TablesDropped)
}

// observeLosses reports the losses that the backups show, and what else is unusual about them.
func (bc *backupCheck) observeLosses(ctx context.Context) error {
	alarms, err := bc.stateDB.ReadAlarmState(ctx)
	if err != nil {
		return err
	}

	open := alarms.ListProblems(bc.Target.Database)
	found, err := bc.clock.Losses.CheckBackups(ctx, bc.Target.Database, bc.contents.Backups, open)
	bc.observations = append(bc.observations, addEndedLosses(found, open, problem.BackupUnusual)...)
	return err
}

// addEndedLosses closes the open problems of one kind that a check no longer lists.
func addEndedLosses(results, open []problem.Problem, kind problem.Kind) []problem.Problem {
	for _, known := range open {
		if known.Kind == kind && !slices.ContainsFunc(results, known.IsSame) {
			ended := kind.AbsentFrom(known.Database)
			ended.LossFoundAt = known.LossFoundAt
			results = append(results, ended)
		}
	}
	return results
}

// reportResults takes all open problems of one kind, and any others. It does not lock the alarms for a healthy
// database, because all databases report at the same time.
func (t *tick) reportResults(
	ctx context.Context, database string, kind problem.Kind, results ...problem.Problem,
) error {
	alarms, err := t.state.ReadAlarmState(ctx)
	if err != nil {
		return err
	}

	results = addEndedLosses(results, alarms.ListProblems(database), kind)
	results = ops.Filter(results, func(result problem.Problem) bool {
		_, wasOpen := alarms.FindProblem(result.Database, result.Kind)
		return wasOpen || result.IsOpen()
	})
	if len(results) == 0 {
		return nil
	}

	return t.updateAlarms(ctx, alarm.CheckResult{Observations: results})
}

// isWiped reports whether a database needs a restore. Migrations would only open an empty application.
func (s *Scheduler) isWiped(ctx context.Context, database string, lacksHistory bool) (bool, error) {
	if !s.isConditionWatched(database, problem.DataWiped) {
		return false, nil
	}

	state, err := s.StateDB()
	if err != nil {
		return false, err
	}

	record, err := losses.Records.Read(ctx, state, database)
	return record.Value.Contents.IsWiped(lacksHistory), err
}

// hasLostHistory is false if that is not known.
func (s *Scheduler) hasLostHistory(ctx context.Context, status postgres.Status) bool {
	history, isRead := status.MigrationHistory.Value.(planner.History)
	if !isRead || status.MigrationHistory.Fault != nil || history.Position().Version != "" {
		return false
	}

	isWiped, err := s.isWiped(ctx, status.Target.Database, true)
	return err == nil && isWiped
}
