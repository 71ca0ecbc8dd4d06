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

// RowAccess is which rows of a table a role can read or write.
type RowAccess struct {
	Level       AccessLevel
	PolicyCount int // of the different permissive policies that select these rows; 0 for other levels than SomeRows
}

type AccessLevel int

const (
	NoRows AccessLevel = iota
	SomeRows
	AllRows
)

// RowPrivileges are the privileges on the rows of a table.
var RowPrivileges = []string{"SELECT", "INSERT", "UPDATE", "DELETE"}

// RowAccess returns which rows of a relation a role can access with one of RowPrivileges. The role needs the privilege, the
// schema, and a policy if the table has row security.
func (c Catalogue) RowAccess(key string, a Access, role, privilege string) RowAccess {
	isOwner := a.Owner != "" && c.HasRole(role, a.Owner)
	if !isOwner && !c.HasGrant(role, privilege, a) || !c.CanUseSchemaOf(key, role) {
		return RowAccess{}
	}
	return c.accessByPolicies(a, role, privilege)
}

// CanUseSchemaOf returns true if the schema is unknown.
func (c Catalogue) CanUseSchemaOf(key, role string) bool {
	_, name, _ := SplitObjectKey(key)
	schemaName, _ := SplitKey(name)
	a, _ := c.Find("schema " + schemaName)
	return c.HasRight(role, "USAGE", a)
}

func (f Facts) accessByPolicies(a Access, role, privilege string) RowAccess {
	isExemptOwner := !a.ForcesRowSecurity && a.Owner != "" && f.HasRole(role, a.Owner)
	isExempt := slices.Contains(f.Superusers, role) || slices.Contains(f.BypassRLSRoles, role)
	if !a.HasRowSecurity || isExemptOwner || isExempt {
		return RowAccess{Level: AllRows}
	}
	access, isRestricted, conditions := RowAccess{}, false, map[[2]string]bool{}
	for _, p := range a.Policies {
		if !f.IsBoundBy(p, role, privilege) {
			continue
		}
		level := p.Level(role, privilege)
		if p.Restrictive {
			isRestricted = isRestricted || level != AllRows
			continue
		}
		access.Level = max(access.Level, level)
		if level != NoRows {
			conditions[[2]string{p.Using, p.Check}] = true
		}
	}
	if isRestricted {
		access.Level = min(access.Level, SomeRows)
	}
	if access.Level == SomeRows {
		access.PolicyCount = len(conditions)
	}
	return access
}

// ParseConditions returns what must be true if a role uses one of RowPrivileges. PostgreSQL uses USING for new rows, too, if there is
// no WITH CHECK.
func (p Policy) ParseConditions(role, privilege string) []*pg.Node {
	conditions := []string{p.Using}
	switch privilege {
	case "INSERT":
		conditions = []string{cmp.Or(p.Check, p.Using)}
	case "UPDATE":
		conditions = append(conditions, cmp.Or(p.Check, p.Using))
	}

	return ops.Map(conditions, func(condition string) *pg.Node {
		parsed := sqltree.ParseExpression(condition)
		if role == "anon" || role == "authenticated" {
			resolveSupabaseCaller(parsed, role)
		}
		return parsed
	})
}

// Level returns for which rows the policy's conditions are true for a role.
func (p Policy) Level(role, privilege string) AccessLevel {
	level := AllRows
	for _, parsed := range p.ParseConditions(role, privilege) {
		value, isConstant := sqltree.ConstantCondition(parsed)
		switch {
		case !isConstant:
			level = min(level, SomeRows)
		case !value:
			level = NoRows
		}
	}
	return level
}

// resolveSupabaseCaller replaces the conditions that ask only for the caller's role, or whether somebody has signed in. For one of Supabase's
// roles they are the same in every row.
func resolveSupabaseCaller(condition *pg.Node, role string) {
	sqltree.Walk(condition, func(n *pg.Node) {
		value := false
		comparison, test := n.GetAExpr(), n.GetNullTest()
		switch {
		case comparison != nil && sqltree.UnqualifiedName(comparison.GetName()) == "=" && CalledFunction(comparison.GetLexpr()) == "auth.role":
			value = sqltree.StringConstant(sqltree.WithoutCast(comparison.GetRexpr())) == role
		case test != nil && CalledFunction(test.GetArg()) == "auth.uid":
			value = (test.GetNulltesttype() == pg.NullTestType_IS_NOT_NULL) == (role == "authenticated")
		default:
			return
		}
		n.Node = &pg.Node_AConst{AConst: &pg.A_Const{Val: &pg.A_Const_Boolval{Boolval: &pg.Boolean{Boolval: value}}}}
	})
}

// CalledFunction returns the name of the function if an expression only calls it, also as (SELECT f()).
func CalledFunction(n *pg.Node) string {
	n = sqltree.WithoutCast(n)
	if targets := n.GetSubLink().GetSubselect().GetSelectStmt().GetTargetList(); len(targets) == 1 {
		n = sqltree.WithoutCast(targets[0].GetResTarget().GetVal())
	}
	return strings.Join(sqltree.StringValues(n.GetFuncCall().GetFuncname()), ".")
}

// HidesRows reports whether row security may hide rows from the session's role, for any of the privileges.
func (s *State) HidesRows(key string, privileges ...string) bool {
	return !s.Superuser && slices.ContainsFunc(privileges, func(privilege string) bool {
		return s.accessByPolicies(s.access.current[key], s.session.role, privilege).Level != AllRows
	})
}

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
			Name:        p.GetPolicyName(),
			Command:     strings.ToUpper(p.GetCmdName()),
			Roles:       s.RoleNames(p.GetRoles()),
			Restrictive: !p.GetPermissive(),
			Using:       sqltree.ExpressionSQL(p.GetQual()),
			Check:       sqltree.ExpressionSQL(p.GetWithCheck()),
		}
		key := s.KeyOfRelation(p.GetTable())
		s.updateAccess(key, func(a *Access) { a.Policies = append(slices.Clone(a.Policies), added) })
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
			p.Using = cmp.Or(sqltree.ExpressionSQL(altered.GetQual()), p.Using)
			p.Check = cmp.Or(sqltree.ExpressionSQL(altered.GetWithCheck()), p.Check)
			p.Checksum = ""
			return p
		})
	})
}
