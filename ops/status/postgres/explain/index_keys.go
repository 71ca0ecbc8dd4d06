package explain

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// This file finds what a statement searches and sorts a table by. It parses the conditions as the planner has resolved them:
// there, views are expanded, and each column has the alias of its table.

// indexKey is a column or an expression that an index could have.
type indexKey struct {
	sql    string
	column string // empty for an expression
	use    keyUse
	order  string // of a sort key: " DESC", " NULLS FIRST" …
}

type keyUse int

const (
	equalKey     keyUse = iota + 1
	listKey             // one of several values
	rangeKey            // between values, or NULL
	patternKey          // LIKE, ILIKE or a regular expression
	containedKey        // an element of an array, of JSON or of a text search vector
	sortKey
)

// operatorUses has the operators under the names that a plan has for them.
var operatorUses = map[string]keyUse{
	"=": equalKey, "<": rangeKey, "<=": rangeKey, ">": rangeKey, ">=": rangeKey,
	"~~": patternKey, "~~*": patternKey, "~": patternKey, "~*": patternKey,
	"@>": containedKey, "&&": containedKey, "?": containedKey, "?|": containedKey, "?&": containedKey, "@@": containedKey,
}

var (
	jsonOperators = []string{"->", "->>", "#>", "#>>"}
	// immutableCasts are the types to which an index may cast a value from JSON.
	immutableCasts = []string{"text", "jsonb", "int4", "int8", "numeric", "float8", "bool", "uuid"}
	// subplanReplacer turns a plan's notation for subqueries and partial aggregates into SQL that the parser accepts.
	subplanReplacer = strings.NewReplacer(
		"hashed SubPlan ", "subplan_", "SubPlan ", "subplan_", "InitPlan ", "subplan_", "PARTIAL ", "",
		"(ANY ", "(", "(ALL ", "(", "EXISTS(SubPlan ", "(subplan_", "ARRAY(SubPlan ", "(subplan_")
)

// keyPlaceholder stands for a parameter in an expression, such as the key of a JSON path. The server does not keep its value.
const keyPlaceholder = "…"

// parse returns nil if the expression is empty, or no SQL.
func (e Expression) parse(clause string) *pg.SelectStmt {
	sql := "SELECT " + clause + " " + subplanReplacer.Replace(string(e))
	if !fitsParserStack(sql) {
		return nil
	}
	tree, err := pg.Parse(sql)
	if err != nil {
		return nil
	}
	return tree.GetStmts()[0].GetStmt().GetSelectStmt()
}

// findSearchKeys returns the keys that all rows must match, and those of the first OR whose alternatives all have a key.
func (t tableScan) findSearchKeys(conditions ...Expression) (required, alternatives []indexKey) {
	for _, condition := range conditions {
		for _, term := range splitTerms(condition.parse("WHERE").GetWhereClause(), pg.BoolExprType_AND_EXPR) {
			keys := ops.Map(splitTerms(term, pg.BoolExprType_OR_EXPR), t.findComparedKey)
			switch {
			case slices.Contains(keys, indexKey{}):
			case len(keys) == 1:
				required = append(required, keys[0])
			case alternatives == nil:
				alternatives = keys
			}
		}
	}
	return required, alternatives
}

func splitTerms(n *pg.Node, operator pg.BoolExprType) (terms []*pg.Node) {
	if n.GetBoolExpr().GetBoolop() != operator {
		return []*pg.Node{n}
	}
	for _, arg := range n.GetBoolExpr().GetArgs() {
		terms = append(terms, splitTerms(arg, operator)...)
	}
	return terms
}

// findComparedKey returns the zero value if no index of the table can evaluate the comparison.
func (t tableScan) findComparedKey(n *pg.Node) indexKey {
	switch comparison := n.GetAExpr(); {
	case n.GetColumnRef() != nil: // a boolean column
		return t.newKey(n, equalKey)
	case n.GetBoolExpr().GetBoolop() == pg.BoolExprType_NOT_EXPR && n.GetBoolExpr().GetArgs()[0].GetColumnRef() != nil:
		return t.newKey(n.GetBoolExpr().GetArgs()[0], equalKey)
	case n.GetNullTest().GetNulltesttype() == pg.NullTestType_IS_NULL:
		return t.newKey(n.GetNullTest().GetArg(), rangeKey)
	case comparison.GetKind() == pg.A_Expr_Kind_AEXPR_OP, comparison.GetKind() == pg.A_Expr_Kind_AEXPR_OP_ANY:
		use, key, value := operatorUses[sqltree.UnqualifiedName(comparison.GetName())], comparison.GetLexpr(), comparison.GetRexpr()
		isList := comparison.GetKind() == pg.A_Expr_Kind_AEXPR_OP_ANY
		if isList && use == equalKey {
			use = listKey
		}
		if !isList && (use == equalKey || use == rangeKey) && !t.readsTable(key) {
			key, value = value, key
		}
		if use != 0 && !t.readsTable(value) {
			return t.newKey(key, use)
		}
	}
	return indexKey{}
}

