package compare

import (
	"reflect"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/catalog"
)

// table is a table or a view whose changes the application may notice.
type table struct {
	*catalog.Relation
	Key TableKey
}

// listTables omits partitions, which follow their table.
func listTables(d *catalog.Database) (tables []table) {
	for i, r := range d.Relations {
		if r.Parent == "" && r.Kind != catalog.ForeignTable {
			tables = append(tables, table{Relation: &d.Relations[i], Key: TableKey(r.Key)})
		}
	}
	return tables
}

func (t table) listUniqueKeys() (keys []uniqueKey) {
	for _, index := range t.Indexes {
		if index.Unique && index.Valid {
			keys = append(keys, uniqueKey(index))
		}
	}
	return keys
}

// listChecks returns the constraints besides unique keys. For new rows, it does not matter whether they are valid.
func (t table) listChecks() []catalog.Constraint {
	checks := t.ListConstraints(catalog.CheckConstraint, catalog.ForeignKey, catalog.ExclusionConstraint)
	for i, check := range checks {
		checks[i].Definition = removeValidity(check.Definition)
		checks[i].IsValid = true
	}
	return checks
}

func removeValidity(definition string) string {
	return strings.ReplaceAll(definition, " NOT VALID", "")
}

func (t table) hasSameStructure(other table) bool {
	return t.Key == other.Key &&
		t.ViewSQL == other.ViewSQL &&
		t.BypassesRowSecurity == other.BypassesRowSecurity &&
		reflect.DeepEqual(t.Columns, other.Columns) &&
		reflect.DeepEqual(t.listChecks(), other.listChecks()) &&
		reflect.DeepEqual(t.listUniqueKeys(), other.listUniqueKeys())
}

func isRequired(c catalog.Column) bool { return c.IsNotNull && !c.IsFilled }

// tablePair is a table before and after the migration.
type tablePair struct{ before, after table }

// pairTables finds each table again: by its name, which the application uses, or under its new name. It omits new and
// dropped tables.
func pairTables(before, after []table) (pairs []tablePair) {
	for _, old := range before {
		i := slices.IndexFunc(after, func(t table) bool { return t.Key == old.Key })
		if i < 0 {
			i = slices.IndexFunc(after, func(t table) bool { return t.OID == old.OID })
		}
		if i >= 0 {
			pairs = append(pairs, tablePair{old, after[i]})
		}
	}
	return pairs
}

// findColumn returns a column of the table from in the table to: by its name, which the application uses, or under
// its other name. It returns the zero column if there is none.
func findColumn(number int, from, to table) catalog.Column {
	name := from.findColumnByNumber(number).Name
	if i := slices.IndexFunc(to.Columns, func(c catalog.Column) bool { return c.Name == name }); i >= 0 {
		return to.Columns[i]
	}
	if from.OID == to.OID {
		return to.findColumnByNumber(number)
	}
	return catalog.Column{}
}

func (t table) hasColumn(name string) bool {
	return slices.ContainsFunc(t.Columns, func(c catalog.Column) bool { return c.Name == name })
}

func (t table) findColumnByNumber(number int) catalog.Column {
	c, _ := ops.Find(t.Columns, func(c catalog.Column) bool { return c.Number == number })
	return c
}

func (t tablePair) findColumnAfter(number int) catalog.Column {
	return findColumn(number, t.before, t.after)
}

func (t tablePair) findColumnBefore(number int) catalog.Column {
	return findColumn(number, t.after, t.before)
}

// Object is a table, or one of its columns or constraints.
type Object struct {
	Table TableKey
	Name  string // empty for the table itself
}

// String returns the name for people.
func (o Object) String() string {
	return strings.TrimSuffix(o.Table.String()+"."+ops.PrintableName(o.Name), ".")
}

// findDroppedData returns the tables and columns whose values are gone, even if new ones have their names.
func findDroppedData(before, after []table) (dropped []lint.Finding) {
	add := func(rule string, o Object) {
		dropped = append(dropped, lint.Finding{
			Rule: rule, Level: lint.Severe, Table: string(o.Table), Name: o.Name, LosesData: true,
			Message: o.String() + " was dropped in the rehearsal.", Why: "No statement names it.",
		})
	}

	for _, old := range ops.Filter(before, table.IsTable) {
		i := slices.IndexFunc(after, func(t table) bool { return t.OID == old.OID })
		if i < 0 {
			add("drop-table", Object{Table: old.Key})
			continue
		}

		for _, c := range old.Columns {
			if after[i].findColumnByNumber(c.Number).Name == "" {
				add("drop-column", Object{old.Key, c.Name})
			}
		}
	}
	return dropped
}
