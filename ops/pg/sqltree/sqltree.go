// Package sqltree reads the syntax trees of PostgreSQL's parser, and writes them as SQL. It knows no database.
// Read sqltree.go first.
//
// Its tests are in ops/pg/script.
package sqltree

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
)

func Walk(n *pg.Node, visit func(*pg.Node)) {
	if n == nil {
		return
	}
	WalkMessages(n.ProtoReflect(), func(m protoreflect.Message) {
		if n, ok := m.Interface().(*pg.Node); ok {
			visit(n)
		}
	})
}

func WalkMessages(m protoreflect.Message, visit func(protoreflect.Message)) {
	visit(m)
	m.Range(func(d protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case d.Message() == nil:
		case d.IsList():
			for i := range v.List().Len() {
				WalkMessages(v.List().Get(i).Message(), visit)
			}
		default:
			WalkMessages(v.Message(), visit)
		}
		return true
	})
}

// StringValues returns the values of the nodes that are strings.
func StringValues(items []*pg.Node) []string {
	var values []string
	for _, i := range items {
		if s := i.GetString_(); s != nil {
			values = append(values, s.GetSval())
		}
	}
	return values
}

// NameParts returns the parts of a name in a syntax tree, which may be a list, a type or a single string.
func NameParts(n *pg.Node) []string {
	return StringValues(slices.Concat(n.GetList().GetItems(), n.GetTypeName().GetNames(), []*pg.Node{n}))
}

func UnqualifiedName(name []*pg.Node) string {
	parts := append([]string{""}, StringValues(name)...)
	return parts[len(parts)-1]
}

func UnqualifiedTypeName(t *pg.TypeName) string { return UnqualifiedName(t.GetNames()) }

// StringConstant returns the value of a constant in an expression, or "" if it is no string.
func StringConstant(n *pg.Node) string { return n.GetAConst().GetSval().GetSval() }

// Conjuncts splits a condition at its ANDs.
func Conjuncts(where *pg.Node) []*pg.Node {
	if where == nil {
		return nil
	}
	if expr := where.GetBoolExpr(); expr.GetBoolop() == pg.BoolExprType_AND_EXPR {
		return slices.Concat(ops.Map(expr.GetArgs(), Conjuncts)...)
	}
	return []*pg.Node{where}
}

func ReferencedColumns(expr *pg.Node) (names []string) {
	Walk(expr, func(n *pg.Node) {
		if name := UnqualifiedName(n.GetColumnRef().GetFields()); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	})
	return names
}

func WithoutCast(n *pg.Node) *pg.Node {
	for n.GetTypeCast() != nil {
		n = n.GetTypeCast().GetArg()
	}
	return n
}

// VisitColumnValues calls visit for each value that a statement compares with a column, or assigns to it.
func VisitColumnValues(statement *pg.Node, visit func(column string, value *pg.Node)) {
	Walk(statement, func(n *pg.Node) {
		if e := n.GetAExpr(); e != nil {
			visit(UnqualifiedName(e.GetRexpr().GetColumnRef().GetFields()), e.GetLexpr())
			for _, value := range append([]*pg.Node{e.GetRexpr()}, e.GetRexpr().GetList().GetItems()...) { // a list for IN
				visit(UnqualifiedName(e.GetLexpr().GetColumnRef().GetFields()), value)
			}
		}
		for _, target := range append(n.GetUpdateStmt().GetTargetList(), n.GetInsertStmt().GetOnConflictClause().GetTargetList()...) {
			visit(target.GetResTarget().GetName(), target.GetResTarget().GetVal())
		}

		columns := n.GetInsertStmt().GetCols()
		for _, row := range n.GetInsertStmt().GetSelectStmt().GetSelectStmt().GetValuesLists() {
			values := row.GetList().GetItems()
			for i := range min(len(values), len(columns)) {
				visit(columns[i].GetResTarget().GetName(), values[i])
			}
		}
	})
}
