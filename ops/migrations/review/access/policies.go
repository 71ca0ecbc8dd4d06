package access

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// checkChangedPolicies shows the old and the new rule of each policy that selects other rows after the plan. After a rehearsal,
// it also has a note for each other change of a policy.
func (r *review) checkChangedPolicies() {
	for _, o := range r.changed {
		if o.IsNew {
			continue
		}
		for _, change := range comparePolicies(o.Before.Policies, o.After.Policies) {
			name := cmp.Or(change.After, change.Before).Name
			keepPolicy := func(a schema.Access) []schema.Policy {
				return slices.DeleteFunc(slices.Clone(a.Policies), func(p schema.Policy) bool { return p.Name != name })
			}
			cause := r.findCause(o.Key, func(c schema.AccessChange) bool {
				return len(comparePolicies(keepPolicy(c.Before), keepPolicy(c.After))) > 0
			})

			if f := r.describePolicyChange(o, change); f.Severity != ops.OK || !r.isSimulated {
				r.addFinding(f, cause)
			}
		}
	}
}

// showsChangedPolicy reports whether checkChangedPolicies warns about a policy that binds a role.
func (r *review) showsChangedPolicy(o changedObject, role, privilege string) bool {
	return slices.ContainsFunc(comparePolicies(o.Before.Policies, o.After.Policies), func(c policyChange) bool {
		return c.After != nil && r.after.IsBoundBy(*c.After, role, privilege) && r.describePolicyChange(o, c).Severity != ops.OK
	})
}

func (r *review) describePolicyChange(o changedObject, change policyChange) Finding {
	policy := *cmp.Or(change.After, change.Before)
	table, name := schema.DisplayName(o.Key), ops.PrintableName(policy.Name)
	f := Finding{Table: o.Key, Effect: ChangedPolicy, Before: formatPolicy(change.Before), After: formatPolicy(change.After)}
	f.Policy = policy.Name

	roles := r.listRolesWithSomeRows(o, policy)
	switch {
	case !change.changesExistingRule() || !o.Before.HasRowSecurity || !o.After.HasRowSecurity || len(roles) == 0:
		f.Severity = ops.OK
		return f.withMessage("The policy %s of %s changes.", name, table)
	case change.Before == nil:
		f.Why = hiddenRowsText
		if policy.Command != "ALL" && policy.Command != "SELECT" && isSubset(roles, publicRoles) { // it protects rows, and hides none
			f.Severity = ops.OK
		}
		return f.withMessage("%s can only use the rows of %s that the new restrictive policy %s allows.", formatRoleList(roles), table, name)
	case change.After == nil:
		return f.withMessage("%s can use more rows of %s, because the restrictive policy %s is dropped.", formatRoleList(roles), table, name)
	}

	roles = ops.Filter(roles, func(role string) bool { return !r.getsNoFurtherRows(o, change, role) })
	switch {
	case len(roles) == 0:
		f.Severity = ops.OK
		return f.withMessage("The policy %s of %s changes, and allows no further rows.", name, table)
	case hasSameRule(*change.Before, *change.After):
		if containsOnly(roles, func(role string) bool { return role == "anon" && r.describeRisk(o, change, role) == "" }) {
			f.Severity = ops.OK // the condition asks who calls, and anon is nobody
		}
		return f.withMessage("The policy %s of %s now applies to %s.", name, table, formatRoleList(roles))
	}

	reason := cmp.Or(ops.Map(roles, func(role string) string { return r.describeRisk(o, change, role) })...)
	if reason == "" {
		f.Severity, reason = ops.OK, newConditionText
	}
	return f.withMessage("%s can use other rows of %s, because the policy %s %s.", formatRoleList(roles), table, name, reason)
}

const newConditionText = "has a new condition"

// getsNoFurtherRows is only true for Supabase's public roles. Other roles are the application's own, for which fewer rows are a risk too.
func (r *review) getsNoFurtherRows(o changedObject, change policyChange, role string) bool {
	old, now := *change.Before, *change.After
	if old.Restrictive || now.Restrictive || !slices.Contains(publicRoles, role) {
		return false
	}

	keepsCheck := keepsConditions(cmp.Or(old.Check, old.Using), cmp.Or(now.Check, now.Using))
	keepsRule := hasSameRule(old, now) || keepsConditions(old.Using, now.Using) && keepsCheck
	return role == "anon" && requiresLogin(now) || !slices.ContainsFunc(schema.RowPrivileges, func(privilege string) bool {
		hadAllRows := r.before.RowAccess(o.Key, o.Before, role, privilege).Level == schema.AllRows
		return r.after.IsBoundBy(now, role, privilege) && !hadAllRows && !(keepsRule && r.before.IsBoundBy(old, role, privilege))
	})
}

