package loss

import (
	"slices"
	"time"
)

// EndRestored ends the loss of each table whose rows are back. A wipe ends with its tables, at the next live check.
func (r *Record) EndRestored(isBack func(Backup, LostTable) bool) {
	for b, table := range r.listTables() {
		if table.IsOpen() && isBack(*b, *table) {
			table.RestoredAt = r.Now.UTC()
			b.End = End{By: "restore", Why: "its rows were restored"}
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

// endWipes lets estimates end a loss only until the next backup. Later, the application has had time to write as many
// new rows, so the backup with the old ones waits for a restore or an answer.
func (r *Record) endWipes(now Reading, changes Changes) {
	var open []Wipe
	for _, wipe := range r.Live.ListWipes() {
		if r.lacksData(wipe, now, changes) {
			open = append(open, wipe)
			continue
		}

		r.EndRestored(func(b Backup, table LostTable) bool {
			return b.ID == r.Backups[0].ID && r.belongsToWipe(b, table, wipe.FoundAt)
		})
	}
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
	waitsForAll := len(isOpen) == 0 && !slices.ContainsFunc(changes, isRestore)
	lacksRows := func(table Table) bool {
		isMostMissing := 2*now.describeLoss(table).Rows < table.Rows
		return isMostMissing && (waitsForAll || isOpen[table.Name()])
	}
	return (wipe.HasLostHistory && !now.hasHistory()) || slices.ContainsFunc(wipe.Tables, lacksRows)
}
