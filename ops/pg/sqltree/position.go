package sqltree

import (
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// FindNameAt returns the unqualified name of the column, table or function at the position of a PostgreSQL error, which
// counts characters from 1. It returns "" if none begins there.
func FindNameAt(sql string, position int) (found string) {
	characters := []rune(sql)
	tree, err := pg.Parse(sql)
	if err != nil || position < 1 || position > len(characters) {
		return ""
	}

	offset := len(string(characters[:position-1]))
	WalkMessages(tree.ProtoReflect(), func(m protoreflect.Message) {
		node, hasLocation := m.Interface().(interface{ GetLocation() int32 })
		if !hasLocation || int(node.GetLocation()) != offset {
			return
		}

		switch n := node.(type) {
		case *pg.ResTarget: // an assigned column. The expression of a result comes next, and replaces its alias
			found = n.GetName()
		case *pg.ColumnRef:
			found = UnqualifiedName(n.GetFields())
		case *pg.RangeVar:
			found = n.GetRelname()
		case *pg.FuncCall:
			found = UnqualifiedName(n.GetFuncname())
		}
	})
	return found
}
