package backups

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// offerCopyButton restores the backup that dbbot offers to a copy. The database must have a backup.
func (d DatabaseBackups) offerCopyButton() answer.Button {
	point := command.Latest // the message may be old when somebody presses the button
	if offered, loss := backup.FindBackupBeforeLoss(d.Backups, d.Newest().ID); loss != "" {
		point = string(offered.ID)
	}
	return answer.Button{
		Name: command.ViewPastDataButtonName, Call: command.RewindLookInfo.Call(point, d.Target.Database),
	}
}

// addLoss names the data that the newest backups lack. The database must have a backup.
func (d DatabaseBackups) addLoss(short *answer.View) {
	offered, loss := backup.FindBackupBeforeLoss(d.Backups, d.Newest().ID)
	if loss == "" {
		return
	}

	if short.Severity <= ops.OK {
		short.Title = "The latest backup of " + answer.ShortName(d.Target.Database) + " lacks earlier data"
	}
	short.AddProblem(ops.Warning, DescribeLoss(offered, loss))
}

func DescribeLoss(earlier backup.Backup, loss string) answer.Text {
	return answer.Textf("The backup from %v is the last one before a loss: %s.", answer.MomentSpan(earlier.Started), loss)
}
