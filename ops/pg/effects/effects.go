// Package effects says what SQL statements do: which tables and columns they write, and which objects they create,
// change, rename or drop. It reads only the text. What the text does not show is an effect of its own, Unknown, for
// which each caller has a rule.
//
// Read effects.go first. queries.go and definitions.go read syntax trees, code.go follows blocks and functions,
// scan.go reads those that the parser refuses, and tracker.go gives the net effect of many statements.
package effects

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Action is what happens to an object.
type Action int

// The actions.
const (
	Unknown Action = iota // code that cannot be read, or that builds its statements when it runs
	Other                 // a statement that has none of the following effects, such as SET or COMMENT

	Call
	Read
	Insert
	Update // of one column
	Delete
	Truncate

	Create
	Drop
	Rename // also a move to another schema
	Grant
	Revoke
	Alter // any change of an object that has no action of its own

	Retype
	SetNotNull
	DropNotNull
	SetDefault // also of an identity
	DropDefault
)

// The most common kinds of object.
const (
	Table      = pg.ObjectType_OBJECT_TABLE
	View       = pg.ObjectType_OBJECT_VIEW
	Column     = pg.ObjectType_OBJECT_COLUMN
	Constraint = pg.ObjectType_OBJECT_TABCONSTRAINT
	Index      = pg.ObjectType_OBJECT_INDEX
	Sequence   = pg.ObjectType_OBJECT_SEQUENCE
	Policy     = pg.ObjectType_OBJECT_POLICY
	Trigger    = pg.ObjectType_OBJECT_TRIGGER
	Function   = pg.ObjectType_OBJECT_FUNCTION
	Schema     = pg.ObjectType_OBJECT_SCHEMA
	EnumValue  = pg.ObjectType(-1) // PostgreSQL has no such kind. The effect's Table is the type
)

// Effect is one thing that a statement may do to one object.
type Effect struct {
	Action Action
	Object pg.ObjectType

	Table  *pg.RangeVar // the table or view itself, or the one that has the object; nil if the statement names none
	Schema string       // of an object without a table; empty if the statement names none
	Name   string       // of an object that is no table or view; empty if PostgreSQL chooses it

	NewSchema, NewName string // after Rename. Without a move, NewSchema is empty

	Cascades    bool
	IsOptional  bool // IF EXISTS or IF NOT EXISTS
	MayReplace  bool // OR REPLACE
	IsInline    bool // a constraint in the definition of a new table or column
	IsFromQuery bool // a query gives the rows of Insert, or of a new table
	KeepsValues bool // Update only fills NULLs, or Retype only casts
	Converts    bool // Update computes the column from its own values, and neither adds an amount nor fills NULLs
	IsGuess     bool // Call has a name that may be no function
	IsInCode    bool // in a called function, or in an expression of a DO block

	Node    *pg.Node          // defines or names the object, for details. Of Unknown and Other, it is the statement
	Command *pg.AlterTableCmd // nil outside ALTER TABLE
	Where   *pg.Node          // the condition of Update; may be nil
	Code    string            // the text that Unknown stands for; may be empty

	File      string // see Reader.ReadFile
	Statement int    // the index in that file
}

// OfTree returns the effects of one syntax tree, in their order. It opens neither blocks nor functions: see Reader.
// Only a query can be without effects.
func OfTree(n *pg.Node) []Effect {
	found := readDefinition(n)
	if len(found) == 0 && !IsQuery(n) {
		found = []Effect{{Action: Other, Node: n}}
	}
	if IsQuery(n) || n.GetExplainStmt() != nil || n.GetCopyStmt() != nil {
		found = append(found, readQuery(n)...)
	}
	return found
}

// IsQuery reports whether a tree is a statement that reads or writes rows, a call, or the body of an SQL function.
func IsQuery(n *pg.Node) bool {
	return sqltree.UsesPlanner(n) || n.GetCallStmt() != nil || n.GetList() != nil || n.GetReturnStmt() != nil
}

// Is reports whether the effect has one of the actions.
func (e Effect) Is(actions ...Action) bool { return slices.Contains(actions, e.Action) }

// WritesRows reports whether the effect inserts, updates or deletes rows.
func (e Effect) WritesRows() bool { return e.Is(Insert, Update, Delete, Truncate) }

// AssignsValues reports whether the effect gives a column other values.
func (e Effect) AssignsValues() bool { return e.Is(Update) || (e.Is(Retype) && !e.KeepsValues) }

// IsOfRelation reports whether the object is a table or a view as a whole.
func (e Effect) IsOfRelation() bool { return isRelation(e.Object) }

func isRelation(kind pg.ObjectType) bool {
	return kind == Table || kind == View ||
		kind == pg.ObjectType_OBJECT_MATVIEW || kind == pg.ObjectType_OBJECT_FOREIGN_TABLE
}

// IsOfIndexOrConstraint reports whether the object is an index or a constraint.
func (e Effect) IsOfIndexOrConstraint() bool { return e.Object == Index || e.Object == Constraint }

// ChangesFunction reports whether the effect concerns the definition or the privileges of a function or a procedure.
func (e Effect) ChangesFunction() bool {
	kinds := []pg.ObjectType{Function, pg.ObjectType_OBJECT_PROCEDURE, pg.ObjectType_OBJECT_ROUTINE}
	return slices.Contains(kinds, e.Object) && !e.Is(Call)
}

// ChangesTableRules reports whether the effect concerns the policies, triggers or privileges of its table.
func (e Effect) ChangesTableRules() bool {
	isRule := e.Object == Policy || e.Object == Trigger || e.Is(Grant, Revoke)
	return e.Table != nil && (isRule || slices.Contains(ruleCommands, e.Command.GetSubtype()))
}

var ruleCommands = []pg.AlterTableType{
	pg.AlterTableType_AT_EnableRowSecurity, pg.AlterTableType_AT_DisableRowSecurity,
	pg.AlterTableType_AT_ForceRowSecurity, pg.AlterTableType_AT_NoForceRowSecurity,
	pg.AlterTableType_AT_EnableTrig, pg.AlterTableType_AT_DisableTrig, pg.AlterTableType_AT_ChangeOwner,
}

// TableKey returns the table with its schema and without quotes: "public.orders". It takes a table without a schema for
// one in public. Without a table, the key has only the object's schema: "public.".
func (e Effect) TableKey() string {
	return cmp.Or(e.Table.GetSchemaname(), e.Schema, "public") + "." + e.Table.GetRelname()
}

// NewTableKey is the TableKey that a table or view has after the effect.
func (e Effect) NewTableKey() string {
	return cmp.Or(e.NewSchema, e.Table.GetSchemaname(), "public") + "." + cmp.Or(e.NewName, e.Table.GetRelname())
}
