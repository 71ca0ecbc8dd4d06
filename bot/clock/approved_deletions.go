package clock

import (
	"context"
	"errors"

	"github.com/dbbot/dbbot/ops/backup"
)

// endApprovedLosses comes before the alarm about lost rows. A backup records every loss, because it may be taken
// without the requests at hand. If they cannot be read, the losses stay open.
func (bc *backupCheck) endApprovedLosses(ctx context.Context) error {
	now := bc.clock.Now()
	recent := backup.ListRecentLosses(bc.contents.Backups, now)
	if len(recent) == 0 {
		return nil
	}

	deletions, err := bc.clock.Losses.ReadChanges(ctx, bc.Target.Database, recent[len(recent)-1].Started)
	if err != nil {
		return err
	}

	reasons := backup.ApplyDeletions(bc.contents.Backups, deletions, now)
	bc.contents.Backups = backup.ReplaceKeepReasons(bc.contents.Backups, reasons)
	for id, reason := range reasons {
		err = errors.Join(err, bc.KeepBackup(ctx, id, reason))
	}
	return err
}
