package access

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// checkExposedRows finds objects that show rows to roles that could not read them before: new tables without row security that
// everyone can reach, copies of protected tables, and views and functions that read with the rights of their owner.
func (r *review) checkExposedRows() {
	for _, o := range r.changed {
		definition := r.findDefinition(o.Key)
		switch exposedCopy, cause := r.findExposedCopy(o); {
		case exposedCopy.Message != "":
			r.addFinding(exposedCopy, cause)
		case o.After.StoresRows:
			r.addFinding(r.findOpenTable(o, definition), definition)
		case len(o.After.Sources) > 0:
			r.addFinding(r.findExposedView(o, definition), definition)
		default:
			r.addFinding(r.findExposedFunction(o), definition)
		}
	}
}

func isMaterializedView(definition Statement) bool {
	return definition.Node.GetCreateTableAsStmt().GetObjtype() == pg.ObjectType_OBJECT_MATVIEW
}

func (r *review) findOpenTable(o changedObject, definition Statement) Finding {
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
	if isMaterializedView(definition) {
		if containsOnly(roles, func(role string) bool { return r.canReadAll(role, r.State.AccessTo(o.Key).CopiedFrom) }) {
			f.Severity = ops.OK
		}
		f.SaferSQL = revokeFromPublicRoles(o.Key)
		return f.withMessage("%s can read all rows of the new materialized view %s.", formatRoleList(roles), schema.DisplayName(o.Key))
	}

	f.SaferSQL = safersql.AlterTable(o.Key, "ENABLE ROW LEVEL SECURITY") + " -- and create its policies"
	if r.mayGetRowSecurity(o) {
		return r.mentionEventTrigger(f, roles)
	}

	verbs := "read"
	if containsOnly(roles, func(role string) bool { return r.after.HasGrant(role, "UPDATE", o.After) }) {
		verbs = "read and write"
	}
	if r.dependsOnAssumedGrants(o.Key) {
		f.Why = "So " + formatRoleList(roles) + " may " + verbs + " all rows."
		f.Plural = NewPlural("Row security is off for the new tables", f.Why, schema.DisplayName(o.Key))
		return f.withMessage("The new table %s has no row security.", schema.DisplayName(o.Key))
	}

	opening := formatRoleList(roles) + " can " + verbs + " all rows of the new tables"
	f.Plural = NewPlural(opening, strings.TrimSpace("They have no row security. "+f.Why), schema.DisplayName(o.Key))
	return f.withMessage("%s can %s all rows of the new table %s. It has no row security.", formatRoleList(roles), verbs, schema.DisplayName(o.Key))
}

// mayGetRowSecurity reports whether an event trigger may protect a new table. It cannot if the files turn that off.
func (r *review) mayGetRowSecurity(o changedObject) bool {
	if r.State.RowSecurityTrigger == "" || o.After.FormerKey != "" || o.After.HasRowSecurity {
		return false
	}

	return !slices.ContainsFunc(r.Statements, func(s Statement) bool {
		isTable := r.State.KeyOfRelation(s.Node.GetAlterTableStmt().GetRelation()) == o.Key
		return isTable && sqltree.HasAlterCommand(s.Node, pg.AlterTableType_AT_DisableRowSecurity)
	})
}

// mentionEventTrigger words the finding about such a table. It keeps its severity, because the trigger may skip it.
func (r *review) mentionEventTrigger(f Finding, roles []string) Finding {
	trigger := ops.PrintableName(r.State.RowSecurityTrigger)
	opening := "Only the event trigger " + trigger + " may turn on row security for"
	f.Why = formatRoleList(roles) + " can read all rows if it does not. dbbot cannot try event triggers."
	f.Plural = NewPlural(opening+" the new tables", f.Why, schema.DisplayName(f.Table))
	return f.withMessage("%s the new table %s.", opening, schema.DisplayName(f.Table))
}

// canReadAll reports whether a role can read all rows of the relations, among which may be the one that a statement creates.
func (r *review) canReadAll(role string, keys []string) bool {
	return len(keys) > 1 && containsOnly(keys, func(key string) bool {
		a, _ := r.after.Find(key)
		return r.after.RowAccess(key, a, role, "SELECT").Level == schema.AllRows
	})
}

