package reverse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/effects"
)

// SavedTable is a table whose values the file may overwrite, delete or drop.
type SavedTable struct {
	Name          string
	NameAfter     string // empty if the file drops it
	Columns       []SavedColumn
	HasPrimaryKey bool
	IsWritten     bool // otherwise the file only drops it, or some of its columns
	BlocksReads   bool // the file itself does that
	Method        savingMethod
	MayGetRows    bool  // the saver then searches the table for them
	Bytes         int64 // at the last check

	Assignments  [][]string // the columns that one statement sets together
	Triggers     []Trigger
	ForeignKeys  []ForeignKey // from and to this table
	UniqueKeys   []UniqueKey
	SavedChanges // the real run sets these
}

type savingMethod int

const (
	byCopy      savingMethod = iota // the saver locks and copies the whole table
	byStatement                     // it copies the rows that a statement is about to change
)

type SavedColumn struct {
	Name       string
	NameAfter  string // empty if the file drops it
	Type       string
	IsKey      bool
	HasDefault bool
	IsRequired bool
	IsSkipped  bool // no statement changes it

	OperatorSchema string `json:",omitempty"` // see catalog.OperatorSchemaSQL
}

// buildEqualitySQL compares two values of the column, whatever the search path is.
func (s SavedColumn) buildEqualitySQL(a, b string) string {
	return a + " " + catalog.QualifyOperator(s.OperatorSchema, "=") + " " + b
}

// UniqueKey is a unique index on plain columns.
type UniqueKey struct {
	Columns []string
	Rule
}

// Rule identifies a constraint or an index.
type Rule struct {
	ObjectKey   string
	ReturnsLast bool // the file has dropped it, so PostgreSQL does not check it while the values return
}

// Trigger is disabled while the values return.
type Trigger struct{ Name, EnableSQL string }

type ForeignKey struct {
	Table, ReferencedTable     string
	Columns, ReferencedColumns []string
	OnDelete                   string // pg_constraint.confdeltype
	Rule

	OperatorSchemas map[string]string `json:",omitempty"` // by the names in Columns, if an extension compares both ends
}

// SavedSequence is a sequence that the file drops.
type SavedSequence struct {
	Name       string
	IsIdentity bool
	NextValue  string // the real run sets it
}

// ListTableKeys returns the saved tables with their schemas, without quotes.
func (r *Reverse) ListTableKeys() []string {
	return ops.Map(r.Tables, SavedTable.FormatKey)
}

// FormatKey returns the table with its schema, without quotes.
func (s SavedTable) FormatKey() string { return strings.ReplaceAll(s.Name, `"`, "") }

func (s SavedTable) isDropped() bool { return s.NameAfter == "" }

// IsCopied reports whether the saving locks the whole table.
func (s SavedTable) IsCopied() bool { return s.Method == byCopy }

func (s SavedTable) findColumn(name string) SavedColumn {
	column, _ := ops.Find(s.Columns, func(c SavedColumn) bool { return c.Name == name })
	return column
}

// survive reports whether the file keeps all these columns, and none of them is generated.
func (s SavedTable) survive(columns []string) bool {
	return !slices.ContainsFunc(columns, func(name string) bool { return s.findColumn(name).NameAfter == "" })
}

func (s *SavedTable) markReturningRules(createdKeys []string) {
	s.ForeignKeys = slices.Clone(s.ForeignKeys)
	for i, key := range s.ForeignKeys {
		s.ForeignKeys[i].ReturnsLast = slices.Contains(createdKeys, key.ObjectKey)
	}
	s.UniqueKeys = slices.Clone(s.UniqueKeys)
	for i, key := range s.UniqueKeys {
		s.UniqueKeys[i].ReturnsLast = slices.Contains(createdKeys, key.ObjectKey)
	}
}

func (s SavedTable) listKey() []SavedColumn {
	return ops.Filter(s.Columns, func(c SavedColumn) bool { return c.IsKey })
}

func (s SavedTable) listDroppedColumns() []SavedColumn {
	return ops.Filter(s.Columns, func(c SavedColumn) bool { return c.NameAfter == "" })
}

func (s SavedTable) listSurvivingColumns() []SavedColumn {
	return ops.Filter(s.Columns, func(c SavedColumn) bool { return c.NameAfter != "" })
}

