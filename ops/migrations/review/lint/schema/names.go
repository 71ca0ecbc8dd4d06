package schema

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

func RelationKey(schema, name string) string { return schema + "." + name }

func SplitKey(key string) (schema, name string) {
	schema, name, _ = strings.Cut(key, ".")
	return schema, name
}

func (f Facts) KeyOfRelation(r *pg.RangeVar) string {
	return f.resolveRelationKey(r.GetSchemaname(), r.GetRelname())
}

func (f Facts) resolveRelationKey(schema, name string) string {
	switch {
	case name == "":
		return ""
	case schema != "":
		return RelationKey(schema, name)
	}
	for _, s := range f.SearchPath {
		if _, exists := f.Tables[RelationKey(s, name)]; exists {
			return RelationKey(s, name)
		}
	}
	return RelationKey(f.creationSchema(), name)
}

func (f Facts) KeyOfNewRelation(r *pg.RangeVar) string {
	return RelationKey(cmp.Or(r.GetSchemaname(), f.creationSchema()), r.GetRelname())
}

// creationSchema returns the schema in which PostgreSQL creates objects whose name has no schema.
func (f Facts) creationSchema() string {
	if len(f.SearchPath) > 0 {
		return f.SearchPath[0]
	}
	return "public"
}

// KeyOfNode returns the key for a name in a syntax tree. Some statements have a RangeVar, others a list of strings.
func (f Facts) KeyOfNode(n *pg.Node) string {
	if r := n.GetRangeVar(); r != nil {
		return f.KeyOfRelation(r)
	}
	return f.KeyOfNameParts(sqltree.NameParts(n))
}

// KeyOfNameParts returns the key for a name as a list of schema and name, or of the name only.
func (f Facts) KeyOfNameParts(parts []string) string {
	n := nameFromParts(parts)
	return f.resolveRelationKey(n.Schema, n.Name)
}

// IsNewRelation reports whether a relation does not exist, so that the migrations themselves must create it. It returns false if the
// existing tables are unknown.
func (f Facts) IsNewRelation(key string) bool {
	_, exists := f.Tables[key]
	return f.Tables != nil && !exists
}

// ConstraintName returns the name of a constraint, or the one that PostgreSQL would generate.
func ConstraintName(key string, c *pg.Constraint) string {
	_, table := SplitKey(key)
	if name := cmp.Or(c.GetConname(), c.GetIndexname()); name != "" {
		return name
	}
	switch c.GetContype() {
	case pg.ConstrType_CONSTR_PRIMARY:
		return GenerateObjectName(table, nil, "pkey")
	case pg.ConstrType_CONSTR_UNIQUE:
		return GenerateObjectName(table, sqltree.StringValues(c.GetKeys()), "key")
	case pg.ConstrType_CONSTR_FOREIGN:
		return GenerateObjectName(table, sqltree.StringValues(c.GetFkAttrs()), "fkey")
	case pg.ConstrType_CONSTR_EXCLUSION:
		return GenerateObjectName(table, nil, "excl")
	}
	if columns := sqltree.ReferencedColumns(c.GetRawExpr()); len(columns) == 1 {
		return GenerateObjectName(table, columns, "check")
	}
	return GenerateObjectName(table, nil, "check")
}

// NewConstraintName returns the name of a constraint that will be added. PostgreSQL adds a number to a generated name that
// exists already.
func (f Facts) NewConstraintName(key string, c *pg.Constraint) string {
	name := ConstraintName(key, c)
	exists := func(name string) bool {
		_, found := f.Tables[key].Constraint(name)
		return found
	}
	for n := 1; c.GetConname() == "" && exists(name); n++ {
		name = ConstraintName(key, c) + strconv.Itoa(n)
	}
	return name
}

// maxNameBytes is the length to which PostgreSQL truncates names.
const maxNameBytes = 63

// GenerateObjectName returns the name that PostgreSQL generates for an index or a constraint. Expressions are called expr, and long
// names are truncated.
func GenerateObjectName(table string, columns []string, suffix string) string {
	middle := strings.Join(ops.Map(columns, func(c string) string { return cmp.Or(c, "expr") }), "_")
	maxBytes := maxNameBytes - len(suffix) - 1
	if middle != "" {
		maxBytes--
	}
	for len(table)+len(middle) > maxBytes {
		if len(table) > len(middle) {
			table = table[:len(table)-1]
		} else {
			middle = middle[:len(middle)-1]
		}
	}
	if middle != "" {
		table += "_" + middle
	}
	return table + "_" + suffix
}

// QualifyNames adds the schema to the names in a statement, unless the search path is just public. Advice that contains these
// names then means the same with any search path.
func (f Facts) QualifyNames(n *pg.Node) *pg.Node {
	if len(f.SearchPath) == 0 || slices.Equal(f.SearchPath, []string{"public"}) {
		return n
	}
	return f.qualifyNamesWhere(n, func(schema string) bool { return schema != "public" })
}

// AddSchemasToNames returns a copy of the statement in which the names have their schema, except for names of PostgreSQL itself and
// of new relations.
func (f Facts) AddSchemasToNames(n *pg.Node) *pg.Node {
	return f.qualifyNamesWhere(n, func(string) bool { return true })
}