func revokeFromPublicRoles(key string) string {
	return "REVOKE ALL ON " + safersql.Relation(key) + " FROM PUBLIC, anon, authenticated;"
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

	verbs := "read"
	canWrite := o.After.IsUpdatableView && containsOnly(roles, func(role string) bool { return r.after.HasGrant(role, "UPDATE", o.After) })
	if canWrite {
		verbs = "read and change"
	}

	f := Finding{Table: o.Key, Why: "The view runs with its owner's rights, so row security does not apply."}
	opening := formatRoleList(roles) + " can " + verbs + " protected rows through the views"
	f.Plural = NewPlural(opening, ownersRightsText, schema.DisplayName(o.Key))
	switch query := definition.Node.GetViewStmt().GetQuery().GetSelectStmt(); {
	case showsOnlyCounts(query):
		f.Severity, f.Why = ops.OK, "The view only counts them."
	case o.IsNew && r.State.ExposesNewTables && !slices.ContainsFunc(roles, isPublicRole):
		f.Severity, f.Why = ops.OK, "No caller of Supabase's API has these roles."
	case !wasInvoker && isSubset(roles, publicRoles) && r.selectsRowsOfCaller(query):
		f.Severity, f.Why = ops.OK, "Its filter asks who calls, and applies instead of row security."
	case wasInvoker && definition.Tag != "ALTER VIEW":
		f.Severity, f.Why = ops.Critical, "It is recreated without security_invoker, so row security no longer applies."
		f.Plural = Plural{}
	}

	f.SaferSQL = "ALTER VIEW " + safersql.Relation(o.Key) + " SET (security_invoker = true);"
	if r.State.Version != 0 && r.State.Version < 15 {
		f.SaferSQL = "REVOKE SELECT ON " + safersql.Relation(o.Key) + " FROM anon, authenticated;"
	}
	const format = "%s can %s rows of %s through the view %s."
	return f.withMessage(format, formatRoleList(roles), verbs, schema.DisplayName(source), schema.DisplayName(o.Key))
}

func showsOnlyCounts(query *pg.SelectStmt) bool {
	return len(query.GetTargetList()) > 0 && !slices.ContainsFunc(query.GetTargetList(), func(target *pg.Node) bool {
		return sqltree.UnqualifiedName(target.GetResTarget().GetVal().GetFuncCall().GetFuncname()) != "count"
	})
}

// findExposedCopy finds a table that gets the rows of a protected one. Only the statements show where rows come from. The
// policies of an existing table say which of its rows people should see.
func (r *review) findExposedCopy(o changedObject) (Finding, Statement) {
	hasOldRows := func(key string) bool { return !r.State.IsCreated(key) || len(r.State.AccessTo(key).CopiedFrom) > 0 }
	source, roles := r.findExposedSource(o, ops.Filter(r.State.AccessTo(o.Key).CopiedFrom, hasOldRows))
	if source == "" || o.Before.HasRowSecurity && o.After.HasRowSecurity {
		return Finding{}, Statement{}
	}

	cause := r.findCause(o.Key, func(c schema.AccessChange) bool {
		return slices.Contains(c.After.CopiedFrom[min(len(c.Before.CopiedFrom), len(c.After.CopiedFrom)):], source)
	})
	f := Finding{Table: o.Key, Severity: ops.Critical, Why: cmp.Or(publicKeyWarning(roles), "Row security does not protect them there.")}
	f.SaferSQL = safersql.AlterTable(o.Key, "ENABLE ROW LEVEL SECURITY") + " -- in the same file"
	if isMaterializedView(cause) {
		f.SaferSQL = revokeFromPublicRoles(o.Key)
	}
	if r.mayGetRowSecurity(o) && !isMaterializedView(cause) {
		return r.mentionEventTrigger(f, roles), cause
	}
	f.Plural = NewPlural(formatRoleList(roles)+" can read copies of protected rows in", f.Why, schema.DisplayName(o.Key))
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
			isExempt = isExempt || slices.Contains(publicRoles, role) && !isSameForAllCallers(r.after, o.Key, o.After, role, "SELECT")
			return !isExempt && level > r.after.RowAccess(source, access, role, "SELECT").Level
		})
		if len(roles) > 0 {
			return source, roles
		}
	}
	return "", nil
}
