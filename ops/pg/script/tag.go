package script

import (
	"cmp"
	"fmt"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// commandTag returns PostgreSQL's command tag for a statement (CreateCommandTag in tcop/utility.c). The server's answer differs
// only for SELECT INTO and CREATE TABLE AS, for which it returns the number of rows.
func commandTag(n *pg_query.Node) string {
	if t := cmp.Or(tagByObject(n), tagByKind(n)); t != "" {
		return t
	}

	kind := strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%T", n.GetNode()), "*pg_query.Node_"), "Stmt")
	return cmp.Or(irregularTags[kind], strings.ToUpper(strings.TrimSpace(capitalLetter.ReplaceAllString(kind, " $0"))))
}

var capitalLetter = lazyregexp.New(`[A-Z]`)

// irregularTags are the tags that do not follow from the parser's name for a statement.
var irregularTags = map[string]string{
	"AlterDefaultPrivileges": "ALTER DEFAULT PRIVILEGES", "AlterDatabaseRefreshColl": "ALTER DATABASE", "AlterDatabaseSet": "ALTER DATABASE",
	"AlterEnum": "ALTER TYPE", "AlterEventTrig": "ALTER EVENT TRIGGER", "AlterExtensionContents": "ALTER EXTENSION",
	"AlterFdw": "ALTER FOREIGN DATA WRAPPER", "AlterForeignServer": "ALTER SERVER", "AlterOpFamily": "ALTER OPERATOR FAMILY",
	"AlterRoleSet": "ALTER ROLE", "AlterSeq": "ALTER SEQUENCE", "AlterStats": "ALTER STATISTICS", "AlterTableMoveAll": "ALTER TABLE",
	"AlterTableSpaceOptions": "ALTER TABLESPACE", "AlterTsconfiguration": "ALTER TEXT SEARCH CONFIGURATION",
	"AlterTsdictionary": "ALTER TEXT SEARCH DICTIONARY", "CheckPoint": "CHECKPOINT",
	"CompositeType": "CREATE TYPE", "ConstraintsSet": "SET CONSTRAINTS", "Create": "CREATE TABLE", "CreateAm": "CREATE ACCESS METHOD",
	"CreateEnum": "CREATE TYPE", "CreateEventTrig": "CREATE EVENT TRIGGER", "CreateFdw": "CREATE FOREIGN DATA WRAPPER",
	"CreateForeignServer": "CREATE SERVER", "CreateOpClass": "CREATE OPERATOR CLASS", "CreateOpFamily": "CREATE OPERATOR FAMILY",
	"CreatePlang": "CREATE LANGUAGE", "CreateRange": "CREATE TYPE", "CreateSeq": "CREATE SEQUENCE", "CreateStats": "CREATE STATISTICS",
	"CreateTableSpace": "CREATE TABLESPACE", "CreateTrig": "CREATE TRIGGER", "Createdb": "CREATE DATABASE", "DropTableSpace": "DROP TABLESPACE",
	"Dropdb": "DROP DATABASE", "Index": "CREATE INDEX", "Lock": "LOCK TABLE", "RefreshMatView": "REFRESH MATERIALIZED VIEW",
	"Rule": "CREATE RULE", "SecLabel": "SECURITY LABEL", "Truncate": "TRUNCATE TABLE", "VariableShow": "SHOW", "View": "CREATE VIEW",
}

// tagByObject returns the tag of a statement that is named after the type of its object, such as ALTER and DROP, or "".
func tagByObject(n *pg_query.Node) string {
	switch s := n.GetNode().(type) {
	case *pg_query.Node_DropStmt:
		return "DROP " + objectTypeName(s.DropStmt.GetRemoveType())
	case *pg_query.Node_RenameStmt:
		objectType := s.RenameStmt.GetRenameType()
		if objectType == pg_query.ObjectType_OBJECT_COLUMN || objectType == pg_query.ObjectType_OBJECT_ATTRIBUTE {
			objectType = s.RenameStmt.GetRelationType()
		}
		return "ALTER " + objectTypeName(objectType)
	case *pg_query.Node_AlterTableStmt:
		return "ALTER " + objectTypeName(s.AlterTableStmt.GetObjtype())
	case *pg_query.Node_AlterObjectSchemaStmt:
		return "ALTER " + objectTypeName(s.AlterObjectSchemaStmt.GetObjectType())
	case *pg_query.Node_AlterObjectDependsStmt:
		return "ALTER " + objectTypeName(s.AlterObjectDependsStmt.GetObjectType())
	case *pg_query.Node_AlterOwnerStmt:
		return "ALTER " + objectTypeName(s.AlterOwnerStmt.GetObjectType())
	case *pg_query.Node_AlterFunctionStmt:
		return "ALTER " + objectTypeName(s.AlterFunctionStmt.GetObjtype())
	case *pg_query.Node_DefineStmt:
		return "CREATE " + objectTypeName(s.DefineStmt.GetKind())
	case *pg_query.Node_CreateTableAsStmt:
		switch {
		case s.CreateTableAsStmt.GetIsSelectInto():
			return "SELECT INTO"
		case s.CreateTableAsStmt.GetObjtype() == pg_query.ObjectType_OBJECT_MATVIEW:
			return "CREATE MATERIALIZED VIEW"
		}
		return "CREATE TABLE AS"
	}
	return ""
}

var irregularObjects = map[string]string{
	"TABCONSTRAINT": "TABLE", "DOMCONSTRAINT": "DOMAIN", "MATVIEW": "MATERIALIZED VIEW", "FDW": "FOREIGN DATA WRAPPER",
	"FOREIGN SERVER": "SERVER", "OPCLASS": "OPERATOR CLASS", "OPFAMILY": "OPERATOR FAMILY", "STATISTIC EXT": "STATISTICS",
	"TSCONFIGURATION": "TEXT SEARCH CONFIGURATION", "TSDICTIONARY": "TEXT SEARCH DICTIONARY", "TSPARSER": "TEXT SEARCH PARSER",
	"TSTEMPLATE": "TEXT SEARCH TEMPLATE", "LARGEOBJECT": "LARGE OBJECT", "ATTRIBUTE": "TYPE", "COLUMN": "TABLE",
}

func objectTypeName(t pg_query.ObjectType) string {
	name := strings.ReplaceAll(strings.TrimPrefix(t.String(), "OBJECT_"), "_", " ")
	return cmp.Or(irregularObjects[name], name)
}

// tagByKind returns the tag of a statement type that has several tags, or "".
func tagByKind(n *pg_query.Node) string {
	switch s := n.GetNode().(type) {
	case *pg_query.Node_TransactionStmt:
		return transactionTag(s.TransactionStmt.GetKind())
	case *pg_query.Node_VariableSetStmt:
		kind := s.VariableSetStmt.GetKind()
		isReset := kind == pg_query.VariableSetKind_VAR_RESET || kind == pg_query.VariableSetKind_VAR_RESET_ALL
		return chooseTag(isReset, "RESET", "SET")
	case *pg_query.Node_GrantStmt:
		return chooseTag(s.GrantStmt.GetIsGrant(), "GRANT", "REVOKE")
	case *pg_query.Node_GrantRoleStmt:
		return chooseTag(s.GrantRoleStmt.GetIsGrant(), "GRANT ROLE", "REVOKE ROLE")
	case *pg_query.Node_VacuumStmt:
		return chooseTag(s.VacuumStmt.GetIsVacuumcmd(), "VACUUM", "ANALYZE")
	case *pg_query.Node_CreateFunctionStmt:
		return chooseTag(s.CreateFunctionStmt.GetIsProcedure(), "CREATE PROCEDURE", "CREATE FUNCTION")
	case *pg_query.Node_FetchStmt:
		return chooseTag(s.FetchStmt.GetIsmove(), "MOVE", "FETCH")
	case *pg_query.Node_ClosePortalStmt:
		return chooseTag(s.ClosePortalStmt.GetPortalname() == "", "CLOSE CURSOR ALL", "CLOSE CURSOR")
	case *pg_query.Node_DeallocateStmt:
		return chooseTag(s.DeallocateStmt.GetName() == "", "DEALLOCATE ALL", "DEALLOCATE")
	case *pg_query.Node_DiscardStmt:
		return strings.ReplaceAll(strings.Replace(s.DiscardStmt.GetTarget().String(), "DISCARD_", "DISCARD ", 1), "_", " ")
	}
	return ""
}

func chooseTag(condition bool, ifTrue, ifFalse string) string {
	if condition {
		return ifTrue
	}
	return ifFalse
}

func transactionTag(k pg_query.TransactionStmtKind) string {
	switch k {
	case pg_query.TransactionStmtKind_TRANS_STMT_START:
		return "START TRANSACTION"
	case pg_query.TransactionStmtKind_TRANS_STMT_PREPARE:
		return "PREPARE TRANSACTION"
	case pg_query.TransactionStmtKind_TRANS_STMT_ROLLBACK_TO:
		return "ROLLBACK"
	}
	return strings.ReplaceAll(strings.TrimPrefix(k.String(), "TRANS_STMT_"), "_", " ")
}
