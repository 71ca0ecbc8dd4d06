package script

import (
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
)

// Risk returns the risk of running the statement on its own. A statement has the risk destroy if it can lose data or changes who may do
// what, and also if dbbot does not know its effect.
func (s Statement) Risk() ops.Risk {
	kind := s.Kind()
	isHarmless := kind == KindRows || kind == KindUpkeep || kind == KindSchema && s.onlyAddsToSchema()
	if isHarmless && !s.ChangesPrivileges() {
		return ops.RiskChange
	}
	return ops.RiskDestroy
}

// privilegeCommands are the commands of ALTER TABLE that change who may read or write rows.
var privilegeCommands = []pg_query.AlterTableType{
	pg_query.AlterTableType_AT_ChangeOwner, pg_query.AlterTableType_AT_EnableRowSecurity, pg_query.AlterTableType_AT_DisableRowSecurity,
	pg_query.AlterTableType_AT_ForceRowSecurity, pg_query.AlterTableType_AT_NoForceRowSecurity,
}

// ChangesPrivileges reports whether the statement changes who may do what: privileges, roles, owners, row security, functions that run with
// their owner's privileges, and the catalogues of PostgreSQL.
func (s Statement) ChangesPrivileges() bool {
	switch n := s.Node.GetNode().(type) {
	case *pg_query.Node_CreatePolicyStmt, *pg_query.Node_AlterPolicyStmt, *pg_query.Node_AlterOwnerStmt, *pg_query.Node_CreateUserMappingStmt,
		*pg_query.Node_AlterUserMappingStmt:
		return true
	case *pg_query.Node_DropStmt:
		return n.DropStmt.GetRemoveType() == pg_query.ObjectType_OBJECT_POLICY
	case *pg_query.Node_CreateFunctionStmt:
		return IsOptionOn(n.CreateFunctionStmt.GetOptions(), "security", OffByDefault)
	case *pg_query.Node_AlterFunctionStmt:
		return IsOptionOn(n.AlterFunctionStmt.GetActions(), "security", OffByDefault)
	case *pg_query.Node_AlterTableStmt:
		return slices.ContainsFunc(n.AlterTableStmt.GetCmds(), func(c *pg_query.Node) bool {
			return slices.Contains(privilegeCommands, c.GetAlterTableCmd().GetSubtype())
		})
	case *pg_query.Node_UpdateStmt:
		return isSystemCatalog(n.UpdateStmt.GetRelation())
	case *pg_query.Node_DeleteStmt:
		return isSystemCatalog(n.DeleteStmt.GetRelation())
	}
	return s.Kind() == KindRights
}

func isSystemCatalog(relation *pg_query.RangeVar) bool {
	hasCatalogName := relation.GetSchemaname() == "" && strings.HasPrefix(relation.GetRelname(), "pg_")
	return relation.GetSchemaname() == "pg_catalog" || hasCatalogName
}

// harmlessTableCommands are the commands of ALTER TABLE that keep all data.
var harmlessTableCommands = []pg_query.AlterTableType{
	pg_query.AlterTableType_AT_AddColumn, pg_query.AlterTableType_AT_AddConstraint, pg_query.AlterTableType_AT_ColumnDefault,
	pg_query.AlterTableType_AT_SetNotNull, pg_query.AlterTableType_AT_DropNotNull, pg_query.AlterTableType_AT_DropConstraint,
	pg_query.AlterTableType_AT_AttachPartition, pg_query.AlterTableType_AT_DetachPartition, pg_query.AlterTableType_AT_ReplicaIdentity,
	pg_query.AlterTableType_AT_ClusterOn, pg_query.AlterTableType_AT_SetStorage, pg_query.AlterTableType_AT_SetLogged,
}

// onlyAddsToSchema reports whether a statement of KindSchema keeps all data and all objects.
func (s Statement) onlyAddsToSchema() bool {
	switch n := s.Node.GetNode().(type) {
	case *pg_query.Node_AlterTableStmt:
		return !slices.ContainsFunc(n.AlterTableStmt.GetCmds(), func(c *pg_query.Node) bool {
			return !isUpkeepCommand(c) && !slices.Contains(harmlessTableCommands, c.GetAlterTableCmd().GetSubtype())
		})
	case *pg_query.Node_RenameStmt, *pg_query.Node_AlterEnumStmt, *pg_query.Node_CommentStmt:
		return true
	}
	return strings.HasPrefix(s.Tag, "CREATE ")
}
