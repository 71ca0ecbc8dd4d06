package sqltree

import (
	"cmp"
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
)

// ConstantCondition returns the value of a condition that is the same for all rows, for example 1 = 1, id = id or NOT false. A
// missing condition is true. A comparison of a column with itself counts as true, although NULL = NULL is not.
func ConstantCondition(n *pg.Node) (value, isConstant bool) {
	if n == nil {
		return true, true
	}
	switch e := n.GetNode().(type) {
	case *pg.Node_AConst:
		return e.AConst.GetBoolval().GetBoolval(), e.AConst.GetBoolval() != nil
	case *pg.Node_TypeCast:
		text := strings.ToLower(StringConstant(e.TypeCast.GetArg()))
		isBoolean := UnqualifiedTypeName(e.TypeCast.GetTypeName()) == "bool" && text != ""
		return isBoolean && strings.Contains(" t true y yes on 1 ", " "+text+" "), isBoolean
	case *pg.Node_SubLink:
		query := e.SubLink.GetSubselect().GetSelectStmt()
		if e.SubLink.GetSubLinkType() == pg.SubLinkType_EXISTS_SUBLINK { // without a table, it has one row
			isSingleRow := len(query.GetFromClause()) == 0 && query.GetWhereClause() == nil && len(query.GetTargetList()) > 0 && query.GetLimitCount() == nil
			return isSingleRow, isSingleRow
		}
		isScalar := e.SubLink.GetSubLinkType() == pg.SubLinkType_EXPR_SUBLINK && len(query.GetFromClause()) == 0 && len(query.GetTargetList()) == 1
		if isScalar {
			return ConstantCondition(query.GetTargetList()[0].GetResTarget().GetVal())
		}
	case *pg.Node_BoolExpr:
		return constantBoolExpr(e.BoolExpr)
	case *pg.Node_AExpr:
		return constantComparison(e.AExpr)
	}
	return false, false
}

var oppositeOperators = map[string]string{"=": "<>", "<>": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}

func constantBoolExpr(e *pg.BoolExpr) (value, isConstant bool) {
	if e.GetBoolop() == pg.BoolExprType_NOT_EXPR {
		value, isConstant = ConstantCondition(e.GetArgs()[0])
		return !value, isConstant
	}
	decidingValue := e.GetBoolop() == pg.BoolExprType_OR_EXPR // true decides OR, false decides AND
	areAllConstant := true
	nullTests := map[string]pg.NullTestType{}
	comparisons := map[string]string{} // the operators, by operands
	for _, arg := range e.GetArgs() {
		value, isConstant = ConstantCondition(arg)
		if isConstant && value == decidingValue {
			return value, true
		}
		areAllConstant = areAllConstant && isConstant
		if c := arg.GetAExpr(); c != nil { // a = 1 OR a <> 1, although neither is true for NULL
			operands, operator := ExpressionSQL(c.GetLexpr())+" "+ExpressionSQL(c.GetRexpr()), UnqualifiedName(c.GetName())
			if comparisons[operands] != "" && comparisons[operands] == oppositeOperators[operator] {
				return decidingValue, true
			}
			comparisons[operands] = operator
		}
		if test := arg.GetNullTest(); test != nil { // a IS NULL OR a IS NOT NULL
			tested := ExpressionSQL(test.GetArg())
			other := nullTests[tested]
			if other != 0 && other != test.GetNulltesttype() {
				return decidingValue, true
			}
			nullTests[tested] = test.GetNulltesttype()
		}
	}
	return !decidingValue, areAllConstant
}

func constantComparison(e *pg.A_Expr) (value, isConstant bool) {
	left, right := e.GetLexpr(), e.GetRexpr()
	isOperator := e.GetKind() == pg.A_Expr_Kind_AEXPR_OP && len(e.GetName()) == 1
	if !isOperator || left == nil || right == nil {
		return false, false
	}
	operator := UnqualifiedName(e.GetName())
	if column := left.GetColumnRef(); column != nil && right.GetColumnRef() != nil {
		isSame := ExpressionSQL(left) == ExpressionSQL(right)
		return operator == "=" || operator == ">=" || operator == "<=", isSame
	}
	if left.GetAConst() == nil || right.GetAConst() == nil || left.GetAConst().GetIsnull() || right.GetAConst().GetIsnull() {
		return false, false
	}
	order := compareConstants(left.GetAConst(), right.GetAConst())
	results := map[string]bool{"=": order == 0, "<>": order != 0, "<": order < 0, "<=": order <= 0, ">": order > 0, ">=": order >= 0}
	value, isConstant = results[operator]
	return value, isConstant
}

func compareConstants(a, b *pg.A_Const) int {
	textA, textB := constantText(a), constantText(b)
	numberA, errA := strconv.ParseFloat(textA, 64)
	numberB, errB := strconv.ParseFloat(textB, 64)
	if errA == nil && errB == nil {
		return cmp.Compare(numberA, numberB)
	}
	return cmp.Compare(textA, textB)
}

func constantText(c *pg.A_Const) string {
	switch {
	case c.GetSval() != nil:
		return c.GetSval().GetSval()
	case c.GetFval() != nil:
		return c.GetFval().GetFval()
	case c.GetBoolval() != nil:
		return strconv.FormatBool(c.GetBoolval().GetBoolval())
	}
	return strconv.Itoa(int(c.GetIval().GetIval()))
}

// ParseExpression parses an expression, such as the condition of a policy. It returns nil if the text is empty or invalid.
func ParseExpression(sql string) *pg.Node {
	tree, err := pg.Parse("SELECT " + sql)
	if err != nil || len(tree.GetStmts()) != 1 || len(tree.GetStmts()[0].GetStmt().GetSelectStmt().GetTargetList()) != 1 {
		return nil
	}
	return tree.GetStmts()[0].GetStmt().GetSelectStmt().GetTargetList()[0].GetResTarget().GetVal()
}
