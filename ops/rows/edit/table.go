// Package edit counts the rows that an INSERT, UPDATE or DELETE affects, saves them in the same database before
// the change, and restores them. Start with statement.go. undo.go restores saved rows, and copy.go restores rows from a
// copy. The last two plan with write_plan.go and write with write.go. address.go explains why they need little memory,
// and join_method.go why their time does not depend on statistics.
package edit

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	pgcatalog "github.com/dbbot/dbbot/ops/pg/catalog"
)

// table has what dbbot needs to find the rows of a table again and to write them.
type table struct {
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

	Columns       []column
	KeyColumns    []string // of the primary key, or of a unique index on NOT NULL columns
	HasPrimaryKey bool
	UniqueIndexes []uniqueIndex // except for the key
	Checks        []valueRule

	References []foreignKey
	ReferredBy []foreignKey

	Triggers         []trigger
	DefaultFunctions []int64 // the functions that the defaults of its columns call

	onlyChangedColumns []string // set if the request cannot change any other column
}

type column struct {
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

	convertTo  string // the type of the live column, if a copy has another one
	isNarrowed bool   // that type cannot hold all values of the copy
	storedName string // the name in a copy, if Name is that of the renamed live column
}

// qualifyOperator returns an operator that compares the column's values, whatever the search path is.
func (c *column) qualifyOperator(operator string) string {
	return pgcatalog.QualifyOperator(c.OperatorSchema, operator)
}

// isRequired reports whether an INSERT must have a value for the column.
func (c *column) isRequired() bool { return c.IsNotNull && !c.HasDefault }

// uniqueIndex is a unique index or an exclusion constraint. Two rows conflict if all operators are true for their values.
type uniqueIndex struct {
	Columns       []string // all that it reads
	Parts         []indexPart
	PredicateSQL  string
	NullsAreEqual bool
}

type indexPart struct{ ValueSQL, OperatorSQL string }

type foreignKey struct {
	Child, Parent          int64
	Columns, ParentColumns []string
	OnDelete, OnUpdate     keyAction
	ClearedColumns         []string          // that ON DELETE SET NULL or SET DEFAULT sets
	ClearedValuesSQL       map[string]string // what each of them gets
	IsIndexed              bool              // an index of the child begins with the columns
}

// keyAction is what PostgreSQL does with the rows that refer to a deleted or changed row, as a letter of pg_constraint.
type keyAction string

func (k keyAction) cascades() bool { return k == "c" }
func (k keyAction) clears() bool   { return k == "n" || k == "d" }
func (k keyAction) refuses() bool  { return !k.cascades() && !k.clears() }

// writeKinds is a set of kinds of statements, with the bits of pg_trigger.tgtype.
type writeKinds int

const (
	inserts writeKinds = 4 << iota
	deletes
	updates

	allWrites = inserts | deletes | updates
)

// trigger is an enabled trigger or rule.
type trigger struct {
	Name       string
	Events     writeKinds
	Columns    []string // of UPDATE OF
	RunsBefore bool
	Function   int64 // 0 for a rule
}

// writableColumns returns the names of all columns that are not generated.
func (t *table) writableColumns() []string {
	writable := ops.Filter(t.Columns, func(c column) bool { return !c.IsGenerated })
	return ops.Map(writable, func(c column) string { return c.Name })
}

// savedColumns returns the columns whose values dbbot saves before a change.
func (t *table) savedColumns() []string {
	if t.onlyChangedColumns != nil {
		return t.onlyChangedColumns
	}
	return t.writableColumns()
}

// referencedColumns returns the columns to which foreign keys refer.
func (t *table) referencedColumns() (columns []string) {
	for _, f := range t.ReferredBy {
		columns = append(columns, f.ParentColumns...)
	}
	return columns
}

// constrainedColumns returns the writable columns of unique indexes, and of both ends of foreign keys.
func (t *table) constrainedColumns() []string {
	columns := t.referencedColumns()
	for _, index := range t.UniqueIndexes {
		columns = append(columns, index.Columns...)
	}
	for _, f := range t.References {
		columns = append(columns, f.Columns...)
	}
	return ops.Filter(t.writableColumns(), func(name string) bool { return slices.Contains(columns, name) })
}

// findColumn returns nil if the table has no such column.
func (t *table) findColumn(name string) *column {
	i := slices.IndexFunc(t.Columns, func(c column) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &t.Columns[i]
}

// unrestorableReason says why dbbot could not restore the table's rows: "has no primary key". It is empty if dbbot can.
func (t *table) unrestorableReason() string {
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

func (t *table) checkRestorable() error {
	reason := t.unrestorableReason()
	if reason == "" {
		return nil
	}
	return &ops.Error{
		Message: ops.PrintableName(t.Name) + " " + reason + ", so dbbot could not restore its rows.",
		Hint:    "Write a migration for it.",
	}
}

func containsAll(names, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(name string) bool { return !slices.Contains(names, name) })
}

func haveSameNames(a, b []string) bool { return containsAll(a, b) && containsAll(b, a) }
