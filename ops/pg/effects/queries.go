package effects

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// readQuery also reads subqueries and WITH clauses.
func readQuery(query *pg.Node) (found []Effect) {
	sqltree.Walk(query, func(n *pg.Node) { found = append(found, readQueryPart(n)...) })
	return found
}

func readQueryPart(n *pg.Node) []Effect {
	switch part := n.GetNode().(type) {
	case *pg.Node_RangeVar:
		return []Effect{{Action: Read, Object: Table, Table: part.RangeVar}}
	case *pg.Node_InsertStmt:
		table := part.InsertStmt.GetRelation()
		conflict := part.InsertStmt.GetOnConflictClause()
		insert := Effect{Action: Insert, Object: Table, Table: table}
		insert.IsFromQuery = sqltree.InsertsFromSelect(part.InsertStmt)
		return append([]Effect{insert}, readAssignments(table, conflict.GetTargetList(), conflict.GetWhereClause())...)
	case *pg.Node_UpdateStmt:
		update := part.UpdateStmt
		return readAssignments(update.GetRelation(), update.GetTargetList(), update.GetWhereClause())
	case *pg.Node_DeleteStmt:
		return []Effect{{Action: Delete, Object: Table, Table: part.DeleteStmt.GetRelation()}}
	case *pg.Node_MergeStmt:
		return readMerge(part.MergeStmt)
	case *pg.Node_CopyStmt:
		if part.CopyStmt.GetIsFrom() {
			return []Effect{{Action: Insert, Object: Table, Table: part.CopyStmt.GetRelation()}}
		}
	case *pg.Node_FuncCall, *pg.Node_CallStmt:
		call := cmp.Or(n.GetFuncCall(), n.GetCallStmt().GetFunccall())
		return []Effect{newEffect(Call, Function, newNameList(call.GetFuncname()))}
	case *pg.Node_ExecuteStmt:
		return []Effect{{Action: Unknown, Node: n}}
	}
	return nil
}

func readMerge(merge *pg.MergeStmt) (found []Effect) {
	table := merge.GetRelation()
	for _, node := range merge.GetMergeWhenClauses() {
		switch when := node.GetMergeWhenClause(); when.GetCommandType() {
		case pg.CmdType_CMD_INSERT:
			found = append(found, Effect{Action: Insert, Object: Table, Table: table, IsFromQuery: true})
		case pg.CmdType_CMD_UPDATE:
			found = append(found, readAssignments(table, when.GetTargetList(), when.GetCondition())...)
		case pg.CmdType_CMD_DELETE:
			found = append(found, Effect{Action: Delete, Object: Table, Table: table})
		}
	}
	return found
}

func readAssignments(table *pg.RangeVar, assignments []*pg.Node, condition *pg.Node) (found []Effect) {
	for _, assignment := range assignments {
		target := assignment.GetResTarget()
		update := Effect{Action: Update, Object: Column, Table: table, Name: target.GetName()}
		update.KeepsValues = fillsOnlyNulls(table, target, condition)
		update.Converts = !update.KeepsValues && readsOwnValue(table, target) && !addsAmount(target.GetVal())
		update.Where = condition
		found = append(found, update)
	}
	return found
}

func readsOwnValue(table *pg.RangeVar, target *pg.ResTarget) (reads bool) {
	sqltree.Walk(target.GetVal(), func(n *pg.Node) { reads = reads || isColumnOf(table, target.GetName(), n) })
	return reads
}

// addsAmount recognizes total + 10 and total - 0.5.
func addsAmount(value *pg.Node) bool {
	sum := value.GetAExpr()
	amount := sum.GetRexpr().GetAConst()
	isNumber := amount.GetIval() != nil || amount.GetFval() != nil
	isSum := slices.Contains([]string{"+", "-"}, sqltree.UnqualifiedName(sum.GetName()))
	return isSum && isNumber && sum.GetLexpr().GetColumnRef() != nil
}

// fillsOnlyNulls recognizes WHERE note IS NULL, coalesce(note, …) and CASE WHEN note IS NULL THEN … ELSE note END.
func fillsOnlyNulls(table *pg.RangeVar, target *pg.ResTarget, condition *pg.Node) bool {
	isOldValue := func(n *pg.Node) bool { return isColumnOf(table, target.GetName(), n) }
	requiresNull := func(condition *pg.Node) bool {
		return slices.ContainsFunc(sqltree.Conjuncts(condition), func(n *pg.Node) bool {
			return n.GetNullTest().GetNulltesttype() == pg.NullTestType_IS_NULL && isOldValue(n.GetNullTest().GetArg())
		})
	}
	if requiresNull(condition) {
		return true
	}

	value := target.GetVal()
	if choice := value.GetCaseExpr(); choice != nil {
		mayReplace := func(when *pg.Node) bool { return !requiresNull(when.GetCaseWhen().GetExpr()) }
		isPlain := choice.GetArg() == nil && isOldValue(choice.GetDefresult())
		return isPlain && !slices.ContainsFunc(choice.GetArgs(), mayReplace)
	}
	alternatives := value.GetCoalesceExpr().GetArgs()
	return len(alternatives) > 0 && isOldValue(alternatives[0])
}

// isColumnOf reports whether an expression is that column of the table, and not one of a joined table.
func isColumnOf(table *pg.RangeVar, column string, n *pg.Node) bool {
	names := sqltree.StringValues(n.GetColumnRef().GetFields())
	if len(names) == 0 || names[len(names)-1] != column {
		return false
	}
	return len(names) == 1 || names[len(names)-2] == cmp.Or(table.GetAlias().GetAliasname(), table.GetRelname())
}
