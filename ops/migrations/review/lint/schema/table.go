package schema

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Table is an existing table, view or materialised view.
type Table struct {
	Access
	Kind               RelationKind
	Rows               int64         // an estimate; negative if nobody has counted the rows
	IsCounted          bool          // Rows is exact
	Bytes              int64         // with TOAST, but without indexes
	ScansPerSecond     float64       // of the table and its indexes
	WritesPerSecond    float64       // in rows
	LongestTransaction time.Duration // age of the oldest transaction that holds a lock on the table now
	Holders            []Holder      // sessions that have held a lock on the table for a while, the oldest first
	Unlogged           bool
	Columns            []Column // in the order of the table
	Constraints        []Constraint
	Indexes            []Index
	Triggers           []catalog.ActiveTrigger // before the plan
	IndirectWrites     []catalog.ActiveTrigger // like Triggers, for views, rules, child tables and defaults
	Partitions         []string                // keys of the partitions, at all levels
	PartitionKey       []string                // columns of the partition key; "" for an expression
	Parent             string                  // key of the partitioned table; empty if the table is no partition
	IsDefaultPartition bool

	droppedIndexes []Index // see dropIndex
}

type Column struct {
	Name         string
	Type         string // as format_type writes it, for example "character varying(20)"
	NotNull      bool
	HasDefault   bool
	IsUnanalyzed bool // it may be new, and the planner has no statistics about it

	TypeKey        string // key of the type, for example "pg_catalog.varchar"
	Collation      string // empty for the type's own collation
	Sequence       string // key of the sequence that belongs to the column
	NarrowSequence string // key of the sequence in its default, if the sequence ends before the largest bigint
	AddedByPlan    bool   // the plan adds the column, so it has no older values
	FilledValueSQL string // the value of an added column in every row; empty if unknown or not the same in all rows
}

type Constraint struct {
	Name            string
	Kind            ConstraintKind
	Columns         []string
	ReferencedTable string         // key of the table to which a foreign key refers
	Definition      string         // as pg_get_constraintdef writes it; empty for a key that the plan adds
	Clause          *pg.Constraint // only of a foreign key that the plan adds
	Valid           bool
	Deferrable      bool
	Deferred        bool // checked at the end of the transaction by default
}

func (t Table) Column(name string) (Column, bool) {
	return ops.Find(t.Columns, func(c Column) bool { return c.Name == name })
}

func (t Table) Constraint(name string) (Constraint, bool) {
	return ops.Find(t.Constraints, func(c Constraint) bool { return c.Name == name })
}

func (t Table) Index(name string) (Index, bool) {
	return ops.Find(t.Indexes, func(i Index) bool { return i.Name == name })
}

func (t Table) PrimaryKey() []string {
	key, _ := ops.Find(t.Constraints, func(c Constraint) bool { return c.Kind == PrimaryKey })
	return key.Columns
}

const (
	AssumedRowBytes    = 100                // size of a row in tables whose rows nobody has counted
	maxEmptyTableBytes = 1 << 20            // a larger table with 0 counted rows is not believed to be empty
	BusyRate           = 100                // scans and writes per second at which people notice even a short lock
	longTransaction    = 60 * 1_000_000_000 // nanoseconds; an older transaction makes other sessions wait long for a lock
)

// RowCount returns the estimated number of rows. If nobody has counted them, it calculates the number from the size.
func (t Table) RowCount() int64 {
	if t.Rows < 0 || t.Rows == 0 && t.Bytes >= maxEmptyTableBytes {
		return t.Bytes / AssumedRowBytes
	}
	return t.Rows
}

func (t Table) IsBusy() bool {
	return t.ScansPerSecond+t.WritesPerSecond >= BusyRate || t.HasLongTransaction()
}

func (t Table) HasLongTransaction() bool { return t.LongestTransaction >= longTransaction }

// Size returns the size for people, for example "about 2.4 million rows, 1.2 GB".
func (t Table) Size() string {
	rows := FormatRows(t.RowCount())
	if t.Rows < 0 && t.Bytes > 0 && t.Bytes < maxEmptyTableBytes { // the size of a few pages says little about their rows
		rows = "few rows"
	} else if !t.IsCounted {
		rows = "about " + rows
	}
	return rows + ", " + ops.Bytes(t.Bytes).String()
}