// findSortKeys returns nil unless an index of the table can have all keys.
func (t tableScan) findSortKeys(expressions []Expression) (keys []indexKey) {
	for _, expression := range expressions {
		clause := expression.parse("ORDER BY").GetSortClause()
		if len(clause) != 1 {
			return nil
		}

		by := clause[0].GetSortBy()
		key := t.newKey(by.GetNode(), sortKey)
		if key.sql == "" {
			return nil
		}
		key.order = sortDirections[by.GetSortbyDir()] + nullOrders[by.GetSortbyNulls()]
		keys = append(keys, key)
	}

	isOtherOrder := func(key indexKey) bool { return key.order != " DESC" }
	if !slices.ContainsFunc(keys, isOtherOrder) { // PostgreSQL also reads an index backwards
		for i := range keys {
			keys[i].order = ""
		}
	}
	return keys
}

var (
	sortDirections = map[pg.SortByDir]string{pg.SortByDir_SORTBY_DESC: " DESC"}
	nullOrders     = map[pg.SortByNulls]string{
		pg.SortByNulls_SORTBY_NULLS_FIRST: " NULLS FIRST", pg.SortByNulls_SORTBY_NULLS_LAST: " NULLS LAST",
	}
)

func (t tableScan) newKey(n *pg.Node, use keyUse) indexKey {
	if cast := n.GetTypeCast(); t.table.ColumnTypes[t.findColumn(cast.GetArg())] == "varchar" && sqltree.UnqualifiedTypeName(cast.GetTypeName()) == "text" {
		n = cast.GetArg() // the operators of varchar are those of text
	}
	if column := t.findColumn(n); column != "" {
		return indexKey{sql: sqltree.QuoteIdentifier(column), column: column, use: use}
	}
	if !t.isIndexableExpression(n) {
		return indexKey{}
	}

	sqltree.Walk(n, func(part *pg.Node) {
		if column := part.GetColumnRef(); column != nil {
			column.Fields = column.GetFields()[1:]
		} else if part.GetParamRef() != nil {
			part.Node = pg.MakeAConstStrNode(keyPlaceholder, 0).GetNode()
		}
	})
	return indexKey{sql: "(" + sqltree.ExpressionSQL(n) + ")", use: use}
}

// isIndexableExpression knows only forms that are certainly immutable, as an index requires.
func (t tableScan) isIndexableExpression(n *pg.Node) bool {
	switch call, operator, cast := n.GetFuncCall(), n.GetAExpr(), n.GetTypeCast(); {
	case call != nil:
		name, args := sqltree.UnqualifiedName(call.GetFuncname()), call.GetArgs()
		if name == "to_tsvector" && len(args) == 2 && len(sqltree.ReferencedColumns(args[0])) == 0 {
			return t.isIndexableExpression(args[1])
		}
		return (name == "lower" || name == "upper") && len(args) == 1 && t.isIndexableExpression(args[0])
	case operator != nil:
		isPath := slices.Contains(jsonOperators, sqltree.UnqualifiedName(operator.GetName()))
		return isPath && len(sqltree.ReferencedColumns(operator.GetRexpr())) == 0 && t.isIndexableExpression(operator.GetLexpr())
	case cast != nil:
		sourceType := t.table.ColumnTypes[t.findColumn(cast.GetArg())]
		isImmutable := slices.Contains([]string{"", "varchar", "json", "uuid"}, sourceType)
		return isImmutable && slices.Contains(immutableCasts, sqltree.UnqualifiedTypeName(cast.GetTypeName())) && t.isIndexableExpression(cast.GetArg())
	}
	return t.findColumn(n) != ""
}

// findColumn returns "" unless the node is a column of the scanned table.
func (t tableScan) findColumn(n *pg.Node) string {
	if name := sqltree.StringValues(n.GetColumnRef().GetFields()); len(name) == 2 && name[0] == t.node.Alias {
		return name[1]
	}
	return ""
}

func (t tableScan) readsTable(n *pg.Node) (reads bool) {
	sqltree.Walk(n, func(part *pg.Node) { reads = reads || t.findColumn(part) != "" })
	return reads
}
