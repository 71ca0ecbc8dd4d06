package reverse

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// SavedTable is a table whose values the file may overwrite, delete or drop.
type SavedTable struct {
	saved.Table
	BlocksReads bool // the file itself does that
	Method      savingMethod
	MayGetRows  bool  // the saver then searches the table for them
	Bytes       int64 // at the last check

	Source     largeSource `json:",omitempty"` // replaces the copy under the lock
	FirstWrite int         `json:",omitempty"` // no earlier statement writes the table
	LargeFacts
}

// LargeFacts is what the sources for large tables need to know of the file.
type LargeFacts struct {
	IsRewritten  bool `json:",omitempty"`
	SkipsColumns bool `json:",omitempty"` // the file neither adds nor removes rows, so IsSkipped holds for all of them

	AllowsOwnTriggers bool  `json:",omitempty"`
	PagesPerPart      int64 `json:",omitempty"` // of an early copy

	expectedRows int64 // that its large statements change, by PostgreSQL's estimate
}

type savingMethod int

const (
	byCopy      savingMethod = iota // the saver locks and copies the whole table
	byStatement                     // it copies the rows that a statement is about to change
)

// SavedSequence is a sequence that the file drops.
type SavedSequence struct {
	Name       string
	IsIdentity bool
	NextValue  string // the real run sets it
}

// ListTableKeys returns the saved tables with their schemas, without quotes.
func (r *Reverse) ListTableKeys() []string {
	return ops.Map(r.Tables, func(t SavedTable) string { return t.Name.FormatKey() })
}

// IsCopied reports whether the saver copies the whole table under its lock.
func (s SavedTable) IsCopied() bool { return s.Method == byCopy && !s.HasLargeSource() }

// isLocked reports whether the saving locks the whole table until the commit.
func (s SavedTable) isLocked() bool { return s.IsCopied() || s.isCopiedEarly() }

func (s SavedTable) isSavedByStatement() bool { return s.Method == byStatement }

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

// addTable plans to save a table of file.Before.
func (r *Reverse) addTable(file fileWrites, table *object, isWritten bool, method savingMethod) error {
	later := file.After.mapByID()
	t := SavedTable{
		Table: saved.Table{
			Name:        table.nameTable(),
			IsWritten:   isWritten,
			ForeignKeys: listForeignKeys(file.Before, table),
		},
		BlocksReads: later[table.ID] == nil || slices.Contains(file.ExclusiveTables, table.OID),
		Method:      method,
	}
	key := chooseKey(file.Before, table, nil)
	if after := later[table.ID]; after != nil {
		t.NameAfter = after.nameTable()
		t.IsRewritten = after.Facts.FileNode != table.Facts.FileNode
		key = chooseKey(file.Before, table, later)
	}
	t.HasPrimaryKey = key.isPrimary
	for _, index := range listUniqueIndexes(file.Before, table) {
		unique := saved.UniqueKey{Columns: index.columns, Rule: saved.Rule{ObjectKey: index.objectKey}}
		t.UniqueKeys = append(t.UniqueKeys, unique)
	}

	columns := listColumns(file.Before, table.OID)
	for _, c := range ops.Filter(columns, func(c *object) bool { return !c.Facts.IsGenerated }) {
		column := saved.Column{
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
		if retyped, isRetyped := r.findRetypedColumn(c); isRetyped {
			t.noteRetypedColumn(&column, retyped, later[c.ID])
		}
		column.IsUnassigned = !file.mayAssign(column)
		t.Columns = append(t.Columns, column)
	}

	renamesValue := func(o *object) bool {
		return o.Kind == kindEnumValue && later[o.ID] != nil && later[o.ID].Name != o.Name
	}
	switch {
	case !t.IsDropped() && len(key.columns) == 0:
		return newReason("It changes values of %s, which has no key that the file keeps.", t.Name.Describe())
	case isWritten && len(file.Before.list(renamesValue)) > 0:
		return newReason("It renames the value of an enum, and also writes rows.")
	}
	file.skipUnassignedColumns(&t)
	t.Assignments = file.listAssignments(t)
	t.Converted = append(t.Converted, file.listConversions(t)...)
	t.FirstWrite = file.findFirstWrite(t)
	t.AllowsOwnTriggers = file.allowsOwnTriggers(t, table)
	t.MayGetRows = t.isSavedByStatement() && slices.ContainsFunc(file.all, func(e effects.Effect) bool {
		return e.Is(effects.Insert) && isOfTable(e, t.Name, t.NameAfter)
	})
	r.Tables = append(r.Tables, t)
	return nil
}

// noteRetypedColumn takes a USING that computes the values for a conversion.
func (s *SavedTable) noteRetypedColumn(column *saved.Column, retyped RetypedColumn, after *object) {
	s.Method = byCopy // the function that saves a statement's rows would keep the column from changing
	column.TypeAfter = after.Facts.Type
	column.Cast = retyped.Cast
	if retyped.returnsAsText {
		column.Type = "text"
	}
	if !retyped.keepsValues && retyped.Labels == "" {
		s.Converted = append(s.Converted, saved.Conversion{Column: column.Name})
	}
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

func listForeignKeys(before Reading, table *object) []saved.ForeignKey {
	findColumns := func(oid uint32, numbers []int) (tableName saved.TableName, names, operatorSchemas []string) {
		columns := listColumns(before, oid)
		for _, number := range numbers {
			column, _ := ops.Find(columns, func(c *object) bool { return c.Number == number })
			if column != nil { // nil for the table of an extension
				tableName = column.nameTable()
				names = append(names, column.Name)
				operatorSchemas = append(operatorSchemas, column.Facts.OperatorSchema)
			}
		}
		return tableName, names, operatorSchemas
	}

	constraints := before.list(func(o *object) bool {
		return o.Facts.ReferencedOID == table.OID || (o.Facts.ReferencedOID != 0 && o.Facts.TableOID == table.OID)
	})
	return ops.Map(constraints, func(o *object) saved.ForeignKey {
		key := saved.ForeignKey{
			OnDelete:       o.Facts.OnDelete,
			ClearsOnUpdate: o.Facts.ClearsOnUpdate,
			IsIndexed:      o.Facts.IsIndexed,
			Rule:           saved.Rule{ObjectKey: o.Key},
		}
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
func (r *Reverse) listSurvivingTriggers(t SavedTable, before Reading) []saved.Trigger {
	table := before.findTable(t.Name)
	triggers := before.list(func(o *object) bool {
		fires := o.Parent == table.Key && o.Facts.EnableSQL != ""
		return fires && table.Facts.IsOwned && !slices.Contains(r.CreatedKeys, o.Key)
	})
	return ops.Map(triggers, func(o *object) saved.Trigger {
		return saved.Trigger{Name: o.Name, EnableSQL: o.Facts.EnableSQL}
	})
}

func sortParentsFirst(tables []SavedTable) (sorted []SavedTable) {
	isSeen := map[saved.TableName]bool{}
	var visit func(name saved.TableName)
	visit = func(name saved.TableName) {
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
