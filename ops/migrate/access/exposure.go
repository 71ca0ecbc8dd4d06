package access

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrate/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// checkExposedRows finds objects that show rows to roles that could not read them before: new tables without row security that
// everyone can reach, copies of protected tables, and views and functions that read with the rights of their owner.
func (r *review) checkExposedRows() {
	for _, o := range r.changed {
		f, cause := r.findExposedCopy(o)
		switch {
		case f.Message != "":
		case !o.After.StoresRows && len(o.After.Sources) > 0:
			cause = r.findDefinition(o.Key)
			f = r.findExposedView(o, cause)
		case o.After.StoresRows:
			f, cause = r.findOpenTable(o), r.findDefinition(o.Key)
		default:
			f, cause = r.findExposedFunction(o), r.findDefinition(o.Key)
		}
		r.addFinding(f, cause)
	}
}

func (r *review) findOpenTable(o changedObject) Finding {
	if !r.State.ExposesNewTables || o.After.HasRowSecurity || o.After.FormerKey != "" {
		return Finding{}
	}

	roles := ops.Filter(r.listRoles(o), func(role string) bool {
		return isPublicRole(role) && r.after.RowAccess(o.Key, o.After, role, "SELECT").Level == schema.AllRows
	})
	if len(roles) == 0 {
		return Finding{}
	}

	f := Finding{Table: o.Key, Why: publicKeyWarning(roles)}
	f.SaferSQL = safersql.AlterTable(o.Key, "ENABLE ROW LEVEL SECURITY") + " -- and create its policies"
	return f.withMessage("%s can read all rows of the new table %s. It has no row security.", formatRoleList(roles), schema.DisplayName(o.Key))
}

// findExposedView ignores a view that showed the same tables before. A rehearsal compares the filters of such a view. Without
// one, each new definition counts.
func (r *review) findExposedView(o changedObject, definition Statement) Finding {
	wasInvoker := slices.Contains(o.Before.Options, "security_invoker")
	isRedefined := o.Before.ViewSQL != o.After.ViewSQL
	newSources := ops.Filter(o.After.Sources, func(source string) bool {
		gainsReaders := o.IsRecreated && len(r.listRoles(o)) > len(r.listRoles(changedObject{Before: o.Before}))
		return wasInvoker || isRedefined || gainsReaders || !slices.Contains(o.Before.Sources, source)
	})

	source, roles := r.findExposedSource(o, newSources)
	if source == "" || slices.Contains(o.After.Options, "security_invoker") {
		return Finding{}
	}

	f := Finding{Table: o.Key, Why: "The view reads with its owner's rights, so row security does not apply."}
	if showsOnlyCounts(definition.Node.GetViewStmt().GetQuery().GetSelectStmt()) {
		f.Severity, f.Why = ops.OK, "The view only counts them."
	}
	f.SaferSQL = "ALTER VIEW " + safersql.Relation(o.Key) + " SET (security_invoker = true);"
	if r.State.Version != 0 && r.State.Version < 15 {
		f.SaferSQL = "REVOKE SELECT ON " + safersql.Relation(o.Key) + " FROM anon, authenticated;"
	}
	return f.withMessage("%s can read rows of %s through the view %s.", formatRoleList(roles), schema.DisplayName(source), schema.DisplayName(o.Key))
}

func showsOnlyCounts(query *pg.SelectStmt) bool {
	return len(query.GetTargetList()) > 0 && !slices.ContainsFunc(query.GetTargetList(), func(target *pg.Node) bool {
		return sqltree.UnqualifiedName(target.GetResTarget().GetVal().GetFuncCall().GetFuncname()) != "count"
	})
}

// findExposedCopy finds a table that gets the rows of a protected one. Only the statements show where rows come from. The
// policies of an existing table say which of its rows people should see.
func (r *review) findExposedCopy(o changedObject) (Finding, Statement) {
	source, roles := r.findExposedSource(o, r.State.AccessTo(o.Key).CopiedFrom)
	if source == "" || o.Before.HasRowSecurity && o.After.HasRowSecurity {
		return Finding{}, Statement{}
	}

	cause := r.findCause(o.Key, func(c schema.AccessChange) bool {
		return slices.Contains(c.After.CopiedFrom[min(len(c.Before.CopiedFrom), len(c.After.CopiedFrom)):], source)
	})
	f := Finding{Table: o.Key, Severity: ops.Critical, Why: cmp.Or(publicKeyWarning(roles), "Row security does not protect them there.")}
	f.SaferSQL = safersql.AlterTable(o.Key, "ENABLE ROW LEVEL SECURITY") + " -- in the same file"
	if cause.Node.GetCreateTableAsStmt().GetObjtype() == pg.ObjectType_OBJECT_MATVIEW {
		f.SaferSQL = "REVOKE ALL ON " + safersql.Relation(o.Key) + " FROM PUBLIC, anon, authenticated;"
	}
	const format = "%s can read the copied rows of %s in %s."
	return f.withMessage(format, formatRoleList(roles), schema.DisplayName(source), schema.DisplayName(o.Key)), cause
}

