package effects

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// readDefinition returns the effects that a statement has apart from its queries.
func readDefinition(n *pg.Node) (found []Effect) {
	switch s := n.GetNode().(type) {
	case *pg.Node_DoStmt:
		return []Effect{{Action: Unknown, Node: n, Code: findBlockCode(n)}}
	case *pg.Node_ExecuteStmt:
		return []Effect{{Action: Unknown, Node: n}}
	case *pg.Node_AlterTableStmt:
		for _, command := range sqltree.AlterCommands(n) {
			found = append(found, readAlterCommand(s.AlterTableStmt, command)...)
		}
	case *pg.Node_DropStmt:
		for _, object := range s.DropStmt.GetObjects() {
			drop := newEffect(Drop, s.DropStmt.GetRemoveType(), object)
			drop.Cascades = s.DropStmt.GetBehavior() == pg.DropBehavior_DROP_CASCADE
			drop.IsOptional = s.DropStmt.GetMissingOk()
			found = append(found, drop)
		}
	case *pg.Node_TruncateStmt:
		for _, table := range s.TruncateStmt.GetRelations() {
			truncate := newEffect(Truncate, Table, table)
			truncate.Cascades = s.TruncateStmt.GetBehavior() == pg.DropBehavior_DROP_CASCADE
			found = append(found, truncate)
		}
	case *pg.Node_GrantStmt:
		return ops.Map(s.GrantStmt.GetObjects(), func(object *pg.Node) Effect { return readGrant(s.GrantStmt, object) })
	case *pg.Node_RenameStmt:
		return []Effect{readRename(s.RenameStmt)}
	case *pg.Node_AlterObjectSchemaStmt:
		move := s.AlterObjectSchemaStmt
		rename := newEffect(Rename, move.GetObjectType(), cmp.Or(move.GetObject(), newRelationNode(move.GetRelation())))
		rename.NewSchema = move.GetNewschema()
		rename.NewName = cmp.Or(rename.Name, rename.Table.GetRelname())
		return []Effect{rename}
	case *pg.Node_AlterEnumStmt:
		return []Effect{readEnumChange(s.AlterEnumStmt)}
	case *pg.Node_AlterPolicyStmt:
		policy := s.AlterPolicyStmt
		return []Effect{{Action: Alter, Object: Policy, Table: policy.GetTable(), Name: policy.GetPolicyName()}}
	case *pg.Node_AlterFunctionStmt:
		alter := newEffect(Alter, Function, newNameList(s.AlterFunctionStmt.GetFunc().GetObjname()))
		alter.Node = n
		return []Effect{alter}
	default:
		return readCreation(n)
	}
	return found
}

// newEffect takes any of the nodes with which statements name objects.
func newEffect(action Action, kind pg.ObjectType, object *pg.Node) Effect {
	parts := slices.Concat([]string{"", "", ""}, sqltree.NameParts(object),
		sqltree.StringValues(object.GetObjectWithArgs().GetObjname()))
	if relation := object.GetRangeVar(); relation != nil {
		parts = append(parts, relation.GetSchemaname(), relation.GetRelname())
	}
	qualifier := parts[len(parts)-2]
	name := parts[len(parts)-1]

	e := Effect{Action: action, Object: kind, Node: object}
	switch {
	case isRelation(kind):
		e.Table = &pg.RangeVar{Schemaname: qualifier, Relname: name}
	case kind == Policy, kind == Trigger, kind == pg.ObjectType_OBJECT_RULE:
		e.Table, e.Name = sqltree.SplitObjectOfTable(object)
	default:
		e.Schema = qualifier
		e.Name = name
	}
	return e
}

func newNameList(parts []*pg.Node) *pg.Node { return pg.MakeListNode(parts) }

func newRelationNode(r *pg.RangeVar) *pg.Node { return &pg.Node{Node: &pg.Node_RangeVar{RangeVar: r}} }

