package access

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// isSameForAllCallers reports whether a role gets some rows of a table whoever has signed in.
func isSameForAllCallers(c schema.Catalogue, key string, a schema.Access, role, privilege string) bool {
	if level := c.RowAccess(key, a, role, privilege).Level; level != schema.SomeRows {
		return level == schema.AllRows
	}

	isOpen := false
	for _, p := range a.Policies {
		switch {
		case !c.IsBoundBy(p, role, privilege):
		case !p.Restrictive:
			isOpen = isOpen || ignoresCaller(p, role, privilege)
		case !ignoresCaller(p, role, privilege):
			return false
		}
	}
	return isOpen
}

// ignoresCaller reports whether a policy allows some rows to all callers with the role.
func ignoresCaller(p schema.Policy, role, privilege string) bool {
	return containsOnly(p.ParseConditions(role, privilege), func(condition *pg.Node) bool {
		return canHoldWithout(condition, mayDependOnCaller)
	})
}

// NeedsLogin reports whether each policy that gives rows of a table to Supabase's anon asks for the id of a user.
func NeedsLogin(f schema.Facts, table, privilege string) bool {
	a := f.Tables[table].Access
	return a.HasRowSecurity && !slices.ContainsFunc(a.Policies, func(p schema.Policy) bool {
		return !p.Restrictive && f.IsBoundBy(p, "anon", privilege) && !requiresLogin(p)
	})
}

// requiresLogin reports whether no alternative of a permissive policy can be true without the id of a user.
func requiresLogin(p schema.Policy) bool {
	allowsAnon := func(condition *pg.Node) bool {
		return canHoldWithout(condition, isCallersID) || countNodes(condition, mayAcceptNull) > 0
	}
	return !p.Restrictive && !slices.ContainsFunc([]string{p.Using, p.Check}, func(condition string) bool {
		return condition != "" && allowsAnon(sqltree.ParseExpression(condition))
	})
}

func isCallersID(n *pg.Node) bool { return schema.CalledFunction(n) == "auth.uid" }

// mayAcceptNull finds the parts of a condition that can be true although the caller has no id.
func mayAcceptNull(n *pg.Node) bool {
	isOfKind := n.GetBoolExpr().GetBoolop() == pg.BoolExprType_NOT_EXPR || n.GetCaseExpr() != nil || n.GetCoalesceExpr() != nil ||
		n.GetNullTest().GetNulltesttype() == pg.NullTestType_IS_NULL || n.GetBooleanTest() != nil ||
		slices.Contains([]pg.A_Expr_Kind{pg.A_Expr_Kind_AEXPR_DISTINCT, pg.A_Expr_Kind_AEXPR_NOT_DISTINCT}, n.GetAExpr().GetKind())
	if isOfKind {
		return countNodes(n, isCallersID) > 0
	}

	where := n.GetSelectStmt().GetWhereClause() // an alternative in a subquery
	return countNodes(where, isCallersID) > 0 && canHoldWithout(where, isCallersID)
}

// canHoldWithout reports whether a condition, or one of its alternatives, can be true without a part of some kind.
func canHoldWithout(condition *pg.Node, isOfKind func(*pg.Node) bool) bool {
	return canHoldBy(condition, func(part *pg.Node) bool { return countNodes(part, isOfKind) == 0 })
}

// canHoldBy reports whether some of the parts that AND and OR combine are enough to make a condition true.
func canHoldBy(condition *pg.Node, isChosen func(*pg.Node) bool) bool {
	if value, isConstant := sqltree.ConstantCondition(condition); isConstant {
		return value
	}

	canHold := func(part *pg.Node) bool { return canHoldBy(part, isChosen) }
	switch parts := condition.GetBoolExpr(); parts.GetBoolop() {
	case pg.BoolExprType_AND_EXPR:
		return containsOnly(parts.GetArgs(), canHold)
	case pg.BoolExprType_OR_EXPR:
		return slices.ContainsFunc(parts.GetArgs(), canHold)
	}
	return isChosen(condition)
}

func countNodes(expression *pg.Node, isOfKind func(*pg.Node) bool) (count int) {
	sqltree.Walk(expression, func(n *pg.Node) {
		if isOfKind(n) {
			count++
		}
	})
	return count
}

func containsOnly[T any](items []T, isWanted func(T) bool) bool {
	return !slices.ContainsFunc(items, func(item T) bool { return !isWanted(item) })
}

// neutralFunctions are not stable, or belong to Supabase's storage. None depends on the caller.
var neutralFunctions = []string{"clock_timestamp", "random", "string_to_array", "foldername", "filename", "extension"}

// mayDependOnCaller also returns true for a subquery, because row security applies to its tables.
func mayDependOnCaller(n *pg.Node) bool { return n.GetSubLink() != nil || MayAskForCaller(n) }

// MayAskForCaller reports whether a node is the name of the user, or calls a function that may depend on the user.
func MayAskForCaller(n *pg.Node) bool {
	name := sqltree.UnqualifiedName(n.GetFuncCall().GetFuncname())
	isKnown := schema.IsStableFunction(name) && name != "current_setting" || slices.Contains(neutralFunctions, name)
	return name != "" && !isKnown || n.GetSqlvalueFunction().GetOp() >= pg.SQLValueFunctionOp_SVFOP_CURRENT_ROLE
}
