package query

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// expandAsterisks replaces u.* by the visible columns of its table, and also * if a SELECT has only one table. Unlike a subquery, the
// table then keeps its primary key, which GROUP BY u.id needs.
func (s Statement) expandAsterisks(tree *pg.Node, tables []Table) (isExpanded bool) {
	sqltree.WalkMessages(tree.ProtoReflect(), func(m protoreflect.Message) {
		query, isSelect := m.Interface().(*pg.SelectStmt)
		if !isSelect {
			return
		}

		var targets []*pg.Node
		for _, target := range query.GetTargetList() {
			if columns := s.listVisibleTargets(query, target.GetResTarget().GetVal().GetColumnRef().GetFields(), tables); columns != nil {
				targets, isExpanded = append(targets, columns...), true
			} else {
				targets = append(targets, target)
			}
		}
		query.TargetList = targets
	})
	return isExpanded
}

// listJoinedTables returns the tables of a FROM clause, without those that a join hides behind its own alias.
func listJoinedTables(from ...*pg.Node) (tables []*pg.RangeVar) {
	for _, item := range from {
		if table := findTableReference(item); table != nil {
			tables = append(tables, table)
		}
		if join := item.GetJoinExpr(); join != nil && join.GetAlias() == nil {
			tables = append(tables, listJoinedTables(join.GetLarg(), join.GetRarg())...)
		}
	}
	return tables
}

func findTableReference(n *pg.Node) *pg.RangeVar {
	return cmp.Or(n.GetRangeVar(), n.GetRangeTableSample().GetRelation().GetRangeVar())
}

// listVisibleTargets returns nil unless the fields are an asterisk for one table, of which the login can read some columns.
func (s Statement) listVisibleTargets(query *pg.SelectStmt, fields []*pg.Node, tables []Table) (targets []*pg.Node) {
	if len(fields) == 0 || len(fields) > 2 || fields[len(fields)-1].GetAStar() == nil {
		return nil
	}

	sources := listJoinedTables(query.GetFromClause()...)
	i := slices.IndexFunc(sources, func(source *pg.RangeVar) bool {
		if len(fields) == 1 {
			return len(query.GetFromClause()) == 1 && query.GetFromClause()[0].GetRangeVar() == source
		}
		return aliasOf(source) == fields[0].GetString_().GetSval()
	})
	if i < 0 || len(sources[i].GetAlias().GetColnames()) > 0 || slices.Contains(s.withNames, sources[i].GetRelname()) {
		return nil
	}

	if table, isFound := s.findTable(tables, sources[i]); isFound && table.isPartlyVisible() {
		for _, name := range table.visibleColumns() {
			column := pg.MakeColumnRefNode([]*pg.Node{pg.MakeStrNode(aliasOf(sources[i])), pg.MakeStrNode(name)}, 0)
			targets = append(targets, pg.MakeResTargetNodeWithVal(column, 0))
		}
	}
	return targets
}

func aliasOf(reference *pg.RangeVar) string {
	return cmp.Or(reference.GetAlias().GetAliasname(), reference.GetRelname())
}

func (t Table) isPartlyVisible() bool {
	visibleCount := len(t.visibleColumns())
	return 0 < visibleCount && visibleCount < len(t.Columns)
}
