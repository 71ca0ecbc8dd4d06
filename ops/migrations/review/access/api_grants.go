package access

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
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

// neededGrant is a privilege that a policy asks for, and that its role lacks.
type neededGrant struct {
	schema.Grant
	policy     schema.Policy
	isExpected bool // the plan seems to withhold it on purpose
}

// checkGrantsOfPolicies reports the roles of Supabase's API that lack the privileges for the new policies of a table.
// It has one finding for each role, and a note for what the plan seems to withhold on purpose.
func (r *review) checkGrantsOfPolicies(o changedObject) (hasWarned bool) {
	schemaName, _ := schema.SplitKey(o.Key)
	hasUnknownGrants := r.State.Tables == nil && o.After.FormerKey != "" && schemaName != "public"
	isGrantedBySupabase := ownership.IsServiceSchema(schemaName) || schemaName == ownership.CronSchema
	if hasUnknownGrants || isGrantedBySupabase || slices.Contains(privateSchemas, schemaName) {
		return false
	}

	identify := func(n neededGrant) string { return fmt.Sprint(n.Role, n.isExpected) }
	for _, group := range ops.GroupBy(r.listNeededGrants(o), identify) {
		r.addFinding(r.describeNeededGrants(o, group), r.findCauseOfNewPolicy(o.Key, group[0].policy))
		hasWarned = hasWarned || !group[0].isExpected
	}
	return hasWarned
}

// listNeededGrants omits what the policies of an existing table have asked for before the plan.
func (r *review) listNeededGrants(o changedObject) (needed []neededGrant) {
	if !o.IsRecreated && len(comparePolicies(o.Before.Policies, o.After.Policies)) == 0 {
		return nil
	}

	for _, policy := range o.After.Policies {
		for _, g := range r.listAskedGrants(policy) {
			canUse := r.after.HasGrant(g.Role, g.Right, o.After) && r.after.CanUseSchemaOf(o.Key, g.Role)
			if !canUse && r.isNewNeed(o, g) {
				needed = append(needed, neededGrant{g, policy, r.isWithheldOnPurpose(o, policy, g)})
			}
		}
	}
	return needed
}

// isNewNeed is false for a grant that a recreated table has lost, which checkMissingGrants reports.
func (r *review) isNewNeed(o changedObject, g schema.Grant) bool {
	if o.IsRecreated {
		return !slices.Contains(o.Before.WithoutAssumedGrants().Grants, g)
	}
	return !r.isAskedFor(o.Before, g)
}

func (r *review) isAskedFor(a schema.Access, g schema.Grant) bool {
	return slices.ContainsFunc(a.Policies, func(p schema.Policy) bool {
		return slices.Contains(r.listAskedGrants(p), g)
	})
}

// listAskedGrants returns the privileges without which a policy has no effect for the roles of the API.
func (r *review) listAskedGrants(p schema.Policy) (grants []schema.Grant) {
	if p.Restrictive || p.Using == schema.UnknownCondition {
		return nil
	}

	for _, role := range apiRoles {
		for _, privilege := range schema.RowPrivileges {
			if r.after.IsBoundBy(p, role, privilege) && r.isMeantFor(p, role, privilege) {
				grants = append(grants, schema.Grant{Role: role, Right: privilege})
			}
		}
	}
	return grants
}

// isMeantFor reports whether a policy that binds a role can give it rows. A policy without TO binds every role, so
// its condition decides.
func (r *review) isMeantFor(p schema.Policy, role, privilege string) bool {
	isNamed := slices.Contains(p.Roles, role)
	isOnlyForServer := slices.ContainsFunc(p.ParseConditions(role, privilege), requiresServiceRole)

	switch {
	case role == "service_role":
		return isNamed || isOnlyForServer
	case isOnlyForServer || p.Level(role, privilege) == schema.NoRows:
		return false
	case role == "anon":
		return (isNamed && !requiresLogin(p)) || (r.usesAPI() && ignoresCaller(p, role, privilege))
	}
	return isNamed || requiresLogin(p) || r.usesAPI()
}

// requiresServiceRole reports whether each alternative of a condition names service_role, and no public role.
func requiresServiceRole(condition *pg.Node) bool {
	namesRole := func(part *pg.Node, roles ...string) bool {
		return countNodes(part, func(n *pg.Node) bool { return slices.Contains(roles, sqltree.StringConstant(n)) }) > 0
	}
	allowsOthers := func(part *pg.Node) bool {
		return !namesRole(part, "service_role") || namesRole(part, publicRoles...)
	}
	return namesRole(condition, "service_role") && !canHoldBy(condition, allowsOthers)
}

