package access

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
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

// describeWeakening says in which way a new condition is less tied to the caller than the old one, or returns "". A column
// that the plan adds may take the place of the old ones. If the old condition allowed only the caller's own rows, the new one must
// still ask for the owner, or for a role such as that of an administrator.
func describeWeakening(old, now *pg.Node, table string, addedColumns []column) string {
	opensRows := slices.ContainsFunc(listAlternatives(now), func(alternative *pg.Node) bool {
		return canHoldWithout(alternative, MayAskForCaller) && (old == nil || !narrowsAlternatives(old, alternative))
	})
	lostOwners := ops.Filter(listMissing(listOwnerColumns(old), listOwnerColumns(now)), func(owner string) bool {
		return !requiresOwnerOrRole(now, table, owner)
	})
	tiedColumns := listTiedColumns(now, table)
	lostColumns := listMissing(listTiedColumns(old, table), slices.Concat(tiedColumns, listColumnsOfDroppedAlternatives(old, now, table)))
	needsNoPositiveCheck := canHoldBy(now, func(part *pg.Node) bool {
		return countNodes(part, isNegation) > 0 || countNodes(part, MayAskForCaller) == 0
	})
	checksAddedColumn := slices.ContainsFunc(addedColumns, func(c column) bool { return slices.Contains(tiedColumns, c.name) })

	switch {
	case opensRows:
		return "allows rows without asking who calls"
	case needsNoPositiveCheck && countNodes(now, isNegation) > countNodes(old, isNegation):
		return "now selects rows by a negation"
	case len(lostOwners) > 0:
		return "no longer limits " + ops.JoinNames(lostOwners, len(lostOwners)) + " to the caller"
	case len(lostColumns) > 0 && !checksAddedColumn:
		return "no longer checks " + ops.JoinNames(lostColumns, len(lostColumns))
	}
	return ""
}

// requiresOwnerOrRole reports whether each alternative of a condition checks the caller against the owner's column, or checks
// only the caller, as is_admin() does.
func requiresOwnerOrRole(condition *pg.Node, table, owner string) bool {
	return slices.Contains(listTiedColumns(condition, table), owner) && !canHoldBy(condition, func(part *pg.Node) bool {
		columns := listTiedColumns(part, table)
		checksOnlyCaller := len(columns) == 0 && countNodes(part, MayAskForCaller) > 0
		isOwnCheck := slices.Contains(columns, owner) && countNodes(part, isSubquery) == 0
		return !checksOnlyCaller && !isOwnCheck
	})
}

func isSubquery(n *pg.Node) bool { return len(n.GetSelectStmt().GetFromClause()) > 0 }

// listColumnsOfDroppedAlternatives returns the columns of those alternatives of which nothing is left, so that they allow no rows
// any more. It returns nothing if a new alternative without such columns may replace them.
func listColumnsOfDroppedAlternatives(old, now *pg.Node, table string) (columns []string) {
	isNewAndUntied := func(n *pg.Node) bool { return len(listTiedColumns(n, table)) == 0 && !narrowsAlternatives(old, n) }
	oldColumns, newColumns := listTiedColumns(old, table), listTiedColumns(now, table)
	if len(listAlternatives(old)) < 2 || slices.ContainsFunc(listAlternatives(now), isNewAndUntied) || !isSubset(newColumns, oldColumns) {
		return nil
	}

	for _, alternative := range listAlternatives(old) {
		tied := listTiedColumns(alternative, table)
		if !slices.ContainsFunc(tied, func(name string) bool { return slices.Contains(newColumns, name) }) {
			columns = append(columns, tied...)
		}
	}
	return columns
}

// FilterStaysTiedToCaller judges the conditions of a view that only Supabase's roles can read like those of a policy.
func FilterStaysTiedToCaller(old, now *pg.Node, table string, readers []string) bool {
	areOfSupabase := isSubset(readers, append(slices.Clone(publicRoles), "service_role"))
	askedForCaller := old != nil && !canHoldWithout(old, MayAskForCaller)
	return areOfSupabase && askedForCaller && now != nil && describeWeakening(old, now, table, nil) == ""
}

// isNegation ignores a part such as NOT is_locked, which says nothing about the caller.
func isNegation(n *pg.Node) bool {
	if parts := n.GetBoolExpr(); parts.GetBoolop() == pg.BoolExprType_NOT_EXPR {
		return countNodes(n, mayDependOnCaller) > 0
	}
	return sqltree.UnqualifiedName(n.GetAExpr().GetName()) == "<>"
}

func isSubset(some, all []string) bool { return len(listMissing(some, all)) == 0 }

func listMissing(wanted, present []string) []string {
	missing := ops.Filter(wanted, func(item string) bool { return !slices.Contains(present, item) })
	return slices.Compact(slices.Sorted(slices.Values(missing)))
}

// listTiedColumns returns the columns of the table in those parts of a condition that may depend on the caller, and are not negated.
func listTiedColumns(condition *pg.Node, table string) (columns []string) {
	if condition.GetBoolExpr().GetBoolop() == pg.BoolExprType_NOT_EXPR {
		return nil
	}
	if parts := condition.GetBoolExpr(); parts != nil {
		return slices.Concat(ops.Map(parts.GetArgs(), func(part *pg.Node) []string { return listTiedColumns(part, table) })...)
	}
	if countNodes(condition, mayDependOnCaller) == 0 {
		return nil
	}

	isInSubquery := map[*pg.Node]bool{}
	sqltree.Walk(condition, func(n *pg.Node) {
		sqltree.Walk(n.GetSubLink().GetSubselect(), func(inner *pg.Node) { isInSubquery[inner] = true })

		name := sqltree.StringValues(n.GetColumnRef().GetFields())
		if len(name) == 1 && !isInSubquery[n] || len(name) > 1 && name[len(name)-2] == table {
			columns = append(columns, name[len(name)-1])
		}
	})
	return columns
}

// listOwnerColumns returns the columns that must have the id of the caller at Supabase.
func listOwnerColumns(condition *pg.Node) (columns []string) {
	for _, part := range sqltree.Conjuncts(condition) {
		comparison := part.GetAExpr()
		sides := []*pg.Node{comparison.GetLexpr(), comparison.GetRexpr()}
		if sqltree.UnqualifiedName(comparison.GetName()) == "=" && slices.ContainsFunc(sides, isCallersID) {
			columns = append(columns, sqltree.ReferencedColumns(part)...)
		}
	}
	return columns
}
