package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

const (
	newAccessText    = "Code and people with these roles get access that they did not have."
	lostAccessText   = "Code that connects with these roles fails."
	ownersRightsText = "They run with their owner's rights, so row security does not apply."
	hiddenRowsText   = "Queries do not find the other rows, and report no error."
)

// accessChange is the same change for several privileges, roles and objects.
type accessChange struct {
	accessChangeKind
	cause                      Statement // the first one
	privileges, roles, objects []string
}

type accessChangeKind struct {
	isLoss          bool
	level           schema.AccessLevel // after the plan
	isNewTable      bool
	lacksOnlyPolicy bool   // the roles have the privileges, and the table has row security
	isExpected      bool   // the change is only worth a note
	objectKind      string // of a grant, for example "function"; empty if the names of the objects say it
	step            int
	tag             string // of the cause
	allowedAt       int    // the line of a cause with an allow comment, which must silence no other change
}

// checkChangedAccess reports who can read or write other rows after the plan than before. It has one finding for all roles and
// tables with the same change.
func (r *review) checkChangedAccess() {
	var changes []accessChange
	for _, o := range r.changed {
		if kind, _, _ := schema.SplitObjectKey(o.Key); kind != "" {
			continue
		}
		for _, role := range r.listRoles(o) {
			for _, privilege := range schema.RowPrivileges {
				changes = append(changes, r.compareRowAccess(o, role, privilege)...)
			}
		}
	}

	changes = mergeAccessChanges(changes, func(c accessChange) string { return fmt.Sprint(c.objects, c.roles) })
	changes = mergeAccessChanges(changes, func(c accessChange) string { return fmt.Sprint(c.objects, c.formatVerbs()) })
	changes = mergeAccessChanges(changes, func(c accessChange) string { return fmt.Sprint(c.roles, c.formatVerbs()) })
	for _, c := range changes {
		f := c.describe()
		if c.closesRowsToAPI() {
			f.Plural = c.describeLossBriefly()
		}
		r.addFinding(f, c.cause)
	}
}

// closesRowsToAPI is false for a change that the file allows or that is only a note.
func (change accessChange) closesRowsToAPI() bool {
	return change.level == schema.NoRows && isSubset(change.roles, publicRoles) && !change.isExpected && change.allowedAt == 0
}

// describeLossBriefly lets a card list all tables that the same roles can no longer use in one sentence.
func (change accessChange) describeLossBriefly() Plural {
	opening := formatRoleList(change.roles) + ops.Plural(len(change.roles), " loses", " lose") + " access to"
	tables := ops.Map(change.objects, func(key string) string { return schema.DisplayName(key) + " (" + change.formatVerbs() + ")" })
	return NewPlural(opening, "Code that still needs it fails, or finds no rows.", tables...)
}

// compareRowAccess returns at most one change. Other rules check new relations, unless a policy opens one to everybody.
func (r *review) compareRowAccess(o changedObject, role, privilege string) []accessChange {
	before, after := r.before.RowAccess(o.Key, o.Before, role, privilege), r.after.RowAccess(o.Key, o.After, role, privilege)
	isOpenedByPolicy := after.Level == schema.AllRows && isPublicRole(role) && o.After.HasRowSecurity
	isNewTable := o.IsNew || o.IsRecreated
	if before == after || isNewTable && !isOpenedByPolicy {
		return nil
	}

	cause := r.findCauseOfRowAccess(o, role, privilege)
	kind := r.newChangeKind(cause)
	kind.level, kind.isNewTable = after.Level, isNewTable
	kind.isLoss = after.Level < before.Level || after.Level == before.Level && after.PolicyCount < before.PolicyCount
	kind.lacksOnlyPolicy = after.Level == schema.NoRows && o.After.HasRowSecurity && r.after.HasRight(role, privilege, o.After)
	kind.isExpected = kind.isLoss && r.isIntendedLoss(o, role, privilege, cause) || privilege == "INSERT" && r.isForm(o, role)
	isNarrowed := before.Level == schema.AllRows && after.Level == schema.SomeRows
	if (isNarrowed && r.showsChangedPolicy(o, role, privilege)) || r.isSharedLikeOtherTables(o, role) {
		kind.isExpected = true
	}
	return []accessChange{{kind, cause, []string{privilege}, []string{role}, []string{o.Key}}}
}

