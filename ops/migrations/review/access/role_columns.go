package access

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

var (
	roleColumn = lazyregexp.New(`(?i)^(?:(?:user|app|system|global|platform)_?)?roles?$|^(?:is_?\w*|super_?)?admin$`)
	userTable  = lazyregexp.New(`(?i)(?:profile|user|account|member|membership|role)s?$`)
)

// checkRoleColumns finds a column such as profiles.role that the users of Supabase's API can newly change in their own row.
func (r *review) checkRoleColumns() {
	if !r.State.ExposesNewTables {
		return
	}

	for _, o := range r.listChangedAndExtendedObjects() {
		if !userTable.MatchString(o.Key) {
			continue
		}

		for _, c := range slices.Concat(r.listOldColumns(o.Key), r.addedColumns[o.Key]) {
			if !roleColumn.MatchString(c.name) || !canChangeOwnValue(r.after, o.After, c.name) {
				continue
			}

			wasOpen := !o.IsNew && canChangeOwnValue(r.before, o.Before, c.name)
			isOld := c.definition.Node == nil
			if wasOpen && isOld || !r.makesAdministrators(o, c.name) || r.hasTriggerThatGuards(c.name) {
				continue
			}

			cause := c.definition
			if !wasOpen {
				cause = r.findCause(o.Key, func(change schema.AccessChange) bool { return !canChangeOwnValue(r.after, change.Before, c.name) })
			}

			f := Finding{Table: o.Key}
			f.SaferSQL = "REVOKE UPDATE ON " + safersql.Relation(o.Key) + " FROM authenticated; -- and grant it on the other columns"
			const format = "authenticated can change %s.%s in the user's own row."
			r.addFinding(f.withMessage(format, schema.DisplayName(o.Key), ops.PrintableName(c.name)), cause)
		}
	}
}

// canChangeOwnValue reports whether a policy lets users update their own row, and no policy looks at the new value of the column.
func canChangeOwnValue(c schema.Catalogue, a schema.Access, column string) bool {
	if !a.HasRowSecurity || !c.HasGrant("authenticated", "UPDATE", schema.Access{Grants: a.Grants}) {
		return false
	}

	isOpen := false
	for _, p := range ops.Filter(a.Policies, func(p schema.Policy) bool { return c.IsBoundBy(p, "authenticated", "UPDATE") }) {
		check := cmp.Or(p.Check, p.Using)
		switch {
		case p.Restrictive && hasWord(check, column):
			return false
		case !p.Restrictive && allowsOwnRow(p.Using) && allowsOwnRow(check):
			isOpen = true
		}
	}
	return isOpen
}

// allowsOwnRow reports whether a condition, or one of its alternatives, only compares a column with the id of the caller.
func allowsOwnRow(condition string) bool {
	return slices.ContainsFunc(listAlternatives(sqltree.ParseExpression(SimplifyCondition(condition))), func(n *pg.Node) bool {
		return len(sqltree.Conjuncts(n)) == 1 && len(listOwnerColumns(n)) == 1
	})
}

// makesAdministrators reports whether a statement, a policy or a function names administrators together with the column.
// Otherwise the users may be free to choose their role, such as buyer or seller.
func (r *review) makesAdministrators(o changedObject, column string) bool {
	_, table := schema.SplitKey(o.Key)
	texts := ops.Map(r.Statements, func(s Statement) string { return sqltree.RemoveComments(s.Text) })
	for _, p := range o.After.Policies {
		texts = append(texts, table+" "+p.Using)
	}
	for _, overloads := range r.bodies() {
		texts = append(texts, overloads...)
	}

	return slices.ContainsFunc(texts, func(text string) bool {
		return strings.Contains(strings.ToLower(text), "admin") && hasWord(text, table) && hasWord(text, column)
	})
}

// hasTriggerThatGuards reports whether a function reads the old value of such a column.
func (r *review) hasTriggerThatGuards(column string) bool {
	for _, overloads := range r.bodies() {
		code := strings.ReplaceAll(strings.Join(overloads, "\n"), `"`, "")
		if strings.Contains(strings.ToLower(code), "old."+strings.ToLower(column)) {
			return true
		}
	}
	return false
}

func hasWord(code, wanted string) bool { return slices.Contains(word.FindAllString(code, -1), wanted) }
