package schema

import (
	"maps"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Access is who owns an object and who may do what with it.
type Access struct {
	OID       int64  // 0 for an object that exists only in the simulation
	FormerKey string // of the object before the plan; empty if the plan creates it

	Owner  string  // empty if unknown
	Grants []Grant // including those of the owner
	// ImplicitGrants are rights that no GRANT on the object gives, for example DROP, POLICY, and those on single columns.
	ImplicitGrants []Grant
	AssumedGrants  []Grant // those of Grants that come only from Facts.AssumedGrants
	Policies       []Policy
	Options        []string // the options of a view that are on, for example "security_invoker"

	Dependents        []Dependent // objects because of which it cannot be dropped
	HasRowSecurity    bool
	ForcesRowSecurity bool     // row security applies to the owner, too
	IsTriggerFunction bool     // only triggers can call the function
	Function          Function // zero for other objects

	StoresRows      bool
	IsPartition     bool
	IsUpdatableView bool     // only known after a rehearsal
	Sources         []string // keys of the relations that a view reads
	ViewSQL         string   // only if the plan defines the view
	CopiedFrom      []string // keys of the relations from which the plan copies rows
}

// replaceRole gives the ownership and the grants of a role to another one.
func (a *Access) replaceRole(oldRole, newRole string) {
	if a.Owner == oldRole {
		a.Owner = newRole
	}
	a.Grants = ops.Map(a.Grants, func(g Grant) Grant {
		if g.Role == oldRole {
			g.Role = newRole
		}
		return g
	})
}

// setOptions turns the options of a view on or off.
func (a *Access) setOptions(options []*pg.Node) {
	for _, o := range options {
		name := o.GetDefElem().GetDefname()
		a.Options = ops.Subtract(a.Options, []string{name})
		if script.IsOptionOn(options, name, script.OffByDefault) {
			a.Options = append(a.Options, name)
		}
	}
}

// HasRole reports whether a role has all rights of another role. Every role has those of the empty role, PUBLIC.
func (f Facts) HasRole(role, otherRole string) bool {
	if role == otherRole || otherRole == "" {
		return true
	}
	return slices.Contains(f.Superusers, role) || slices.Contains(f.Members[otherRole], role)
}

// HasRight reports whether a role has a right. An empty right means ownership.
func (f Facts) HasRight(role, right string, a Access) bool {
	return f.HasRole(role, a.Owner) || f.HasGrant(role, right, a)
}

// HasGrant reports whether a role has a right without owning the object.
func (f Facts) HasGrant(role, right string, a Access) bool {
	return slices.ContainsFunc(slices.Concat(a.Grants, a.ImplicitGrants), func(g Grant) bool {
		return g.Right == right && f.HasRole(role, g.Role)
	})
}

func (s *State) AccessTo(key string) Access { return s.access.current[key] }

// HasObject reports whether a relation, function, type or schema is known to exist.
func (s *State) HasObject(key string) bool {
	_, found := s.access.current[key]
	return found
}

// AccessChanges returns what the statements of the plan have done to an object, the oldest change first.
func (s *State) AccessChanges(key string) []AccessChange { return s.access.changes[key] }

// RemainingDependents returns the dependents of an object that the plan has not altered or dropped. The names in excluded do not count
// either.
func (s *State) RemainingDependents(key string, excluded ...string) []Dependent {
	return cloneWithout(s.access.current[key].Dependents, func(d Dependent) bool {
		return s.alteredNames[d.BelongsTo] || slices.Contains(excluded, d.BelongsTo)
	})
}

// updateAccess changes the access to an object, if it exists.
func (s *State) updateAccess(key string, change func(*Access)) {
	if a, found := s.access.current[key]; found {
		change(&a)
		s.access.set(key, a)
	}
}

// trackCreatedRelation records that the session's role owns a new relation, with the default grants.
func (s *State) trackCreatedRelation(n *pg.Node, created *pg.RangeVar) {
	key, view := s.KeyOfRelation(created), n.GetViewStmt()
	access := Access{Owner: s.session.role, IsPartition: n.GetCreateStmt().GetPartbound() != nil}
	if created.GetRelpersistence() != "t" { // other sessions cannot use a temporary relation
		access.StoresRows = view == nil && n.GetCreateSeqStmt() == nil
		if view != nil {
			access.Sources, access.ViewSQL = s.listNamedRelations(view.GetQuery()), sqltree.Deparse(view.GetQuery())
		}
	}
	access.setOptions(view.GetOptions())
	_, exists := s.Tables[key]
	if s.Tables == nil { // earlier migrations may have created it
		exists = s.access.current[key].Owner != ""
	}
	if exists {
		if view.GetReplace() { // the view keeps its grants, but not its options
			s.updateAccess(key, func(a *Access) { a.Options, a.Sources, a.ViewSQL = access.Options, access.Sources, access.ViewSQL })
			return
		}
		if n.GetCreateStmt().GetIfNotExists() || n.GetCreateTableAsStmt().GetIfNotExists() {
			return
		}
		s.forgetRelation(key) // a DROP … CASCADE must have dropped it
	}
	s.created[key] = !n.GetCreateSeqStmt().GetIfNotExists() // with IF NOT EXISTS, the sequence may have existed before
	schema, _ := SplitKey(key)
	access.Grants = s.defaultGrants("", schema)
	if schema == "public" {
		access.AssumedGrants = s.AssumedGrants
	}
	s.access.set(key, access)
}

// trackCopiedRows records from which relations a statement fills a table. Subqueries in VALUES only look up single values.
func (s *State) trackCopiedRows(n *pg.Node) {
	target := sqltree.CreatedRelation(n)
	switch {
	case selectsOnlyIDs(n.GetInsertStmt().GetSelectStmt().GetSelectStmt()) && n.GetInsertStmt().GetWithClause() == nil:
		return
	case sqltree.InsertsFromSelect(n.GetInsertStmt()):
		target = n.GetInsertStmt().GetRelation()
	case n.GetCreateTableAsStmt() == nil && n.GetSelectStmt().GetIntoClause() == nil:
		return
	case n.GetCreateTableAsStmt().GetIfNotExists() && !s.IsCreated(s.KeyOfRelation(target)): // it exists, and gets no rows
		return
	}
	s.updateAccess(s.KeyOfRelation(target), func(a *Access) { a.CopiedFrom = slices.Concat(a.CopiedFrom, s.listNamedRelations(n)) })
}

// selectsOnlyIDs reports whether a query takes nothing but the column id from one table. With a filter, the ids would tell more.
func selectsOnlyIDs(query *pg.SelectStmt) bool {
	from := query.GetFromClause()
	isOnlyIDs := len(from) == 1 && from[0].GetRangeVar() != nil && query.GetWhereClause() == nil && query.GetWithClause() == nil
	for _, target := range query.GetTargetList() {
		value := sqltree.WithoutCast(target.GetResTarget().GetVal())
		if sqltree.UnqualifiedName(value.GetColumnRef().GetFields()) != "id" {
			sqltree.Walk(value, func(n *pg.Node) { isOnlyIDs = isOnlyIDs && n.GetColumnRef() == nil && n.GetSubLink() == nil })
		}
	}
	return isOnlyIDs
}

func (s *State) listNamedRelations(query *pg.Node) []string {
	return ops.Map(NamesInStatements(query), func(n RelationName) string { return s.resolveRelationKey(n.Schema, n.Name) })
}

// defaultGrants returns the grants on a new object of the session's role.
func (s *State) defaultGrants(kind, schema string) (grants []Grant) {
	replacesPublicGrants := false
	for _, d := range s.DefaultGrants {
		if d.Kind == kind && d.Role == s.session.role && (d.Schema == "" || d.Schema == schema) {
			grants = append(grants, d.Grants...)
			replacesPublicGrants = replacesPublicGrants || d.Schema == ""
		}
	}
	if !replacesPublicGrants {
		grants = append(grants, defaultPublicGrants[kind]...)
	}
	return grants
}

// HasDefaultGrants reports whether all these roles get privileges on new objects of a kind already.
func (f Facts) HasDefaultGrants(kind pg.ObjectType, roles []string) bool {
	for _, d := range f.DefaultGrants {
		roles = cloneWithout(roles, func(role string) bool {
			return d.Kind == objectKinds[kind] && slices.ContainsFunc(d.Grants, func(g Grant) bool { return g.Role == role })
		})
	}
	return len(roles) == 0
}

// trackRights records the effects of a statement on owners, grants, roles and policies.
func (s *State) trackRights(n *pg.Node) {
	s.assumeChangedRelations(n)
	if created := sqltree.CreatedRelation(n); created != nil {
		s.trackCreatedRelation(n, created)
	}
	if key, mayReplace := s.CreatedObject(n); key != "" {
		s.trackCreatedObject(n, key, mayReplace)
	}
	s.trackCopiedRows(n)
	s.trackPolicy(n)
	switch n := n.GetNode().(type) {
	case *pg.Node_GrantStmt:
		s.trackGrantOrRevoke(n.GrantStmt)
	case *pg.Node_AlterDefaultPrivilegesStmt:
		s.trackDefaultPrivileges(n.AlterDefaultPrivilegesStmt)
	case *pg.Node_AlterFunctionStmt:
		s.trackAlteredFunction(n.AlterFunctionStmt)
	case *pg.Node_GrantRoleStmt:
		s.Members = maps.Clone(s.Members) // factsBeforePlan keeps the old map
		members := s.RoleNames(n.GrantRoleStmt.GetGranteeRoles())
		for _, r := range n.GrantRoleStmt.GetGrantedRoles() {
			role := r.GetAccessPriv().GetPrivName()
			if n.GrantRoleStmt.GetIsGrant() {
				s.Members[role] = slices.Concat(s.Members[role], members)
			} else if len(n.GrantRoleStmt.GetOpt()) == 0 {
				s.Members[role] = ops.Subtract(s.Members[role], members)
			}
		}
	case *pg.Node_AlterRoleStmt:
		option := script.FindOption(n.AlterRoleStmt.GetOptions(), "bypassrls")
		if role := s.roleName(n.AlterRoleStmt.GetRole()); option != nil {
			s.BypassRLSRoles = ops.Subtract(s.BypassRLSRoles, []string{role})
			if option.GetArg().GetBoolean().GetBoolval() {
				s.BypassRLSRoles = append(s.BypassRLSRoles, role)
			}
		}
	case *pg.Node_AlterTableStmt:
		for _, c := range n.AlterTableStmt.GetCmds() {
			s.updateAccess(s.KeyOfRelation(n.AlterTableStmt.GetRelation()), func(a *Access) { s.trackSecurityCommand(a, c.GetAlterTableCmd()) })
		}
	}
}

// trackDefaultPrivileges takes the statement to be about the session's role, and a GRANT to be about all schemas.
func (s *State) trackDefaultPrivileges(n *pg.AlterDefaultPrivilegesStmt) {
	action := n.GetAction()
	changed := DefaultGrants{Kind: objectKinds[action.GetObjtype()], Role: s.session.role, Grants: s.ParseGrants(action)}
	if action.GetIsGrant() {
		s.DefaultGrants = append(slices.Clone(s.DefaultGrants), changed)
		s.AssumedGrants = ops.Subtract(s.AssumedGrants, changed.Grants)
		return
	}

	schemas := append(sqltree.NameParts(script.FindOption(n.GetOptions(), "schemas").GetArg()), "")
	s.DefaultGrants = ops.Map(s.DefaultGrants, func(d DefaultGrants) DefaultGrants {
		if d.Kind == changed.Kind && d.Role == changed.Role && slices.Contains(schemas, d.Schema) {
			d.Grants = ops.Subtract(d.Grants, changed.Grants)
		}
		return d
	})

	// Only a REVOKE for all schemas removes the privileges that PUBLIC has by default.
	if len(schemas) == 1 && slices.Contains(s.RoleNames(action.GetGrantees()), "") {
		s.DefaultGrants = append(s.DefaultGrants, DefaultGrants{Kind: changed.Kind, Role: changed.Role})
	}
}

func (s *State) trackSecurityCommand(a *Access, c *pg.AlterTableCmd) {
	switch c.GetSubtype() {
	case pg.AlterTableType_AT_EnableRowSecurity, pg.AlterTableType_AT_DisableRowSecurity:
		a.HasRowSecurity = c.GetSubtype() == pg.AlterTableType_AT_EnableRowSecurity
	case pg.AlterTableType_AT_ForceRowSecurity, pg.AlterTableType_AT_NoForceRowSecurity:
		a.ForcesRowSecurity = c.GetSubtype() == pg.AlterTableType_AT_ForceRowSecurity
	case pg.AlterTableType_AT_ChangeOwner:
		a.replaceRole(a.Owner, s.roleName(c.GetNewowner()))
	case pg.AlterTableType_AT_SetRelOptions:
		a.setOptions(c.GetDef().GetList().GetItems())
	case pg.AlterTableType_AT_ResetRelOptions:
		a.Options = cloneWithout(a.Options, func(option string) bool { return script.HasOption(c.GetDef().GetList().GetItems(), option) })
	}
}

func (s *State) roleName(r *pg.RoleSpec) string {
	if t := r.GetRoletype(); t == pg.RoleSpecType_ROLESPEC_PUBLIC || t == pg.RoleSpecType_ROLESPEC_CSTRING {
		return r.GetRolename()
	}
	return s.session.role
}

// RoleNames returns the names of roles in a statement. PUBLIC is the empty role.
func (s *State) RoleNames(roles []*pg.Node) []string {
	return ops.Map(roles, func(n *pg.Node) string { return s.roleName(n.GetRoleSpec()) })
}

// cloneWithout returns a copy of the list without some items. It does not change the original, which several facts may share.
func cloneWithout[T any](items []T, isRemoved func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), isRemoved)
}

