package loss

import (
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Approved says what approved requests can have removed without counting it.
type Approved struct {
	Rows, History, Privileges bool
}

func (a Approved) Add(b Approved) Approved {
	return Approved{Rows: a.Rows || b.Rows, History: a.History || b.History, Privileges: a.Privileges || b.Privileges}
}

// Change is what an approved request has done to the data.
type Change struct {
	At                time.Time // its end, or the present if it still runs
	Counted           ops.RowBalance
	MayRemove         Approved
	MayReturnRows     bool // it has not counted them
	HasRestoredBackup bool
}

// Changes has the oldest first.
type Changes []Change

// SumApproved returns what any of the changes can have removed.
func (c Changes) SumApproved() (all Approved) {
	for _, change := range c {
		all = all.Add(change.MayRemove)
	}
	return all
}

// shortfall is a detector's evidence that a table lacks rows.
type shortfall struct {
	names      []TableName // of the table, and of its partitions or parents if those are known
	rows       int64
	isDropped  bool
	isEstimate bool
}

// explain decides whether approved requests have deleted the missing rows.
//
// Of counted rows, only the few that an application deletes meanwhile may be unexplained. A far larger deletion
// explains nothing, because most of its rows were not among the counted ones. Of estimated rows, half are enough, and
// so is a request that has not counted its rows.
func (c Changes) explain(missing shortfall) bool {
	var deleted, maybeDeleted int64
	for _, change := range c {
		if change.MayReturnRows {
			deleted = 0
		}
		for _, name := range missing.names {
			deleted += change.Counted.Deleted[string(name)]
		}
		maybeDeleted += change.Counted.MaybeDeleted
	}

	switch {
	case missing.isEstimate && c.SumApproved().Rows:
		return true
	case missing.isDropped:
		return false
	case missing.isEstimate:
		return 2*(deleted+maybeDeleted) >= missing.rows
	}
	return missing.rows-deleted < min(minRowDifference, deleted) && deleted <= 2*missing.rows
}

// FindOldestComparedLoss returns the time since which ApplyChanges needs the changes, or zero if it needs none.
func (r *Record) FindOldestComparedLoss() (since time.Time) {
	for b, table := range r.listTables() {
		if b.IsCompared && table.RestoredAt.IsZero() {
			since = b.Started
		}
	}
	return since
}

// ApplyChanges ends the losses that approved requests explain. It also notes if such rows may have returned since,
// because losing them again is new.
func (r *Record) ApplyChanges(changes Changes) {
	for b, table := range r.listTables() {
		if !b.IsCompared {
			continue
		}

		newer, _ := ops.Find(r.Backups, func(newer Backup) bool { return !newer.Started.After(table.FoundAt) })
		between := ops.Filter(changes, func(c Change) bool { return !c.At.Before(b.Started) && !c.At.After(newer.Started) })
		missing := shortfall{names: []TableName{table.Name}, rows: table.RowsBefore - table.Rows, isDropped: table.IsDropped}
		if table.IsOpen() && Changes(between).explain(missing) {
			table.ApprovedAt = newer.Started
			b.End = End{By: "deletion", Why: "it is the last one before an approved deletion"}
		}

		if returned, isFound := ops.Find(changes, table.mayHaveReturnedBy); isFound && table.IsApproved() {
			table.RestoredAt = returned.At.UTC()
		}
	}
}

func (l LostTable) mayHaveReturnedBy(change Change) bool {
	return change.At.After(l.ApprovedAt) && (change.MayReturnRows || change.Counted.Deleted[string(l.Name)] < 0)
}
