package access

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// findExposedFunction finds a function that reads or writes with the rights of its owner, if everyone can call it or if it had
// its caller's rights before. Functions that ask who calls them, and those of triggers, are fine.
func (r *review) findExposedFunction(o changedObject) Finding {
	function, old := o.After.Function, o.Before.Function
	isRedefined := function != old || o.IsRecreated
	if !isRedefined || o.After.IsTriggerFunction || strings.HasSuffix(function.ResultType, "trigger") || !usesRowsForAnyCaller(function) {
		return Finding{}
	}

	roles := ops.Filter(r.listRoles(o), func(role string) bool {
		mayCall := r.after.CanUseSchemaOf(o.Key, role) && slices.Contains(o.After.Grants, schema.Grant{Role: role, Right: "EXECUTE"})
		hasSecretKey := r.State.ExposesNewTables && role == "service_role" // it may use all rows anyway
		return mayCall && (role == "" || role != o.After.Owner) && !hasSecretKey
	})
	publicCallers, gainsOwnersRights := ops.Filter(roles, isPublicRole), !o.IsNew && !old.RunsAsOwner
	if len(roles) == 0 || len(publicCallers) == 0 && !gainsOwnersRights {
		return Finding{}
	}

	severity, grantees := ops.OK, "PUBLIC"
	if r.State.ExposesNewTables {
		severity, grantees = ops.Warning, "PUBLIC, anon, authenticated"
	}
	if gainsOwnersRights {
		severity = ops.Warning
	}

	wasAsOpen := usesRowsForAnyCaller(old) && !r.hasGuard(o.Key, old) && (!function.WritesRows() || old.WritesRows())
	wasAsOpen = wasAsOpen && old.ResultType == function.ResultType && old.ReturnsSet == function.ReturnsSet
	isHarmless := r.isHarmlessForAnyCaller(o.Key, function) || r.receivesForm(o.Key, function) || r.readsOnlyOpenTables(o, roles)
	if wasAsOpen || isHarmless || r.isPublishedWithKey(o) || r.hasGuard(o.Key, function) {
		severity = ops.OK
	}

	f := Finding{
		Severity: severity,
		Why:      "It runs with its owner's rights, so row security does not apply.",
		SaferSQL: "REVOKE EXECUTE ON " + safersql.Object(o.Key) + " FROM " + grantees + ";",
	}
	if len(publicCallers) == 0 {
		f.SaferSQL = "ALTER " + safersql.Object(o.Key) + " SECURITY INVOKER;"
		return f.withMessage("%s can now call %s with its owner's rights.", formatRoleList(roles), schema.DisplayObject(o.Key))
	}

	role := formatRoleList(publicCallers[:1])
	_, name, _ := schema.SplitObjectKey(o.Key)
	f.Plural = NewPlural(role+" can call the functions", ownersRightsText, schema.DisplayName(name))
	return f.withMessage("%s can call %s.", role, schema.DisplayObject(o.Key))
}

// isOutsideAPI is true for a function that only other functions and policies call, as Supabase publishes only the schema public.
func (r *review) isOutsideAPI(key string) bool {
	kind, name, _ := schema.SplitObjectKey(key)
	schemaName, _ := schema.SplitKey(name)
	return r.State.ExposesNewTables && kind == "function" && slices.Contains(privateSchemas, schemaName)
}

// privateSchemas are the usual names of schemas that teams keep out of Supabase's API.
var privateSchemas = []string{"private", "internal", "app_private"}

func (r *review) hasGuard(key string, f schema.Function) bool {
	return functionHasGuard.MatchString(f.Body) || r.callsCallerCheck(key, f.Body) || r.wrapsFunctionThatAsksWhoCalls(f.Body)
}

// wrapsFunctionThatAsksWhoCalls reports whether a body does nothing but call such a function, usually one of a private schema.
func (r *review) wrapsFunctionThatAsksWhoCalls(body string) bool {
	match := onlyCall.FindStringSubmatch(sqltree.RemoveComments(body))
	return match != nil && slices.ContainsFunc(r.bodies()[match[1]], asksWhoCalls.MatchString)
}

