package backups

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// offerCopyButton restores the backup that dbbot offers to a copy. The database must have a backup.
func (d databaseBackups) offerCopyButton() answer.Button {
	point := command.Latest // the message may be old when somebody presses the button
	if offered, loss := backup.ChooseBackupToOffer(d.Backups); loss != "" {
		point = string(offered.ID)
	}
	return answer.Button{Name: ViewPastDataButtonName, Call: command.RewindLookInfo.Call(point, d.Target.Database)}
}

// addLoss names the data that the newest backups lack. The database must have a backup.
func (d databaseBackups) addLoss(short *answer.View) {
	offered, loss := backup.ChooseBackupToOffer(d.Backups)
	if loss == "" {
		return
	}

	if short.Severity <= ops.OK {
		short.Title = "The latest backup of " + answer.ShortName(d.Target.Database) + " lacks earlier data"
	}
	short.AddProblem(ops.Warning, describeLoss(offered, loss))
}

func describeLoss(earlier backup.Backup, loss string) answer.Text {
	return answer.Textf("The backup from %v is the last one before a loss: %s.", answer.MomentSpan(earlier.Started), loss)
}

// warnIfAfterLoss tells approvers that an earlier backup has data that the chosen one lacks.
func (d databaseBackups) warnIfAfterLoss(view *answer.View, chosen backup.Backup) {
	earlier, loss := backup.FindBackupBeforeLoss(d.Backups, chosen.ID)
	if loss == "" {
		return
	}

	lines := []answer.Text{
		answer.Textf("%v %v", answer.StrongSpan("This backup may lack the data that you want."), describeLoss(earlier, loss)),
		answer.Textf("To restore that one, use its id: %v", LiteralBackupID(earlier.ID)),
	}
	view.AddSection(answer.Section{ID: "after_loss", Title: "Taken after a loss", Severity: ops.Warning, Lines: lines})
	view.Short.Severity = max(view.Short.Severity, ops.Warning)
	view.Short.Parts = slices.Insert(view.Short.Parts, 0, answer.Part{Section: answer.Paragraph(ops.Warning, lines...)})
}
