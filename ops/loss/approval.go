package loss

import (
	"slices"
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
	At            time.Time // its end, or the present if it still runs
	Counted       ops.RowBalance
	MayRemove     Approved
	MayReturnRows bool // it has not counted them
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

// Shortfall is a detector's evidence that a table lacks rows.
type Shortfall struct {
	Names      []TableName // of the table, and of its partitions or parents if those are known
	Rows       int64
	IsDropped  bool
	IsEstimate bool
}

// Explain decides whether approved requests have deleted the missing rows.
//
// Of counted rows, only the few that an application deletes meanwhile may be unexplained. A far larger deletion
// explains nothing, because most of its rows were not among the counted ones. Of estimated rows, half are enough, and
// so is a request that has not counted its rows.
func (c Changes) Explain(missing Shortfall) bool {
	var deleted, maybeDeleted int64
	for _, change := range c {
		if change.MayReturnRows {
			deleted = 0
		}
		for _, name := range missing.Names {
			deleted += change.Counted.Deleted[string(name)]
		}
		maybeDeleted += change.Counted.MaybeDeleted
	}

	switch {
	case missing.IsEstimate && c.SumApproved().Rows:
		return true
	case missing.IsDropped:
		return false
	case missing.IsEstimate:
		return 2*(deleted+maybeDeleted) >= missing.Rows
	}
	return missing.Rows-deleted < min(MinRowDifference, deleted) && deleted <= 2*missing.Rows
}

// Between returns the changes that have ended in a period.
func (c Changes) Between(from, to time.Time) Changes {
	return slices.DeleteFunc(slices.Clone(c), func(change Change) bool {
		return change.At.Before(from) || change.At.After(to)
	})
}

// FindReturn returns when rows that are gone on purpose may have returned, or zero. After that, losing them is new.
func (c Changes) FindReturn(table LostTable) time.Time {
	returned, _ := ops.Find(c, func(change Change) bool {
		hasReturnedRows := change.MayReturnRows || change.Counted.Deleted[string(table.Name)] < 0
		return change.At.After(table.ApprovedAt) && hasReturnedRows
	})
	return returned.At.UTC()
}
