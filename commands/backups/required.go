package backups

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// TakeRequiredBackup takes the backup that a change requires. consequence begins the error if the backup fails, for example "Nothing
// was migrated".
func TakeRequiredBackup(
	ctx context.Context, taker RequiredBackupTaker, alias string, r approval.Request, consequence string,
	progress ops.Progress,
) (backup.Backup, error) {
	taken, err := taker.TakeBackupBeforeMigration(ctx, alias, r,
		func(phase string, done, total int64) { progress("backup first: "+phase, done, total) })
	if err != nil {
		err = &ops.Error{
			Message: consequence + ", because the required backup failed. " + answer.ErrorText(err),
			Hint:    "Request it again when backups work.", Cause: err,
		}
	}
	return taken, err
}
