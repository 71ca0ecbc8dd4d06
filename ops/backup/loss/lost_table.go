package loss

import (
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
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

const maxCountedTables = 3

// Describe returns a text like "the table orders went from 500 rows to 0, coupons disappeared".
func Describe(tables []LostTable, maxNames int) string {
	var facts []string
	var further []TableName
	for i, table := range tables {
		name := ops.PrintableName(table.Name.Short())
		switch {
		case i >= maxCountedTables:
			further = append(further, table.Name)
		case table.IsDropped:
			facts = append(facts, name+" disappeared")
		default:
			before := ops.GroupThousands(table.RowsBefore) + ops.Plural(int(table.RowsBefore), " row", " rows")
			facts = append(facts, name+" went from "+before+" to "+ops.GroupThousands(table.Rows))
		}
	}

	text := "the table " + strings.Join(facts, ", ")
	if len(further) == 0 {
		return text
	}
	return text + ". Rows were also lost in " + JoinNames(further, maxNames-len(facts))
}
