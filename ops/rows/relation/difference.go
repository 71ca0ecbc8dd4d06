package relation

import "cmp"

// TableDifference compares a live table with the same table of a copy.
type TableDifference struct {
	Table     string
	IsRelated bool // it is not selected, and dbbot compared only its rows that refer to missing rows

	MissingRows      int64 // the copy has these selected rows, and the live table does not
	ChangedRows      int64 // both have these selected rows, with different values
	ClearedRows      int64 // rows whose reference to a missing row was cleared when that row was deleted
	StillChangedRows int64 // rows that will have other values than in the copy afterwards

	DeletedRows       int64   // selected rows that are left out, because requests have deleted them
	DeletedBy         []int64 // those requests
	HasLeftOutSignIns bool    // it has sessions or one-time tokens that differ, and nobody has named it

	NewRows       int64 // the live table has them, and the copy does not; 0 for a related table
	RecreatedRows int64 // missing rows whose values a new row has under another key; 0 unless values were compared
	// MayMissRecreatedRows is set for a large table of which dbbot has read only the rows that meet the condition.
	MayMissRecreatedRows bool

	ReassignedRows    int64    // rows that referred to missing rows, and keep the other reference that they have now
	ReassignedColumns []string // of those references

	// ChangedColumns is set unless the changed rows get their old values. fromcopy.CompareChangedColumns orders them.
	ChangedColumns []ChangedColumn
	IsUnreferenced bool // no other table has a foreign key to it

	SkipReason     string          // half a sentence: why dbbot could not compare the table; empty if it did
	IsDropped      bool            // only the copy has the table
	DroppedColumns []DroppedColumn // only the copy has them
	AddedColumns   []string        // only the live table has them, and returning rows get their default

	RenamedFrom    string // the name of the table in the copy, if that is another one
	RenamedColumns []Rename
	AlteredColumns []AlteredColumn // only in a preview
	MovedColumns   []MovedColumn

	NarrowedColumns    []NarrowedColumn
	HasLostRowSecurity bool // it is on only in the copy
}

// MayHaveRenamedColumns reports whether each table has columns that the other lacks, and that dbbot could not match.
func (t TableDifference) MayHaveRenamedColumns() bool {
	return len(t.DroppedColumns) > 0 && len(t.AddedColumns) > 0
}

// ReturnsAlone reports whether rows of a selected table return, and no foreign key can lead to rows of other tables.
func (t TableDifference) ReturnsAlone() bool {
	return !t.IsRelated && t.IsUnreferenced && t.MissingRows > 0
}

// NameInCopy returns the name by which a fromcopy.Selection finds the table.
func (t TableDifference) NameInCopy() string { return cmp.Or(t.RenamedFrom, t.Table) }

type DroppedColumn struct{ Name, Type string }

// Rename is a table or column that a migration has renamed since the copy.
type Rename struct{ Old, New string }

// ChangedColumn has other values than in the copy.
type ChangedColumn struct {
	Name string
	Rows int64

	IsActivityTime bool // it says when a row was last edited or used, so ordinary work changes it

	IsTime bool `json:"-"`
}

// AlteredColumn has another name or type than in the copy. Returning rows get the values of the copy there.
type AlteredColumn struct {
	Name, CopiedName string
	NewType          string // empty if it has not changed

	IsConfirmed                 bool // the files or the other rows show that the values have stayed
	DifferingRows, ComparedRows int  // of those that both tables have

	IsExplained bool `json:"-"` // the later files only rename or cast it
}

// NarrowedColumn has a new type that cannot hold all values of the copy.
type NarrowedColumn struct{ Name, OldType, NewType string }

// MovedColumn is a new column that has the values of a dropped one, in each row that dbbot has compared.
type MovedColumn struct {
	Name, Source string
	ComparedRows int
}
