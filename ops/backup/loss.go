package backup

import (
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// LossPrefix begins the description of a loss. The names of the tables follow.
const LossPrefix = "newer backups lack "

// EndedLossTTL is how long the backup from before a loss stays after the loss has ended. People may notice only at the
// end of a month that the restore was incomplete, or that the deletion went too far.
const EndedLossTTL = 35 * 24 * time.Hour

// LostTable is a table that a newer backup lacks, or has with far fewer rows. Partitions count under their root.
type LostTable struct {
	Name       string // with its schema, without quotes
	Rows       int64  // in the newer backup
	RowsBefore int64
	IsDropped  bool      `json:"Dropped,omitempty"`
	FoundAt    time.Time `json:",omitzero"`
	RestoredAt time.Time `json:",omitzero"`
	// ApprovedAt is the start of the newer backup, if approved requests had deleted the rows by then.
	ApprovedAt time.Time `json:",omitzero"`
}

func (l LostTable) isRestored() bool { return !l.RestoredAt.IsZero() }

func (l LostTable) isApproved() bool { return !l.ApprovedAt.IsZero() && !l.isRestored() }

func (l LostTable) hasEnded() bool { return l.isRestored() || l.isApproved() }

func (l LostTable) describe() string {
	if l.IsDropped {
		return l.Name
	}
	return fmt.Sprintf("%s (%d, and %d before)", l.Name, l.Rows, l.RowsBefore)
}

func describeLostTables(tables []LostTable) string {
	return joinSorted(ops.Map(tables, LostTable.describe))
}

// IsKeptForLoss reports whether the backup has data that newer ones lack, and that loss has not ended.
func (b Backup) IsKeptForLoss() bool {
	return b.KeepReason != nil && (b.KeepReason.By == ops.DbbotUser || len(b.ListOpenLosses()) > 0)
}

// ListOpenLosses returns the tables for which the backup is kept. It is empty for a loss that 0.10 has recorded.
func (b Backup) ListOpenLosses() []LostTable {
	if b.KeepReason == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(b.KeepReason.LostTables), LostTable.hasEnded)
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
func (b Backup) AddLosses(tables []LostTable, now time.Time) (reason KeepReason, isChanged bool) {
	if b.KeepReason != nil {
		reason = *b.KeepReason
		reason.LostTables = slices.Clone(reason.LostTables)
	}

	open := b.ListOpenLosses()
	for _, table := range tables {
		isSameTable := func(known LostTable) bool { return known.Name == table.Name }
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
func (b Backup) MarkRestored(tables []LostTable, now time.Time) KeepReason {
	reason := *b.KeepReason
	reason.LostTables = ops.Map(reason.LostTables, func(table LostTable) LostTable {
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
	next.LostTables = ops.Filter(b.KeepReason.LostTables, LostTable.hasEnded)
	return next
}

// Deletion is what an approved request has done to the numbers of rows.
type Deletion struct {
	At   time.Time       // its end
	Rows *ops.RowBalance // nil if it may have brought back any rows
}

// byDeletion is the value of KeepReason.By if approved requests have deleted all lost rows.
const byDeletion = "deletion"

func (b Backup) listApprovedLosses() []LostTable {
	if b.KeepReason == nil {
		return nil
	}
	return ops.Filter(b.KeepReason.LostTables, LostTable.isApproved)
}

// PrecedesApprovedDeletion reports whether the backup is kept for rows that approved requests have deleted.
func (b Backup) PrecedesApprovedDeletion() bool { return len(b.listApprovedLosses()) > 0 }

// explainsByApproval is false if the table has shrunk much further since its approved deletion.
func (b Backup) explainsByApproval(lost LostTable) bool {
	return !lost.IsDropped && slices.ContainsFunc(b.listApprovedLosses(), func(approved LostTable) bool {
		return approved.Name == lost.Name && !rowCount{rows: lost.Rows}.isMuchSmallerThan(approved.Rows)
	})
}

// ListRecentLosses returns the backups for which ApplyDeletions can change something. They include the losses that the
// newest backup shows, and that are not stored yet. backups are newest first, and so is the result.
func ListRecentLosses(backups []Backup, now time.Time) (recent []Backup) {
	if len(backups) == 0 {
		return nil
	}

	found := backups[0].FindLosses(backups[1:])
	for _, b := range backups[0].listPredecessors(backups[1:]) {
		if reason, isChanged := b.AddLosses(found[b.ID], now); isChanged {
			b.KeepReason = &reason
		}
		if len(b.ListOpenLosses()) > 0 || b.PrecedesApprovedDeletion() {
			recent = append(recent, b)
		}
	}
	return recent
}

// ApplyDeletions ends the losses that approved requests explain, and notes if such rows have returned since. It returns
// the reasons that change. backups are newest first, and deletions oldest first.
func ApplyDeletions(backups []Backup, deletions []Deletion, now time.Time) map[ID]KeepReason {
	reasons := map[ID]KeepReason{}
	for range 2 { // only the second round finds that returned rows are missing again
		for _, kept := range ListRecentLosses(backups, now) {
			_, wasChanged := reasons[kept.ID]
			if reason, isChanged := kept.applyDeletions(backups, deletions, now); isChanged || wasChanged {
				reasons[kept.ID] = reason
			}
		}
		backups = ReplaceKeepReasons(backups, reasons)
	}
	return reasons
}

// ReplaceKeepReasons returns a copy of the list.
func ReplaceKeepReasons(backups []Backup, reasons map[ID]KeepReason) []Backup {
	return ops.Map(backups, func(b Backup) Backup {
		if reason, isNew := reasons[b.ID]; isNew {
			b.KeepReason = &reason
		}
		return b
	})
}

// applyDeletions keeps the backup as long as after any other loss.
func (b Backup) applyDeletions(backups []Backup, deletions []Deletion, now time.Time) (_ KeepReason, isChanged bool) {
	reason := *b.KeepReason
	reason.LostTables = ops.Map(reason.LostTables, func(table LostTable) LostTable {
		newer, _ := ops.Find(backups, func(newer Backup) bool { return !newer.Started.After(table.FoundAt) })
		if !table.hasEnded() && table.isExplainedBy(sumDeletedRows(deletions, table.Name, b.Started, newer.Started)) {
			table.ApprovedAt = newer.Started
		}
		if table.isApproved() {
			table.RestoredAt = findReturn(deletions, table)
		}
		return table
	})

	isChanged = !slices.Equal(reason.LostTables, b.KeepReason.LostTables)
	hadOpenLosses := len(b.ListOpenLosses()) > 0
	b.KeepReason = &reason
	if !hadOpenLosses || len(b.ListOpenLosses()) > 0 {
		return reason, isChanged
	}

	const why = "it is the last one before an approved deletion"
	return b.EndLoss(KeepReason{At: now, By: byDeletion, Why: why, Until: now.Add(EndedLossTTL)}), true
}

// isExplainedBy allows for the few rows that an application deletes meanwhile. A far larger deletion explains nothing,
// because most of its rows were not in the backup.
func (l LostTable) isExplainedBy(deleted int64) bool {
	missing := l.RowsBefore - l.Rows
	unexplained := missing - deleted
	return !l.IsDropped && unexplained < min(minRowDifference, deleted) && deleted <= 2*missing
}

func sumDeletedRows(deletions []Deletion, table string, from, to time.Time) (rows int64) {
	for _, d := range deletions {
		switch {
		case d.At.Before(from) || d.At.After(to):
		case d.Rows == nil:
			rows = 0
		default:
			rows += d.Rows.Deleted[table]
		}
	}
	return rows
}

// findReturn returns when rows of an approved deletion may have returned, or zero. After that, losing them is new.
func findReturn(deletions []Deletion, table LostTable) time.Time {
	returned, _ := ops.Find(deletions, func(d Deletion) bool {
		return d.At.After(table.ApprovedAt) && (d.Rows == nil || d.Rows.Deleted[table.Name] < 0)
	})
	return returned.At.UTC()
}
