package access

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// apiRoles are the roles with which Supabase's API uses the database.
var apiRoles = []string{"anon", "authenticated", "service_role"}

const noDefaultGrantsText = "Requests fail with \"permission denied\". Supabase no longer adds these grants by default."

// isOfAPI also returns true for PUBLIC, whose privileges these roles have.
func (r *review) isOfAPI(role string) bool {
	return r.State.ExposesNewTables && (role == "" || slices.Contains(apiRoles, role))
}

// usesAPI is false for an application that connects directly, for example with Prisma.
func (r *review) usesAPI() bool {
	hasSupabaseFiles := r.State.Tool.Definition().ImpliesSupabase || len(r.State.AssumedGrants) > 0
	return hasSupabaseFiles || slices.ContainsFunc(r.ActiveRoles, r.isOfAPI)
}

// dependsOnAssumedGrants reports whether the callers of the API can use a new relation only with the old defaults.
func (r *review) dependsOnAssumedGrants(key string) bool {
	a, _ := r.after.Find(key)
	isGranted := func(a schema.Access) bool {
		return r.hasAnyRight("anon", schema.RowPrivileges, a) || r.hasAnyRight("authenticated", schema.RowPrivileges, a)
	}
	return a.FormerKey == "" && isGranted(a) && !isGranted(a.WithoutAssumedGrants())
}

// checkGrantsOfAPI finds forgotten grants to the roles of Supabase's API, which new tables no longer get by default.
// Other tables do not show what these roles need, so only policies lead to the advice of a grant.
func (r *review) checkGrantsOfAPI() {
	if !r.State.ExposesNewTables || r.mayGrantUnseen() {
		return
	}

	for _, o := range r.changed {
		if o.IsNew || o.IsRecreated {
			o.After = o.After.WithoutAssumedGrants()
		}

		hasWarned := r.checkGrantsOfPolicies(o)
		if !hasWarned {
			definition := r.findDefinition(o.Key)
			r.addFinding(r.findUnusableObject(o, definition), definition)
		}
	}
}

// mayGrantUnseen reports whether a DO block may build a GRANT, which only a rehearsal would show.
func (r *review) mayGrantUnseen() bool {
	return r.isSimulated && slices.ContainsFunc(r.Statements, func(s Statement) bool {
		text := strings.ToLower(s.Text)
		return s.Node.GetDoStmt() != nil && strings.Contains(text, "execute") && strings.Contains(text, "grant ")
	})
}

// findUnusableObject finds a new table, view or function of the schema public that no role of the API can use, unless
// the plan closes it on purpose. It has a note for a table that only the server cannot use.
func (r *review) findUnusableObject(o changedObject, definition Statement) Finding {
	kind, key, _ := schema.SplitObjectKey(o.Key)
	schemaName, _ := schema.SplitKey(key)
	word, privileges := describeUseByAPI(kind, o.After, definition)
	isNew := o.IsNew || (o.IsRecreated && len(o.After.AssumedGrants) > 0) // checkMissingGrants reports the others
	canUse := func(role string) bool { return r.hasAnyRight(role, privileges, o.After) }
	isClosed := slices.ContainsFunc(r.listRevokedGrants(o.Key), func(g schema.Grant) bool {
		return g.Role == "service_role" || (kind == "function" && slices.Contains(publicRoles, g.Role))
	})
	if schemaName != "public" || word == "" || !isNew || isClosed || canUse("service_role") {
		return Finding{}
	}

	name := schema.DisplayName(key)
	f := Finding{Severity: ops.OK, Why: "That matters only if code uses it through the API."}
	if kind == "" {
		f.Table = o.Key
	}
	if slices.ContainsFunc(publicRoles, canUse) {
		if word != "table" || !r.usesAPI() {
			return Finding{}
		}
		f.Why = "That matters only if code with the secret key uses it."
		return f.withMessage("service_role cannot use the new table %s.", name)
	}

	const opening = "No role of Supabase's API can use the new "
	if r.usesAPI() && !r.hasOtherPurpose(o, definition) {
		f.Severity = ops.Warning
		f.Why = noDefaultGrantsText
		f.SaferSQL = adviseWithoutGrant(o.After)
		f.Plural = NewPlural(opening+word+"s", f.Why, name)
	}
	return f.withMessage("%s%s %s.", opening, word, name)
}

// adviseWithoutGrant takes the place of a GRANT that no policy asks for.
func adviseWithoutGrant(a schema.Access) string {
	const advice = "give each role of the API only the privileges that its code needs"
	switch {
	case a.StoresRows && !a.HasRowSecurity:
		return "-- without row security, a role can use all rows: " + advice
	case len(a.Sources) > 0 && !slices.Contains(a.Options, "security_invoker"):
		return "-- without security_invoker, a role sees all rows: " + advice
	}
	return "-- " + advice
}

// hasOtherPurpose reports whether a new object is a copy of a table, or whether a role outside the API uses it.
func (r *review) hasOtherPurpose(o changedObject, definition Statement) bool {
	isCreatedFromQuery := definition.Node.GetCreateTableAsStmt() != nil || definition.Node.GetSelectStmt() != nil
	isCopy := o.After.StoresRows && isCreatedFromQuery && !isMaterializedView(definition)
	hasOwnRole := slices.ContainsFunc(o.After.Grants, func(g schema.Grant) bool {
		return g.Role != o.After.Owner && !r.isOfAPI(g.Role)
	})
	return isCopy || hasOwnRole
}

// describeUseByAPI returns the word for an object, and the privileges with which the API uses it. It returns nothing
// for objects that the API does not publish.
func describeUseByAPI(kind string, a schema.Access, definition Statement) (word string, privileges []string) {
	switch {
	case kind == "function" && !a.IsTriggerFunction:
		return "function", []string{"EXECUTE"}
	case a.StoresRows && isMaterializedView(definition):
		return "materialized view", schema.RowPrivileges
	case a.StoresRows && !a.IsPartition:
		return "table", schema.RowPrivileges
	case len(a.Sources) > 0:
		return "view", schema.RowPrivileges
	}
	return "", nil
}

func (r *review) hasAnyRight(role string, privileges []string, a schema.Access) bool {
	return slices.ContainsFunc(privileges, func(privilege string) bool { return r.after.HasGrant(role, privilege, a) })
}

// adviseFormerGrants returns the SQL that gives a recreated object its grants again. It leaves out those that could
// open the rows of a relation to the callers of Supabase's API.
func (r *review) adviseFormerGrants(o changedObject) string {
	kind, _, _ := schema.SplitObjectKey(o.Key)
	safeGrants := ops.Filter(o.Before.Grants, func(g schema.Grant) bool {
		if kind != "" || !r.isOfAPI(g.Role) || !isPublicRole(g.Role) {
			return true
		}
		if slices.Contains(o.After.Options, "security_invoker") { // the grants and policies of its tables decide
			return g.Right == "SELECT"
		}
		return o.After.HasRowSecurity && r.isAskedFor(o.After, g) && !r.wouldOpenRows(o, g)
	})

	_, allSQL := r.findMissingGrants(o, o.Before.Grants)
	_, safeSQL := r.findMissingGrants(o, safeGrants)
	if safeSQL == allSQL {
		return allSQL
	}
	return strings.TrimSpace(safeSQL + "\n" + adviseWithoutGrant(o.After))
}
