package access

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// checkOpenPolicies finds new policies with which all callers of Supabase's API can change the same rows, such as all files of a bucket.
func (r *review) checkOpenPolicies() {
	for _, o := range r.changed {
		for _, change := range comparePolicies(o.Before.Policies, o.After.Policies) {
			if change.Before != nil || change.After.Restrictive { // policy-changed compares these
				continue
			}

			policy := *change.After
			roles := ops.Filter(r.listAPIRoles(), func(role string) bool {
				return r.opensSomeRows(o, policy, role, "UPDATE") || r.opensSomeRows(o, policy, role, "DELETE")
			})
			if len(roles) == 0 {
				continue
			}

			f := Finding{Table: o.Key, Why: publicKeyWarning(roles), SaferSQL: "-- compare a column with auth.uid() in the policy"}
			danger := fmt.Sprintf("%s can %s rows of other users in %s.",
				formatRoleList(roles), r.nameOpenedWrites(o, policy, roles), schema.DisplayName(o.Key))
			name := ops.PrintableName(policy.Name)
			f.Plural = NewPlural(danger+" These policies do not ask who calls:", f.Why, name)
			cause := r.findCauseOfNewPolicy(o.Key, policy)
			r.addFinding(f.withMessage("%s The policy %s does not ask who calls.", danger, name), cause)
		}
	}
}

func (r *review) nameOpenedWrites(o changedObject, policy schema.Policy, roles []string) string {
	isOpened := func(privilege string) bool {
		return slices.ContainsFunc(roles, func(role string) bool { return r.opensSomeRows(o, policy, role, privilege) })
	}
	switch {
	case !isOpened("DELETE"):
		return "change"
	case !isOpened("UPDATE"):
		return "delete"
	}
	return "change or delete"
}

// listAPIRoles returns nothing for a database that is not at Supabase.
func (r *review) listAPIRoles() []string {
	if !r.State.ExposesNewTables {
		return nil
	}
	return publicRoles
}

func (r *review) findCauseOfNewPolicy(key string, policy schema.Policy) Statement {
	hasName := func(p schema.Policy) bool { return p.Name == policy.Name }
	return r.findCause(key, func(c schema.AccessChange) bool {
		return slices.ContainsFunc(c.After.Policies, hasName) && !slices.ContainsFunc(c.Before.Policies, hasName)
	})
}

// opensSomeRows is false if the role gets all rows, which checkChangedAccess reports.
func (r *review) opensSomeRows(o changedObject, policy schema.Policy, role, privilege string) bool {
	hasSomeRows := r.after.RowAccess(o.Key, o.After, role, privilege).Level == schema.SomeRows
	isOpened := r.after.IsBoundBy(policy, role, privilege) && ignoresCaller(policy, role, privilege)
	return hasSomeRows && isOpened && isSameForAllCallers(r.after, o.Key, o.After, role, privilege)
}

// checkPrivateColumns finds secrets and contact data that all callers of Supabase's API can read after the plan, and could not before.
func (r *review) checkPrivateColumns() {
	for _, o := range r.listChangedAndExtendedObjects() {
		var roles, columns []string
		for _, role := range r.listAPIRoles() {
			if exposed := r.listNewlyExposedColumns(o, role); len(exposed) > 0 {
				roles, columns = append(roles, role), slices.Concat(columns, exposed)
			}
		}
		if len(roles) == 0 {
			continue
		}

		columns = ops.SortedUnique(columns)
		f := Finding{Table: o.Key, Why: publicKeyWarning(roles), SaferSQL: "-- move private columns to a table that only their owner can read"}
		const format = "%s can read columns of %s that look private: %s."
		f = f.withMessage(format, formatRoleList(roles), schema.DisplayName(o.Key), ops.JoinNames(columns, len(columns)))
		r.addFinding(f, r.findCauseOfExposedColumn(o, roles[0], columns[0]))
	}
}

