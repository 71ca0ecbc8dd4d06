// Package loss owns the losses of a database's data: whether an approval explains one, who has answered, which backup
// has its rows, and when it ends. It does no I/O. Begin with record.go.
//
// Two detectors only report evidence. The live check in wipe.go is fast, and compares estimates. Package backup is
// exact, and compares the counts of backups.
package loss

import (
	"iter"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Record has all that is known about the losses of one database. Live is stored in the state database, and the
// rest beside the backups, so that a store keeps the right ones by itself.
type Record struct {
	Live    Contents
	Backups []Backup // the newest first
	Answers Answers
	Now     time.Time
}

// Backup is what the rules need to know about a backup.
type Backup struct {
	ID         string
	Started    time.Time
	CountRows  func(TableName) int64 // 0 if it leaves them out
	IsCompared bool                  // it is one of the verified backups that say what is usual
	IsDamaged  bool                  // it has failed its verification

	Lost        []LostTable // whose rows it is kept for
	UnnamedLoss string      // what 0.10 has recorded instead of tables; Lost then has one without a name
	End         End         // set if a loss has just ended
}

// End says who has ended a loss, and why its backup still stays.
type End struct {
	By, Why      string
	NeedsRelease bool // the backup does not expire
}

// Add records the evidence of a newer backup, unless the loss is known already.
func (b *Backup) Add(tables []LostTable, foundAt time.Time) {
	for _, found := range tables {
		found.FoundAt = foundAt.UTC()
		known, isKnown := ops.Find(b.Lost, found.hasSameName)
		if !isKnown || (!known.IsOpen() && !known.Explains(found)) {
			b.Lost = append(slices.DeleteFunc(b.Lost, found.hasSameName), found)
		}
	}
}

// Scope is what the message about a loss shows.
type Scope struct {
	FoundAt time.Time // zero if an older version has raised the alarm
	Tables  []TableName
}

func (s Scope) includes(table LostTable) bool {
	isNamed := table.Name == "" || slices.Contains(s.Tables, table.Name)
	return isNamed && (s.FoundAt.IsZero() || s.FoundAt.Equal(table.FoundAt))
}

// GroupByMessage returns the open losses that newer backups show, by the time that identifies each. The backups of a
// loss have only its own tables. A table stays in the message that has shown it, and otherwise joins its wipe.
func (r *Record) GroupByMessage(shown []Scope) map[time.Time][]Backup {
	losses := map[time.Time][]Backup{}
	for _, b := range r.Backups[1:] {
		tablesByTime := map[time.Time][]LostTable{}
		for _, table := range ops.Filter(b.Lost, LostTable.IsOpen) {
			if scope, isShown := ops.Find(shown, func(s Scope) bool { return s.includes(table) }); isShown {
				tablesByTime[scope.FoundAt.UTC()] = append(tablesByTime[scope.FoundAt.UTC()], table)
			} else if _, isWiped := r.findWipe(b, table); !isWiped {
				tablesByTime[table.FoundAt] = append(tablesByTime[table.FoundAt], table)
			}
		}

		for foundAt, tables := range tablesByTime {
			b.Lost = tables
			losses[foundAt] = append(losses[foundAt], b)
		}
	}
	return losses
}

// ChooseBackup returns the backup to offer for a loss of some tables, or of any if there are none. Its Lost has only
// those that the newest backup lacks, even if they were restored since. backups are newest first.
func ChooseBackup(backups []Backup, tables []TableName) (_ Backup, isFound bool) {
	for _, b := range backups {
		b.Lost = ops.Filter(b.Lost, func(table LostTable) bool {
			isLacked := table.IsOpen() || backups[0].Started.Before(table.RestoredAt)
			return isLacked && (len(tables) == 0 || slices.Contains(tables, table.Name))
		})
		if !b.IsDamaged && len(b.Lost) > 0 {
			return b, true
		}
	}
	return Backup{}, false
}

// listTables returns each lost table with the backup that has its rows.
func (r *Record) listTables() iter.Seq2[*Backup, *LostTable] {
	return func(yield func(*Backup, *LostTable) bool) {
		for i := range r.Backups {
			for j := range r.Backups[i].Lost {
				if !yield(&r.Backups[i], &r.Backups[i].Lost[j]) {
					return
				}
			}
		}
	}
}