// allPrivileges are the privileges that GRANT ALL gives, by the kind of the object.
var allPrivileges = map[string][]string{
	"":         {"SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES", "TRIGGER"},
	"function": {"EXECUTE"}, "type": {"USAGE"}, "schema": {"USAGE", "CREATE"},
}

// ParseGrants returns the rights that a GRANT or REVOKE names. A GRANT on some columns counts as one on the table. A REVOKE on
// some columns counts as none.
func (s *State) ParseGrants(g *pg.GrantStmt) (grants []Grant) {
	hasKnownKind := g.GetObjtype() == pg.ObjectType_OBJECT_TABLE || objectKinds[g.GetObjtype()] != ""
	onlyRevokesOption := !g.GetIsGrant() && g.GetGrantOption()
	if !hasKnownKind || onlyRevokesOption {
		return nil
	}
	for _, role := range s.RoleNames(g.GetGrantees()) {
		for _, p := range g.GetPrivileges() {
			if g.GetIsGrant() || len(p.GetAccessPriv().GetCols()) == 0 {
				grants = append(grants, Grant{Role: role, Right: strings.ToUpper(p.GetAccessPriv().GetPrivName())})
			}
		}
		if len(g.GetPrivileges()) == 0 {
			for _, right := range allPrivileges[objectKinds[g.GetObjtype()]] {
				grants = append(grants, Grant{Role: role, Right: right})
			}
		}
	}
	return grants
}

