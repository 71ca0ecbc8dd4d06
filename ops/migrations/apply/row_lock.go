package apply

import (
	"cmp"
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// buildRowLock returns a query that locks the rows of an UPDATE or DELETE before the earlier statements have run. The
// result is empty if that query could find other rows than the statement.
func buildRowLock(earlier []script.Statement, s script.Statement) earlyLock {
	update, deletion := s.Node.GetUpdateStmt(), s.Node.GetDeleteStmt()
	table := cmp.Or(update.GetRelation(), deletion.GetRelation())
	hasWith := cmp.Or(update.GetWithClause(), deletion.GetWithClause()) != nil
	if table == nil || hasWith || len(earlier) == 0 || slices.ContainsFunc(earlier, changesNameLookup) {
		return earlyLock{}
	}

	where, joined := sqltree.SearchCondition(s.Node)
	from := append([]*pg_query.Node{{Node: &pg_query.Node_RangeVar{RangeVar: table}}}, joined...)
	search := &pg_query.Node{Node: &pg_query.Node_SelectStmt{
		SelectStmt: &pg_query.SelectStmt{FromClause: from, WhereClause: where},
	}}

	findsAllRows := where == nil && len(joined) == 0
	changesResult := func(e script.Statement) bool { return mayChangeResult(e, search) }
	if !findsAllRows && (!isRepeatable(search) || slices.ContainsFunc(earlier, changesResult)) {
		return earlyLock{}
	}

	query := sqltree.SelectSQL(sqltree.NullNode(), from, where)
	if query == "" {
		return earlyLock{}
	}

	strength := " FOR NO KEY UPDATE OF "
	if deletion != nil {
		strength = " FOR UPDATE OF "
	}
	alias := sqltree.QuoteIdentifier(cmp.Or(table.GetAlias().GetAliasname(), table.GetRelname()))
	return earlyLock{
		name: "rows of " + ops.PrintableName(table.GetRelname()),
		sql:  "SELECT pg_catalog.count(*) FROM (" + query + strength + alias + ") locked",
	}
}

// changesNameLookup reports whether later statements may see other tables or rows under the same names.
func changesNameLookup(s script.Statement) bool {
	set := s.Node.GetVariableSetStmt()
	changesSetting := set != nil && !strings.HasSuffix(set.GetName(), "_timeout")
	renamesTable := s.Node.GetRenameStmt().GetRenameType() == pg_query.ObjectType_OBJECT_TABLE
	return changesSetting || renamesTable || len(script.SetConfigCalls(s.Node)) > 0
}

// isRepeatable reports whether a query has no effects, and finds the same rows each time.
func isRepeatable(query *pg_query.Node) bool {
	repeatable := true
	sqltree.Walk(query, func(n *pg_query.Node) {
		choosesAnyRows := n.GetSelectStmt().GetLimitCount() != nil || n.GetRangeTableSample() != nil
		if choosesAnyRows || n.GetFuncCall() != nil {
			repeatable = false
		}
	})
	return repeatable
}

// mayChangeResult reports whether a query may find other rows after the statement than before it.
func mayChangeResult(s script.Statement, query *pg_query.Node) bool {
	if s.Node.GetDoStmt() != nil || s.Node.GetCallStmt() != nil || s.Node.GetSelectStmt() != nil {
		return true
	}

	queried := listTableNames(query)
	isQueried := func(table string) bool { return slices.Contains(queried, table) }
	if !slices.ContainsFunc(listTableNames(s.Node), isQueried) {
		return false
	}

	if update := s.Node.GetUpdateStmt(); update != nil && update.GetWithClause() == nil {
		columns := sqltree.ReferencedColumns(query)
		return slices.ContainsFunc(update.GetTargetList(), func(target *pg_query.Node) bool {
			return slices.Contains(columns, target.GetResTarget().GetName())
		})
	}

	changesValues := sqltree.HasAlterCommand(s.Node, pg_query.AlterTableType_AT_AlterColumnType) ||
		sqltree.HasAlterCommand(s.Node, pg_query.AlterTableType_AT_DropColumn)
	keepsRows := s.Node.GetIndexStmt() != nil || s.Node.GetAlterTableStmt() != nil && !changesValues
	return !keepsRows
}

func listTableNames(statement *pg_query.Node) (names []string) {
	sqltree.WalkMessages(statement.ProtoReflect(), func(m protoreflect.Message) {
		if table, isTable := m.Interface().(*pg_query.RangeVar); isTable {
			names = append(names, table.GetRelname())
		}
	})
	return names
}
