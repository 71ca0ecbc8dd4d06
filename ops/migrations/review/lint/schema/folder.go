package schema

import (
	"cmp"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// OtherRoles stands for the roles whose names are unknown without a database.
const OtherRoles = "other roles with privileges"

var otherRoleGrants = ops.Map(RowPrivileges, func(right string) Grant {
	return Grant{Role: OtherRoles, Right: right}
})

// FolderFacts returns what is known about a database if only the migrations are known. At Supabase, everybody can
// reach new functions from outside. New tables got grants too until October 2026, and a project can keep that default.
// So these grants count for what a file exposes, but not for what the application needs.
func FolderFacts(isSupabase bool) Facts {
	if !isSupabase {
		return Facts{Role: "the owner"}
	}
	const role = "postgres"
	f := Facts{Role: role, ExposesNewTables: true, BypassRLSRoles: []string{role, "supabase_admin", "service_role"}}
	for kind, rights := range map[string][]string{"": RowPrivileges, "function": {"EXECUTE"}} {
		d := DefaultGrants{Kind: kind, Role: role, Schema: "public"}
		for _, grantee := range []string{"anon", "authenticated", "service_role"} {
			for _, right := range rights {
				d.Grants = append(d.Grants, Grant{Role: grantee, Right: right})
			}
		}
		f.DefaultGrants = append(f.DefaultGrants, d)
		if kind == "" {
			f.AssumedGrants = d.Grants
		}
	}
	return f
}

// WithoutAssumedGrants returns the access to a new relation under Supabase's present defaults.
func (a Access) WithoutAssumedGrants() Access {
	a.Grants = ops.Subtract(a.Grants, a.AssumedGrants)
	return a
}

// BeginPlan forgets what earlier migrations changed, so that their objects count as existing ones. It visits only the
// objects that changed since its last call.
func (s *State) BeginPlan() {
	if s.folder != nil {
		for key := range s.folder.changedTables {
			s.folder.updateTable(key, func(t *Table) {
				t.Columns = ops.Map(t.Columns, func(c Column) Column { c.AddedByPlan = false; return c })
			})
		}
		s.folder.forgetPlan()
	}

	s.ForgetAccessChanges()
	s.forgetPlan()
}

// ForgetAccessChanges makes the present access the one before the plan.
func (s *State) ForgetAccessChanges() {
	for key := range s.access.changes {
		a, exists := s.access.current[key]
		if kind, _, _ := SplitObjectKey(key); s.Tables == nil && kind == "" && len(a.Grants) == 0 {
			a.Grants = otherRoleGrants
		}
		if exists {
			a.FormerKey, a.CopiedFrom = key, nil
			s.access.assume(key, a)
		}
	}
	s.factsBeforePlan, s.access.changes = s.Facts, map[string][]AccessChange{}
}

// assumeChangedRelations adds the relations whose access a statement changes, but which no migration has created. Without a
// database, such a relation exists with the usual grants. Row security is in the state that the statement changes.
func (s *State) assumeChangedRelations(n *pg.Node) {
	for _, key := range s.listRelationsWithChangedAccess(n) {
		if s.HasObject(key) || s.Tables != nil {
			continue
		}
		schema, _ := SplitKey(key)
		isStorage := s.ExposesNewTables && schema == "storage"
		if isStorage { // Supabase grants its roles the same rights there
			schema = "public"
		}
		a := Access{FormerKey: key, Owner: s.Role, Grants: s.defaultGrants("", schema), StoresRows: true}
		a.HasRowSecurity = !sqltree.HasAlterCommand(n, pg.AlterTableType_AT_EnableRowSecurity)
		if len(a.Grants) == 0 && !s.ExposesNewTables {
			a.Grants = otherRoleGrants
		}
		if n.GetDropStmt() != nil && !isStorage { // Supabase creates no policy there
			names := sqltree.NameParts(n.GetDropStmt().GetObjects()[0])
			a.Policies = []Policy{{Name: names[len(names)-1], Command: "ALL", Roles: []string{""}, Using: UnknownCondition}}
		}
		s.access.assume(key, a)
	}
}

func (s *State) listRelationsWithChangedAccess(n *pg.Node) []string {
	policyTable := cmp.Or(n.GetCreatePolicyStmt().GetTable(), n.GetAlterPolicyStmt().GetTable())
	switch {
	case policyTable != nil:
		return []string{s.KeyOfRelation(policyTable)}
	case sqltree.HasAlterCommand(n, accessCommands...):
		return []string{s.KeyOfRelation(n.GetAlterTableStmt().GetRelation())}
	case n.GetGrantStmt().GetObjtype() == pg.ObjectType_OBJECT_TABLE, n.GetDropStmt().GetRemoveType() == pg.ObjectType_OBJECT_POLICY:
		return s.listNamedRelations(n)
	}
	return nil
}

var accessCommands = []pg.AlterTableType{
	pg.AlterTableType_AT_EnableRowSecurity, pg.AlterTableType_AT_DisableRowSecurity,
	pg.AlterTableType_AT_ForceRowSecurity, pg.AlterTableType_AT_NoForceRowSecurity, pg.AlterTableType_AT_ChangeOwner,
}

// FindTable returns a table of the database or, without a database, one that a migration has created. It is zero if there is none.
func (s *State) FindTable(key string) Table { return cmp.Or(s.folder, s).Tables[key] }

// trackFolderTables keeps the tables of the migrations apart from Tables, whose absence means that other tables may exist.
func (s *State) trackFolderTables(statement script.Statement, index int) {
	if s.folder == nil {
		return
	}
	s.folder.Apply(statement, index)
	created := statement.Node.GetCreateStmt()
	key := s.KeyOfRelation(created.GetRelation())
	if _, exists := s.folder.Tables[key]; created == nil || exists {
		return
	}
	t := Table{}
	for _, e := range created.GetTableElts() {
		if d := e.GetColumnDef(); d != nil {
			s.folder.trackAddedColumn(key, &t, d)
		}
	}
	for _, e := range created.GetTableElts() {
		if c := e.GetConstraint(); c != nil {
			s.folder.trackAddedConstraint(key, &t, c)
		}
	}
	s.folder.setTable(key, t)
}
