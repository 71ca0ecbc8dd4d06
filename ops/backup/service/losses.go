package service

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/loss"
)

// UpdateLosses applies steps to the record of a database's losses, and stores what they change. It always protects the
// last backups with rows that the newest one lacks. Unless the store cannot be read, it returns the updated backups.
func (s *Service) UpdateLosses(
	ctx context.Context, database string, steps ...func(*loss.Record),
) (updated []backup.Backup, err error) {
	_, o, err := s.openStore(ctx, database)
	if err != nil {
		return nil, err
	}
	stored, err := o.listWithLostTables(ctx, database)
	if err != nil {
		return nil, err
	}

	updated = backup.UpdateLosses(stored, time.Now(), steps...)
	for i, b := range updated {
		if b.KeepReason != stored[i].KeepReason {
			err = errors.Join(err, o.Keep(ctx, b.ID, *b.KeepReason))
		}
	}
	if err != nil || len(stored) == 0 || reflect.DeepEqual(stored[0].Expected, updated[0].Expected) {
		return updated, err
	}

	storeAnswers := func(expected *backup.ExpectedChanges) { expected.Answers = updated[0].Expected.Answers }
	return updated, o.UpdateExpectedChanges(ctx, database, storeAnswers)
}

func (s *Service) keepBackupsWithLostRows(ctx context.Context, database string) error {
	_, err := s.UpdateLosses(ctx, database, func(*loss.Record) {})
	return err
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

		reason := *b.KeepReason
		for _, table := range successor.ListLossesSince(withRows) {
			table.FoundAt = reason.At
			reason.LostTables = append(reason.LostTables, table)
		}
		if len(reason.LostTables) > len(b.KeepReason.LostTables) {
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
	ctx context.Context, database string, isBack func(loss.Backup, loss.LostTable) bool,
) error {
	_, err := s.UpdateLosses(ctx, database, func(record *loss.Record) { record.EndRestored(isBack) })
	return err
}

// RecordRestore ends the losses that a restore of the whole live database has repaired, with data from some time.
func (s *Service) RecordRestore(ctx context.Context, database string, from time.Time) error {
	readTables := sync.OnceValues(func() ([]backup.LiveTable, error) { return s.ReadLiveTables(ctx, database) })
	countRows := func(name loss.TableName) (rows int64) {
		live, _ := readTables() // without them, the loss stays open
		for _, table := range live {
			if table.CountedName() == name {
				rows += table.Rows
			}
		}
		return rows
	}

	_, err := s.UpdateLosses(ctx, database, func(record *loss.Record) { record.ApplyRestore(from, countRows) })
	return err
}

// AcceptOfflineKey records an approver's answer that dbbot lacks the private key on purpose.
func (s *Service) AcceptOfflineKey(ctx context.Context, database string) error {
	markOffline := func(expected *backup.ExpectedChanges) { expected.KeyOfflineAt = time.Now().UTC() }
	return s.withStore(ctx, database, func(o storeCatalogue) error {
		return o.UpdateExpectedChanges(ctx, database, markOffline)
	})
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
