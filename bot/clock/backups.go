package clock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
)

type BackupSettings struct {
	Target         ops.Target
	Schedule       *backup.Schedule // when dbbot requests a backup; nil if only people do
	DigestSchedule *backup.Schedule // when dbbot posts the weekly message; nil for never
	OnlyFailures   bool             // do not post about successful backups
	MaxAge         time.Duration    // maximum age of the newest verified backup; 0 for no limit
	ReadStore      func(context.Context) (service.StoreContents, error)
}

// requestAndCheckBackups requests due backups, checks the backup stores and posts weekly messages. It begins with the databases whose last check was
// fast, so that a store that hangs does not delay the others. If the time is over before the turn of a database, its check ends at once.
// That counts as fast, so the database is among the first in the next minute.
func (s *Scheduler) requestAndCheckBackups(ctx context.Context, state StateDB) {
	lastDuration := func(settings BackupSettings) time.Duration {
		value, _ := s.backupCheckDurations.Load(settings.Target.Database)
		duration, _ := value.(time.Duration)
		return duration
	}
	fastestFirst := func(a, b BackupSettings) int { return cmp.Compare(lastDuration(a), lastDuration(b)) }
	var checks []*backupCheck
	for _, settings := range slices.SortedStableFunc(slices.Values(s.Backups), fastestFirst) {
		checks = append(checks, &backupCheck{clock: s, stateDB: state, BackupSettings: settings})
	}
	forEachConcurrently(checks, func(t *backupCheck) { t.runTasks(ctx) })

	var observations []alarm.Observation
	for _, t := range checks {
		observations = append(observations, t.observations...)
	}
	if len(checks) > 0 {
		task := alarm.Task{Name: "backup_alarms", Activity: "Storing alarms about backups", Consequence: "Alarms about backups may be missing"}
		s.runTask(task, func() error {
			return s.updateAlarms(context.WithoutCancel(ctx), alarm.CheckResult{Observations: observations})
		})
	}
}

func (bc *backupCheck) runTasks(ctx context.Context) {
	database, startedAt := bc.Target.Database, time.Now()
	defer func() { bc.clock.backupCheckDurations.Store(database, time.Since(startedAt)) }()

	backupTask := alarm.Task{
		Name: "backups", Database: database,
		Activity: "Scheduling backups of " + database, Consequence: "Backups of " + database + " may be missing",
	}
	bc.clock.runTask(backupTask, func() error { return errors.Join(bc.requestDueBackup(ctx), bc.checkStoredBackupsAndSpace(ctx)) })

	if bc.DigestSchedule != nil {
		weeklyTask := alarm.Task{
			Name: "weekly", Database: database, IsSecondary: true,
			Activity: "Writing the weekly message of " + database, Consequence: database + " gets no weekly message",
		}
		bc.clock.runTask(weeklyTask, func() error { return bc.postDueWeeklyMessage(ctx) })
	}
}

type backupCheck struct {
	clock   *Scheduler
	stateDB StateDB
	BackupSettings
	observations []alarm.Observation
	now          time.Time // by the state database's clock
	isStoreRead  bool
	backups      []backup.Backup // newest first
}

// addObservation records the result of a check. An empty problem means that all is well. If a check was impossible, there must be no
// observation.
func (bc *backupCheck) addObservation(condition alarm.Condition, problem string) {
	bc.observations = append(bc.observations, alarm.Observation{Database: bc.Target.Database, Condition: condition, Problem: problem})
}

// addProblemWithButton records a problem, and the command that helps with it.
func (bc *backupCheck) addProblemWithButton(condition alarm.Condition, problem string, button *ops.Suggestion) {
	observation := alarm.Observation{Database: bc.Target.Database, Condition: condition, Problem: problem}
	if problem != "" {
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
		problem := fmt.Sprintf("The backup store of %s cannot be read: %s", bc.Target.Database, bot.ErrorMessageWithHint(err))
		bc.addObservation(alarm.BackupStoreUnreadable, problem)
		return ownAlarmError{err}
	}
	bc.backups, bc.isStoreRead = contents.Backups, true
	bc.clock.gauges.setBackups(bc.Target.Database, bc.backups)
	bc.addObservation(alarm.BackupStoreUnreadable, "")
	bc.addProblemWithButton(alarm.BackupUnusual, describeUnusualBackups(bc.Target.Database, bc.backups), bc.suggestCopyOfLostData())
	spaceProblem := contents.SpaceWarning
	if spaceProblem != "" {
		spaceProblem = fmt.Sprintf("The backup store of %s will soon be full. %s", bc.Target.Database, spaceProblem)
	}
	bc.addObservation(alarm.BackupSpaceLow, spaceProblem)
	return bc.observeVerifiedBackupAge(ctx)
}

// describeUnusualBackups says what is unusual about the newest backup, and which older backups dbbot therefore keeps. It returns "" if all is
// normal.
func describeUnusualBackups(database string, stored []backup.Backup) string {
	if len(stored) == 0 {
		return ""
	}
	var sentences []string
	newest := stored[0]
	if anomalies := backup.DescribeAnomalies(newest, stored[1:]); len(anomalies) > 0 {
		sentences = append(sentences, fmt.Sprintf("The latest backup of %s is unusual.", database))
		sentences = append(sentences, anomalies...)
		sentences = append(sentences, "Until backups are normal again, none is deleted automatically.")
	}
	for _, b := range stored {
		if b.IsKeptForLoss() {
			sentences = append(sentences, fmt.Sprintf("Data of %s may be lost: %s. dbbot keeps the last backup that has it. "+
				"If the deletion was intended, type /db backup release %s.", database, ops.RedactedExcerpt(b.KeepReason.Why), b.ID))
		}
	}
	if problem := backup.DescribeWrongClock(stored); problem != "" {
		sentences = append(sentences, problem)
	}
	return strings.Join(sentences, " ")
}

// suggestCopyOfLostData returns nil unless dbbot keeps a backup because newer ones lack its data.
func (bc *backupCheck) suggestCopyOfLostData() *ops.Suggestion {
	if len(bc.backups) == 0 {
		return nil
	}
	offered, loss := backup.ChooseBackupToOffer(bc.backups)
	if loss == "" {
		return nil
	}

	look := command.RewindLookInfo.Call(string(offered.ID), bc.Target.Database)
	return &ops.Suggestion{Name: backups.ViewPastDataButtonName, Call: look}
}

func (bc *backupCheck) observeVerifiedBackupAge(ctx context.Context) error {
	if bc.MaxAge == 0 {
		return nil
	}
	since, now, err := bc.stateDB.RegisterSchedule(ctx, "age "+bc.Target.Database, bc.MaxAge.String())
	if err != nil {
		return err
	}
	newest := slices.IndexFunc(bc.backups, backup.Backup.PassedVerification)
	problem := ""
	switch {
	case newest < 0 && now.Sub(since) > bc.MaxAge:
		problem = fmt.Sprintf("There is no verified backup of %s.", bc.Target.Database)
	case newest >= 0 && now.Sub(bc.backups[newest].Started) > bc.MaxAge:
		problem = fmt.Sprintf("The latest verified backup of %s is %s old. The limit is %s.",
			bc.Target.Database, ops.Duration(now.Sub(bc.backups[newest].Started)), ops.Duration(bc.MaxAge))
	}
	takeBackup := &ops.Suggestion{Name: "Take backup", Call: command.BackupNowInfo.DatabaseCall(bc.Target.Database)}
	bc.addProblemWithButton(alarm.BackupTooOld, problem, takeBackup)
	return nil
}