// findCauseOfRowAccess returns the last change of a role if the new roles alone change the access, otherwise a change of the relation.
func (r *review) findCauseOfRowAccess(o changedObject, role, privilege string) Statement {
	withOldRoles := r.after
	withOldRoles.Facts = r.before.Facts
	if withOldRoles.RowAccess(o.Key, o.Before, role, privilege) != r.after.RowAccess(o.Key, o.Before, role, privilege) {
		if roleChanges := ops.Filter(r.Statements, changesRole); len(roleChanges) > 0 {
			return roleChanges[len(roleChanges)-1]
		}
	}

	return r.findCause(o.Key, func(c schema.AccessChange) bool {
		return r.after.RowAccess(o.Key, c.Before, role, privilege) != r.after.RowAccess(o.Key, c.After, role, privilege)
	})
}

func (r *review) newChangeKind(cause Statement) accessChangeKind {
	kind := accessChangeKind{step: cause.Step, tag: cause.Tag}
	if slices.Contains(cause.AllowedRules, r.rule.name) {
		kind.allowedAt = cause.Line
	}
	return kind
}

// isIntendedLoss reports whether a file closes rows to Supabase's public roles on purpose. Signed-in users are the application, so
// they must keep some rows. So must anon if a live statement needs them, or if nobody who signs in can read them either.
// An application that connects directly uses neither role.
func (r *review) isIntendedLoss(o changedObject, role, privilege string, cause Statement) bool {
	writesPolicy := slices.ContainsFunc(comparePolicies(o.Before.Policies, o.After.Policies), func(c policyChange) bool { return c.After != nil })
	before, isRead := r.before.RowAccess(o.Key, o.Before, role, privilege), privilege == "SELECT"
	hasPrivateColumns := len(listPrivateColumns(o.Key, r.listOldColumns(o.Key))) > 0
	endsLeak := isRead && hasPrivateColumns && isSameForAllCallers(r.before, o.Key, o.Before, role, privilege)
	isUsed := slices.Contains(r.LiveUses, Use{role, o.Key, privilege})
	usersCanRead := r.after.RowAccess(o.Key, o.After, "authenticated", "SELECT").Level != schema.NoRows

	switch {
	case !slices.Contains(publicRoles, role):
		return false
	case len(r.ActiveRoles) > 0 && !slices.ContainsFunc(r.ActiveRoles, isPublicRole):
		return true
	case r.after.RowAccess(o.Key, o.After, role, privilege).Level == schema.SomeRows:
		return writesPolicy || endsLeak || before.Level == schema.AllRows
	case role == "authenticated": // the first policies of a table say what users may do
		return !o.Before.HasRowSecurity && writesPolicy && usersCanRead && !isUsed
	case before.Level == schema.SomeRows && writesPolicy: // such a policy rarely showed rows without a login
		return true
	case isUsed:
		return false
	case isRead:
		return (writesPolicy || endsLeak || cause.Tag == "REVOKE") && usersCanRead
	}
	return writesPolicy || cause.Tag == "REVOKE" || cause.Tag == "DROP POLICY"
}

// mergeAccessChanges merges the changes that have the same kind and the same key.
func mergeAccessChanges(changes []accessChange, keyOf func(accessChange) string) (merged []accessChange) {
	identify := func(c accessChange) string { return fmt.Sprint(c.accessChangeKind, keyOf(c)) }
	for _, group := range ops.GroupBy(changes, identify) {
		into := group[0]
		for _, c := range group[1:] {
			into.privileges = ops.SortedUnique(slices.Concat(into.privileges, c.privileges))
			into.roles = ops.SortedUnique(slices.Concat(into.roles, c.roles))
			into.objects = ops.SortedUnique(slices.Concat(into.objects, c.objects))
			if c.cause.Index < into.cause.Index {
				into.cause = c.cause
			}
		}
		merged = append(merged, into)
	}
	return merged
}

func (change accessChange) formatVerbs() string {
	writes := ops.Filter(schema.RowPrivileges[1:], func(privilege string) bool { return slices.Contains(change.privileges, privilege) })
	switch {
	case change.level == schema.NoRows && len(writes) == len(change.privileges) && len(writes) < 3: // the roles may keep the others
		return strings.ToLower(strings.Join(writes, " or "))
	case change.level == schema.AllRows && slices.Equal(change.privileges, []string{"INSERT"}):
		return "insert"
	case change.level == schema.AllRows && slices.Equal(writes, []string{"INSERT"}):
		return "read and insert"
	case !slices.Contains(change.privileges, "SELECT"):
		return "write"
	case len(change.privileges) == 1:
		return "read"
	case change.level == schema.NoRows:
		return "read or write"
	}
	return "read and write"
}