// readGrant gives a schema with Cascades for ALL … IN SCHEMA.
func readGrant(s *pg.GrantStmt, object *pg.Node) Effect {
	action := Revoke
	if s.GetIsGrant() {
		action = Grant
	}
	if s.GetTargtype() == pg.GrantTargetType_ACL_TARGET_ALL_IN_SCHEMA {
		return Effect{Action: action, Object: Schema, Name: object.GetString_().GetSval(), Cascades: true}
	}
	return newEffect(action, s.GetObjtype(), object)
}

func readRename(s *pg.RenameStmt) Effect {
	rename := newEffect(Rename, s.GetRenameType(), cmp.Or(sqltree.RenamedObject(s), newRelationNode(s.GetRelation())))
	if s.GetSubname() != "" {
		rename.Table = s.GetRelation()
		rename.Name = s.GetSubname()
	}
	rename.NewName = s.GetNewname()
	return rename
}

func readEnumChange(s *pg.AlterEnumStmt) Effect {
	enum := newEffect(Create, Table, newNameList(s.GetTypeName())).Table
	if s.GetOldVal() != "" {
		return Effect{Action: Rename, Object: EnumValue, Table: enum, Name: s.GetOldVal(), NewName: s.GetNewVal()}
	}
	return Effect{Action: Create, Object: EnumValue, Table: enum, Name: s.GetNewVal()}
}

// readCreation returns nothing for rare kinds of object.
func readCreation(n *pg.Node) []Effect {
	e := Effect{Object: Table, Table: sqltree.CreatedRelation(n)}
	switch s := n.GetNode().(type) {
	case *pg.Node_CreateStmt:
		e.IsOptional = s.CreateStmt.GetIfNotExists()
	case *pg.Node_CreateTableAsStmt:
		e.Object = s.CreateTableAsStmt.GetObjtype()
		e.IsOptional = s.CreateTableAsStmt.GetIfNotExists()
		e.IsFromQuery = !s.CreateTableAsStmt.GetInto().GetSkipData()
	case *pg.Node_SelectStmt:
		e.IsFromQuery = true
	case *pg.Node_CreateForeignTableStmt:
		e.Object = pg.ObjectType_OBJECT_FOREIGN_TABLE
	case *pg.Node_ViewStmt:
		e.Object = View
		e.MayReplace = s.ViewStmt.GetReplace()
	case *pg.Node_CreateSeqStmt:
		e = newEffect(Create, Sequence, newRelationNode(e.Table))
	case *pg.Node_IndexStmt:
		e = Effect{Object: Index, Table: s.IndexStmt.GetRelation(), Name: s.IndexStmt.GetIdxname()}
	case *pg.Node_CreateStatsStmt:
		e = Effect{Object: pg.ObjectType_OBJECT_STATISTIC_EXT, Table: s.CreateStatsStmt.GetRelations()[0].GetRangeVar()}
		e.Name = sqltree.UnqualifiedName(s.CreateStatsStmt.GetDefnames())
	case *pg.Node_CreatePolicyStmt:
		e = Effect{Object: Policy, Table: s.CreatePolicyStmt.GetTable(), Name: s.CreatePolicyStmt.GetPolicyName()}
	case *pg.Node_CreateTrigStmt:
		e = Effect{Object: Trigger, Table: s.CreateTrigStmt.GetRelation(), Name: s.CreateTrigStmt.GetTrigname()}
		e.MayReplace = s.CreateTrigStmt.GetReplace()
	case *pg.Node_CreateFunctionStmt:
		e = newEffect(Create, Function, newNameList(s.CreateFunctionStmt.GetFuncname()))
		e.MayReplace = s.CreateFunctionStmt.GetReplace()
	case *pg.Node_CreateEnumStmt:
		e = newEffect(Create, pg.ObjectType_OBJECT_TYPE, newNameList(s.CreateEnumStmt.GetTypeName()))
	case *pg.Node_CreateSchemaStmt:
		e = Effect{Object: Schema, Name: s.CreateSchemaStmt.GetSchemaname()}
	case *pg.Node_CreateExtensionStmt:
		e = Effect{Object: pg.ObjectType_OBJECT_EXTENSION, Name: s.CreateExtensionStmt.GetExtname()}
	case *pg.Node_CreateRoleStmt:
		e = Effect{Object: pg.ObjectType_OBJECT_ROLE, Name: s.CreateRoleStmt.GetRole()}
	}
	if e.Table == nil && e.Name == "" {
		return nil
	}

	e.Action = Create
	e.Node = n
	return append([]Effect{e}, readInlineConstraints(e.Table, n.GetCreateStmt().GetTableElts()...)...)
}

