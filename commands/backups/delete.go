package backups

import (
	"context"
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// DeleteCommand deletes one backup, but never the newest verified one.
func DeleteCommand(t Tools) command.Command {
	return storedBackupChange{
		tools: t, planTitle: "Delete a backup of", doneTitle: "Deleted a backup of",
		doneText: " is deleted.", checkAllowed: checkDeletable,
		planView: func(k DatabaseBackups, b backup.Backup) answer.View {
			return answer.View{
				Title: "Delete " + answer.ShortName(string(b.ID)), Severity: ops.Warning,
				Lead: answer.PlainText("A deleted backup cannot be recovered. " + k.DescribeOtherVerified(b.ID)),
			}
		},
		warnOfLoss: DatabaseBackups.warnOfLastRows,
		apply: func(ctx context.Context, store BackupEditor, p StoredBackupPlan, _ approval.Request) error {
			return store.Delete(ctx, p.Alias, p.ID)
		},
		isDone: func(b *backup.Backup) bool { return b == nil },
	}.newCommand(command.BackupDeleteInfo)
}

// checkDeletable returns an error if a backup must not be deleted. The store checks this again when it deletes the
// backup.
func checkDeletable(k DatabaseBackups, b backup.Backup) error {
	leases := leaseLines(b, k)
	switch newest := k.NewestVerified(); {
	case newest != nil && newest.ID == b.ID:
		return &ops.Error{
			Message: fmt.Sprintf("%s is the latest good backup of %s, so dbbot does not delete it.", b.ID,
				answer.ShortName(k.Target.Database)),
			Hint: "Take a newer backup first: /db backup now " + command.QuoteArg(k.Target.Database) + ".",
		}
	case b.KeepReason != nil:
		return &ops.Error{
			Message: string(b.ID) + " is kept, so dbbot does not delete it.",
			Hint:    "First release it: /db backup release " + string(b.ID),
		}
	case len(leases) > 0:
		return &ops.Error{Message: string(b.ID) + " is in use, so dbbot does not delete it.", Hint: leases[0].String()}
	}
	return nil
}
