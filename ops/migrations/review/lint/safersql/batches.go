package safersql

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// CanRunInBatches is false if an UPDATE or DELETE has no key for its batches, or if one batch could change the result
// of another. It sees only names. /db run also follows views, functions, triggers and foreign keys.
func CanRunInBatches(statement *pg.Node, f schema.Facts) bool {
	table := cmp.Or(statement.GetUpdateStmt().GetRelation(), statement.GetDeleteStmt().GetRelation())
	key := findRowKey(f.Tables[f.KeyOfRelation(table)])
	return len(key) > 0 && hasIndependentRows(statement, table, key)
}

// findRowKey returns the primary key, or else a unique key without NULL.
func findRowKey(t schema.Table) []string {
	if key := t.PrimaryKey(); len(key) > 0 {
		return key
	}

	index, _ := ops.Find(t.Indexes, func(i schema.Index) bool {
		isRequired := func(c schema.Column) bool { return c.NotNull && slices.Contains(i.Columns, c.Name) }
		required := ops.Filter(t.Columns, isRequired)
		return i.Unique && i.Valid && !i.Partial && len(required) == len(i.Columns)
	})
	return index.Columns
}

// hasIndependentRows is false if the statement changes its key, reads its table again, or writes in a WITH query.
func hasIndependentRows(statement *pg.Node, table *pg.RangeVar, key []string) bool {
	isIndependent := !slices.ContainsFunc(statement.GetUpdateStmt().GetTargetList(), func(target *pg.Node) bool {
		return slices.Contains(key, target.GetResTarget().GetName())
	})
	sqltree.Walk(statement, func(n *pg.Node) {
		query := n.GetCommonTableExpr().GetCtequery()
		writes := query != nil && query.GetSelectStmt() == nil
		isIndependent = isIndependent && !writes && n.GetRangeVar().GetRelname() != table.GetRelname()
	})
	return isIndependent
}
