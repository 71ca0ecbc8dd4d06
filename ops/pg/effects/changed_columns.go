package effects

import "github.com/dbbot/dbbot/ops"

// ListChangedColumns returns the columns whose values, names or rules some effects change. Code that cannot be read may
// change any column.
func ListChangedColumns(all []Effect) ops.ColumnSet {
	changed := ops.ColumnSet{}
	for _, e := range all {
		table := e.Table.GetRelname()
		switch {
		case e.Is(Unknown):
			changed.AddTables(ops.AnyName)
		case e.Object == Column && e.Is(Update, Drop, Rename, Retype, SetNotNull):
			changed.AddColumns([]string{table}, []string{e.Name})
		case e.WritesRows(), e.IsOfRelation() && e.Is(Drop, Rename):
			changed.AddTables(table)
		}
	}
	return changed
}
