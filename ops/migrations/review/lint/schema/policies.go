package schema

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Policy has no checksum if the plan creates or changes it.
type Policy catalog.Policy

// UnknownCondition stands for the condition of a policy that exists, although no migration has created it.
const UnknownCondition = "unknown()"

// IsBoundBy reports whether a policy applies to a role that uses one of RowPrivileges.
func (f Facts) IsBoundBy(p Policy, role, privilege string) bool {
	hasRole := slices.ContainsFunc(p.Roles, func(member string) bool { return f.HasRole(role, member) })
	return hasRole && (p.Command == "ALL" || p.Command == privilege)
}

// trackPolicy records a new or changed policy.
func (s *State) trackPolicy(n *pg.Node) {
	if p := n.GetCreatePolicyStmt(); p != nil {
		added := Policy{
			Name: p.GetPolicyName(), Command: strings.ToUpper(p.GetCmdName()), Roles: s.RoleNames(p.GetRoles()),
			Restrictive: !p.GetPermissive(), Using: conditionSQL(p.GetQual()), Check: conditionSQL(p.GetWithCheck()),
		}
		s.updateAccess(s.KeyOfRelation(p.GetTable()), func(a *Access) { a.Policies = append(slices.Clone(a.Policies), added) })
	}

	altered := n.GetAlterPolicyStmt()
	s.updateAccess(s.KeyOfRelation(altered.GetTable()), func(a *Access) {
		a.Policies = ops.Map(a.Policies, func(p Policy) Policy {
			if p.Name != altered.GetPolicyName() {
				return p
			}
			if len(altered.GetRoles()) > 0 {
				p.Roles = s.RoleNames(altered.GetRoles())
			}
			p.Using, p.Check = cmp.Or(conditionSQL(altered.GetQual()), p.Using), cmp.Or(conditionSQL(altered.GetWithCheck()), p.Check)
			p.Checksum = ""
			return p
		})
	})
}

func conditionSQL(n *pg.Node) string {
	if n == nil {
		return ""
	}
	return sqltree.ExpressionSQL(n)
}
