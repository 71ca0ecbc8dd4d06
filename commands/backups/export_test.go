package backups

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// The tests in package backups_test use these private names.

type WantedPoint = wantedPoint

func (t Tools) FindDatabaseOfBackup(id string) (ops.Target, error) {
	return t.findDatabaseOfBackup(id)
}

func (t Tools) FindBackupBeforeOrOldest(ctx context.Context, wanted wantedPoint) (backup.Backup, error) {
	_, b, err := t.findBackupBeforeOrOldest(ctx, wanted)
	return b, err
}

func (t Tools) StateBeforeLossSection(ctx context.Context, wanted wantedPoint) answer.Section {
	return t.stateBeforeLossSection(ctx, wanted)
}

func (t Tools) BackupRequester(ctx context.Context, m backup.Manifest) answer.Text {
	return t.backupRequester(ctx, m)
}
