package reverse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// SavedTable is a table whose values the file may overwrite, delete or drop.
type SavedTable struct {
	Name         string
	NameAfter    string // empty if the file drops it
	Columns      []SavedColumn
	IsWritten    bool // otherwise the file only drops it, or some of its columns
	BlocksReads  bool // the file itself does that
	Triggers     []Trigger
	ForeignKeys  []ForeignKey // from and to this table
	SavedChanges              // the real run sets these
}

type SavedColumn struct {
	Name       string
	NameAfter  string // empty if the file drops it
	Type       string
	IsKey      bool
	HasDefault bool
	IsRequired bool
}

// Trigger is disabled while the values return.
type Trigger struct{ Name, EnableSQL string }

type ForeignKey struct {
	Table, ReferencedTable     string
	Columns, ReferencedColumns []string
	OnDelete                   string // pg_constraint.confdeltype
}

// SavedSequence is a sequence that the file drops.
type SavedSequence struct {
	Name       string
	IsIdentity bool
	NextValue  string // the real run sets it
}

// ListTableKeys returns the saved tables with their schemas, without quotes.
func (r *Reverse) ListTableKeys() []string {
	return ops.Map(r.Tables, func(t SavedTable) string { return strings.ReplaceAll(t.Name, `"`, "") })
}

func (s SavedTable) isDropped() bool { return s.NameAfter == "" }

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
func (r *Reverse) addTable(file File, table *object, isWritten bool) error {
	later := file.After.mapByID()
	saved := SavedTable{
		Name:        table.Facts.Table,
		IsWritten:   isWritten,
		BlocksReads: later[table.ID] == nil || slices.Contains(file.ExclusiveTables, table.OID),
		ForeignKeys: listForeignKeys(file.Before, table),
	}
	if after := later[table.ID]; after != nil {
		saved.NameAfter = after.Facts.Table
	}

	columns := listColumns(file.Before, table.OID)
	key := chooseKey(file.Before, table, columns, later)
	for _, c := range ops.Filter(columns, func(c *object) bool { return !c.Facts.IsGenerated }) {
		column := SavedColumn{
			Name:       c.Name,
			Type:       c.Facts.Type,
			IsKey:      slices.Contains(key, c.Number),
			HasDefault: c.Facts.DefaultSQL != "",
			IsRequired: c.Facts.IsRequired,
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
	case !saved.isDropped() && len(key) == 0:
		return newReason("It changes values of %s, which has no key that the file keeps.", describeName(saved.Name))
	case isWritten && len(file.Before.list(renamesValue)) > 0:
		return newReason("It renames the value of an enum, and also writes rows.")
	}
	r.Tables = append(r.Tables, saved)
	return nil
}

func listColumns(reading Reading, table uint32) []*object {
	return reading.list(func(o *object) bool { return o.OID == table && o.Number > 0 })
}

// chooseKey returns the numbers of the columns that identify a row before and after the file, or none.
func chooseKey(before Reading, table *object, columns []*object, later map[string]*object) (key []int) {
	isUnusable := func(number int) bool {
		c, _ := ops.Find(columns, func(c *object) bool { return c.Number == number })
		return !c.Facts.IsRequired || c.Facts.IsGenerated || later[c.ID] == nil
	}

	for _, o := range before.list(func(o *object) bool { return o.Facts.TableOID == table.OID && o.Facts.IsUnique }) {
		if (key == nil || o.Facts.IsPrimary) && !slices.ContainsFunc(o.Facts.Numbers, isUnusable) {
			key = o.Facts.Numbers
		}
	}
	return key
}

func listForeignKeys(before Reading, table *object) []ForeignKey {
	findColumns := func(oid uint32, numbers []int) (tableName string, names []string) {
		columns := listColumns(before, oid)
		for _, number := range numbers {
			column, _ := ops.Find(columns, func(c *object) bool { return c.Number == number })
			if column != nil { // nil for the table of an extension
				tableName = column.Facts.Table
				names = append(names, column.Name)
			}
		}
		return tableName, names
	}

	constraints := before.list(func(o *object) bool {
		return o.Facts.ReferencedOID == table.OID || (o.Facts.ReferencedOID != 0 && o.Facts.TableOID == table.OID)
	})
	return ops.Map(constraints, func(o *object) ForeignKey {
		key := ForeignKey{OnDelete: o.Facts.OnDelete}
		key.Table, key.Columns = findColumns(o.Facts.TableOID, o.Facts.Numbers)
		key.ReferencedTable, key.ReferencedColumns = findColumns(o.Facts.ReferencedOID, o.Facts.ReferencedNumbers)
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
