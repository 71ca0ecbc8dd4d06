package saved

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// Table describes a table with saved rows. Migrations store it as JSON, so keep the names of the fields. The names of
// columns are quoted, and are those from before the change.
type Table struct {
	Name          TableName
	NameAfter     TableName // empty if the change has dropped it
	Columns       []Column
	HasPrimaryKey bool
	IsWritten     bool // otherwise the change has only dropped it, or some of its columns
	IsDerived     bool `json:",omitempty"` // only triggers have written it
	IsLarge       bool `json:"-"`          // its saved rows are too many to judge those that have only lost columns
	IsPrefilled   bool `json:"-"`          // its dropped values have returned before the statements (prefill.go)

	Assignments [][]string   // the columns that one statement has set together
	Converted   []Conversion `json:",omitempty"`
	Triggers    []Trigger
	ForeignKeys []ForeignKey // from and to this table
	UniqueKeys  []UniqueKey
	Changes

	// Only the rows of a row fix need these.
	isPartitioned bool
	isNearlyEmpty bool
	sourceSQL     string // replaces Rows.UndoTable

	hasNamesAfter bool // the statements run before the schema has returned
}

// Changes says what the undo table has of a table.
type Changes struct {
	Inserted, Deleted, Updated int64    // rows; a row that loses a column counts as updated
	UpdatedColumns             []string // without quotes

	Rewritten int64 `json:",omitempty"` // the updated rows that have not only lost columns
}

// HasSavedRows reports whether the change has changed any row.
func (c Changes) HasSavedRows() bool { return c.Inserted+c.Deleted+c.Updated > 0 }

// summarySQL takes the saved rows, and a condition for those of a table.
const summarySQL = `SELECT /* dbbot */ count(*) FILTER (WHERE was IS NULL), count(*) FILTER (WHERE became IS NULL),
		count(*) FILTER (WHERE was IS NOT NULL AND became IS NOT NULL),
		count(*) FILTER (WHERE was IS NOT NULL AND became <> '{}'),
		ARRAY(SELECT DISTINCT pg_catalog.jsonb_object_keys(was) FROM %[1]s k
			WHERE %[2]s AND became IS NOT NULL ORDER BY 1)
	FROM %[1]s k WHERE %[2]s`

// QueueSummary reads the table's Changes. That needs no lock on the table itself.
func (t *Table) QueueSummary(batch *pgx.Batch, undoTable string) {
	batch.Queue(fmt.Sprintf(summarySQL, undoTable, t.BuildIsSavedSQL())).
		QueryRow(connect.ScanInto(&t.Inserted, &t.Deleted, &t.Updated, &t.Rewritten, &t.UpdatedColumns))
}

// Column is a column that is not generated.
type Column struct {
	Name         string
	NameAfter    string // empty if the change has dropped it
	Type         string
	IsKey        bool
	HasDefault   bool
	IsRequired   bool
	IsSkipped    bool // no statement changes it
	IsUnassigned bool `json:",omitempty"` // only a trigger can have changed it

	OperatorSchema string `json:",omitempty"` // see catalog.OperatorSchemaSQL

	TypeAfter string `json:",omitempty"` // if the change has given it another type
	Cast      Cast   `json:",omitempty"` // from that type

	isUnsaved bool // a row fix has not changed it, or it is newer
}

// Cast is an expression whose text is a value in the form of a column's earlier type. {} stands for the present value.
type Cast string

// Apply returns the value itself for the empty cast.
func (c Cast) Apply(valueSQL string) string {
	if c == "" {
		return valueSQL
	}
	return strings.Replace(string(c), "{}", valueSQL, 1)
}

// BuildEqualitySQL compares two values of the column, whatever the search path is.
func (c Column) BuildEqualitySQL(a, b string) string {
	return a + " " + catalog.QualifyOperator(c.OperatorSchema, "=") + " " + b
}

// BuildFieldSQL returns the name under which a saved row has the column.
func (c Column) BuildFieldSQL() string { return ops.QuoteLiteral(ops.UnquoteName(c.Name)) }