// describeRisk says why a changed condition is worth a warning. It returns "" if the condition keeps asking which of Supabase's
// public callers it is. Such a change is like a further policy, which is a note too.
func (r *review) describeRisk(o changedObject, change policyChange, role string) string {
	old, now := *change.Before, *change.After
	switch {
	case old.Restrictive || now.Restrictive || !slices.Contains(publicRoles, role):
		return newConditionText
	case old.Command != now.Command && old.Command != "ALL":
		return "now applies to other commands"
	case changesCheckOfForm(change, role):
		return ""
	}

	_, table := schema.SplitKey(o.Key)
	for _, privilege := range schema.RowPrivileges {
		if !r.after.IsBoundBy(now, role, privilege) {
			continue
		}

		oldConditions := old.ParseConditions(role, privilege)
		for i, condition := range now.ParseConditions(role, privilege) {
			if !r.before.IsBoundBy(old, role, privilege) && canHoldWithout(condition, MayAskForCaller) {
				return "allows rows without asking who calls"
			}

			indirectColumns := r.bodies().listWordsOfRowLookups(condition, table)
			if weakening := describeWeakening(oldConditions[i], condition, table, r.addedColumns[o.Key], indirectColumns); weakening != "" {
				return weakening
			}
		}
	}
	return ""
}

// changesCheckOfForm reports whether all visitors could insert rows before, and the policy still checks the same columns.
func changesCheckOfForm(change policyChange, role string) bool {
	old, now := *change.Before, *change.After
	if old.Command != "INSERT" || now.Command != "INSERT" {
		return false
	}

	oldColumns := sqltree.ReferencedColumns(sqltree.ParseExpression(old.Check))
	keepsColumns := isSubset(oldColumns, sqltree.ReferencedColumns(sqltree.ParseExpression(now.Check)))
	return coversRolesOf(old, now) && ignoresCaller(old, role, "INSERT") && keepsColumns && !slices.Contains(oldColumns, "role")
}

// keepsConditions reports whether the new condition is the old one, adds to its parts with AND, or has fewer of its alternatives.
func keepsConditions(old, now string) bool {
	oldTree, newTree := sqltree.ParseExpression(SimplifyCondition(old)), sqltree.ParseExpression(SimplifyCondition(now))
	if oldTree == nil || newTree == nil {
		return old == now
	}

	return narrowsAlternatives(oldTree, newTree) || containsOnly(sqltree.Conjuncts(oldTree), func(required *pg.Node) bool {
		return slices.ContainsFunc(sqltree.Conjuncts(newTree), func(part *pg.Node) bool { return narrowsAlternatives(required, part) })
	})
}

// narrowsAlternatives reports whether each new alternative has all parts of an old one.
func narrowsAlternatives(old, now *pg.Node) bool {
	listParts := func(n *pg.Node) []string { return ops.Map(sqltree.Conjuncts(n), sqltree.ExpressionSQL) }
	oldAlternatives := ops.Map(listAlternatives(old), listParts)

	return containsOnly(ops.Map(listAlternatives(now), listParts), func(parts []string) bool {
		return slices.ContainsFunc(oldAlternatives, func(oldParts []string) bool { return isSubset(oldParts, parts) })
	})
}

func listAlternatives(condition *pg.Node) []*pg.Node {
	if condition.GetBoolExpr().GetBoolop() == pg.BoolExprType_OR_EXPR {
		return condition.GetBoolExpr().GetArgs()
	}
	return []*pg.Node{condition}
}

// listRolesWithSomeRows returns the roles of a policy whose rows a condition selects after the plan. The rule changed-access
// reports roles that get all rows or none. If no role of the policy has a privilege, the result has them all.
func (r *review) listRolesWithSomeRows(o changedObject, policy schema.Policy) (roles []string) {
	isUsed := false
	for _, role := range r.listRoles(o) {
		for _, privilege := range schema.RowPrivileges {
			if !r.after.IsBoundBy(policy, role, privilege) {
				continue
			}
			isUsed = isUsed || role != o.After.Owner
			givesNoRows := !policy.Restrictive && policy.Level(role, privilege) == schema.NoRows
			if !givesNoRows && r.after.RowAccess(o.Key, o.After, role, privilege).Level == schema.SomeRows {
				roles = append(roles, role)
			}
		}
	}

	if !isUsed && len(roles) == 0 {
		return policy.Roles
	}
	return roles
}

// formatPolicy writes a policy as in CREATE POLICY. It returns "" for nil.
func formatPolicy(p *schema.Policy) string {
	if p == nil {
		return ""
	}

	clauses := []string{"FOR " + p.Command}
	if p.Restrictive {
		clauses = slices.Insert(clauses, 0, "AS RESTRICTIVE")
	}
	if !slices.Contains(p.Roles, "") {
		clauses = append(clauses, "TO "+strings.Join(slices.Sorted(slices.Values(p.Roles)), ", "))
	}
	if p.Using != "" {
		clauses = append(clauses, "USING ("+p.Using+")")
	}
	if p.Check != "" && p.Check != p.Using {
		clauses = append(clauses, "WITH CHECK ("+p.Check+")")
	}
	return strings.Join(clauses, " ")
}