// isHarmlessForAnyCaller reports whether a function returns at most one key or number, and writes at most a counter of visits.
func (r *review) isHarmlessForAnyCaller(key string, f schema.Function) bool {
	if f.Body == "" || f.ReturnsSet {
		return false
	}

	f.Body = incrementOfCounter.ReplaceAllString(f.Body, "")
	switch {
	case f.WritesRows(), f.ResultType == "uuid" && strings.Contains(f.Body, "auth.users"): // it finds a user by an address
		return false
	case slices.Contains([]string{"numeric", "float4", "float8"}, f.ResultType):
		return r.isGrantedTo("anon", key)
	case f.ResultType == "void":
		return !functionUsesRows.MatchString(f.Body)
	}
	return r.returnsOneKey(f)
}

// receivesForm reports whether a file publishes a function that only inserts what visitors send, and takes no id of a user.
func (r *review) receivesForm(key string, f schema.Function) bool {
	_, _, arguments := schema.SplitObjectKey(key)
	code := sqltree.RemoveComments(f.Body)
	return f.WritesRows() && !usesOldRows.MatchString(code) && !strings.Contains(arguments, "uuid") && r.isGrantedTo("anon", key)
}

// isPublishedWithKey reports whether anon is meant to call a function whose callers must know a random value: a token, as in
// the link of an e-mail, or the id of a row that they cannot list. The id of a user or a team is no such value.
func (r *review) isPublishedWithKey(o changedObject) bool {
	hasToken, hasKey, hasListedID := false, false, false
	for _, node := range r.findDefinition(o.Key).Node.GetCreateFunctionStmt().GetParameters() {
		p := node.GetFunctionParameter()
		typeName := sqltree.UnqualifiedTypeName(p.GetArgType())
		isRequired := !isOptionalFilter(p.GetName(), o.After.Function.Body)
		switch {
		case p.GetMode() == pg.FunctionParameterMode_FUNC_PARAM_TABLE, p.GetMode() == pg.FunctionParameterMode_FUNC_PARAM_OUT:
		case strings.Contains(p.GetName(), "token") && textType.MatchString(typeName):
			hasToken = hasToken || isRequired
		case typeName != "uuid":
		case namesPeople.MatchString(p.GetName()), !idParameter.MatchString(p.GetName()):
			return false
		case r.isIDOfUnlistedRow(p.GetName()):
			hasKey = hasKey || isRequired
		default:
			hasListedID = true
		}
	}

	wasPublished := o.Before.Function.RunsAsOwner && slices.Contains(o.Before.Grants, schema.Grant{Role: "anon", Right: "EXECUTE"})
	return (hasToken || hasKey && !hasListedID) && (wasPublished || r.isGrantedTo("anon", o.Key))
}

// isOptionalFilter reports whether a query of the function matches all rows if the parameter is NULL.
func isOptionalFilter(parameter, body string) bool {
	forms := []string{`\b(?:where|and)[\s(]+NAME\s+is\s+null\s+or\b`, `=\s*NAME\s+or\s+NAME\s+is\s+null`, `=\s*coalesce\(\s*NAME\s*,\s*\w`}
	pattern := strings.ReplaceAll(strings.Join(forms, "|"), "NAME", regexp.QuoteMeta(parameter))
	return regexp.MustCompile("(?i)" + strings.ToValidUTF8(pattern, "")).MatchString(body)
}

// isIDOfUnlistedRow judges a parameter by its name. For p_lead_id, there must be a table such as leads or sales_leads.
func (r *review) isIDOfUnlistedRow(parameter string) bool {
	tableName := regexp.MustCompile(`[._]` + idParameter.FindStringSubmatch(parameter)[1] + `s?$`)
	keys := ops.Filter(r.after.ListKeys("public."), tableName.MatchString)

	return len(keys) > 0 && !slices.ContainsFunc(keys, func(key string) bool {
		table, _ := r.after.Find(key)
		return slices.ContainsFunc(publicRoles, func(role string) bool { return isSameForAllCallers(r.after, key, table, role, "SELECT") })
	})
}

