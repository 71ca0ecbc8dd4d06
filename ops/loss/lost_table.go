package loss

import (
	"fmt"
	"time"
)

// These limits define a table with far fewer rows. The minimum difference prevents warnings about small tables.
const (
	MinRowRatio      = 0.7
	MinRowDifference = 100
)

// LostTable is a table whose rows a backup has, and that has far fewer now. Partitions count under their root.
type LostTable struct {
	Name       TableName
	Rows       int64 // after the loss
	RowsBefore int64
	IsDropped  bool      `json:"Dropped,omitempty"`
	FoundAt    time.Time `json:",omitzero"`
	RestoredAt time.Time `json:",omitzero"`
	// ApprovedAt is the start of the newer backup, if approved requests had deleted the rows by then.
	ApprovedAt time.Time `json:",omitzero"`
}

// IsApproved reports whether the rows are gone on purpose.
func (l LostTable) IsApproved() bool { return !l.ApprovedAt.IsZero() && l.RestoredAt.IsZero() }

// IsOpen reports whether the loss still needs a restore or an answer.
func (l LostTable) IsOpen() bool { return l.ApprovedAt.IsZero() && l.RestoredAt.IsZero() }

// Describe returns a text like "orders (0, and 500 before)".
func (l LostTable) Describe() string {
	if l.IsDropped {
		return l.Name.Short()
	}
	return fmt.Sprintf("%s (%d, and %d before)", l.Name.Short(), l.Rows, l.RowsBefore)
}
