// Package changed lists the objects that the statements of a file create, alter or drop. It reads only the SQL, and
// its names have no schemas. Read changed.go first.
//
// Its tests are in commands/releases.
package changed

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// Kind says what an Object is.
type Kind int

// The kinds of object.
const (
	Table      Kind = iota + 1 // or a view, as a whole
	TableRules                 // the policies, triggers and privileges of a table
	Column
	Constraint // or an index
	Function
)

// Object is one thing that a file changes.
type Object struct {
	Kind  Kind
	Table string // empty for a function, and for an index that the file drops
	Name  string // empty for the kinds Table and TableRules, and for an index that PostgreSQL names

	IsCreated      bool // of the kind Table; otherwise it is dropped or renamed
	SetsSearchPath bool // of a function, which may then miss objects that exist
}

// ListObjects also reads the statements of DO blocks.
func ListObjects(file script.Script) (objects []Object) {
	for _, statement := range file.Statements {
		for _, executed := range statement.ExecutedStatements() {
			objects = append(objects, readStatement(executed.Node)...)
		}
	}
	return objects
}

func readStatement(n *pg.Node) []Object {
	if created := sqltree.CreatedRelation(n); created != nil {
		return []Object{{Kind: Table, Table: created.GetRelname(), IsCreated: true}}
	}

	switch s := n.GetNode().(type) {
	case *pg.Node_CreateFunctionStmt:
		return newFunction(s.CreateFunctionStmt.GetFuncname(), s.CreateFunctionStmt.GetOptions())
	case *pg.Node_AlterFunctionStmt:
		return newFunction(s.AlterFunctionStmt.GetFunc().GetObjname(), s.AlterFunctionStmt.GetActions())
	case *pg.Node_CreatePolicyStmt:
		return newTableRules(s.CreatePolicyStmt.GetTable())
	case *pg.Node_AlterPolicyStmt:
		return newTableRules(s.AlterPolicyStmt.GetTable())
	case *pg.Node_CreateTrigStmt:
		return newTableRules(s.CreateTrigStmt.GetRelation())
	case *pg.Node_IndexStmt:
		index := s.IndexStmt
		return []Object{{Kind: Constraint, Table: index.GetRelation().GetRelname(), Name: index.GetIdxname()}}
	case *pg.Node_GrantStmt:
		return readGrant(s.GrantStmt)
	case *pg.Node_DropStmt:
		return readDrop(s.DropStmt)
	case *pg.Node_RenameStmt:
		return readRename(s.RenameStmt)
	case *pg.Node_AlterTableStmt:
		return readAlterTable(n)
	}
	return nil
}

func newFunction(name, options []*pg.Node) []Object {
	setsSearchPath := schema.SetsSearchPath(options)
	return []Object{{Kind: Function, Name: sqltree.UnqualifiedName(name), SetsSearchPath: setsSearchPath}}
}

func newTableRules(table *pg.RangeVar) []Object {
	return []Object{{Kind: TableRules, Table: table.GetRelname()}}
}

func readGrant(grant *pg.GrantStmt) (objects []Object) {
	for _, object := range grant.GetObjects() {
		if table := object.GetRangeVar(); table != nil {
			objects = append(objects, newTableRules(table)...)
		}
		if function := object.GetObjectWithArgs(); function != nil {
			objects = append(objects, newFunction(function.GetObjname(), nil)...)
		}
	}
	return objects
}

func readDrop(drop *pg.DropStmt) (objects []Object) {
	for _, object := range drop.GetObjects() {
		name := sqltree.UnqualifiedName(object.GetList().GetItems())
		switch drop.GetRemoveType() {
		case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW:
			objects = append(objects, Object{Kind: Table, Table: name})
		case pg.ObjectType_OBJECT_INDEX:
			objects = append(objects, Object{Kind: Constraint, Name: name})
		case pg.ObjectType_OBJECT_POLICY, pg.ObjectType_OBJECT_TRIGGER:
			table, _ := sqltree.SplitObjectOfTable(object)
			objects = append(objects, newTableRules(table)...)
		case pg.ObjectType_OBJECT_FUNCTION, pg.ObjectType_OBJECT_PROCEDURE, pg.ObjectType_OBJECT_ROUTINE:
			objects = append(objects, newFunction(object.GetObjectWithArgs().GetObjname(), nil)...)
		}
	}
	return objects
}

// readRename returns the object under its old name, which code may still use.
func readRename(rename *pg.RenameStmt) []Object {
	table := rename.GetRelation().GetRelname()
	switch rename.GetRenameType() {
	case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW:
		return []Object{{Kind: Table, Table: table}}
	case pg.ObjectType_OBJECT_COLUMN:
		return []Object{{Kind: Column, Table: table, Name: rename.GetSubname()}}
	case pg.ObjectType_OBJECT_FUNCTION:
		return newFunction(rename.GetObject().GetObjectWithArgs().GetObjname(), nil)
	}
	return nil
}

var (
	columnCommands = []pg.AlterTableType{
		pg.AlterTableType_AT_DropColumn, pg.AlterTableType_AT_AlterColumnType, pg.AlterTableType_AT_ColumnDefault,
		pg.AlterTableType_AT_SetNotNull, pg.AlterTableType_AT_DropNotNull, pg.AlterTableType_AT_DropIdentity,
	}
	ruleCommands = []pg.AlterTableType{
		pg.AlterTableType_AT_EnableRowSecurity, pg.AlterTableType_AT_DisableRowSecurity,
		pg.AlterTableType_AT_ForceRowSecurity, pg.AlterTableType_AT_NoForceRowSecurity,
		pg.AlterTableType_AT_EnableTrig, pg.AlterTableType_AT_DisableTrig, pg.AlterTableType_AT_ChangeOwner,
	}
)

func readAlterTable(n *pg.Node) (objects []Object) {
	relation := n.GetAlterTableStmt().GetRelation()
	table := relation.GetRelname()
	for _, c := range sqltree.AlterCommands(n) {
		switch kind := c.GetSubtype(); {
		case kind == pg.AlterTableType_AT_AddColumn:
			objects = append(objects, Object{Kind: Column, Table: table, Name: c.GetDef().GetColumnDef().GetColname()})
		case slices.Contains(columnCommands, kind):
			objects = append(objects, Object{Kind: Column, Table: table, Name: c.GetName()})
		case kind == pg.AlterTableType_AT_AddConstraint:
			name := schema.ConstraintName(schema.RelationKey("public", table), c.GetDef().GetConstraint())
			objects = append(objects, Object{Kind: Constraint, Table: table, Name: name})
		case slices.Contains(ruleCommands, kind):
			objects = append(objects, newTableRules(relation)...)
		}
	}
	return objects
}
