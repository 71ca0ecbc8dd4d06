package loss

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// ApplyCheck follows a live check. It keeps the last backup with the rows of each wipe, and ends the wipes whose rows
// are back. It takes the changes since the oldest wipe.
func (r *Record) ApplyCheck(now Reading, changes Changes) {
	isRegular := func(wipe Wipe) bool {
		isUnexpected := func(table Table) bool { return !r.Answers.Covers(now.describeLoss(table)) }
		return wipe.FoundAt.Equal(now.At) && !wipe.HasLostHistory && !slices.ContainsFunc(wipe.Tables, isUnexpected)
	}
	r.Live = r.Live.withWipes(slices.DeleteFunc(r.Live.ListWipes(), isRegular))

	for _, wipe := range r.Live.ListWipes() {
		for _, table := range wipe.Tables {
			r.keepBackup(wipe, table, now.describeLoss(table))
		}
	}
	r.endWipes(now, changes)
}

// keepBackup adds a table of a wipe to the last backup before it, if that has its rows. A backup from after the last
// good time counts only if the table had not begun to shrink.
func (r *Record) keepBackup(wipe Wipe, table Table, found LostTable) {
	var b *Backup
	for i, next := range slices.Backward(r.Backups) {
		if !next.IsCompared || !next.Started.Before(wipe.FoundAt) {
			continue
		}

		rows := next.CountRows(found.Name)
		hasShrunk := table.isNearlyEmptyWith(rows) || (b != nil && HasShrunk(rows, b.CountRows(found.Name)))
		if !next.Started.After(wipe.LastGoodAt) || !hasShrunk {
			b = &r.Backups[i]
		}
	}
	if b == nil || b.CountRows(found.Name) <= found.Rows {
		return
	}

	found.RowsBefore = b.CountRows(found.Name)
	found.FoundAt = wipe.FoundAt.UTC()
	b.Lost = slices.DeleteFunc(b.Lost, func(known LostTable) bool {
		return known.hasSameName(found) && known.hasEndedBefore(wipe.FoundAt)
	})
	if !slices.ContainsFunc(b.Lost, found.hasSameName) {
		b.Lost = append(b.Lost, found)
	}
}

// findWipe returns the open wipe that is the same loss as a backup's table.
func (r *Record) findWipe(b Backup, lost LostTable) (_ Wipe, isFound bool) {
	for _, wipe := range slices.Backward(r.Live.ListWipes()) {
		table, hasTable := ops.Find(wipe.Tables, func(table Table) bool { return table.Name() == lost.Name })
		isBackupOlder := wipe.FoundAt.IsZero() || b.Started.Before(wipe.FoundAt)
		if hasTable && isBackupOlder && lost.FoundAt.After(table.GoodAt) && !lost.hasEndedBefore(wipe.FoundAt) {
			return wipe, true
		}
	}
	return Wipe{}, false
}

func (r *Record) belongsToWipe(b Backup, lost LostTable, foundAt time.Time) bool {
	wipe, isFound := r.findWipe(b, lost)
	return isFound && wipe.FoundAt.Equal(foundAt)
}
