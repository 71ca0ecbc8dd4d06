package sqltree

import (
	"cmp"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
)

// AlterCommands returns the commands of an ALTER TABLE, or nil for other statements.
func AlterCommands(n *pg.Node) []*pg.AlterTableCmd {
	return ops.Map(n.GetAlterTableStmt().GetCmds(), (*pg.Node).GetAlterTableCmd)
}

func HasAlterCommand(n *pg.Node, kinds ...pg.AlterTableType) bool {
	return ops.ContainsAny(ops.Map(AlterCommands(n), (*pg.AlterTableCmd).GetSubtype), kinds)
}

// CreatedRelation returns the relation that a statement creates, or nil.
func CreatedRelation(n *pg.Node) *pg.RangeVar {
	switch n := n.GetNode().(type) {
	case *pg.Node_CreateStmt:
		return n.CreateStmt.GetRelation()
	case *pg.Node_ViewStmt:
		return n.ViewStmt.GetView()
	case *pg.Node_CreateSeqStmt:
		return n.CreateSeqStmt.GetSequence()
	case *pg.Node_CreateTableAsStmt:
		return n.CreateTableAsStmt.GetInto().GetRel()
	case *pg.Node_CreateForeignTableStmt:
		return n.CreateForeignTableStmt.GetBaseStmt().GetRelation()
	case *pg.Node_SelectStmt:
		return n.SelectStmt.GetIntoClause().GetRel()
	}
	return nil
}

// DroppedRelation returns the name of the relation that DROP names. For triggers, rules and policies, this is the name of their table.
func DroppedRelation(kind pg.ObjectType, object *pg.Node) []string {
	names := NameParts(object)
	switch kind {
	case pg.ObjectType_OBJECT_TRIGGER, pg.ObjectType_OBJECT_RULE, pg.ObjectType_OBJECT_POLICY:
		names = names[:max(0, len(names)-1)]
	}
	return names
}

func RenamedObject(r *pg.RenameStmt) *pg.Node {
	if r.GetRenameType() == pg.ObjectType_OBJECT_SCHEMA {
		return pg.MakeStrNode(r.GetSubname())
	}
	return r.GetObject()
}

// CommentedRelation returns the name of the relation that a comment describes, or whose column it describes. It returns nil for
// other comments.
func CommentedRelation(s *pg.CommentStmt) []string {
	names := NameParts(s.GetObject())
	switch s.GetObjtype() {
	case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW:
		return names
	case pg.ObjectType_OBJECT_COLUMN:
		return names[:max(0, len(names)-1)]
	}
	return nil
}

func UsesPlanner(n *pg.Node) bool {
	switch n.GetNode().(type) {
	case *pg.Node_SelectStmt, *pg.Node_InsertStmt, *pg.Node_UpdateStmt, *pg.Node_DeleteStmt, *pg.Node_MergeStmt, *pg.Node_CreateTableAsStmt:
		return true
	}
	return false
}

func BeginsTransaction(n *pg.Node) bool {
	kind := n.GetTransactionStmt().GetKind()
	return kind == pg.TransactionStmtKind_TRANS_STMT_BEGIN || kind == pg.TransactionStmtKind_TRANS_STMT_START
}

// IsTransactionBoundary reports whether a statement begins or ends a transaction. Savepoints do neither.
func IsTransactionBoundary(n *pg.Node) bool {
	switch n.GetTransactionStmt().GetKind() {
	case pg.TransactionStmtKind_TRANS_STMT_SAVEPOINT, pg.TransactionStmtKind_TRANS_STMT_RELEASE, pg.TransactionStmtKind_TRANS_STMT_ROLLBACK_TO:
		return false
	}
	return n.GetTransactionStmt() != nil
}

// SearchCondition returns the WHERE clause of an UPDATE or DELETE, and the other tables that it joins.
func SearchCondition(n *pg.Node) (where *pg.Node, otherTables []*pg.Node) {
	if u := n.GetUpdateStmt(); u != nil {
		return u.GetWhereClause(), u.GetFromClause()
	}
	return n.GetDeleteStmt().GetWhereClause(), n.GetDeleteStmt().GetUsingClause()
}

func InsertsFromSelect(i *pg.InsertStmt) bool {
	query := i.GetSelectStmt().GetSelectStmt()
	return query != nil && len(query.GetFromClause()) > 0
}

// ForeignKeys returns the foreign keys of a CREATE TABLE, including those of single columns.
func ForeignKeys(s *pg.CreateStmt) (constraints []*pg.Constraint) {
	for _, e := range s.GetTableElts() {
		c := cmp.Or(e.GetConstraint(), FindConstraint(e.GetColumnDef(), pg.ConstrType_CONSTR_FOREIGN))
		if c.GetContype() == pg.ConstrType_CONSTR_FOREIGN {
			constraints = append(constraints, c)
		}
	}
	return constraints
}

// SplitObjectOfTable returns the table and the name of the object in a DROP POLICY or a DROP TRIGGER.
func SplitObjectOfTable(object *pg.Node) (table *pg.RangeVar, name string) {
	parts := append([]string{"", "", ""}, NameParts(object)...) // the schema may be missing
	parts = parts[len(parts)-3:]
	return &pg.RangeVar{Schemaname: parts[0], Relname: parts[1]}, parts[2]
}
