package compare

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// onlyWidens reports whether the table still accepts all values that it accepted before the change. False means that
// dbbot cannot prove it.
func (t tablePair) onlyWidens(r Restriction) bool {
	switch r.Kind {
	case NewType:
		return slices.ContainsFunc(t.after.Columns, func(c catalog.Column) bool {
			old := t.findColumnBefore(c.Number)
			return c.Name == r.Name && (gainsTimeZone(old, c) || acceptsBaseOfDomain(old, c))
		})
	case NewConstraint:
		oldChecks := t.before.listChecks()
		return slices.ContainsFunc(t.after.listChecks(), func(c catalog.Constraint) bool {
			isImpliedBy := func(old catalog.Constraint) bool { return impliesConstraint(old, c) }
			return c.Name == r.Name && slices.ContainsFunc(oldChecks, isImpliedBy)
		})
	}
	return false
}

func gainsTimeZone(old, c catalog.Column) bool {
	return old.BareType == "timestamp without time zone" && c.BareType == "timestamp with time zone"
}

// acceptsBaseOfDomain reports whether the old type is a domain, and the new one accepts all values of its base type.
func acceptsBaseOfDomain(old, c catalog.Column) bool {
	return old.BaseType != "" && acceptsOldValues(c, catalog.Column{BareType: old.BaseType, Modifier: -1})
}

func impliesConstraint(old, c catalog.Constraint) bool {
	switch {
	case old.Kind != c.Kind:
		return false
	case c.Kind == catalog.ForeignKey:
		return impliesForeignKey(old, c)
	}

	oldCondition := sqltree.ParseExpression(strings.TrimPrefix(old.Definition, "CHECK "))
	condition := sqltree.ParseExpression(strings.TrimPrefix(c.Definition, "CHECK "))
	return c.Kind == catalog.CheckConstraint && oldCondition != nil && impliesCondition(oldCondition, condition)
}

// impliesForeignKey is true for the same key with other actions, unless it now refuses more or is checked earlier.
func impliesForeignKey(old, c catalog.Constraint) bool {
	refusesDeletes := func(key catalog.Constraint) bool {
		return key.OnDelete == "NO ACTION" || key.OnDelete == "RESTRICT"
	}
	isStricter := refusesDeletes(c) && !refusesDeletes(old) || old.IsDeferrable && c.IsDeferred != old.IsDeferred
	return !isStricter && c.IsDeferrable == old.IsDeferrable && removeActions(old) == removeActions(c)
}

func removeActions(key catalog.Constraint) string {
	definition, _, _ := strings.Cut(key.Definition, " ON UPDATE ")
	definition, _, _ = strings.Cut(definition, " ON DELETE ")
	return definition
}

// impliesCondition reports whether every row that passes the old check passes the new one.
func impliesCondition(old, condition *pg.Node) bool {
	impliesPart := func(part *pg.Node) bool { return impliesCondition(old, part) }
	isImpliedByPart := func(part *pg.Node) bool { return impliesCondition(part, condition) }

	if parts := listOperands(condition, pg.BoolExprType_AND_EXPR); parts != nil {
		return len(ops.Filter(parts, impliesPart)) == len(parts)
	}
	if parts := listOperands(old, pg.BoolExprType_OR_EXPR); parts != nil {
		return len(ops.Filter(parts, isImpliedByPart)) == len(parts)
	}

	return isSameExpression(old, condition) || impliesComparison(old.GetAExpr(), condition.GetAExpr()) ||
		slices.ContainsFunc(listOperands(condition, pg.BoolExprType_OR_EXPR), impliesPart) ||
		slices.ContainsFunc(listOperands(old, pg.BoolExprType_AND_EXPR), isImpliedByPart)
}

func listOperands(n *pg.Node, operator pg.BoolExprType) []*pg.Node {
	if n.GetBoolExpr().GetBoolop() != operator {
		return nil
	}
	return n.GetBoolExpr().GetArgs()
}

// impliesComparison knows longer lists of values, and wider limits for whole numbers.
func impliesComparison(old, e *pg.A_Expr) bool {
	if old == nil || e == nil || !isSameExpression(old.GetLexpr(), e.GetLexpr()) {
		return false
	}

	operator := sqltree.UnqualifiedName(e.GetName())
	if operator != sqltree.UnqualifiedName(old.GetName()) {
		return false
	}

	oldLimit := sqltree.WithoutCast(old.GetRexpr()).GetAConst().GetIval()
	limit := sqltree.WithoutCast(e.GetRexpr()).GetAConst().GetIval()
	hasLimits := oldLimit != nil && limit != nil
	switch operator {
	case "<", "<=":
		return hasLimits && limit.GetIval() >= oldLimit.GetIval()
	case ">", ">=":
		return hasLimits && limit.GetIval() <= oldLimit.GetIval()
	case "=":
		oldValues, values := listAllowedValues(old), listAllowedValues(e)
		isLost := func(value string) bool { return value == "" || !slices.Contains(values, value) }
		return len(oldValues) > 0 && !slices.ContainsFunc(oldValues, isLost)
	}
	return false
}

// listAllowedValues takes a comparison with the operator =. PostgreSQL stores IN as = ANY.
func listAllowedValues(e *pg.A_Expr) []string {
	switch e.GetKind() {
	case pg.A_Expr_Kind_AEXPR_OP:
		return []string{sqltree.ExpressionSQL(e.GetRexpr())}
	case pg.A_Expr_Kind_AEXPR_OP_ANY:
		return ops.Map(sqltree.WithoutCast(e.GetRexpr()).GetAArrayExpr().GetElements(), sqltree.ExpressionSQL)
	}
	return nil
}

func isSameExpression(a, b *pg.Node) bool {
	text := sqltree.ExpressionSQL(a)
	return text != "" && text == sqltree.ExpressionSQL(b)
}