func FormatRows(n int64) string {
	switch {
	case n >= 1_000_000_000:
		return fmt.Sprintf("%.1f billion rows", float64(n)/1e9)
	case n >= 1_000_000:
		return fmt.Sprintf("%.1f million rows", float64(n)/1e6)
	case n >= 10_000:
		return fmt.Sprintf("%d,000 rows", (n+500)/1000)
	}
	return ops.FormatCount(int(n), "row")
}

// TableWithPartitions returns a table with the total size and traffic of its partitions.
func (f Facts) TableWithPartitions(key string) Table {
	t := f.Tables[key]
	if t.Kind == PartitionedTable { // since PostgreSQL 14, its own figures contain those of its partitions
		t.Rows, t.Bytes = 0, 0
	}
	for _, p := range t.Partitions {
		part := f.Tables[p]
		if part.Kind == PartitionedTable { // its partitions are in t.Partitions, too
			continue
		}
		t.Rows += part.RowCount()
		t.Bytes += part.Bytes
		t.ScansPerSecond += part.ScansPerSecond
		t.WritesPerSecond += part.WritesPerSecond
		t.LongestTransaction = max(t.LongestTransaction, part.LongestTransaction)
	}
	return t
}

// tablesThatMayMention returns at least the tables that have the relation as an index, partition, parent or referenced table.
func (f Facts) tablesThatMayMention(key string) []string {
	if f.mentionedBy == nil {
		return slices.Collect(maps.Keys(f.Tables))
	}
	return slices.Collect(maps.Keys(f.mentionedBy[key]))
}

// TableOfIndex returns the key of the table to which an index belongs, or "" if it is unknown.
func (f Facts) TableOfIndex(index string) string {
	indexSchema, name := SplitKey(index)
	for _, key := range f.tablesThatMayMention(index) {
		if _, hasIndex := f.Tables[key].Index(name); hasIndex && strings.HasPrefix(key, indexSchema+".") {
			return key
		}
	}
	return ""
}

// IsPartition reports whether a table is a partition of parent, at any level.
func (f Facts) IsPartition(parent, key string) bool {
	return slices.Contains(f.Tables[parent].Partitions, key)
}

func (f Facts) ReferencingTables(key string) (tables []string) {
	refersToKey := func(c Constraint) bool { return c.ReferencedTable == key }
	tables = ops.Filter(f.tablesThatMayMention(key), func(other string) bool { return slices.ContainsFunc(f.Tables[other].Constraints, refersToKey) })
	slices.Sort(tables)
	return tables
}

// SkipsExistingIndex reports whether CREATE INDEX IF NOT EXISTS does nothing, since an index with this name exists.
func (f Facts) SkipsExistingIndex(n *pg.IndexStmt) bool {
	schema, _ := SplitKey(f.KeyOfRelation(n.GetRelation()))
	return n.GetIfNotExists() && f.TableOfIndex(RelationKey(schema, n.GetIdxname())) != ""
}

// dropIndex also records an index that queries have used, so that later statements can replace it.
func (t *Table) dropIndex(name string) {
	if index, exists := t.Index(name); exists && index.UseCount > 0 {
		t.droppedIndexes = append(slices.Clone(t.droppedIndexes), index)
	}
	t.Indexes = cloneWithout(t.Indexes, func(i Index) bool { return i.Name == name })
}

// IsIndexReplaced reports whether the table of a dropped index now has one that serves the same queries. It finds the
// table under its present name.
func (s *State) IsIndexReplaced(indexKey string) bool {
	indexSchema, name := SplitKey(indexKey)
	for key, t := range s.Tables {
		dropped, isOfTable := ops.Find(t.droppedIndexes, func(i Index) bool { return i.Name == name })
		if tableSchema, _ := SplitKey(key); isOfTable && tableSchema == indexSchema {
			return slices.ContainsFunc(t.Indexes, func(i Index) bool { return i.Replaces(dropped) })
		}
	}
	return false
}

// predictKeyOption returns an element of Index.KeyOptions. Drizzle also names the default operator classes of a B-tree.
func predictKeyOption(method string, e *pg.IndexElem) string {
	class := sqltree.UnqualifiedName(e.GetOpclass())
	if method == "btree" && !strings.HasSuffix(class, "_pattern_ops") {
		class = ""
	}
	return strings.TrimSpace(class + " " + sqltree.UnqualifiedName(e.GetCollation()))
}
