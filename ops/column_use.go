package ops

import "slices"

// ColumnUse says which columns a plan changes, and which its batches need. It is stored in the views of plans.
type ColumnUse struct {
	Changed   ColumnSet `json:",omitempty"` // empty for a restore and an Undo, which never wait
	Batched   ColumnSet `json:",omitempty"` // that its batches read or write
	Statement string    `json:",omitempty"` // identifies the statement of those batches
}

// ConflictsWith reports whether the result of a change would depend on how far another plan's batches have come.
func (c ColumnUse) ConflictsWith(batches ColumnUse) bool {
	if len(batches.Batched) == 0 {
		return false
	}
	return c.Changed.overlaps(batches.Batched) || c.Batched.overlaps(batches.Changed)
}

// ColumnSet has the names of columns by those of their tables, without schemas and quotes.
type ColumnSet map[string][]string

// AnyName stands for all tables, or for all columns of a table. PostgreSQL has no empty names.
const AnyName = ""

// AddColumns adds the same columns of each table.
func (c ColumnSet) AddColumns(tables, columns []string) {
	for _, table := range tables {
		c[table] = AppendNew(c[table], columns...)
	}
}

// AddTables adds all columns of each table.
func (c ColumnSet) AddTables(tables ...string) { c.AddColumns(tables, []string{AnyName}) }

func (c ColumnSet) overlaps(other ColumnSet) bool {
	for table, columns := range c {
		for otherTable, otherColumns := range other {
			if shareName([]string{table}, []string{otherTable}) && shareName(columns, otherColumns) {
				return true
			}
		}
	}
	return false
}

func shareName(a, b []string) bool {
	hasAny := slices.Contains(a, AnyName) || slices.Contains(b, AnyName)
	return len(a) > 0 && len(b) > 0 && (hasAny || ContainsAny(a, b))
}
