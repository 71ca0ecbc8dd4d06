package clock

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// requestFirstBackup keeps an empty store from waiting for the schedule. It must follow the check of the store.
func (bc *backupCheck) requestFirstBackup(ctx context.Context) error {
	if !bc.isWaitingForSchedule {
		return nil
	}

	work, err := bc.findDueFirstBackup(ctx)
	if err != nil {
		return err
	}
	return bc.requestBackup(ctx, work)
}

// findDueFirstBackup returns the only slot of a schedule of its own, so that only one instance requests it, and only
// once. If that backup fails, it has the retries of any scheduled one.
func (bc *backupCheck) findDueFirstBackup(ctx context.Context) (dueWork, error) {
	if !bc.isStoreRead || len(bc.contents.Backups) > 0 || bc.Schedule.Next(bc.now).IsZero() {
		return dueWork{}, nil
	}

	key := backups.FormatFirstBackupKey(bc.Target.Database, bc.Rules)
	handledUntil, now, err := bc.stateDB.RegisterSchedule(ctx, key, "once")
	if err != nil {
		return dueWork{}, err
	}

	var dueAt time.Time
	err = backups.FirstBackups.Update(ctx, bc.stateDB, key, func(first *backups.FirstBackup, _ time.Time) {
		if first.DueAt.IsZero() {
			first.DueAt = handledUntil.Add(backups.FirstBackupDelay).Truncate(time.Second)
		}
		dueAt = first.DueAt
	})
	if err != nil || dueAt.After(now) || !dueAt.After(handledUntil) {
		return dueWork{}, err
	}

	slot := storage.ScheduleSlot{Key: key, Due: dueAt}
	dbbot := ops.PersonID{Team: bc.clock.Bot.Team(), User: ops.DbbotUser}
	scheduled, err := bc.findLastRequest(ctx, approval.Filter{Requester: dbbot, Since: handledUntil})
	if err != nil {
		return dueWork{}, err
	}
	if scheduled.ID != 0 { // the schedule came first
		return dueWork{}, bc.stateDB.MarkSlotHandled(ctx, slot)
	}
	return dueWork{ScheduleSlot: slot, attempt: 1, isFirst: true}, nil
}