// addTable plans to save a table of file.Before.
func (r *Reverse) addTable(file fileWrites, table *object, isWritten bool, method savingMethod) error {
	later := file.After.mapByID()
	saved := SavedTable{
		Name:        table.Facts.Table,
		IsWritten:   isWritten,
		BlocksReads: later[table.ID] == nil || slices.Contains(file.ExclusiveTables, table.OID),
		Method:      method,
		ForeignKeys: listForeignKeys(file.Before, table),
	}
	key := chooseKey(file.Before, table, nil)
	if after := later[table.ID]; after != nil {
		saved.NameAfter = after.Facts.Table
		key = chooseKey(file.Before, table, later)
	}
	saved.HasPrimaryKey = key.isPrimary
	for _, index := range listUniqueIndexes(file.Before, table) {
		saved.UniqueKeys = append(saved.UniqueKeys, UniqueKey{index.columns, Rule{ObjectKey: index.objectKey}})
	}

	columns := listColumns(file.Before, table.OID)
	for _, c := range ops.Filter(columns, func(c *object) bool { return !c.Facts.IsGenerated }) {
		column := SavedColumn{
			Name:       c.Name,
			Type:       c.Facts.Type,
			IsKey:      slices.Contains(key.columns, c.Name),
			HasDefault: c.Facts.DefaultSQL != "",
			IsRequired: c.Facts.IsRequired,

			OperatorSchema: c.Facts.OperatorSchema,
		}
		if after := later[c.ID]; after != nil {
			column.NameAfter = after.Name
		}
		saved.Columns = append(saved.Columns, column)
	}

	renamesValue := func(o *object) bool {
		return o.Kind == kindEnumValue && later[o.ID] != nil && later[o.ID].Name != o.Name
	}
	switch {
	case !saved.isDropped() && len(key.columns) == 0:
		return newReason("It changes values of %s, which has no key that the file keeps.", describeName(saved.Name))
	case isWritten && len(file.Before.list(renamesValue)) > 0:
		return newReason("It renames the value of an enum, and also writes rows.")
	}
	file.skipUnassignedColumns(&saved)
	saved.Assignments = file.listAssignments(saved)
	saved.MayGetRows = method == byStatement && slices.ContainsFunc(file.all, func(e effects.Effect) bool {
		return e.Is(effects.Insert) && isOfTable(e, saved.Name, saved.NameAfter)
	})
	r.Tables = append(r.Tables, saved)
	return nil
}

func listColumns(reading Reading, table uint32) []*object {
	return reading.list(func(o *object) bool { return o.OID == table && o.Number > 0 })
}

type uniqueIndex struct {
	objectKey string
	isPrimary bool
	columns   []string
	objects   []*object // of the columns
}

func listUniqueIndexes(reading Reading, table *object) []uniqueIndex {
	columns := listColumns(reading, table.OID)
	indexes := reading.list(func(o *object) bool { return o.Facts.TableOID == table.OID && o.Facts.IsUnique })
	return ops.Map(indexes, func(o *object) uniqueIndex {
		index := uniqueIndex{objectKey: o.Key, isPrimary: o.Facts.IsPrimary}
		for _, number := range o.Facts.Numbers {
			c, _ := ops.Find(columns, func(c *object) bool { return c.Number == number })
			index.columns = append(index.columns, c.Name)
			index.objects = append(index.objects, c)
		}
		return index
	})
}

// chooseKey returns an index that identifies a row, or one without columns. They must be in later, unless that is nil.
func chooseKey(reading Reading, table *object, later map[string]*object) (key uniqueIndex) {
	isUnusable := func(c *object) bool {
		return !c.Facts.IsRequired || c.Facts.IsGenerated || (later != nil && later[c.ID] == nil)
	}

	for _, index := range listUniqueIndexes(reading, table) {
		if (key.columns == nil || index.isPrimary) && !slices.ContainsFunc(index.objects, isUnusable) {
			key = index
		}
	}
	return key
}

func listForeignKeys(before Reading, table *object) []ForeignKey {
	findColumns := func(oid uint32, numbers []int) (tableName string, names, operatorSchemas []string) {
		columns := listColumns(before, oid)
		for _, number := range numbers {
			column, _ := ops.Find(columns, func(c *object) bool { return c.Number == number })
			if column != nil { // nil for the table of an extension
				tableName = column.Facts.Table
				names = append(names, column.Name)
				operatorSchemas = append(operatorSchemas, column.Facts.OperatorSchema)
			}
		}
		return tableName, names, operatorSchemas
	}

	constraints := before.list(func(o *object) bool {
		return o.Facts.ReferencedOID == table.OID || (o.Facts.ReferencedOID != 0 && o.Facts.TableOID == table.OID)
	})
	return ops.Map(constraints, func(o *object) ForeignKey {
		key := ForeignKey{OnDelete: o.Facts.OnDelete, Rule: Rule{ObjectKey: o.Key}}
		var own, referenced []string
		key.Table, key.Columns, own = findColumns(o.Facts.TableOID, o.Facts.Numbers)
		key.ReferencedTable, key.ReferencedColumns, referenced = findColumns(
			o.Facts.ReferencedOID, o.Facts.ReferencedNumbers)

		key.OperatorSchemas = map[string]string{}
		for i := range min(len(own), len(referenced)) {
			if own[i] != "" && own[i] == referenced[i] {
				key.OperatorSchemas[key.Columns[i]] = own[i]
			}
		}
		return key
	})
}

// listSurvivingTriggers returns the triggers that exist while the values return, and that dbbot may disable.
func (r *Reverse) listSurvivingTriggers(t SavedTable, before Reading) []Trigger {
	table := before["TABLE "+t.Name]
	triggers := before.list(func(o *object) bool {
		fires := o.Parent == table.Key && o.Facts.EnableSQL != ""
		return fires && table.Facts.IsOwned && !slices.Contains(r.CreatedKeys, o.Key)
	})
	return ops.Map(triggers, func(o *object) Trigger { return Trigger{Name: o.Name, EnableSQL: o.Facts.EnableSQL} })
}

func sortParentsFirst(tables []SavedTable) (sorted []SavedTable) {
	isSeen := map[string]bool{}
	var visit func(name string)
	visit = func(name string) {
		table, isSaved := ops.Find(tables, func(t SavedTable) bool { return t.Name == name })
		if !isSaved || isSeen[name] {
			return
		}
		isSeen[name] = true
		for _, key := range table.ForeignKeys {
			visit(key.ReferencedTable)
		}
		sorted = append(sorted, table)
	}

	for _, t := range tables {
		visit(t.Name)
	}
	return sorted
}
