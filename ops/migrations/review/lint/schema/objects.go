package schema

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Functions, types and schemas have owners and privileges, as relations have. Their keys begin with their kind: "function
// public.total(int4)", "type public.mood", "schema shop".

// objectKinds maps PostgreSQL's object types to these kinds.
var objectKinds = map[pg.ObjectType]string{
	pg.ObjectType_OBJECT_FUNCTION: "function", pg.ObjectType_OBJECT_PROCEDURE: "function", pg.ObjectType_OBJECT_ROUTINE: "function",
	pg.ObjectType_OBJECT_TYPE: "type", pg.ObjectType_OBJECT_DOMAIN: "type", pg.ObjectType_OBJECT_SCHEMA: "schema",
}

// defaultPublicGrants are the privileges that everybody has on new objects, unless ALTER DEFAULT PRIVILEGES has changed them.
var defaultPublicGrants = map[string][]Grant{"function": {{Right: "EXECUTE"}}, "type": {{Right: "USAGE"}}}

// SplitObjectKey splits a key. The kind is empty for a relation. The arguments of a function include their brackets.
func SplitObjectKey(key string) (kind, name, arguments string) {
	kind, name, _ = strings.Cut(key, " ")
	if kind != "function" && kind != "type" && kind != "schema" {
		return "", key, ""
	}
	if i := strings.IndexByte(name, '('); i >= 0 {
		return kind, name[:i], name[i:]
	}
	return kind, name, ""
}

func (s *State) KeyOfObject(kind pg.ObjectType, o *pg.Node) string {
	f := o.GetObjectWithArgs()
	switch {
	case f == nil:
		return s.KeyOfNamedObject(objectKinds[kind], sqltree.NameParts(o), "")
	case !f.GetArgsUnspecified():
		return s.KeyOfNamedObject("function", sqltree.StringValues(f.GetObjname()), argumentTypesSQL(f.GetObjargs()))
	}
	prefix := s.KeyOfNamedObject("function", sqltree.StringValues(f.GetObjname()), "")
	for key := range s.access.overloads[prefix] { // without arguments, the name must be unique
		return key
	}
	return prefix
}

// KeyOfNamedObject searches the search path if the name has no schema.
func (s *State) KeyOfNamedObject(kind string, names []string, arguments string) string {
	switch {
	case kind == "" || len(names) == 0:
		return ""
	case kind == "schema":
		return "schema " + names[0]
	case len(names) > 1:
		return kind + " " + RelationKey(names[len(names)-2], names[len(names)-1]+arguments)
	}
	for _, schema := range s.SearchPath {
		if key := kind + " " + RelationKey(schema, names[0]+arguments); s.access.current[key].Owner != "" {
			return key
		}
	}
	return kind + " " + RelationKey(s.creationSchema(), names[0]+arguments)
}

// argumentTypesSQL returns the types of arguments in brackets, with their names in pg_type.
func argumentTypesSQL(types []*pg.Node) string {
	names := ops.Map(types, func(t *pg.Node) string { return formatCatalogueName(t.GetTypeName()) })
	return "(" + strings.Join(names, ",") + ")"
}

// formatCatalogueName returns the name of a type in pg_type, where that of an array begins with an underscore.
func formatCatalogueName(t *pg.TypeName) string {
	if len(t.GetArrayBounds()) > 0 {
		return "_" + sqltree.UnqualifiedTypeName(t)
	}
	return sqltree.UnqualifiedTypeName(t)
}

func listInputParameters(f *pg.CreateFunctionStmt) []*pg.Node {
	return cloneWithout(f.GetParameters(), func(p *pg.Node) bool {
		mode := p.GetFunctionParameter().GetMode()
		return mode == pg.FunctionParameterMode_FUNC_PARAM_OUT || mode == pg.FunctionParameterMode_FUNC_PARAM_TABLE
	})
}

func parameterType(p *pg.Node) *pg.Node {
	return &pg.Node{Node: &pg.Node_TypeName{TypeName: p.GetFunctionParameter().GetArgType()}}
}

