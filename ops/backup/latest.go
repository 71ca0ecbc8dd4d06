package backup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
)

// LatestRestorable returns the backup that "latest" means in a restore: the newest one that did not fail its
// verification, or the newest of all if every backup failed. note names the newer backups that it skipped. backups are
// newest first.
func LatestRestorable(backups []Backup) (latest Backup, note string) {
	skipped := slices.IndexFunc(backups, func(b Backup) bool { return !b.FailedVerification() })
	newest := backups[0]
	if skipped <= 0 {
		return newest, ""
	}
	latest = backups[skipped]
	gap := ops.Duration(newest.Started.Sub(latest.Started))
	if skipped == 1 {
		note = fmt.Sprintf("%s is not the latest backup: %s is %s newer, but failed verification.", latest.ID, newest.ID, gap)
	} else {
		note = fmt.Sprintf("%s is not the latest backup: %d newer ones up to %s (%s newer) failed verification.",
			latest.ID, skipped, newest.ID, gap)
	}
	return latest, note + " To restore such a backup anyway, type its id instead of latest."
}

// FindBackupBeforeLoss returns the backup that dbbot would offer in place of a chosen one, because the chosen one is
// from after a loss. lacked describes that, as part of a sentence, or is empty. backups are newest first.
func FindBackupBeforeLoss(backups []Backup, chosen ID) (earlier Backup, lacked string) {
	position := slices.IndexFunc(backups, func(b Backup) bool { return b.ID == chosen })
	if position < 0 {
		return Backup{}, ""
	}

	kept, _ := loss.ChooseBackup(ReadLosses(backups)[position:], nil)
	for i := position + 1; i < len(backups) && kept.ID != string(chosen); i++ {
		if string(backups[i].ID) == kept.ID {
			return backups[i], cmp.Or(kept.UnnamedLoss, describeLoss(kept.Lost))
		}
		if lost := backups[i].listUnrecordedLosses(backups[i-1], backups[position]); len(lost) > 0 {
			return backups[i], describeLoss(lost)
		}
	}
	return Backup{}, ""
}

// CheckLatestMayReplace returns an *ops.Error if the backup that "latest" means is from after an open loss. People must
// then choose by an id. backups are newest first.
func CheckLatestMayReplace(backups []Backup, latest ID) error {
	earlier, lacked := FindBackupBeforeLoss(backups, latest)
	if lacked == "" {
		return nil
	}
	return &ops.Error{
		Message: "The latest backup is from after a loss: " + lacked + ". Nothing was changed.",
		Hint:    fmt.Sprintf("Type an id instead of latest: %s from before the loss, or %s.", earlier.ID, latest),
	}
}

// listUnrecordedLosses returns what the newest backup lacks of a kept one. Version 0.10 has recorded no loss if a
// person kept the backup already.
func (b Backup) listUnrecordedLosses(successor, newest Backup) []loss.LostTable {
	isKeptWithoutLoss := b.KeepReason != nil && len(b.listLosses()) == 0 && !b.FailedVerification()
	wasIntended := b.Started.Before(b.Expected.AcceptedAt)
	if !isKeptWithoutLoss || wasIntended || len(successor.ListLossesSince(b)) == 0 {
		return nil
	}
	return ops.Filter(newest.ListLossesSince(b), func(table loss.LostTable) bool { return !b.Expected.Covers(table) })
}

// FindBackupBeforeLossOrDrop is FindBackupBeforeLoss, but also finds the backup before a migration of dbbot that has
// dropped tables. That is no loss which needs an alarm, but people may regret it.
func FindBackupBeforeLossOrDrop(backups []Backup, chosen Backup) (earlier Backup, lacked string) {
	if earlier, lacked = FindBackupBeforeLoss(backups, chosen.ID); lacked != "" {
		return earlier, lacked
	}

	for _, b := range ops.Filter(backups, func(b Backup) bool { return b.Started.Before(chosen.Started) }) {
		dropped := ops.Filter(chosen.ListLossesSince(b), func(t loss.LostTable) bool { return t.IsDropped })
		if b.By == ByMigration && !b.FailedVerification() && len(dropped) > 0 {
			return b, describeLoss(dropped)
		}
	}
	return Backup{}, ""
}

// FindSuccessor returns the backup that was taken next after another one. It is zero if there is none. backups are
// newest first.
func FindSuccessor(backups []Backup, id ID) Backup {
	i := slices.IndexFunc(backups, func(b Backup) bool { return b.ID == id })
	if i <= 0 {
		return Backup{}
	}
	return backups[i-1]
}

// FindNewerRestorable returns the latest backup that did not fail its verification, if that is newer than another one.
// backups are newest first.
func FindNewerRestorable(backups []Backup, than ID) (_ Backup, isFound bool) {
	position := slices.IndexFunc(backups, func(b Backup) bool { return b.ID == than })
	return ops.Find(backups[:max(position, 0)], func(b Backup) bool { return !b.FailedVerification() })
}
