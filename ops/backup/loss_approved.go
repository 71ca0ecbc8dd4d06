package backup

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/loss"
)

// byDeletion is the value of KeepReason.By if approved requests have deleted all lost rows.
const byDeletion = "deletion"

func (b Backup) listApprovedLosses() []loss.LostTable {
	if b.KeepReason == nil {
		return nil
	}
	return ops.Filter(b.KeepReason.LostTables, loss.LostTable.IsApproved)
}

// PrecedesApprovedDeletion reports whether the backup is kept for rows that approved requests have deleted.
func (b Backup) PrecedesApprovedDeletion() bool { return len(b.listApprovedLosses()) > 0 }

// explainsByApproval is false if the table has shrunk much further since its approved deletion.
func (b Backup) explainsByApproval(lost loss.LostTable) bool {
	return !lost.IsDropped && slices.ContainsFunc(b.listApprovedLosses(), func(approved loss.LostTable) bool {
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
func ApplyDeletions(backups []Backup, deletions loss.Changes, now time.Time) map[ID]KeepReason {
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
func (b Backup) applyDeletions(backups []Backup, deletions loss.Changes, now time.Time) (_ KeepReason, isChanged bool) {
	reason := *b.KeepReason
	reason.LostTables = ops.Map(reason.LostTables, func(table loss.LostTable) loss.LostTable {
		newer, _ := ops.Find(backups, func(newer Backup) bool { return !newer.Started.After(table.FoundAt) })
		missing := loss.Shortfall{Names: []loss.TableName{table.Name}, Rows: table.RowsBefore - table.Rows}
		missing.IsDropped = table.IsDropped
		if table.IsOpen() && deletions.Between(b.Started, newer.Started).Explain(missing) {
			table.ApprovedAt = newer.Started
		}
		if table.IsApproved() {
			table.RestoredAt = deletions.FindReturn(table)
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
