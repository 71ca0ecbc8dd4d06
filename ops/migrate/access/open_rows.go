package access

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
	"github.com/dbbot/dbbot/ops/secrets"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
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
			const format = "%s can change or delete rows of other users in %s. The policy %s does not ask who calls."
			cause := r.findCause(o.Key, func(c schema.AccessChange) bool { return hasPolicy(c.After, policy) && !hasPolicy(c.Before, policy) })
			r.addFinding(f.withMessage(format, formatRoleList(roles), schema.DisplayName(o.Key), ops.PrintableName(policy.Name)), cause)
		}
	}
}

// listAPIRoles returns nothing for a database that is not at Supabase.
func (r *review) listAPIRoles() []string {
	if !r.State.ExposesNewTables {
		return nil
	}
	return publicRoles
}

func hasPolicy(a schema.Access, wanted schema.Policy) bool {
	return slices.ContainsFunc(a.Policies, func(p schema.Policy) bool { return p.Name == wanted.Name })
}

// opensSomeRows is false if the role gets all rows, which checkChangedAccess reports.
func (r *review) opensSomeRows(o changedObject, policy schema.Policy, role, privilege string) bool {
	hasSomeRows := r.after.RowAccess(o.Key, o.After, role, privilege).Level == schema.SomeRows
	isOpened := r.after.IsBoundBy(policy, role, privilege) && ignoresCaller(policy, role, privilege)
	return hasSomeRows && isOpened && isSameForAllCallers(r.after, o.Key, o.After, role, privilege)
}

// checkPrivateColumns finds secrets and contact data that all callers of Supabase's API can read after the plan, and could not before.
func (r *review) checkPrivateColumns() {
	keys := ops.Map(r.changed, func(o changedObject) string { return o.Key })
	for _, s := range r.Statements {
		keys = append(keys, r.State.KeyOfRelation(s.Node.GetAlterTableStmt().GetRelation())) // it may add a column
	}

	for _, o := range r.pairObjects(slices.Compact(slices.Sorted(slices.Values(keys)))) {
		var roles, columns []string
		for _, role := range r.listAPIRoles() {
			if exposed := r.listNewlyExposedColumns(o, role); len(exposed) > 0 {
				roles, columns = append(roles, role), slices.Concat(columns, exposed)
			}
		}
		if len(roles) == 0 {
			continue
		}

		columns = slices.Compact(slices.Sorted(slices.Values(columns)))
		f := Finding{Table: o.Key, Why: publicKeyWarning(roles), SaferSQL: "-- move private columns to a table that only their owner can read"}
		const format = "%s can read columns of %s that look private: %s."
		f = f.withMessage(format, formatRoleList(roles), schema.DisplayName(o.Key), ops.JoinNames(columns, len(columns)))
		r.addFinding(f, r.findCauseOfExposedColumn(o, roles[0], columns[0]))
	}
}

// findCauseOfExposedColumn returns the statement that opens the rows, or else the one that adds the column to open rows.
func (r *review) findCauseOfExposedColumn(o changedObject, role, column string) Statement {
	wasClosed := func(a schema.Access) bool { return !isSameForAllCallers(r.after, o.Key, a, role, "SELECT") }
	addsColumn := func(s Statement) bool {
		return slices.ContainsFunc(r.listDefinedColumns(s, o.Key), func(c schema.Column) bool { return c.Name == column })
	}

	if adding, isAdded := ops.Find(r.Statements, addsColumn); isAdded && !wasClosed(o.Before) {
		return adding
	}
	return r.findCause(o.Key, func(c schema.AccessChange) bool { return wasClosed(c.Before) })
}

