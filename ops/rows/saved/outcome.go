package saved

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// Outcome says what an undo does with the rows. As a forecast, its Returned is an upper limit, because only PostgreSQL
// knows all reasons to refuse a row.
type Outcome struct {
	Returned []Count
	Named    []Count // people must check these
	Needless []Count // they are already as before the change

	isIncomplete bool    // the foreign keys were not followed
	derived      []Count // the returning rows of the tables that only triggers have written
}

// Count is a number of rows that is not zero.
type Count struct {
	Table  TableName
	Column string // for people; may be empty
	Kind   Kind   // empty for rows that are not saved
	Reason Reason // empty if they simply return
	Rule   string // for people: the constraint or trigger, if Reason has one

	Rows         int64
	IsUnknown    bool // PostgreSQL could not count them
	IsUpperLimit bool
	IsDerived    bool // see Table

	Keys      []string // of the first rows; empty if keys may say something about people
	ValuesSQL string   // selects the old, changed and present values; may be empty. See JoinValueQueries
}

// Kind is what the change has done with a row.
type Kind string

// These are the kinds of saved rows.
const (
	Updated  Kind = "updated"
	Deleted  Kind = "deleted"
	Inserted Kind = "inserted"
)

// Reason says why rows are named.
type Reason string

// For these reasons, a saved row stays as it is.
const (
	Edited       Reason = "edited"     // or its key is in use again
	DeletedSince Reason = "gone"       // somebody has deleted an updated row
	Referenced   Reason = "referenced" // other rows need it as it is
	Taken        Reason = "taken"      // another row has its unique values
	Orphaned     Reason = "orphaned"   // its parent is missing
	Refused      Reason = "refused"    // by another constraint
	Unjudged     Reason = "unjudged"   // PostgreSQL could not compare the rows
)

// For these reasons, a saved row returns, and is named too.
const (
	Overwritten    Reason = "overwritten"     // it was edited; see Rows.OverwritesEdits
	LosesReference Reason = "loses reference" // its parent is missing
	Dangling       Reason = "dangling"        // it may keep its reference to the missing parent
	Undeleted      Reason = "undeleted"       // a dropped foreign key would have deleted it
	MissesTrigger  Reason = "misses trigger"  // a trigger derives it from rows that stay as they are
)

// For these reasons, a row that is not saved may be in the wrong form, or has lost values.
const (
	UnderConversion Reason = "under conversion"
	UnderDefault    Reason = "under default"
	UnderTrigger    Reason = "under trigger"
	LacksValue      Reason = "lacks value" // in a unique column, which therefore returns without NOT NULL
	UnfitForType    Reason = "unfit"       // for the earlier type of its column, so that the undo fails
	Narrowed        Reason = "narrowed"    // the earlier type of its column rounds or cuts its value
	WrittenLate     Reason = "late"        // into something that the undo drops, and after the backup
	RemovedSince    Reason = "removed"     // from where the change had moved a value, whose old form returns
)

// reasonNeedless is only for the query of forecast.go.
const reasonNeedless Reason = "needless"

var reasonsToStay = []Reason{Edited, DeletedSince, Referenced, Taken, Orphaned, Refused, Unjudged}

// Stays reports whether the rows are saved, and do not return.
func (c Count) Stays() bool { return slices.Contains(reasonsToStay, c.Reason) }

// Add appends another outcome.
func (o *Outcome) Add(other Outcome) {
	o.Returned = append(o.Returned, other.Returned...)
	o.Named = append(o.Named, other.Named...)
	o.Needless = append(o.Needless, other.Needless...)
	o.isIncomplete = o.isIncomplete || other.isIncomplete
}

// MayLackParents reports whether a forecast calls for Rows.AppliesDeletions.
func (o Outcome) MayLackParents() bool {
	return o.isIncomplete || len(o.ListNamed(Orphaned, LosesReference, Dangling)) > 0
}

// ListNamed returns the named rows that have one of the reasons.
func (o Outcome) ListNamed(reasons ...Reason) []Count {
	return ops.Filter(o.Named, func(c Count) bool { return slices.Contains(reasons, c.Reason) })
}

// ListStaying returns the saved rows that do not return.
func (o Outcome) ListStaying() []Count { return ops.Filter(o.Named, Count.Stays) }

// SumRows adds the rows of all counts.
func SumRows(counts []Count) (rows int64) {
	for _, c := range counts {
		rows += c.Rows
	}
	return rows
}

// ListReturnedTables adds up the returned rows of each table.
func (o Outcome) ListReturnedTables() []relation.ChangedTable {
	byTable := ops.GroupBy(o.Returned, func(c Count) TableName { return c.Table })
	return ops.Map(byTable, func(counts []Count) relation.ChangedTable {
		return relation.ChangedTable{Table: string(counts[0].Table), Rows: SumRows(counts)}
	})
}

// CountRemovedRows counts the returned rows that the undo deletes.
func (o Outcome) CountRemovedRows() int64 {
	return SumRows(ops.Filter(o.Returned, func(c Count) bool { return c.Kind == Inserted }))
}

func (o Outcome) countReturnedOf(t Table, kind Kind) int64 {
	return SumRows(ops.Filter(o.Returned, func(c Count) bool { return c.Table == t.Name && c.Kind == kind }))
}

// AppendCount omits a count of no rows.
func AppendCount(counts []Count, found Count) []Count {
	if found.Rows <= 0 && !found.IsUnknown {
		return counts
	}
	return append(counts, found)
}

// listAllRows returns a count for each kind of the table's saved rows.
func (t Table) listAllRows() (counts []Count) {
	counts = AppendCount(counts, Count{Table: t.Name, Kind: Updated, Rows: t.Updated, IsDerived: t.IsDerived})
	counts = AppendCount(counts, Count{Table: t.Name, Kind: Deleted, Rows: t.Deleted, IsDerived: t.IsDerived})
	return AppendCount(counts, Count{Table: t.Name, Kind: Inserted, Rows: t.Inserted, IsDerived: t.IsDerived})
}

// countReturned sets Returned to the saved rows that neither stay nor are needless.
func (o *Outcome) countReturned(tables []Table) {
	others := slices.Concat(o.ListStaying(), o.Needless)
	for _, t := range tables {
		for _, all := range t.listAllRows() {
			all.Rows -= SumRows(ops.Filter(others, func(c Count) bool {
				return c.Table == t.Name && c.Kind == all.Kind
			}))
			all.IsUpperLimit = slices.ContainsFunc(others, func(c Count) bool { return c.IsUnknown })
			o.Returned = AppendCount(o.Returned, all)
		}
	}
}

// nameDerivedRows names the returning rows that triggers have derived, if some of their sources stay.
func (o *Outcome) nameDerivedRows() {
	if slices.ContainsFunc(o.ListStaying(), func(c Count) bool { return !c.IsDerived }) {
		o.Named = append(o.Named, o.derived...)
	}
}
