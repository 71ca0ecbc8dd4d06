package backups

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// TryOlderBackupButtonName restores the backup before that of a copy.
const TryOlderBackupButtonName = "Try the backup before"

const maxNamedOlderBackups = 5

// OlderBackups are the restorable backups before another one, the newest first.
type OlderBackups struct {
	backups []backup.Backup
	than    backup.ID
	isKnown bool // the store could be read
}

// ListOlderBackups knows of none if the store cannot be read, or no longer has the backup.
func ListOlderBackups(ctx context.Context, reader BackupReader, database string, than backup.ID) OlderBackups {
	stored, err := reader.TryReadBackupStore(ctx, database)
	if err != nil {
		return OlderBackups{}
	}

	all := stored.Backups
	position := slices.IndexFunc(all, func(b backup.Backup) bool { return b.ID == than })
	if position < 0 {
		return OlderBackups{}
	}

	isRestorable := func(b backup.Backup) bool { return !b.FailedVerification() }
	return OlderBackups{backups: ops.Filter(all[position+1:], isRestorable), than: than, isKnown: true}
}

// Buttons has the button for the newest of them, if there is one. It replaces the copy of the other backup, so that a
// search through many backups needs room for only one.
func (o OlderBackups) Buttons() []answer.Button {
	if len(o.backups) == 0 {
		return nil
	}

	button := newCopyButton(TryOlderBackupButtonName, o.backups[0])
	button.Call.Args[command.ReplacedCopyArg] = string(o.than)
	return []answer.Button{button}
}

// Describe names their dates, and says how to go further back. It returns nil if they are unknown.
func (o OlderBackups) Describe() answer.Text {
	switch {
	case !o.isKnown:
		return nil
	case len(o.backups) == 0:
		return answer.PlainText("There is no older backup.")
	case len(o.backups) == 1:
		return answer.Textf("The only older backup is from %v.", answer.MomentSpan(o.backups[0].Started))
	}

	named := o.backups[:min(len(o.backups), maxNamedOlderBackups)]
	dates := answer.JoinTexts(", ", ops.Map(named, func(b backup.Backup) answer.Text {
		return answer.Text{answer.MomentSpan(b.Started)}
	})...)
	if len(named) < len(o.backups) {
		dates = answer.Textf("%v, and back to %v", dates, answer.MomentSpan(o.backups[len(o.backups)-1].Started))
	}

	example := "/db restore " + named[len(named)-1].Started.UTC().Format(time.DateOnly)
	return answer.Textf("Older backups are from %v. To go further back, name a day: %v",
		dates, answer.LiteralSpan(example))
}