// listNewlyExposedColumns returns nothing for a table about which checkChangedAccess or checkChangedPolicies warns.
func (r *review) listNewlyExposedColumns(o changedObject, role string) []string {
	hasAllRows := func(privilege string) bool {
		return r.after.RowAccess(o.Key, o.After, role, privilege).Level == schema.AllRows
	}
	hasAllColumns := r.after.HasGrant(role, "SELECT", schema.Access{Grants: o.After.Grants})
	if !o.After.HasRowSecurity || !hasAllColumns || !isSameForAllCallers(r.after, o.Key, o.After, role, "SELECT") {
		return nil
	}

	widensPolicy := slices.ContainsFunc(comparePolicies(o.Before.Policies, o.After.Policies), func(c policyChange) bool {
		return c.Before != nil && c.After != nil && c.changesExistingRule() && ignoresCaller(*c.After, role, "SELECT")
	})

	old, added := r.listColumns(o.Key)
	switch {
	case !o.IsNew && isSameForAllCallers(r.before, o.Key, o.Before, role, "SELECT"):
		return listPrivateColumns(o.Key, added)
	case widensPolicy, hasAllRows("SELECT") && (!o.IsNew || hasAllRows("UPDATE")):
		return nil
	}
	return listPrivateColumns(o.Key, slices.Concat(old, added))
}

// listColumns returns the columns that a table had before the plan, and those that the statements of the plan define.
func (r *review) listColumns(key string) (old, added []schema.Column) {
	old = ops.Filter(r.State.FindTable(key).Columns, func(c schema.Column) bool { return !c.AddedByPlan })
	for _, s := range r.Statements {
		added = append(added, r.listDefinedColumns(s, key)...)
	}

	isOld := func(c schema.Column) bool {
		return slices.ContainsFunc(old, func(o schema.Column) bool { return o.Name == c.Name })
	}
	return old, slices.DeleteFunc(added, isOld)
}

func (r *review) listDefinedColumns(s Statement, key string) (columns []schema.Column) {
	table := cmp.Or(s.Node.GetCreateStmt().GetRelation(), s.Node.GetAlterTableStmt().GetRelation())
	if table == nil || r.State.KeyOfRelation(table) != key {
		return nil
	}

	sqltree.Walk(s.Node, func(n *pg.Node) {
		if d := n.GetColumnDef(); d.GetColname() != "" {
			typeName := sqltree.UnqualifiedTypeName(d.GetTypeName())
			columns = append(columns, schema.Column{Name: d.GetColname(), Type: typeName, NotNull: sqltree.IsNotNullColumn(d)})
		}
	})
	return columns
}

var (
	textType = lazyregexp.New(`text|char|uuid|bytea|json`)
	// contactColumn is private in a table of people. A shop publishes its own address.
	contactColumn = lazyregexp.New(`(?i)(?:^|_|contact)(?:e_?mail|phone|mobile|whatsapp)(?:_?(?:address|number))?$`)
	peopleTable   = lazyregexp.New(`(?i)(?:profile|user|customer|client|member|contact|subscriber|lead|invite|invitation|waitlist)s?$`)
)

// listPrivateColumns judges by names, because PostgreSQL does not know what a column means.
func listPrivateColumns(key string, columns []schema.Column) (names []string) {
	if key == "storage.objects" { // its column path_tokens has the folders of a file
		return nil
	}

	_, table := schema.SplitKey(key)
	for _, c := range columns {
		isContact := contactColumn.MatchString(c.Name) && peopleTable.MatchString(table)
		if textType.MatchString(c.Type) && (isContact || secrets.IsNameOfSecretColumn(table, c.Name)) {
			names = append(names, c.Name)
		}
	}
	return names
}

// isForm reports whether a new table only collects what visitors send: they cannot read it, and its rows need no user.
func (r *review) isForm(o changedObject, role string) bool {
	_, columns := r.listColumns(o.Key)
	var owners []string
	for _, p := range o.After.Policies {
		owners = append(owners, listOwnerColumns(sqltree.ParseExpression(p.Using))...)
	}

	needsUser := slices.ContainsFunc(columns, func(c schema.Column) bool {
		return c.NotNull && (slices.Contains(owners, c.Name) || c.Name == "user_id")
	})
	return o.IsNew && len(columns) > 0 && !needsUser && !isSameForAllCallers(r.after, o.Key, o.After, role, "SELECT")
}