// readsOnlyOpenTables reports whether a function of the plan only reads what its callers can read themselves.
func (r *review) readsOnlyOpenTables(o changedObject, callers []string) bool {
	definition := r.findDefinition(o.Key)
	if definition.Node.GetCreateFunctionStmt() == nil || o.After.Function.WritesRows() {
		return false
	}

	queries, isComplete := definition.ParseFunctionBody()
	body := pg.MakeListNode(queries)
	tables := ops.Map(schema.ListSources(body), r.State.KeyOfRelation)
	subqueries := ops.Map(schema.ListParts[*pg.CommonTableExpr](body), (*pg.CommonTableExpr).GetCtename)

	isOpen := func(key string) bool {
		table, exists := r.after.Find(key)
		if _, name := schema.SplitKey(key); !exists {
			return slices.Contains(subqueries, name) && strings.HasPrefix(key, "public.")
		}
		return table.StoresRows && containsOnly(callers, func(role string) bool {
			role = cmp.Or(role, "anon")
			return r.after.RowAccess(key, table, role, "SELECT").Level == schema.AllRows && showsWholeRowsToAllCallers(r.after, key, table, role)
		})
	}
	isOwnCall := func(n *pg.Node) bool {
		return r.bodies()[sqltree.UnqualifiedName(n.GetFuncCall().GetFuncname())] != nil
	}
	return isComplete && len(tables) > 0 && countNodes(body, isOwnCall) == 0 && containsOnly(tables, isOpen)
}

// returnsOneKey reports whether the result is one flag, integer, id or enum value. Policies look up a user's role or team like this.
func (r *review) returnsOneKey(f schema.Function) bool {
	_, isOwnType := r.after.Find("type public." + f.ResultType)
	_, isDomain := r.State.Domains["public."+f.ResultType]
	return isOwnType && !isDomain || slices.Contains([]string{"bool", "int2", "int4", "int8", "uuid"}, f.ResultType)
}

// isGrantedTo reports whether a file grants this function to a role by name. It ignores GRANT ALL, which dumps write for every function.
func (r *review) isGrantedTo(role, key string) bool {
	return slices.ContainsFunc(r.Statements, func(s Statement) bool {
		g := s.Node.GetGrantStmt()
		namesFunction := slices.ContainsFunc(g.GetObjects(), func(o *pg.Node) bool { return r.State.KeyOfObject(g.GetObjtype(), o) == key })
		return namesFunction && g.GetIsGrant() && len(g.GetPrivileges()) > 0 && slices.Contains(r.State.RoleNames(g.GetGrantees()), role)
	})
}

// usesRowsForAnyCaller returns true if the body is unknown.
func usesRowsForAnyCaller(f schema.Function) bool {
	code := sqltree.RemoveComments(f.Body)
	return f.RunsAsOwner && (code == "" || functionUsesRows.MatchString(code)) && !asksWhoCalls.MatchString(code)
}

var (
	functionUsesRows = lazyregexp.New(`(?i)\b(?:select|insert|update|delete|perform|execute|merge|truncate)\b`)
	usesOldRows      = lazyregexp.New(`(?i)\b(?:from|update|perform|execute|merge|truncate|call)\b`)
	idParameter      = lazyregexp.New(`^(?:\w?_)?(\w+)_id$`)
	namesPeople      = lazyregexp.New(`user|profile|owner|account|member|customer|client|org|team|tenant|workspace|company|project|group`)
	// onlyCall matches a body such as SELECT private.cancel($1).
	onlyCall = lazyregexp.New(`(?i)^\s*(?:begin\s+)?(?:select|perform|return)\s+(?:\*\s+from\s+)?(?:\w+\.)?(\w+)\s*\([^();]*\)[\s;]*(?:end[\s;]*)?$`)
	// incrementOfCounter matches a statement such as UPDATE posts SET views = views + 1 WHERE id = $1.
	incrementOfCounter = lazyregexp.New(`(?i)\bupdate\s+[\w."]+\s+set\s+` +
		`(?:\w+_)?(?:view|click|visit|download|play)s?(?:_count)?\s*=[\w\s(),.]+\+\s*1\s+where\s[^;)]*`)
	// functionHasGuard matches a function that fails unless another function agrees, which usually checks the caller.
	functionHasGuard = lazyregexp.New(`(?i)\bif\s+not[\s(]+\w+\.\w+\s*\([^;]*\bthen\s+raise\s`)
)
