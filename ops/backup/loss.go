package backup

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/loss"
)

// LossPrefix begins the description of a loss. The names of the tables follow.
const LossPrefix = "newer backups lack "

// EndedLossTTL is how long the backup from before a loss stays after the loss has ended. People may notice only at the
// end of a month that the restore was incomplete, or that the deletion went too far.
const EndedLossTTL = 35 * 24 * time.Hour

func describeLostTables(tables []loss.LostTable) string {
	return joinSorted(ops.Map(tables, loss.LostTable.Describe))
}

// IsKeptForLoss reports whether the backup has data that newer ones lack, and that loss has not ended.
func (b Backup) IsKeptForLoss() bool {
	return b.KeepReason != nil && (b.KeepReason.By == ops.DbbotUser || len(b.ListOpenLosses()) > 0)
}

// ListOpenLosses returns the tables for which the backup is kept. It is empty for a loss that 0.10 has recorded.
func (b Backup) ListOpenLosses() []loss.LostTable {
	if b.KeepReason == nil {
		return nil
	}
	return ops.Filter(b.KeepReason.LostTables, loss.LostTable.IsOpen)
}

// DescribeLoss returns a part of a sentence. The backup must be kept for a loss.
func (b Backup) DescribeLoss() string {
	if tables := b.ListOpenLosses(); len(tables) > 0 {
		return ops.RedactedExcerpt(LossPrefix + describeLostTables(tables))
	}
	return ops.RedactedExcerpt(b.KeepReason.Why)
}

// IsKeptWithoutLimit reports whether the backup stays until somebody releases it, or until its loss ends.
func (b Backup) IsKeptWithoutLimit() bool { return b.KeepReason != nil && b.KeepReason.Until.IsZero() }

// HasExpired reports whether the retention rules apply again.
func (k KeepReason) HasExpired(now time.Time) bool { return !k.Until.IsZero() && !now.Before(k.Until) }

func (b Backup) isKeptByPerson() bool {
	return b.IsKeptWithoutLimit() && b.KeepReason.By != ops.DbbotUser
}

// AddLosses returns the reason that also keeps the backup for these tables. isChanged is false if it does so already.
func (b Backup) AddLosses(tables []loss.LostTable, now time.Time) (reason KeepReason, isChanged bool) {
	if b.KeepReason != nil {
		reason = *b.KeepReason
		reason.LostTables = slices.Clone(reason.LostTables)
	}

	open := b.ListOpenLosses()
	for _, table := range tables {
		isSameTable := func(known loss.LostTable) bool { return known.Name == table.Name }
		if slices.ContainsFunc(open, isSameTable) || b.explainsByApproval(table) {
			continue
		}

		table.FoundAt = now.UTC()
		reason.LostTables = append(slices.DeleteFunc(reason.LostTables, isSameTable), table)
		isChanged = true
	}

	if isChanged && !b.isKeptByPerson() {
		b.KeepReason = &reason
		reason = KeepReason{At: now, By: ops.DbbotUser, Why: b.DescribeLoss(), LostTables: reason.LostTables}
	}
	return reason, isChanged
}

// byRestore is the value of KeepReason.By after dbbot has restored all lost tables.
const byRestore = "restore"

// MarkRestored returns the reason after a restore of some lost tables. The loss ends with the last of them.
func (b Backup) MarkRestored(tables []loss.LostTable, now time.Time) KeepReason {
	reason := *b.KeepReason
	reason.LostTables = ops.Map(reason.LostTables, func(table loss.LostTable) loss.LostTable {
		if slices.Contains(tables, table) {
			table.RestoredAt = now.UTC()
		}
		return table
	})

	b.KeepReason = &reason
	if len(b.ListOpenLosses()) > 0 {
		return reason
	}
	return b.EndLoss(KeepReason{At: now, By: byRestore, Why: "its rows were restored", Until: now.Add(EndedLossTTL)})
}

// EndLoss returns the reason that replaces the loss. A backup that a person keeps stays kept by that person.
func (b Backup) EndLoss(next KeepReason) KeepReason {
	if b.isKeptByPerson() {
		next = *b.KeepReason
	}
	next.LostTables = slices.DeleteFunc(slices.Clone(b.KeepReason.LostTables), loss.LostTable.IsOpen)
	return next
}
