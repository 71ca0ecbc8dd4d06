package compare

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/review/lint"
)

//go:embed tables.sql
var tablesSQL string

type table struct {
	OID                 int64
	Key                 TableKey
	StoresRows          bool // it is no view
	Columns             []column
	Constraints         []constraint // except for unique keys
	ViewSQL             string
	BypassesRowSecurity bool // a view reads a table with hidden rows with its owner's rights
	Keys                []uniqueKey
	Sequences           []columnSequence
}

type column struct {
	Number     int
	Name       string
	SQL        string // the quoted name
	Type       string // without its modifier
	TypeOID    int64
	Modifier   int      // grows with the length or precision; -1 for no limit
	EnumValues []string // nil for other types
	IsNotNull  bool
	IsFilled   bool // a default or a trigger gives it a value
}

func (c column) isRequired() bool { return c.IsNotNull && !c.IsFilled }

type constraint struct {
	OID           int64
	Name          string
	Definition    string
	ColumnNumbers []int
}

type uniqueKey struct {
	OID           int64
	Name          string
	Parts         []string // quoted columns and expressions
	Condition     string   // of a partial index
	ColumnNumbers []int    // of the columns that the parts use
	IsDeferrable  bool     // ON CONFLICT cannot use such a key
}

type columnSequence struct {
	Name      string // as SQL
	End       int64
	Column    string
	Number    int
	ColumnEnd int64 // the largest value of the column's type
}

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

// findColumn returns a column of the table from in the table to: by its name, which the application uses, or under its other
// name. It returns the zero column if there is none.
func findColumn(number int, from, to table) column {
	name := from.findColumnByNumber(number).Name
	if i := slices.IndexFunc(to.Columns, func(c column) bool { return c.Name == name }); i >= 0 {
		return to.Columns[i]
	}
	if from.OID == to.OID {
		return to.findColumnByNumber(number)
	}
	return column{}
}

func (t table) findColumnByNumber(number int) column {
	c, _ := ops.Find(t.Columns, func(c column) bool { return c.Number == number })
	return c
}

func (t tablePair) findColumnAfter(number int) column { return findColumn(number, t.before, t.after) }

func (t tablePair) findColumnBefore(number int) column { return findColumn(number, t.after, t.before) }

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

	for _, old := range ops.Filter(before, func(t table) bool { return t.StoresRows }) {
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