// editTimeName matches `updatedAt`, `modified` and `last_update`, after their underscores are removed.
var editTimeName = lazyregexp.New(
	`(?i)^(last|date|time)?(updated?|modified|changed|edited)(at|on|time|date|timestamp)?$`)

// isEditTime reports whether a later time in the column belongs to the edit of another column.
func (c Column) isEditTime() bool {
	isTime := strings.HasPrefix(c.Type, "timestamp") && strings.HasSuffix(c.Type, "zone")
	name := strings.ReplaceAll(ops.UnquoteName(c.Name), "_", "")
	return isTime && (c.IsUnassigned || editTimeName.MatchString(name))
}

// Rule identifies a constraint or an index.
type Rule struct {
	ObjectKey   string
	ReturnsLast bool // it was dropped, so PostgreSQL does not check it while the values return
}

// UniqueKey is a unique index or an exclusion constraint.
type UniqueKey struct {
	Columns []string // all that it reads
	Rule

	// These are empty for an index on plain columns.
	parts        []keyPart
	predicateSQL string
}

// keyPart conflicts in two rows if the operator is true for their values.
type keyPart struct{ valueSQL, operatorSQL string }

// Trigger is disabled while the values return.
type Trigger struct{ Name, EnableSQL string }

// ForeignKey refers from Table to ReferencedTable.
type ForeignKey struct {
	Table, ReferencedTable     TableName
	Columns, ReferencedColumns []string
	OnDelete                   relation.KeyAction
	ClearsOnUpdate             bool `json:",omitempty"`
	IsIndexed                  bool `json:",omitempty"` // an index begins with Columns
	Rule

	OperatorSchemas map[string]string `json:",omitempty"` // by the names in Columns, if an extension compares both ends
}

// IsDropped reports whether the change has dropped the table.
func (t Table) IsDropped() bool { return t.NameAfter == "" }

// FindColumn returns the zero value if the table has no such column.
func (t Table) FindColumn(name string) Column {
	column, _ := ops.Find(t.Columns, func(c Column) bool { return c.Name == name })
	return column
}

// survive reports whether the change has kept all these columns, and none of them is generated.
func (t Table) survive(columns []string) bool {
	return !slices.ContainsFunc(columns, func(name string) bool { return t.FindColumn(name).NameAfter == "" })
}

// ListKey returns the columns that identify a row.
func (t Table) ListKey() []Column {
	return ops.Filter(t.Columns, func(c Column) bool { return c.IsKey })
}

// ListDroppedColumns returns the columns that the change has dropped.
func (t Table) ListDroppedColumns() []Column {
	return ops.Filter(t.Columns, func(c Column) bool { return c.NameAfter == "" })
}

// ListSurvivingColumns returns the columns that the change has kept.
func (t Table) ListSurvivingColumns() []Column {
	return ops.Filter(t.Columns, func(c Column) bool { return c.NameAfter != "" })
}

// listUpdatedColumns omits the dropped ones.
func (t Table) listUpdatedColumns() []Column {
	return ops.Filter(t.ListSurvivingColumns(), func(c Column) bool {
		return slices.Contains(t.UpdatedColumns, ops.UnquoteName(c.Name))
	})
}

// ListAssignedWith includes the column itself. A weight that stays NULL is saved with its new unit, so that a later
// weight keeps that unit.
func (t Table) ListAssignedWith(c Column) []Column {
	return ops.Filter(t.Columns, func(other Column) bool {
		return other == c || slices.ContainsFunc(t.Assignments, func(columns []string) bool {
			return slices.Contains(columns, c.Name) && slices.Contains(columns, other.Name)
		})
	})
}

// Label names a column as people type it, such as orders.note.
func (t Table) Label(c Column) string {
	return strings.TrimPrefix(t.Name.FormatKey(), "public.") + "." + strings.ReplaceAll(c.Name, `"`, "")
}

func getName(c Column) string { return c.Name }

func joinMapped[T any](items []T, separator string, format func(T) string) string {
	return strings.Join(ops.Map(items, format), separator)
}