func (f Facts) qualifyNamesWhere(n *pg.Node, needsSchema func(schema string) bool) *pg.Node {
	c := proto.Clone(n).(*pg.Node)
	sqltree.WalkMessages(c.ProtoReflect(), func(m protoreflect.Message) {
		switch m := m.Interface().(type) {
		case *pg.RangeVar:
			key := f.KeyOfRelation(m)
			schema, _ := SplitKey(key)
			if m.GetSchemaname() == "" && needsSchema(schema) && !f.IsNewRelation(key) {
				m.Schemaname = schema
			}
		case *pg.TypeName:
			schema, name := SplitKey(f.TypeKey(m))
			if len(m.GetNames()) == 1 && needsSchema(schema) && schema != SystemSchema {
				m.Names = []*pg.Node{pg.MakeStrNode(schema), pg.MakeStrNode(name)}
			}
		}
	})
	return c
}

// RelationName is the name of a relation as written in a file. Schema is empty if the search path decides.
type RelationName struct{ Schema, Name string }

// NamesInStatements returns the relations and functions that the statements name, existing or not, without duplicates.
func NamesInStatements(statements ...*pg.Node) []RelationName {
	names := map[RelationName]bool{}
	for _, n := range statements {
		sqltree.WalkMessages(n.ProtoReflect(), func(m protoreflect.Message) {
			switch n := m.Interface().(type) {
			case *pg.RangeVar:
				names[RelationName{n.GetSchemaname(), n.GetRelname()}] = true
			case *pg.FuncCall:
				relation, _ := SequenceOfCall(n)
				names[RelationName{relation.GetSchemaname(), relation.GetRelname()}] = true
			case *pg.CreateFunctionStmt:
				names[nameFromParts(sqltree.StringValues(n.GetFuncname()))] = true
			case *pg.ObjectWithArgs:
				names[nameFromParts(sqltree.StringValues(n.GetObjname()))] = true
			case *pg.CommentStmt:
				names[nameFromParts(sqltree.CommentedRelation(n))] = true
			case *pg.DropStmt:
				for _, o := range n.GetObjects() {
					names[nameFromParts(sqltree.DroppedRelation(n.GetRemoveType(), o))] = true
				}
			}
		})
	}
	delete(names, RelationName{})
	return slices.SortedFunc(maps.Keys(names), func(a, b RelationName) int {
		return cmp.Or(cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Name, b.Name))
	})
}

func nameFromParts(parts []string) RelationName {
	parts = append([]string{"", ""}, parts...) // parts may be empty or have no schema
	return RelationName{parts[len(parts)-2], parts[len(parts)-1]}
}

// SequenceOfCall returns the sequence that a call of setval sets or, if the call names a column with pg_get_serial_sequence, the table and
// that column.
func SequenceOfCall(call *pg.FuncCall) (sequenceOrTable *pg.RangeVar, column string) {
	if sqltree.UnqualifiedName(call.GetFuncname()) != "setval" || len(call.GetArgs()) == 0 {
		return nil, ""
	}
	name := sqltree.WithoutCast(call.GetArgs()[0])
	if inner := name.GetFuncCall(); sqltree.UnqualifiedName(inner.GetFuncname()) == "pg_get_serial_sequence" && len(inner.GetArgs()) == 2 {
		name, column = inner.GetArgs()[0], sqltree.StringConstant(inner.GetArgs()[1])
	}
	from := ParseStatement("TABLE " + sqltree.StringConstant(name)).GetSelectStmt().GetFromClause()
	return cmp.Or(from...).GetRangeVar(), column
}

// DisplayName returns the name of a relation as people write it, without the schema public.
func DisplayName(key string) string { return ops.Printable(strings.TrimPrefix(key, "public."), 80) }

// DisplayObject returns an object for use in a sentence, for example "the function total(int4)".
func DisplayObject(key string) string {
	if kind, name, arguments := SplitObjectKey(key); kind != "" {
		return "the " + kind + " " + DisplayName(name+arguments)
	}
	return DisplayName(key)
}

// ParseStatement returns nil unless PostgreSQL's parser takes the text for one statement.
func ParseStatement(sql string) *pg.Node {
	tree, _ := pg.Parse(sql)
	if len(tree.GetStmts()) != 1 {
		return nil
	}
	return tree.GetStmts()[0].GetStmt()
}

// ListParts returns the parts of a syntax tree that have one type, each before those inside it. The tree may be nil.
func ListParts[T proto.Message](tree *pg.Node) (parts []T) {
	sqltree.WalkMessages(tree.ProtoReflect(), func(m protoreflect.Message) {
		if part, hasType := m.Interface().(T); hasType && m.IsValid() {
			parts = append(parts, part)
		}
	})
	return parts
}

// ListSources returns the relations that a statement joins or queries. It omits the target of a write.
func ListSources(n *pg.Node) []*pg.RangeVar {
	return ops.Subtract(ops.Map(ListParts[*pg.Node](n), (*pg.Node).GetRangeVar), []*pg.RangeVar{nil})
}