// AcceptsCallsOf reports whether a statement creates a function with the name and the arguments of an old one, followed by
// arguments with defaults.
func AcceptsCallsOf(n *pg.Node, old *pg.ObjectWithArgs) bool {
	created := n.GetCreateFunctionStmt()
	inputs, count := listInputParameters(created), len(old.GetObjargs())
	hasSameName := slices.Equal(sqltree.StringValues(created.GetFuncname()), sqltree.StringValues(old.GetObjname()))
	if !hasSameName || old.GetArgsUnspecified() || len(inputs) <= count {
		return false
	}

	hasOldTypes := argumentTypesSQL(ops.Map(inputs[:count], parameterType)) == argumentTypesSQL(old.GetObjargs())
	return hasOldTypes && inputs[count].GetFunctionParameter().GetDefexpr() != nil
}

// CreatedObject returns the function, type or schema that a statement creates. mayReplace is true if the statement keeps the
// owner and the privileges of an existing object.
func (s *State) CreatedObject(n *pg.Node) (key string, mayReplace bool) {
	switch n := n.GetNode().(type) {
	case *pg.Node_CreateFunctionStmt:
		types := ops.Map(listInputParameters(n.CreateFunctionStmt), parameterType)
		key = s.KeyOfNamedObject("function", sqltree.StringValues(n.CreateFunctionStmt.GetFuncname()), argumentTypesSQL(types))
		return key, n.CreateFunctionStmt.GetReplace()
	case *pg.Node_CreateEnumStmt:
		return s.KeyOfNamedObject("type", sqltree.StringValues(n.CreateEnumStmt.GetTypeName()), ""), false
	case *pg.Node_CreateDomainStmt:
		return s.KeyOfNamedObject("type", sqltree.StringValues(n.CreateDomainStmt.GetDomainname()), ""), false
	case *pg.Node_CreateSchemaStmt:
		if name := n.CreateSchemaStmt.GetSchemaname(); name != "" { // otherwise the schema has the name of its owner
			return "schema " + name, n.CreateSchemaStmt.GetIfNotExists()
		}
	}
	return "", false
}

// trackCreatedObject records that the session's role owns a new function, type or schema, with the default grants.
func (s *State) trackCreatedObject(n *pg.Node, key string, mayReplace bool) {
	if mayReplace && s.access.current[key].Owner != "" {
		s.updateAccess(key, func(a *Access) { a.Function = NewFunction(n) })
		return
	}
	kind, name, _ := SplitObjectKey(key)
	schema := ""
	if kind != "schema" {
		schema, _ = SplitKey(name)
	}
	isTriggerFunction := sqltree.UnqualifiedTypeName(n.GetCreateFunctionStmt().GetReturnType()) == "trigger"
	s.created[key] = true
	s.access.set(key, Access{
		Owner: s.session.role, Grants: s.defaultGrants(kind, schema), IsTriggerFunction: isTriggerFunction, Function: NewFunction(n),
	})
}

// trackDroppedObject records that an object is gone. A schema takes its functions and types with it.
func (s *State) trackDroppedObject(key string) {
	if kind, schema, _ := SplitObjectKey(key); kind == "schema" {
		for known := range s.access.current {
			if _, name, _ := SplitObjectKey(known); strings.HasPrefix(name, schema+".") {
				s.access.remove(known)
			}
		}
	}
	s.access.remove(key)
}

// trackRenamedObject moves the owner and the privileges to the new name.
func (s *State) trackRenamedObject(oldKey, newName string) {
	newKey := RenameObjectKey(oldKey, newName)
	access := s.access.current[oldKey]
	s.trackDroppedObject(oldKey)
	s.enumLabels[newKey], s.enumLabels[oldKey] = s.enumLabels[oldKey], ""
	s.access.set(newKey, access)
}

// RenameObjectKey returns the key that a function, type or schema has under another name.
func RenameObjectKey(key, newName string) string {
	kind, name, arguments := SplitObjectKey(key)
	return kind + " " + name[:strings.LastIndexByte(name, '.')+1] + newName + arguments
}