var namedConstraints = []pg.ConstrType{
	pg.ConstrType_CONSTR_UNIQUE, pg.ConstrType_CONSTR_PRIMARY, pg.ConstrType_CONSTR_FOREIGN, pg.ConstrType_CONSTR_CHECK,
}

// readInlineConstraints writes the constraints of columns as those of their table.
func readInlineConstraints(table *pg.RangeVar, elements ...*pg.Node) (found []Effect) {
	add := func(c *pg.Constraint) {
		e := Effect{Action: Create, Object: Constraint, Table: table, Name: c.GetConname(), IsInline: true}
		e.Node = &pg.Node{Node: &pg.Node_Constraint{Constraint: c}}
		found = append(found, e)
	}

	for _, element := range elements {
		if c := element.GetConstraint(); c != nil {
			add(c)
		}
		for _, node := range element.GetColumnDef().GetConstraints() {
			if c := node.GetConstraint(); slices.Contains(namedConstraints, c.GetContype()) {
				add(sqltree.AsTableConstraint(c, element.GetColumnDef().GetColname()))
			}
		}
	}
	return found
}

var columnActions = map[pg.AlterTableType]Action{
	pg.AlterTableType_AT_AddColumn:       Create,
	pg.AlterTableType_AT_DropColumn:      Drop,
	pg.AlterTableType_AT_AlterColumnType: Retype,
	pg.AlterTableType_AT_SetExpression:   Update,
	pg.AlterTableType_AT_SetNotNull:      SetNotNull,
	pg.AlterTableType_AT_DropNotNull:     DropNotNull,
	pg.AlterTableType_AT_ColumnDefault:   SetDefault,
	pg.AlterTableType_AT_AddIdentity:     SetDefault,
	pg.AlterTableType_AT_DropIdentity:    DropDefault,
	pg.AlterTableType_AT_DropExpression:  DropDefault,
}

func readAlterCommand(s *pg.AlterTableStmt, c *pg.AlterTableCmd) []Effect {
	definition := c.GetDef().GetColumnDef()
	e := Effect{
		Action:     columnActions[c.GetSubtype()],
		Object:     Column,
		Table:      s.GetRelation(),
		Name:       cmp.Or(c.GetName(), definition.GetColname(), c.GetDef().GetConstraint().GetConname()),
		Cascades:   c.GetBehavior() == pg.DropBehavior_DROP_CASCADE,
		IsOptional: c.GetMissingOk(),
		Node:       c.GetDef(),
		Command:    c,
	}

	switch {
	case c.GetSubtype() == pg.AlterTableType_AT_AddConstraint:
		e.Action = Create
		e.Object = Constraint
	case c.GetSubtype() == pg.AlterTableType_AT_DropConstraint:
		e.Action = Drop
		e.Object = Constraint
	case e.Is(Unknown):
		e.Action = Alter
		e.Object = s.GetObjtype()
		e.Name = ""
	case e.Is(Create):
		return append([]Effect{e}, readInlineConstraints(e.Table, e.Node)...)
	case e.Is(SetDefault) && (e.Node == nil || sqltree.WithoutCast(e.Node).GetAConst().GetIsnull()):
		e.Action = DropDefault
	case e.Is(Retype):
		using := definition.GetRawDefault()
		e.KeepsValues = using == nil || isColumnOf(e.Table, e.Name, sqltree.WithoutCast(using))
	}
	return []Effect{e}
}

func findBlockCode(block *pg.Node) string {
	return script.FindOption(block.GetDoStmt().GetArgs(), "as").GetArg().GetString_().GetSval()
}