// isWithheldOnPurpose reports whether the grants of a table are narrower than its policy by design.
func (r *review) isWithheldOnPurpose(o changedObject, p schema.Policy, g schema.Grant) bool {
	isNamed := slices.Contains(p.Roles, g.Role)
	canWrite := func(role string) bool { return r.hasAnyRight(role, schema.RowPrivileges[1:], o.After) }

	switch {
	case r.after.HasGrant(g.Role, g.Right, o.After): // it lacks only the schema
		return false
	case slices.Contains(r.listRevokedGrants(o.Key), g):
		return true
	case g.Role == "anon" && !isNamed: // only the team knows whether visitors need the table
		return true
	case g.Role == "service_role": // its policies have no effect, so they do not show what it needs
		return r.hasAnyRight(g.Role, schema.RowPrivileges, o.After)
	case p.Command != "ALL":
		return false
	}

	isForServer := !isNamed && canWrite("service_role") && ignoresCaller(p, g.Role, g.Right)
	return isForServer || (g.Right != "SELECT" && canWrite(g.Role))
}

// describeNeededGrants words the needs of one role.
func (r *review) describeNeededGrants(o changedObject, needed []neededGrant) Finding {
	role := needed[0].Role
	table := schema.DisplayName(o.Key)
	privileges := ops.Filter(schema.RowPrivileges, func(privilege string) bool {
		return slices.ContainsFunc(needed, func(n neededGrant) bool { return n.Right == privilege })
	})

	f := Finding{Table: o.Key, Severity: ops.OK, Why: "That matters only if code with this role needs that access."}
	if !needed[0].isExpected {
		f.Severity = ops.Warning
		f.Why = noDefaultGrantsText
		f.SaferSQL = r.adviseNeededGrants(o, role, privileges)
		f.Plural = NewPlural(role+" has policies, but lacks the privileges for them on", f.Why, table)
	}

	if !r.after.CanUseSchemaOf(o.Key, role) {
		return f.withMessage("%s has a policy on %s, but cannot use its schema.", role, table)
	}
	return f.withMessage("%s has a policy on %s, but no grant for %s.", role, table, strings.Join(privileges, ", "))
}

// adviseNeededGrants returns no GRANT that would open the table to all callers.
func (r *review) adviseNeededGrants(o changedObject, role string, privileges []string) string {
	opensRows := func(privilege string) bool { return r.wouldOpenRows(o, schema.Grant{Role: role, Right: privilege}) }
	if slices.ContainsFunc(privileges, opensRows) {
		return "-- a policy does not ask who calls: limit it to each user's own rows before you add the grant"
	}

	var lines []string
	if !o.After.HasRowSecurity {
		lines = append(lines, safersql.AlterTable(o.Key, "ENABLE ROW LEVEL SECURITY"))
	}
	if !r.after.CanUseSchemaOf(o.Key, role) {
		schemaName, _ := schema.SplitKey(o.Key)
		lines = append(lines, "GRANT USAGE ON SCHEMA "+sqltree.QuoteIdentifier(schemaName)+" TO "+role+";")
	}

	missing := ops.Filter(privileges, func(right string) bool { return !r.after.HasGrant(role, right, o.After) })
	if len(missing) > 0 {
		const format = "GRANT %s ON %s TO %s;"
		lines = append(lines, fmt.Sprintf(format, strings.Join(missing, ", "), safersql.Relation(o.Key), role))
	}
	return safersql.JoinLines(lines...)
}

// wouldOpenRows reports whether a grant would let all callers with a public role change the same rows, or read
// columns that look private.
func (r *review) wouldOpenRows(o changedObject, g schema.Grant) bool {
	isOpen := slices.ContainsFunc(o.After.Policies, func(p schema.Policy) bool {
		return !p.Restrictive && r.after.IsBoundBy(p, g.Role, g.Right) && ignoresCaller(p, g.Role, g.Right)
	})
	if !isOpen || !isPublicRole(g.Role) {
		return false
	}

	switch g.Right {
	case "SELECT":
		return len(listPrivateColumns(o.Key, slices.Concat(r.listOldColumns(o.Key), r.addedColumns[o.Key]))) > 0
	case "INSERT":
		return !r.isForm(o, g.Role)
	}
	return true
}
