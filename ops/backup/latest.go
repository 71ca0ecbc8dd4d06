package backup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/loss"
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

// ChooseBackupToOffer returns the backup for people who have lost data. That is the latest restorable one, unless an earlier one is
// kept and has data that newer ones lack. lacked then names that data, as part of a sentence. backups are newest first, and not empty.
func ChooseBackupToOffer(backups []Backup) (offered Backup, lacked string) {
	if kept, isFound := loss.ChooseBackup(ReadLosses(backups, time.Time{}).Backups, nil); isFound {
		offered, _ = ops.Find(backups, func(b Backup) bool { return string(b.ID) == kept.ID })
		return offered, cmp.Or(kept.UnnamedLoss, describeLoss(kept.Lost))
	}

	for i, b := range backups[1:] {
		if lost := b.listUnrecordedLosses(backups[i], backups[0]); len(lost) > 0 {
			return b, describeLoss(lost)
		}
	}

	offered, _ = LatestRestorable(backups)
	return offered, ""
}

// listUnrecordedLosses returns what the newest backup lacks of a kept one. Version 0.10 has recorded no loss if a person
// kept the backup already.
func (b Backup) listUnrecordedLosses(successor, newest Backup) []loss.LostTable {
	isKeptWithoutLoss := b.KeepReason != nil && len(b.listLosses()) == 0 && !b.FailedVerification()
	wasIntended := b.Started.Before(b.Expected.AcceptedAt)
	if !isKeptWithoutLoss || wasIntended || len(successor.ListLossesSince(b)) == 0 {
		return nil
	}
	return ops.Filter(newest.ListLossesSince(b), func(table loss.LostTable) bool { return !b.Expected.Covers(table) })
}

// FindBackupBeforeLoss returns the backup that dbbot would offer in place of a chosen one, because the chosen one is from after a
// loss. If it is not, lacked is empty. backups are newest first.
func FindBackupBeforeLoss(backups []Backup, chosen ID) (earlier Backup, lacked string) {
	i := slices.IndexFunc(backups, func(b Backup) bool { return b.ID == chosen })
	if i < 0 {
		return Backup{}, ""
	}

	earlier, lacked = ChooseBackupToOffer(backups[i:])
	if lacked == "" || earlier.ID == chosen {
		return Backup{}, ""
	}
	return earlier, lacked
}

// recentLossTTL is how long people probably mean a loss between two backups when they ask for lost data. After that,
// they have had its alarm for days, and the deletion was probably intended.
const recentLossTTL = 7 * 24 * time.Hour

// EarlierLoss is a loss between two backups. Its flags are false if dbbot could not read the live database.
type EarlierLoss struct {
	Age          time.Duration
	HasNewerLoss bool // the live database lacks rows of the later backup
	IsRepaired   bool // it lacks none of the earlier backup, except in tables such as sessions and jobs
}

// IsProbablyMeant decides whether the backup from before the loss is offered before the later one.
func (e EarlierLoss) IsProbablyMeant() bool {
	return e.Age < recentLossTTL && !e.HasNewerLoss && !e.IsRepaired
}

// IsAmbiguous reports whether only rows that are missing since the later backup speak against the earlier one. Users
// may have deleted these on purpose.
func (e EarlierLoss) IsAmbiguous() bool {
	return e.Age < recentLossTTL && e.HasNewerLoss && !e.IsRepaired
}

// FindBackupBeforeLossOrDrop is FindBackupBeforeLoss, but also finds the backup before a migration of dbbot that has
// dropped tables. That is no loss which needs an alarm, but people may regret it.
func FindBackupBeforeLossOrDrop(backups []Backup, chosen ID) (earlier Backup, lacked string) {
	if earlier, lacked = FindBackupBeforeLoss(backups, chosen); lacked != "" {
		return earlier, lacked
	}

	position := slices.IndexFunc(backups, func(b Backup) bool { return b.ID == chosen })
	if position < 0 {
		return Backup{}, ""
	}

	for _, b := range backups[position+1:] {
		dropped := ops.Filter(backups[position].ListLossesSince(b), func(t loss.LostTable) bool { return t.IsDropped })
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
