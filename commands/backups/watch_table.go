package backups

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// newWatchTableChange takes back the answer that a table shrinks regularly. dbbot then keeps backups for it again.
func newWatchTableChange(t Tools, table loss.TableName) storedBackupChange {
	name := answer.ShortName(table.Short())
	isRegular := func(b *backup.Backup) bool { return b.Expected.Covers(loss.LostTable{Name: table}) }
	effect := answer.PlainText("If " + name + " shrinks, dbbot raises an alarm and keeps the backup from before.")

	return storedBackupChange{
		tools: t, planTitle: "Watch " + name + " again in", doneTitle: "dbbot watches " + name + " again in",
		doneLead: effect,
		checkAllowed: func(d DatabaseBackups, _ backup.Backup) error {
			if isRegular(d.Newest()) {
				return nil
			}
			return &ops.Error{
				Message: "dbbot watches " + name + " already.",
				Hint:    "/db watch lists the tables that may shrink.",
			}
		},
		planView: func(DatabaseBackups, backup.Backup) answer.View {
			return answer.View{Title: "Watch a table again", Severity: ops.OK, Lead: effect}
		},
		apply: func(ctx context.Context, store BackupEditor, p StoredBackupPlan, _ approval.Request) error {
			watch := func(expected *backup.ExpectedChanges) { expected.RemoveShrinking(table) }
			return store.UpdateExpectedChanges(ctx, p.Alias, watch)
		},
		isDone: func(b *backup.Backup) bool { return b != nil && !isRegular(b) },
	}
}

// NewWatchTableButton takes back the answer that a table shrinks regularly.
func NewWatchTableButton(database string, table loss.TableName) answer.Button {
	call := command.BackupKeepInfo.Call(command.Latest, database, string(table))
	return answer.Button{Name: "Watch " + answer.ShortName(table.Short()) + " again", Call: call}
}
