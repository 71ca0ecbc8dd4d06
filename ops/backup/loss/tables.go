package loss

import (
	"time"

	"github.com/dbbot/dbbot/ops"
)

// The values are dbbot's own choice.
const (
	MinLargeRows     = 1000
	minEmptiedTables = 2 // a single one may be a queue
	maxLeftPercent   = 5
	maxLeftRows      = 10_000 // keeps the count cheap
	minQueueTurnover = 5      // inserted rows for each present one
	// emptiedTableTTL is how long an emptied table counts, because a check can run between two DELETE statements.
	emptiedTableTTL = 5 * time.Minute
)

// Estimate is what the statistics say about a table.
type Estimate struct {
	OID      int64  `json:"oid"`
	SQLName  string `json:"name"`
	Rows     int64  `json:"rows"`
	Inserted int64  `json:"inserted"`
	Revision string `json:"revision"` // changes with each DELETE and TRUNCATE

	// Relatives has the SQL names of the partitions and parents through which rows may have been deleted.
	Relatives []string `json:"relatives"`

	Referenced []Reference `json:"referenced"`
}

// Reference is a table to which a chain of foreign keys leads.
type Reference struct {
	SQLName  string `json:"name"`
	Cascades bool   `json:"cascades"` // each key has ON DELETE CASCADE
}

func (e Estimate) isWorthWatching() bool {
	isQueue := e.Inserted >= minQueueTurnover*e.Rows
	return e.Rows >= MinLargeRows && !isQueue
}

// Table is a large table at the last check that found its rows.
type Table struct {
	OID     int64     `json:"oid"`
	SQLName string    `json:"name"`
	Rows    int64     `json:"rows"`
	GoodAt  time.Time `json:"good_at"`

	CountedRevision string `json:"counted_revision,omitempty"` // at which a count has disproved the statistics
}

// Name returns the name under which backups and requests know the table.
func (t Table) Name() TableName { return ParseTableName(t.SQLName) }

type RowsByOID map[int64]int64

func (t Table) isNearlyEmptyWith(rows int64) bool { return rows <= t.Rows*maxLeftPercent/100 }

// countLimit is the number of rows that disproves a loss.
func (t Table) countLimit() int64 { return min(t.Rows*maxLeftPercent/100, maxLeftRows) + 1 }

// findEstimate also finds a table that was created again, or renamed.
func (r Reading) findEstimate(table Table) (_ Estimate, exists bool) {
	if estimate, exists := ops.Find(r.Estimates, func(e Estimate) bool { return e.SQLName == table.SQLName }); exists {
		return estimate, true
	}

	return ops.Find(r.Estimates, func(e Estimate) bool { return e.OID == table.OID })
}

// seemsEmptied judges by the statistics, which also vanish after a reset, a crash or a suspension.
func (r Reading) seemsEmptied(table Table) bool {
	estimate, exists := r.findEstimate(table)
	isDisproved := exists && estimate.Revision == table.CountedRevision
	return table.isNearlyEmptyWith(estimate.Rows) && !isDisproved
}

func (r Reading) isEmptied(table Table) bool {
	estimate, exists := r.findEstimate(table)
	rows, isCounted := r.Counts[estimate.OID]
	return !exists || (isCounted && rows < table.countLimit())
}

func (r Reading) describeLoss(table Table) LostTable {
	estimate, exists := r.findEstimate(table)
	return LostTable{Name: table.Name(), Rows: estimate.Rows, IsDropped: !exists}
}

func (r Reading) wasDeletedByRequests(table Table) bool {
	estimate, exists := r.findEstimate(table)
	return r.Changes.explain(LostTable{Name: table.Name(), RowsBefore: table.Rows, IsDropped: !exists}, &estimate)
}

// updateTables returns the tables with which the next check compares.
func (r Reading) updateTables(watched []Table) (next []Table) {
	isKept := map[int64]bool{}
	for _, table := range watched {
		estimate, _ := r.findEstimate(table)
		hasRows := !r.seemsEmptied(table) || r.Counts[estimate.OID] >= table.countLimit()
		isShrinking := estimate.Rows < table.Rows/2 && !table.isNearlyEmptyWith(estimate.Rows)

		switch {
		case isShrinking && r.At.Sub(table.GoodAt) <= emptiedTableTTL: // a deletion in batches may continue
		case !table.isNearlyEmptyWith(estimate.Rows):
			continue
		case hasRows:
			table.GoodAt = r.At
			table.CountedRevision = estimate.Revision
		case r.At.Sub(table.GoodAt) > emptiedTableTTL:
			continue
		}

		isKept[estimate.OID] = true
		next = append(next, table)
	}

	for _, estimate := range r.Estimates {
		if estimate.isWorthWatching() && !isKept[estimate.OID] {
			next = append(next, Table{OID: estimate.OID, SQLName: estimate.SQLName, Rows: estimate.Rows, GoodAt: r.At})
		}
	}

	return next
}
