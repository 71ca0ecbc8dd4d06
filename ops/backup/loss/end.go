package loss

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// EndRestored ends the loss of each table whose rows are back. A wipe ends with its tables, at the next live check.
func (r *Record) EndRestored(isBack func(Backup, LostTable) bool) {
	r.endTables(End{By: "restore", Why: "its rows were restored"}, isBack)
}

func (r *Record) endTables(end End, isBack func(Backup, LostTable) bool) {
	for b, table := range r.listTables() {
		if table.IsOpen() && isBack(*b, *table) {
			table.RestoredAt = r.Now.UTC()
			b.End = end
		}
	}
}

// minRestoredShare allows for estimates, and for the rows that an application has deleted since a backup.
const minRestoredShare = 0.9

// ApplyRestore follows a restore of the whole database to its data from some time. If that lies between a backup and
// the discovery of a loss, only a count shows whether it is before the loss.
func (r *Record) ApplyRestore(from time.Time, countRows func(TableName) int64) {
	r.EndRestored(func(b Backup, table LostTable) bool {
		if from.After(b.Started) && from.Before(table.FoundAt) {
			return float64(countRows(table.Name)) > minRestoredShare*float64(table.RowsBefore)
		}
		return from.Equal(b.Started)
	})
}

// endWipes ends the wipes whose tables have rows again. Estimates cannot tell new rows from restored ones, so they let
// no backup expire. After the next backup, they also leave the loss open for that detector.
func (r *Record) endWipes(now Reading, changes Changes) {
	lacksData := func(wipe Wipe) bool { return r.lacksData(wipe, now, changes) }
	open := ops.Filter(r.Live.ListWipes(), lacksData)

	end := End{By: "restore", Why: "dbbot has not checked that its rows are back", NeedsRelease: true}
	r.endTables(end, func(b Backup, table LostTable) bool {
		wipe, isWiped := r.findWipe(b, table)
		return isWiped && b.ID == r.Backups[0].ID && !lacksData(wipe)
	})
	r.Live = r.Live.withWipes(open)
}

// lacksData waits for each table that a backup has. It waits for the others only if there is no such table, and only
// until a backup is restored.
func (r *Record) lacksData(wipe Wipe, now Reading, changes Changes) bool {
	isOpen := map[TableName]bool{}
	for b, table := range r.listTables() {
		if r.belongsToWipe(*b, *table, wipe.FoundAt) {
			isOpen[table.Name] = isOpen[table.Name] || table.IsOpen()
		}
	}

	isRestore := func(change Change) bool { return change.HasRestoredBackup && change.At.After(wipe.FoundAt) }
	wasRestored := len(r.Backups) > 0 && slices.ContainsFunc(changes, isRestore)
	waitsForAll := len(isOpen) == 0 && !wasRestored
	lacksRows := func(table Table) bool {
		isMostMissing := 2*now.describeLoss(table).Rows < table.Rows
		return isMostMissing && (waitsForAll || isOpen[table.Name()])
	}
	return (wipe.HasLostHistory && !now.hasHistory()) || slices.ContainsFunc(wipe.Tables, lacksRows)
}
