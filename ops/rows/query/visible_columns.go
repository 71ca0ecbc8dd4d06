package query

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// withoutHiddenColumns returns the SELECT to run, which is normally the statement as it was sent. PostgreSQL refuses
// SELECT * if one column is not granted, so a table whose whole row it needs is replaced by a subquery. The same
// keeps columns hidden from a login that has too many rights, if the statement may read them.
func (s Statement) withoutHiddenColumns(tables []Table) (string, error) {
	tree := proto.CloneOf(s.tree)
	isExpanded := s.expandAsterisks(tree, tables)
	uses := findColumnUses(tree)
	var references []*pg.Node
	sqltree.Walk(tree, func(n *pg.Node) { references = append(references, n) })

	var replaced []Table
	for _, node := range references {
		reference := findTableReference(node)
		table, _ := s.findTable(tables, reference)
		lacksColumnsOfRow := table.isPartlyVisible() && uses.readsWholeRow(reference)
		if !lacksColumnsOfRow && !uses.mayRead(reference, table, table.exposedColumns()) {
			continue
		}

		mayMeanWithQuery := reference.GetSchemaname() == "" && slices.Contains(s.withNames, table.Name)
		if mayMeanWithQuery || node.GetRangeVar() == nil {
			return "", statementError("dbbot cannot hide the columns of "+ops.PrintableName(table.DisplayName())+" in this statement.",
				"Do not use TABLESAMPLE with this table, and do not give a WITH query its name.")
		}
		node.Node = selectVisibleColumns(table, reference)
		replaced = append(replaced, table)
	}
	if len(replaced) == 0 && !isExpanded && s.explain == nil {
		return s.text, nil
	}

	for _, node := range references {
		removeSchemaOfReplacedTable(node.GetColumnRef(), replaced)
	}
	sql := sqltree.Deparse(tree)
	if sql == "" {
		return "", statementError("dbbot cannot hide columns in this statement.", "Name the columns instead of *.")
	}
	return strings.TrimSuffix(sql, ";"), nil
}

func (s Statement) findTable(tables []Table, reference *pg.RangeVar) (_ Table, found bool) {
	return ops.Find(tables, func(table Table) bool {
		isInSchema := reference.GetSchemaname() == table.Schema || reference.GetSchemaname() == "" && table.IsInPath
		return isInSchema && reference.GetRelname() == table.Name
	})
}

// selectVisibleColumns returns (SELECT id, name FROM public.users) AS users.
func selectVisibleColumns(table Table, reference *pg.RangeVar) *pg.Node_RangeSubselect {
	columns := ops.Map(table.visibleColumns(), func(name string) *pg.Node {
		return pg.MakeResTargetNodeWithVal(pg.MakeColumnRefNode([]*pg.Node{pg.MakeStrNode(name)}, 0), 0)
	})
	from := &pg.RangeVar{Schemaname: table.Schema, Relname: table.Name, Inh: reference.GetInh(), Relpersistence: "p"}
	subquery := &pg.SelectStmt{
		TargetList: columns, FromClause: []*pg.Node{{Node: &pg.Node_RangeVar{RangeVar: from}}},
		Op: pg.SetOperation_SETOP_NONE, LimitOption: pg.LimitOption_LIMIT_OPTION_DEFAULT,
	}

	return &pg.Node_RangeSubselect{RangeSubselect: &pg.RangeSubselect{
		Subquery: &pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: subquery}},
		Alias:    cmp.Or(reference.GetAlias(), &pg.Alias{Aliasname: table.Name}),
	}}
}

// removeSchemaOfReplacedTable changes public.users.id, as Prisma writes it, to users.id: a subquery has no schema.
func removeSchemaOfReplacedTable(column *pg.ColumnRef, replaced []Table) {
	if len(column.GetFields()) != 3 {
		return
	}

	name := relationName{column.Fields[0].GetString_().GetSval(), column.Fields[1].GetString_().GetSval()}
	if slices.ContainsFunc(replaced, func(t Table) bool { return t.relationName == name }) {
		column.Fields = column.Fields[1:]
	}
}
