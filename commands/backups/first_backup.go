package backups

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/task"
)

const (
	// FirstBackupDelay leaves time to correct a new configuration.
	FirstBackupDelay = 10 * time.Minute
	// MaxStartDelay is the delay after which a backup counts as late. A restart or a deploy takes less time.
	MaxStartDelay = 10 * time.Minute
	// firstCheckDelay is the time after its start in which the service plans a first backup.
	firstCheckDelay = 2 * time.Minute
	// firstBackupTimeout limits the wait for the state database, because every answer is useful without it.
	firstBackupTimeout = 2 * time.Second
)

// FirstBackups has a record for each store that dbbot has found empty although it has a schedule.
var FirstBackups = task.Kind[FirstBackup]{Name: "first_backup", Version: 1}

// FirstBackup is the backup that does not wait for the schedule.
type FirstBackup struct {
	DueAt     time.Time // restarts do not change it
	IsRunning bool      `json:"-"`
}

// FormatFirstBackupKey includes the store, so that a new store also gets a first backup.
func FormatFirstBackupKey(database string, rules command.BackupRules) string {
	return "first backup " + database + " in " + rules.StoreLocation
}

// readFirstBackup returns nil unless the store is empty, and its first backup is planned or running. After an error,
// the answer only says that there is no backup.
func (f Finder) readFirstBackup(ctx context.Context, d DatabaseBackups) *FirstBackup {
	if len(d.Backups) > 0 || d.nextScheduledRun().IsZero() || f.TaskRecords == nil || f.Requests == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, firstBackupTimeout)
	defer cancel()

	record, err := FirstBackups.Read(ctx, f.TaskRecords, FormatFirstBackupKey(d.Target.Database, d.Rules))
	if err != nil || !record.IsStored && time.Since(f.ServiceStartedAt) > firstCheckDelay {
		return nil
	}

	first := &record.Value
	if !record.IsStored {
		first.DueAt = record.ReadAt.Add(FirstBackupDelay)
	}

	latest, err := f.Requests.ListRequests(ctx, approval.Filter{
		Command: command.BackupNowInfo.Path, Databases: []string{d.Target.Database},
		Since: first.DueAt.Add(-FirstBackupDelay), Limit: 1,
	})

	isPlanned := record.ReadAt.Sub(first.DueAt) < MaxStartDelay
	if len(latest) > 0 {
		first.IsRunning = latest[0].State == approval.Approved || latest[0].State == approval.Running
		isPlanned = isPlanned && !latest[0].Requester.IsDbbot()
	}
	if err != nil || !isPlanned && !first.IsRunning {
		return nil
	}
	return first
}

// DescribeFirstBackup continues "the first backup". The health of the backups must be backup.AwaitingFirst.
func (d DatabaseBackups) DescribeFirstBackup() string {
	remaining := d.first.DueAt.Sub(d.ReadAt).Round(time.Minute)
	switch {
	case d.first.IsRunning:
		return "is running"
	case remaining <= 0:
		return "starts soon"
	}
	return "starts in " + ops.Duration(remaining).String()
}

// WithoutFirstBackup returns a state in which a backup that is only planned does not count.
func (b BackupState) WithoutFirstBackup() BackupState {
	b.first = nil
	return b
}
