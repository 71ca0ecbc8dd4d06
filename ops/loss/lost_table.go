package loss

import (
	"fmt"
	"time"
)

// These limits define a table with far fewer rows. The minimum difference prevents warnings about small tables.
const (
	minRowRatio      = 0.7
	minRowDifference = 100
)

// HasShrunk reports whether a table has far fewer rows than earlier.
func HasShrunk(rows, earlier int64) bool {
	return earlier-rows >= minRowDifference && IsSmallShare(rows, earlier)
}

// IsSmallShare is HasShrunk without the minimum difference.
func IsSmallShare(rows, earlier int64) bool { return float64(rows) < minRowRatio*float64(earlier) }

// LostTable is a table whose rows a backup has, and that has far fewer now. Partitions count under their root.
type LostTable struct {
	Name       TableName
	Rows       int64 // after the loss
	RowsBefore int64
	IsDropped  bool      `json:"Dropped,omitempty"`
	FoundAt    time.Time `json:",omitzero"`
	RestoredAt time.Time `json:",omitzero"`
	// ApprovedAt is the time of an answer, or the start of the newer backup if approved requests had deleted the rows.
	ApprovedAt time.Time `json:",omitzero"`
}

// IsApproved reports whether the rows are gone on purpose.
func (l LostTable) IsApproved() bool { return !l.ApprovedAt.IsZero() && l.RestoredAt.IsZero() }

// IsOpen reports whether the loss still needs a restore or an answer.
func (l LostTable) IsOpen() bool { return l.ApprovedAt.IsZero() && l.RestoredAt.IsZero() }

func (l LostTable) hasEndedBefore(at time.Time) bool {
	return !l.IsOpen() && l.ApprovedAt.Before(at) && l.RestoredAt.Before(at)
}

func (l LostTable) hasSameName(other LostTable) bool { return l.Name == other.Name }

// Explains reports whether new evidence shows only rows that are gone on purpose.
func (l LostTable) Explains(found LostTable) bool {
	isWorse := (found.IsDropped && !l.IsDropped) || HasShrunk(found.Rows, l.Rows)
	return l.hasSameName(found) && l.IsApproved() && !isWorse
}

// Describe returns a text like "orders (0, and 500 before)".
func (l LostTable) Describe() string {
	if l.IsDropped {
		return l.Name.Short()
	}
	return fmt.Sprintf("%s (%d, and %d before)", l.Name.Short(), l.Rows, l.RowsBefore)
}
