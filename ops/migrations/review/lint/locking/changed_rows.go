package locking

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// ChangedTable returns the key of the table whose rows a statement changes, and a verb for the change. Both are empty for
// statements whose work does not depend on the number of rows.
func ChangedTable(n *pg.Node, f schema.Facts) (key, verb string) {
	switch {
	case n.GetUpdateStmt() != nil:
		return f.KeyOfRelation(n.GetUpdateStmt().GetRelation()), "writes"
	case n.GetDeleteStmt() != nil:
		return f.KeyOfRelation(n.GetDeleteStmt().GetRelation()), "deletes"
	case n.GetMergeStmt() != nil:
		return f.KeyOfRelation(n.GetMergeStmt().GetRelation()), "looks at"
	case sqltree.InsertsFromSelect(n.GetInsertStmt()):
		return f.KeyOfRelation(n.GetInsertStmt().GetRelation()), "adds"
	}
	return "", ""
}

// hasIndexFor reports whether PostgreSQL can find the rows of a statement with an index, and need not read the whole table.
func hasIndexFor(f schema.Facts, key string, n *pg.Node) bool {
	where, _ := sqltree.SearchCondition(n)
	return slices.ContainsFunc(f.Tables[key].Indexes, func(i schema.Index) bool {
		return len(i.Columns) > 0 && i.Valid && !i.Partial && slices.Contains(sqltree.ReferencedColumns(where), i.Columns[0])
	})
}
