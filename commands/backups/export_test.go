package backups

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// The tests in package backups_test use these private names.

func (t Tools) FindDatabaseOfBackup(id string) (ops.Target, error) {
	return t.findDatabaseOfBackup(id)
}

func (t Tools) BackupRequester(ctx context.Context, m backup.Manifest) answer.Text {
	return t.backupRequester(ctx, m)
}

func (t Tools) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(t.Targets, t.Apps, Commands(t))
}