// sideEffectTags are the statements that change the access of roles without naming them and their tables.
var sideEffectTags = []string{"ALTER TABLE", "DROP POLICY", "GRANT ROLE", "REVOKE ROLE", "ALTER ROLE"}

func (change accessChange) describe() Finding {
	f := Finding{Table: change.objects[0], Severity: ops.OK, Why: cmp.Or(publicKeyWarning(change.roles), newAccessText)}
	roles, verbs, tables := formatRoleList(change.roles), change.formatVerbs(), schema.DisplayName(change.objects[0])
	if len(change.objects) > 1 {
		f.Table = ""
		tables = fmt.Sprintf("%d tables (%s)", len(change.objects), ops.JoinNames(ops.Map(change.objects, schema.DisplayName), len(change.objects)))
	}

	arePublic := containsOnly(change.roles, isPublicRole)
	isSideEffect := slices.Contains(sideEffectTags, change.tag)
	switch {
	case change.level == schema.NoRows:
		f = f.withMessage("%s can no longer %s any rows of %s.", roles, verbs, tables)
		f.Severity, f.Why = ops.Warning, lostAccessText
		if isSideEffect && !arePublic && roles != schema.OtherRoles {
			f.Severity = ops.Critical
		}
		if change.lacksOnlyPolicy {
			f.Why = "No policy allows it. Queries find no rows, and report no error."
			if !slices.Contains(change.privileges, "SELECT") {
				f.Why = "No policy allows it. Code that tries it fails, or changes nothing."
			}
			f.SaferSQL = "-- in the same file: CREATE POLICY … ON " + safersql.Relation(change.objects[0]) + " for these roles"
		}
	case change.isLoss:
		f = f.withMessage("%s can only %s the rows of %s that a policy allows.", roles, verbs, tables)
		f.Why = hiddenRowsText
		if !arePublic || change.tag == "DROP POLICY" {
			f.Severity = ops.Warning
		}
	case change.level == schema.AllRows:
		f = f.withMessage("%s can now %s all rows of %s.", roles, verbs, tables)
		switch verbs {
		case "insert":
			f = f.withMessage("%s can now insert rows with any values into %s.", roles, tables)
		case "read and insert":
			f = f.withMessage("%s can now read all rows of %s, and insert rows with any values.", roles, tables)
		}
		f.SaferSQL = "-- unless all rows are meant to be open, limit the policy to each user's own rows"
		isNewPublicList := verbs == "read" && change.isNewTable
		if isSideEffect {
			f.Severity = ops.Critical
		} else if slices.ContainsFunc(change.roles, isPublicRole) && !isNewPublicList {
			f.Severity = ops.Warning
		}
	default:
		f = f.withMessage("%s can now %s the rows of %s that a policy allows.", roles, verbs, tables)
	}

	if change.isExpected {
		f.Severity = ops.OK
	}
	return f
}

// publicRoles are the roles of Supabase that anybody can use from outside.
var publicRoles = []string{"anon", "authenticated"}

// isPublicRole also returns true for PUBLIC, the empty role.
func isPublicRole(role string) bool { return role == "" || slices.Contains(publicRoles, role) }

func publicKeyWarning(roles []string) string {
	switch {
	case slices.Contains(roles, "anon"):
		return "Everyone with the project's public key has the role anon."
	case slices.Contains(roles, "authenticated"):
		return "Everyone who signs up has the role authenticated."
	}
	return ""
}

// formatRoleList lists roles for a sentence, for example "anon and web".
func formatRoleList(roles []string) string {
	names := ops.Map(slices.Sorted(slices.Values(roles)), func(role string) string {
		if role == "" {
			return "Every role"
		}
		return ops.PrintableName(role)
	})
	names = slices.Compact(names)
	const maxNames = 4
	if len(names) > maxNames {
		names = append(names[:maxNames:maxNames], fmt.Sprintf("%d other roles", len(names)-maxNames))
	}
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
