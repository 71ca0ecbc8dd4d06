package losses

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/loss"
)

// BuildDroppedNotice says that a watched migration has dropped large tables. It may be intended, so it is no alarm.
func BuildDroppedNotice(target ops.Target, dropped loss.DroppedTables) answer.View {
	rows, names := sumTables(dropped.Tables)
	count := ops.FormatCount(len(names), "table")
	title := "A migration by " + dropped.Tool + " dropped " + count + " of " + answer.ShortName(target.Database)
	view := answer.NewShort(ops.NoSeverity, title)
	view.Lead = answer.Textf("%v had about %s.", answer.LiteralNames(ops.Map(names, loss.TableName.Short)), rows)

	restore := "/db " + command.FormatCall(command.BackupBeforeInfo.DatabaseCall(target.Database))
	view.Notes = []answer.Text{answer.Textf("If that was a mistake: %v", answer.LiteralSpan(restore))}
	return *view
}
