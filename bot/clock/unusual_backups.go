package clock

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/problem"
)

func (bc *backupCheck) observeUnusualBackups() {
	bc.addProblemWithButton(problem.BackupUnusual, describeUnusualBackups(bc.Target.Database, bc.backups),
		bc.suggestCopyOfLostData())
}

// describeUnusualBackups says what is unusual about the newest backup, and which older backups dbbot therefore keeps. It returns "" if all is
// normal.
func describeUnusualBackups(database string, stored []backup.Backup) string {
	if len(stored) == 0 {
		return ""
	}
	var sentences []string
	newest := stored[0]
	if anomalies := backup.DescribeAnomalies(newest, stored[1:]); len(anomalies) > 0 {
		sentences = append(sentences, fmt.Sprintf("The latest backup of %s is unusual.", database))
		sentences = append(sentences, anomalies...)
		sentences = append(sentences, "Until backups are normal again, none is deleted automatically.")
	}
	for _, b := range stored {
		if b.IsKeptForLoss() {
			sentences = append(sentences, fmt.Sprintf("Data of %s may be lost: %s. dbbot keeps the last backup that has it. "+
				"If the deletion was intended, type /db backup release %s.", database, ops.RedactedExcerpt(b.KeepReason.Why), b.ID))
		}
	}
	if summary := backup.DescribeWrongClock(stored); summary != "" {
		sentences = append(sentences, summary)
	}
	return strings.Join(sentences, " ")
}

// suggestCopyOfLostData returns nil unless dbbot keeps a backup because newer ones lack its data.
func (bc *backupCheck) suggestCopyOfLostData() *ops.Suggestion {
	if len(bc.backups) == 0 {
		return nil
	}
	offered, loss := backup.ChooseBackupToOffer(bc.backups)
	if loss == "" {
		return nil
	}

	look := command.RewindLookInfo.Call(string(offered.ID), bc.Target.Database)
	return &ops.Suggestion{Name: command.ViewPastDataButtonName, Call: look}
}
