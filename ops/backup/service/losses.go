package service

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/loss"
)

// keepBackupsWithLostRows protects the last backups with tables or rows that the newest backup suddenly lacks. Later
// backups never end that, because their numbers cannot tell new rows from restored ones.
func (s storeCatalogue) keepBackupsWithLostRows(ctx context.Context, database string) error {
	backups, err := s.listWithLostTables(ctx, database)
	if err != nil || len(backups) == 0 {
		return err
	}

	losses := backups[0].FindLosses(backups[1:])
	for _, b := range backups {
		if reason, isChanged := b.AddLosses(losses[b.ID], time.Now()); isChanged {
			if err := s.Keep(ctx, b.ID, reason); err != nil {
				return err
			}
		}
	}
	return nil
}

// listWithLostTables lists the backups, after it has added the tables to each loss that 0.10 has recorded without them.
func (s storeCatalogue) listWithLostTables(ctx context.Context, database string) ([]backup.Backup, error) {
	backups, _, err := s.List(ctx, database)
	if err != nil {
		return nil, err
	}

	for i, b := range backups {
		if i == 0 || !b.IsKeptForLoss() || len(b.ListOpenLosses()) > 0 {
			continue
		}

		withRows, err := s.Get(ctx, b.ID)
		if err != nil {
			return nil, err
		}
		successor, err := s.Get(ctx, backups[i-1].ID)
		if err != nil {
			return nil, err
		}

		if reason, isChanged := b.AddLosses(successor.ListLossesSince(withRows), b.KeepReason.At); isChanged {
			if err := s.Keep(ctx, b.ID, reason); err != nil {
				return nil, err
			}
			backups[i].KeepReason = &reason
		}
	}
	return backups, nil
}

// releaseExpiredBackups applies the retention rules again to the backups that were kept for a limited time.
func (s storeCatalogue) releaseExpiredBackups(ctx context.Context, backups []backup.Backup, now time.Time) error {
	for _, b := range backups {
		if b.KeepReason != nil && b.KeepReason.HasExpired(now) {
			if err := s.StopKeeping(ctx, b.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

// RecordRestoredTables asks about each lost table whether its rows are back. A loss ends with its last table.
func (s *Service) RecordRestoredTables(
	ctx context.Context, database string, isRestored func(kept backup.ID, table loss.LostTable) bool,
) error {
	_, o, err := s.openStore(ctx, database)
	if err != nil {
		return err
	}
	backups, err := o.listWithLostTables(ctx, database)
	if err != nil {
		return err
	}

	for _, b := range backups {
		restored := ops.Filter(b.ListOpenLosses(), func(table loss.LostTable) bool { return isRestored(b.ID, table) })
		if len(restored) == 0 {
			continue
		}

		if err := o.Keep(ctx, b.ID, b.MarkRestored(restored, time.Now())); err != nil {
			return err
		}
	}
	return nil
}

// IntendedChange is a person's answer to the alarm about a database's backups.
type IntendedChange struct {
	Database string
	Newest   backup.ID // at the time of the alarm; the answer says nothing about later losses
	By       string    // a person's id in Slack

	IsKeyOffline bool // the answer is about the private key, and not about a loss
	IsRegular    bool // the same tables will shrink again
	MayRelease   bool // the person alone may decide that the backups from before the loss expire
}

// AcceptChange ends the losses of an alarm. Their backups stay for 35 days, or until somebody releases them.
func (s *Service) AcceptChange(ctx context.Context, change IntendedChange) error {
	_, o, err := s.openStore(ctx, change.Database)
	if err != nil {
		return err
	}
	if change.IsKeyOffline {
		markOffline := func(expected *backup.ExpectedChanges) { expected.KeyOfflineAt = time.Now().UTC() }
		return o.UpdateExpectedChanges(ctx, change.Database, markOffline)
	}

	backups, err := o.listWithLostTables(ctx, change.Database)
	if err != nil {
		return err
	}

	position := slices.IndexFunc(backups, func(b backup.Backup) bool { return b.ID == change.Newest })
	if position < 0 {
		return &ops.Error{Message: "The backups have changed since this alarm.", Hint: "Answer it again in a minute."}
	}

	now := time.Now()
	kept := ops.Filter(backups[position+1:], backup.Backup.IsKeptForLoss)
	err = o.UpdateExpectedChanges(ctx, change.Database, func(expected *backup.ExpectedChanges) {
		expected.AcceptBackup(backups[position].Started, now)
		if change.IsRegular {
			for _, b := range kept {
				expected.AddShrinking(b.ListOpenLosses(), change.By, now)
			}
		}
	})
	if err != nil {
		return err
	}

	next := backup.KeepReason{At: now, By: change.By, Why: "it is the last one before an intended deletion"}
	if change.MayRelease {
		next.Until = now.Add(backup.EndedLossTTL)
	}
	for _, b := range kept {
		if err := o.Keep(ctx, b.ID, b.EndLoss(next)); err != nil {
			return err
		}
	}
	return nil
}

// WatchTable makes it a loss again if a table shrinks.
func (s *Service) WatchTable(ctx context.Context, database string, table loss.TableName) error {
	return s.withStore(ctx, database, func(o storeCatalogue) error {
		return o.UpdateExpectedChanges(ctx, database, func(e *backup.ExpectedChanges) { e.RemoveShrinking(table) })
	})
}

// StopKeeping applies the retention rules to a backup again. That also ends a loss for which it is kept.
func (s *Service) StopKeeping(ctx context.Context, database string, id backup.ID) error {
	_, o, err := s.openStore(ctx, database)
	if err != nil {
		return err
	}
	backups, _, err := o.List(ctx, database)
	if err != nil {
		return err
	}

	released, _ := ops.Find(backups, func(b backup.Backup) bool { return b.ID == id })
	if released.IsKeptForLoss() || released.PrecedesApprovedDeletion() {
		accept := func(expected *backup.ExpectedChanges) { expected.AcceptBackup(backups[0].Started, time.Now()) }
		if err := o.UpdateExpectedChanges(ctx, database, accept); err != nil {
			return err
		}
	}
	return o.StopKeeping(ctx, id)
}
