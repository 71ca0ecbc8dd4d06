// Package relation reads the definitions of tables, and finds rows and what foreign keys and triggers change with them.
// Start with table.go. address.go explains why searches need little memory, and join_method.go why their time does not
// depend on statistics.
package relation

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	pgcatalog "github.com/dbbot/dbbot/ops/pg/catalog"
)

// Table has what dbbot needs to find the rows of a table again and to write them.
type Table struct {
	OID           int64
	RootOID       int64  // of the partitioned table, if this is a partition; otherwise OID
	Name          string // with its schema, quoted
	Schema        string // without quotes
	BareName      string // without schema and quotes
	Kind          string
	HasInheritors bool // tables that are not partitions inherit from it

	Parts []uint32 // the OIDs of the table and its partitions

	IsOwned  bool // the role may disable its triggers
	CanRead  bool // the role sees all its rows
	CanWrite bool

	HasRowSecurity bool
	EstimatedRows  int64 // by the statistics
	Deletions      int64 // since the statistics began

	Columns       []Column
	KeyColumns    []string // of the primary key, or of a unique index on NOT NULL columns
	HasPrimaryKey bool
	UniqueIndexes []UniqueIndex // except for the key
	Checks        []ValueRule

	References []ForeignKey
	ReferredBy []ForeignKey

	Triggers         []Trigger
	DefaultFunctions []int64 // the functions that the defaults of its columns call

	OnlyChangedColumns []string `json:"-"` // set if the request cannot change any other column
}

type Column struct {
	Name             string
	Type             string // for a cast, whatever the search path is
	DeclaredType     string // as people write it
	IsGenerated      bool   // its value follows from other columns
	IsAlwaysIdentity bool   // only an INSERT can set it
	IgnoresCase      bool   // when PostgreSQL compares its values
	OperatorSchema   string // empty unless an extension compares its values
	IsTime           bool   // or a date

	Number     int
	IsNotNull  bool
	HasDefault bool
	EnumLabels []string

	ConvertTo  string `json:"-"` // the type of the live column, if a copy has another one
	IsNarrowed bool   `json:"-"` // that type cannot hold all values of the copy
	StoredName string `json:"-"` // the name in a copy, if Name is that of the renamed live column
}

// QualifyOperator returns an operator that compares the column's values, whatever the search path is.
func (c *Column) QualifyOperator(operator string) string {
	return pgcatalog.QualifyOperator(c.OperatorSchema, operator)
}

// IsRequired reports whether an INSERT must have a value for the column.
func (c *Column) IsRequired() bool { return c.IsNotNull && !c.HasDefault }

// UniqueIndex is a unique index or an exclusion constraint. Two rows conflict if all operators are true for their
// values.
type UniqueIndex struct {
	Columns       []string // all that it reads
	Parts         []IndexPart
	PredicateSQL  string
	NullsAreEqual bool
}

type IndexPart struct{ ValueSQL, OperatorSQL string }

// ValueRule is a condition that the values of each row must meet.
type ValueRule struct {
	Columns      []string
	ConditionSQL string
	Name         string // of a check constraint
	IsValidated  bool

	Reason, Example string `json:"-"` // of its Misfit
}

type ForeignKey struct {
	Child, Parent          int64
	Columns, ParentColumns []string
	OnDelete, OnUpdate     KeyAction
	ClearedColumns         []string          // that ON DELETE SET NULL or SET DEFAULT sets
	ClearedValuesSQL       map[string]string // what each of them gets
	IsIndexed              bool              // an index of the child begins with the columns
}

// KeyAction is what PostgreSQL does with the rows that refer to a deleted or changed row, as a letter of pg_constraint.
type KeyAction string

func (k KeyAction) Cascades() bool { return k == "c" }
func (k KeyAction) SetsNull() bool { return k == "n" }
func (k KeyAction) Clears() bool   { return k.SetsNull() || k == "d" }
func (k KeyAction) Refuses() bool  { return !k.Cascades() && !k.Clears() }

// WriteKinds is a set of kinds of statements, with the bits of pg_trigger.tgtype.
type WriteKinds int

const (
	Inserts WriteKinds = 4 << iota
	Deletes
	Updates

	AllWrites = Inserts | Deletes | Updates
)

// Trigger is an enabled trigger or rule.
type Trigger struct {
	Name       string
	Events     WriteKinds
	Columns    []string // of UPDATE OF
	RunsBefore bool
	Function   int64 // 0 for a rule
}

// WritableColumns returns the names of all columns that are not generated.
func (t *Table) WritableColumns() []string {
	writable := ops.Filter(t.Columns, func(c Column) bool { return !c.IsGenerated })
	return ops.Map(writable, func(c Column) string { return c.Name })
}

// SelectChangeableColumns returns those of the columns that an UPDATE may set, without the key.
func (t *Table) SelectChangeableColumns(columns []string) []string {
	return ops.Filter(ops.Subtract(columns, t.KeyColumns), func(name string) bool {
		return !t.FindColumn(name).IsAlwaysIdentity
	})
}

// SavedColumns returns the columns whose values dbbot saves before a change.
func (t *Table) SavedColumns() []string {
	if t.OnlyChangedColumns != nil {
		return t.OnlyChangedColumns
	}
	return t.WritableColumns()
}

// ReferencedColumns returns the columns to which foreign keys refer.
func (t *Table) ReferencedColumns() (columns []string) {
	for _, f := range t.ReferredBy {
		columns = append(columns, f.ParentColumns...)
	}
	return columns
}

// ConstrainedColumns returns the writable columns of unique indexes, and of both ends of foreign keys.
func (t *Table) ConstrainedColumns() []string {
	columns := t.ReferencedColumns()
	for _, index := range t.UniqueIndexes {
		columns = append(columns, index.Columns...)
	}
	for _, f := range t.References {
		columns = append(columns, f.Columns...)
	}
	return ops.Filter(t.WritableColumns(), func(name string) bool { return slices.Contains(columns, name) })
}

// FindColumn returns nil if the table has no such column.
func (t *Table) FindColumn(name string) *Column {
	i := slices.IndexFunc(t.Columns, func(c Column) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &t.Columns[i]
}

// UnrestorableReason says why dbbot could not restore the table's rows: "has no primary key". It is empty if dbbot can.
func (t *Table) UnrestorableReason() string {
	switch {
	case t.Kind != "r" && t.Kind != "p":
		return "is not a table of this database"
	case t.HasInheritors:
		return "has tables that inherit from it"
	case len(t.KeyColumns) == 0:
		return "has no primary key and no unique index on NOT NULL columns"
	}
	return ""
}

func (t *Table) CheckRestorable() error {
	reason := t.UnrestorableReason()
	if reason == "" {
		return nil
	}
	return &ops.Error{
		Message: ops.PrintableName(t.Name) + " " + reason + ", so dbbot could not restore its rows.",
		Hint:    "Write a migration for it.",
	}
}

func ContainsAll(names, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(name string) bool { return !slices.Contains(names, name) })
}

func HaveSameNames(a, b []string) bool { return ContainsAll(a, b) && ContainsAll(b, a) }
