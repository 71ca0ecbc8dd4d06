package schema

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Function is the part of a function's definition that decides what its callers can do with it.
type Function struct {
	RunsAsOwner    bool // SECURITY DEFINER
	SetsSearchPath bool
	Body           string // may be empty unless the function runs as its owner
	ResultType     string // as in pg_type; may be empty like Body
	ReturnsSet     bool
}

// ValueGeneratingExtensions have volatile functions in C, which only compute values.
var ValueGeneratingExtensions = []string{"pgcrypto", "uuid-ossp", "pg_uuidv7", "pgx_ulid", "ulid", "pg_idkit"}

// NewFunction returns the function that a statement creates. It is zero for other statements.
func NewFunction(n *pg.Node) Function {
	created := n.GetCreateFunctionStmt()
	f := Function{Body: script.FunctionBody(n), ResultType: formatCatalogueName(created.GetReturnType())}
	f.ReturnsSet = created.GetReturnType().GetSetof()
	if created.GetSqlBody() != nil {
		f.Body = sqltree.Deparse(n)
	}
	return f.withOptions(created.GetOptions())
}

func (f Function) withOptions(options []*pg.Node) Function {
	if security := script.FindOption(options, "security"); security != nil {
		f.RunsAsOwner = security.GetArg().GetBoolean().GetBoolval()
	}
	f.SetsSearchPath = f.SetsSearchPath || SetsSearchPath(options)
	return f
}

// UsesCallersSearchPath reports whether the function has the rights of its owner, but finds names where its caller wants.
func (f Function) UsesCallersSearchPath() bool { return f.RunsAsOwner && !f.SetsSearchPath }

var writingCommand = lazyregexp.New(`(?i)\b(?:insert|update|delete|perform|execute|merge|truncate|call)\s`)

func (f Function) WritesRows() bool { return writingCommand.MatchString(f.Body) }

// IsConditionOfPolicy reports whether the function only reads and returns a boolean: the usual way to avoid recursive policies.
func (f Function) IsConditionOfPolicy() bool { return f.ResultType == "bool" && !f.WritesRows() }

// SetsSearchPath reports whether the options of CREATE FUNCTION or ALTER FUNCTION give the function its own search path.
func SetsSearchPath(options []*pg.Node) bool {
	return slices.ContainsFunc(options, func(o *pg.Node) bool {
		setting := o.GetDefElem().GetArg().GetVariableSetStmt()
		return setting.GetName() == "search_path" && setting.GetKind() != pg.VariableSetKind_VAR_RESET
	})
}

func (s *State) trackAlteredFunction(n *pg.AlterFunctionStmt) {
	key := s.KeyOfObject(pg.ObjectType_OBJECT_FUNCTION, &pg.Node{Node: &pg.Node_ObjectWithArgs{ObjectWithArgs: n.GetFunc()}})
	s.updateAccess(key, func(a *Access) { a.Function = a.Function.withOptions(n.GetActions()) })
}

// MayOthersCreateFunctions reports whether a role without the rights of the session's role may create functions and
// operators in some schema. At Supabase, only the roles of the API count, because the others belong to the service.
func (s *State) MayOthersCreateFunctions() bool {
	if s.Schemas == nil {
		return !s.ExposesNewTables
	}

	isOther := func(role string) bool {
		if s.ExposesNewTables {
			return role == "" || role == "anon" || role == "authenticated"
		}
		return role != "pg_database_owner" && !s.HasRole(role, s.session.role)
	}
	for key, a := range s.access.current {
		mayCreate := func(g Grant) bool { return g.Right == "CREATE" && isOther(g.Role) }
		if strings.HasPrefix(key, "schema ") && slices.ContainsFunc(a.Grants, mayCreate) {
			return true
		}
	}
	return false
}
