package backups

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// StopKeepingBackupCommand applies the retention rules to a kept backup again. They may delete it.
func StopKeepingBackupCommand(t Tools) command.Command {
	return storedBackupChange{
		tools: t, planTitle: "Stop keeping a backup of", doneTitle: "Stopped keeping a backup of",
		doneText: " is released. The retention rules now decide how long it stays.",
		checkAllowed: func(_ DatabaseBackups, b backup.Backup) error {
			if b.KeepReason == nil {
				return &ops.Error{
					Message: string(b.ID) + " is not kept by anyone. The retention rules already apply.",
					Hint:    "/db backup schedule shows what they will delete.",
				}
			}
			return nil
		},
		planView: func(k DatabaseBackups, b backup.Backup) answer.View {
			view := answer.View{Title: "Release " + answer.ShortName(string(b.ID))}
			decision := k.retentionAfterRelease(b)
			if decision.Stays {
				view.Severity = ops.OK
				view.Lead = answer.PlainText("The retention rules will keep this backup for now: " + decision.Why + ".")
			} else {
				view.Severity = ops.Warning
				view.Lead = answer.PlainText("After this, the next successful backup will delete this backup, " +
					"because " + decision.Why + ".")
			}
			return view
		},
		apply: func(ctx context.Context, store BackupEditor, p StoredBackupPlan, _ approval.Request) error {
			return store.StopKeeping(ctx, p.Alias, p.ID)
		},
		isDone: func(b *backup.Backup) bool { return b != nil && b.KeepReason == nil },
	}.newCommand(command.BackupReleaseInfo)
}

// retentionAfterRelease returns what the retention rules will decide about a kept backup once it is released.
func (d DatabaseBackups) retentionAfterRelease(b backup.Backup) backup.RetentionDecision {
	d.Backups = ops.Map(d.Backups, func(other backup.Backup) backup.Backup {
		if other.ID == b.ID {
			other.KeepReason = nil
		}
		return other
	})
	return d.retentionDecisions()[b.ID]
}