// findCauseOfExposedColumn returns the statement that opens the rows, or else the one that adds the column to open rows.
func (r *review) findCauseOfExposedColumn(o changedObject, role, name string) Statement {
	wasClosed := func(a schema.Access) bool { return !showsWholeRowsToAllCallers(r.after, o.Key, a, role) }
	if added, isAdded := ops.Find(r.addedColumns[o.Key], func(c column) bool { return c.name == name }); isAdded && !wasClosed(o.Before) {
		return added.definition
	}
	return r.findCause(o.Key, func(c schema.AccessChange) bool { return wasClosed(c.Before) })
}

// listNewlyExposedColumns returns nothing for a table about which checkChangedAccess or checkChangedPolicies warns.
func (r *review) listNewlyExposedColumns(o changedObject, role string) []string {
	if !o.After.HasRowSecurity || !showsWholeRowsToAllCallers(r.after, o.Key, o.After, role) {
		return nil
	}
	if !o.IsNew && showsWholeRowsToAllCallers(r.before, o.Key, o.Before, role) {
		return listPrivateColumns(o.Key, r.addedColumns[o.Key])
	}

	gainsAllRows := func(privilege string) bool {
		hadAllRows := !o.IsNew && r.before.RowAccess(o.Key, o.Before, role, privilege).Level == schema.AllRows
		return !hadAllRows && r.after.RowAccess(o.Key, o.After, role, privilege).Level == schema.AllRows
	}
	widensPolicy := slices.ContainsFunc(comparePolicies(o.Before.Policies, o.After.Policies), func(c policyChange) bool {
		return c.Before != nil && c.After != nil && c.changesExistingRule() && ignoresCaller(*c.After, role, "SELECT")
	})
	if widensPolicy || gainsAllRows("SELECT") && (!o.IsNew || gainsAllRows("UPDATE") || gainsAllRows("DELETE")) {
		return nil
	}
	return listPrivateColumns(o.Key, slices.Concat(r.listOldColumns(o.Key), r.addedColumns[o.Key]))
}

// showsWholeRowsToAllCallers is false if the role may only read some columns.
func showsWholeRowsToAllCallers(c schema.Catalogue, key string, a schema.Access, role string) bool {
	return canReadAllColumns(c, a, role) && isSameForAllCallers(c, key, a, role, "SELECT")
}

// isForm reports whether a new table only collects what visitors send: they cannot read it, and its rows neither need a user
// nor give a role.
func (r *review) isForm(o changedObject, role string) bool {
	columns := r.addedColumns[o.Key]
	if !o.IsNew || len(columns) == 0 {
		return false
	}

	var owners []string
	for _, p := range o.After.Policies {
		owners = append(owners, listOwnerColumns(sqltree.ParseExpression(p.Using))...)
	}

	needsUser := slices.ContainsFunc(columns, func(c column) bool {
		return c.name == "role" || c.isRequired && (slices.Contains(owners, c.name) || c.name == "user_id")
	})
	return !needsUser && !isSameForAllCallers(r.after, o.Key, o.After, role, "SELECT")
}

// minSharedTables keeps one or two open tables, which may be mistakes, from counting as the design of an application.
const minSharedTables = 3

// isSharedLikeOtherTables recognises an application for one team, whose signed-in users can change all rows of most
// tables. Another such table is expected there, unless its rows have an owner or look private.
func (r *review) isSharedLikeOtherTables(o changedObject, role string) bool {
	knowsAllTables := r.Before.Tables != nil
	columns := r.addedColumns[o.Key]
	if !knowsAllTables || !o.IsNew || role != "authenticated" || len(columns) == 0 {
		return false
	}

	isAboutUser := func(c column) bool { return c.name == "user_id" || c.name == "owner_id" || c.name == "role" }
	if slices.ContainsFunc(columns, isAboutUser) || len(listPrivateColumns(o.Key, columns)) > 0 {
		return false
	}

	home, _ := schema.SplitKey(o.Key)
	var tableCount, sharedCount int
	for _, key := range r.before.ListKeys(home + ".") {
		table, _ := r.before.Find(key)
		if !table.HasRowSecurity {
			continue
		}

		tableCount++
		if r.before.RowAccess(key, table, role, "UPDATE").Level == schema.AllRows {
			sharedCount++
		}
	}
	return sharedCount >= minSharedTables && 2*sharedCount > tableCount
}
