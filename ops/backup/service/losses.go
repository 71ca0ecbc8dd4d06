package service

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
)

// UpdateLosses applies steps to the record of a database's losses, and stores what they change. It always protects the
// last backups with rows that the newest one lacks. Unless the store cannot be read, it returns the updated backups.
func (s *Service) UpdateLosses(
	ctx context.Context, database string, steps ...func(*loss.Record),
) (updated []backup.Backup, err error) {
	stored, _, err := s.List(ctx, database)
	if err != nil || len(stored) == 0 {
		return nil, err
	}

	updated = backup.UpdateLosses(stored, time.Now(), steps...)
	for i, b := range updated {
		if b.KeepReason != stored[i].KeepReason {
			err = errors.Join(err, s.Keep(ctx, database, b.ID, *b.KeepReason))
		}
	}
	if err != nil || reflect.DeepEqual(stored[0].Expected, updated[0].Expected) {
		return updated, err
	}

	storeAnswers := func(expected *backup.ExpectedChanges) { expected.Answers = updated[0].Expected.Answers }
	return updated, s.UpdateExpectedChanges(ctx, database, storeAnswers)
}

func (s *Service) keepBackupsWithLostRows(ctx context.Context, database string) error {
	_, err := s.UpdateLosses(ctx, database, func(*loss.Record) {})
	return err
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

// RecordRestore ends the losses that a restore of the whole live database has repaired, with data from some time.
func (s *Service) RecordRestore(ctx context.Context, database string, from time.Time) (countErr error) {
	readTables := sync.OnceValues(func() ([]backup.LiveTable, error) { return s.ReadLiveTables(ctx, database) })
	countRows := func(name loss.TableName) (rows int64) {
		live, err := readTables()
		countErr = err
		for _, table := range live {
			if table.CountedName() == name {
				rows += table.Rows
			}
		}
		return rows
	}

	_, err := s.UpdateLosses(ctx, database, func(record *loss.Record) { record.ApplyRestore(from, countRows) })
	return errors.Join(err, countErr)
}

// UpdateExpectedChanges changes the answers that people have given about a database.
func (s *Service) UpdateExpectedChanges(
	ctx context.Context, database string, edit func(*backup.ExpectedChanges),
) error {
	return s.withStore(ctx, database, func(o storeCatalogue) error {
		return o.UpdateExpectedChanges(ctx, database, edit)
	})
}

// StopKeeping applies the retention rules to a backup again. That also ends a loss for which it is kept.
func (s *Service) StopKeeping(ctx context.Context, database string, id backup.ID) error {
	_, err := s.UpdateLosses(ctx, database, func(record *loss.Record) { record.Release(string(id)) })
	if err != nil {
		return err
	}
	return s.withStore(ctx, database, func(o storeCatalogue) error { return o.StopKeeping(ctx, id) })
}