func (s *State) trackGrantOrRevoke(g *pg.GrantStmt) {
	grants := s.ParseGrants(g)
	isOnColumns := func(grant Grant) bool {
		return slices.ContainsFunc(g.GetPrivileges(), func(p *pg.Node) bool {
			return strings.EqualFold(p.GetAccessPriv().GetPrivName(), grant.Right) && len(p.GetAccessPriv().GetCols()) > 0
		})
	}
	change := func(key string) {
		s.updateAccess(key, func(a *Access) {
			if !g.GetIsGrant() {
				a.Grants = ops.Subtract(a.Grants, grants)
				a.ImplicitGrants = ops.Subtract(a.ImplicitGrants, grants)
				return
			}

			onTable := cloneWithout(grants, isOnColumns)
			a.Grants = append(ops.Subtract(a.Grants, onTable), onTable...)
			a.ImplicitGrants = slices.Concat(a.ImplicitGrants, ops.Filter(grants, isOnColumns))
			a.AssumedGrants = ops.Subtract(a.AssumedGrants, onTable)
		})
	}
	for _, o := range g.GetObjects() {
		kind := objectKinds[g.GetObjtype()]
		switch {
		case o.GetRangeVar() != nil:
			change(s.KeyOfRelation(o.GetRangeVar()))
		case g.GetTargtype() == pg.GrantTargetType_ACL_TARGET_ALL_IN_SCHEMA:
			prefix := strings.TrimPrefix(kind+" "+o.GetString_().GetSval()+".", " ")
			for key := range s.access.current {
				if strings.HasPrefix(key, prefix) {
					change(key)
				}
			}
		default:
			change(s.KeyOfObject(g.GetObjtype(), o))
		}
	}
}
