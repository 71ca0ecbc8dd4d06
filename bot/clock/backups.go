package clock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

type BackupSettings struct {
	Target         ops.Target
	Schedule       *backup.Schedule // when dbbot requests a backup; nil if only people do
	DigestSchedule *backup.Schedule // when dbbot posts the weekly message; nil for never
	OnlyFailures   bool             // do not post about successful backups
	Rules          command.BackupRules
	ReadStore      func(context.Context) (service.StoreContents, error)
	FindPause      func(context.Context, ops.Target) *limits.BackupPause // may be nil
}

// listBackupTasks returns a task for each database, and one that stores all alarms together, so that a store that
// fails causes one message.
func (t *tick) listBackupTasks() []Task {
	if len(t.Backups) == 0 {
		return nil
	}
	checks := ops.Map(t.Backups, func(settings BackupSettings) *backupCheck {
		return &backupCheck{clock: t.Scheduler, stateDB: t.state, BackupSettings: settings}
	})

	storeAlarms := func(ctx context.Context) error {
		var result alarm.CheckResult
		for _, check := range checks {
			result.Observations = append(result.Observations, check.observations...)
		}
		return t.updateAlarms(context.WithoutCancel(ctx), result) // stores that hang may have used up the tick
	}

	tasks := ops.Map(checks, (*backupCheck).newTask)
	return append(tasks, Task{
		Task: backupAlarmsTask, Timeout: tickTimeout, After: []string{tasks[0].Name}, Run: storeAlarms,
	})
}

func (bc *backupCheck) newTask() Task {
	database := bc.Target.Database
	return Task{
		Task: problem.Task{
			Name: "backups", Database: database,
			Activity: "Scheduling backups of " + database, Consequence: "Backups of " + database + " may be missing",
		},
		Timeout: tickTimeout, Run: bc.requestAndCheckBackups,
	}
}

// requestAndCheckBackups requests a due backup, checks the backup store and posts the weekly message.
func (bc *backupCheck) requestAndCheckBackups(ctx context.Context) error {
	if bc.Rules.IsLocalFolder {
		return bc.announceEncryptionOfLocalCopies(ctx)
	}

	database := bc.Target.Database
	err := errors.Join(bc.requestDueBackup(ctx), bc.checkStoredBackupsAndSpace(ctx), bc.requestFirstBackup(ctx),
		bc.announceEncryption(ctx))

	if bc.DigestSchedule != nil {
		weeklyTask := problem.Task{
			Name: "weekly", Database: database, IsSecondary: true,
			Activity: "Writing the weekly message of " + database, Consequence: database + " gets no weekly message",
		}
		bc.clock.runStep(weeklyTask, func() error { return bc.postDueWeeklyMessage(ctx) })
	}
	return err
}

type backupCheck struct {
	clock   *Scheduler
	stateDB StateDB
	BackupSettings
	observations []problem.Problem
	now          time.Time // by the state database's clock
	isStoreRead  bool
	contents     service.StoreContents

	isWaitingForSchedule bool // there is a schedule, and none of its backups is due
}

// addObservation records the result of a check. An empty summary means that all is well. If a check was
// impossible, there must be no observation.
func (bc *backupCheck) addObservation(condition problem.Kind, summary string) {
	bc.observations = append(bc.observations, problem.Problem{
		Database: bc.Target.Database, Kind: condition, Summary: summary,
	})
}

// addProblemWithButton records a problem, and the command that helps with it.
func (bc *backupCheck) addProblemWithButton(condition problem.Kind, summary string, button *ops.Suggestion) {
	observation := problem.Problem{Database: bc.Target.Database, Kind: condition, Summary: summary}
	if summary != "" {
		observation.Suggestion = button
	}
	bc.observations = append(bc.observations, observation)
}

// readStoreTimeout is for listing the contents of a backup store.
const readStoreTimeout = 20 * time.Second

// checkStoredBackupsAndSpace checks the contents of the backup store: the age of the newest verified backup, unusual backups, and the space left.
func (bc *backupCheck) checkStoredBackupsAndSpace(ctx context.Context) error {
	readCtx, cancel := context.WithTimeout(ctx, readStoreTimeout)
	defer cancel()
	contents, err := bc.ReadStore(readCtx)
	if err != nil {
		summary := fmt.Sprintf("The backup store of %s cannot be read: %s", bc.Target.Database,
			bot.ErrorMessageWithHint(err))
		bc.addObservation(problem.BackupStoreUnreadable, summary)
		return ownAlarmError{err}
	}
	bc.contents, bc.isStoreRead = contents, true
	bc.addObservation(problem.BackupStoreUnreadable, "")
	lossesErr := bc.observeLosses(ctx)
	spaceProblem := contents.SpaceWarning
	if spaceProblem != "" {
		spaceProblem = fmt.Sprintf("The backup store of %s will soon be full. %s", bc.Target.Database, spaceProblem)
	}
	bc.addObservation(problem.BackupSpaceLow, spaceProblem)
	return errors.Join(lossesErr, bc.observeHealth(ctx))
}

// observeHealth passes the health of the backups to the metrics and the alarms.
func (bc *backupCheck) observeHealth(ctx context.Context) (err error) {
	expected, now := bc.Rules.Expectations(), bc.clock.Now()
	if expected.MaxAge > 0 {
		key := "age " + bc.Target.Database
		expected.MaxAgeSince, now, err = bc.stateDB.RegisterSchedule(ctx, key, expected.MaxAge.String())
	}

	health := backup.JudgeHealth(bc.contents.Backups, expected, now)
	bc.clock.gauges.setBackups(bc.Target.Database, health)
	bc.observeKey(health)
	if err == nil && expected.MaxAge > 0 {
		bc.observeAge(health, now)
	}
	return err
}

func (bc *backupCheck) observeAge(health backup.Health, now time.Time) {
	database := bc.Target.Database
	summary := ""
	switch {
	case !health.IsOverdue:
	case health.Latest == nil:
		summary = fmt.Sprintf("There is no verified backup of %s.", database)
	default:
		summary = fmt.Sprintf("The latest %s of %s is %s old. The limit is %s.", backups.NameLatest(health), database,
			ops.Duration(now.Sub(health.Latest.Started)), ops.Duration(bc.Rules.MaxAge))
	}

	takeBackup := &ops.Suggestion{Name: "Take backup", Call: command.BackupNowInfo.DatabaseCall(database)}
	bc.addProblemWithButton(problem.BackupTooOld, summary, takeBackup)
}

func (bc *backupCheck) observeKey(health backup.Health) {
	observation := problem.BackupKeyLost.AbsentFrom(bc.Target.Database)
	if health.IsKeyLost {
		observation.Summary = "The backups are encrypted, and dbbot no longer has the key"
		observation.Consequence = "It still takes backups, but cannot verify or restore them."
		observation.Fix = "Set DBBOT_AGE_IDENTITY to the key, and restart dbbot. " +
			"If you keep the key offline on purpose, an approver can close this alarm."
	}
	bc.observations = append(bc.observations, observation)
}