// findExposedSource returns the first source with row security of which some roles can read fewer rows than of the relation.
func (r *review) findExposedSource(o changedObject, sources []string) (source string, roles []string) {
	for _, source := range sources {
		access, isKnown := r.after.Find(source)
		isOfSupabase := !isKnown && strings.HasPrefix(source, "auth.") // no migration creates these tables
		if source == o.Key || !access.HasRowSecurity && !isOfSupabase {
			continue
		}

		roles = ops.Filter(r.listRoles(o), func(role string) bool {
			level := r.after.RowAccess(o.Key, o.After, role, "SELECT").Level
			isExempt := role == o.After.Owner || slices.Contains(r.after.BypassRLSRoles, role)
			return !isExempt && level > r.after.RowAccess(source, access, role, "SELECT").Level
		})
		if len(roles) > 0 {
			return source, roles
		}
	}
	return "", nil
}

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
		return mayCall && (role == "" || role != o.After.Owner)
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

	wasAsOpen := usesRowsForAnyCaller(old) && !functionHasGuard.MatchString(old.Body) && (!function.WritesRows() || old.WritesRows())
	wasAsOpen = wasAsOpen && old.ResultType == function.ResultType && old.ReturnsSet == function.ReturnsSet
	returnsOneDecimal := !function.ReturnsSet && slices.Contains([]string{"numeric", "float4", "float8"}, function.ResultType)
	isHarmlessRead := !function.WritesRows() && (r.returnsOneKey(function) || returnsOneDecimal && r.isGrantedToAnon(o.Key))
	if wasAsOpen || isHarmlessRead || functionHasGuard.MatchString(function.Body) {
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
	return f.withMessage("%s can call %s.", formatRoleList(publicCallers[:1]), schema.DisplayObject(o.Key))
}

// returnsOneKey reports whether the result is one flag, integer, id or enum value. Policies look up a user's role or team like this.
func (r *review) returnsOneKey(f schema.Function) bool {
	_, isOwnType := r.after.Find("type public." + f.ResultType)
	_, isDomain := r.State.Domains["public."+f.ResultType]
	return !f.ReturnsSet && (isOwnType && !isDomain || slices.Contains([]string{"bool", "int2", "int4", "int8", "uuid"}, f.ResultType))
}

// isGrantedToAnon reports whether a file publishes this function by name. It ignores GRANT ALL, which dumps write for every function.
func (r *review) isGrantedToAnon(key string) bool {
	return slices.ContainsFunc(r.Statements, func(s Statement) bool {
		g := s.Node.GetGrantStmt()
		namesFunction := slices.ContainsFunc(g.GetObjects(), func(o *pg.Node) bool { return r.State.KeyOfObject(g.GetObjtype(), o) == key })
		return namesFunction && g.GetIsGrant() && len(g.GetPrivileges()) > 0 && slices.Contains(r.State.RoleNames(g.GetGrantees()), "anon")
	})
}

// usesRowsForAnyCaller returns true if the body is unknown.
func usesRowsForAnyCaller(f schema.Function) bool {
	return f.RunsAsOwner && (f.Body == "" || functionUsesRows.MatchString(f.Body)) && !functionChecksCaller.MatchString(f.Body)
}

var (
	functionUsesRows = lazyregexp.New(`(?i)\b(?:select|insert|update|delete|perform|execute|merge|truncate)\b`)
	// functionHasGuard matches a function that fails unless another function agrees, which usually checks the caller.
	functionHasGuard = lazyregexp.New(`(?i)\bif\s+not[\s(]+\w+\.\w+\s*\([^;]*\bthen\s+raise\s`)
	// functionChecksCaller matches the ways in which a function finds out who calls it.
	functionChecksCaller = lazyregexp.New(`(?i)auth\.(?:uid|jwt|role|email)\s*\(|request\.jwt|` +
		`\b(?:session_user|current_setting|has_\w+_privilege|pg_has_role)\b`)
)
