package access

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// describeWeakening says in which way a new condition is less tied to the caller than the old one, or returns "". A column
// that the plan adds may take the place of the old ones. If the old condition allowed only the caller's own rows, the new one must
// still ask for the owner, or for a role such as that of an administrator. Functions of the new condition check indirectColumns.
func describeWeakening(old, now *pg.Node, table string, addedColumns []column, indirectColumns []string) string {
	opensRows := slices.ContainsFunc(listAlternatives(now), func(alternative *pg.Node) bool {
		return canHoldWithout(alternative, MayAskForCaller) && (old == nil || !narrowsAlternatives(old, alternative))
	})
	lostOwners := ops.Filter(listMissing(listOwnerColumns(old), listOwnerColumns(now)), func(owner string) bool {
		return !requiresOwnerOrRole(now, table, owner)
	})
	tiedColumns := listTiedColumns(now, table)
	keptColumns := slices.Concat(tiedColumns, indirectColumns, listColumnsOfDroppedAlternatives(old, now, table))
	lostColumns := listMissing(listTiedColumns(old, table), keptColumns)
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
		if !ops.ContainsAny(tied, newColumns) {
			columns = append(columns, tied...)
		}
	}
	return columns
}

// FilterStaysTiedToCaller judges the conditions of a view that only Supabase's roles can read like those of a policy.
func FilterStaysTiedToCaller(old, now *pg.Node, table string, readers []string) bool {
	areOfSupabase := isSubset(readers, append(slices.Clone(publicRoles), "service_role"))
	askedForCaller := old != nil && !canHoldWithout(old, MayAskForCaller)
	return areOfSupabase && askedForCaller && now != nil && describeWeakening(old, now, table, nil, nil) == ""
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
	return ops.SortedUnique(ops.Subtract(wanted, present))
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
