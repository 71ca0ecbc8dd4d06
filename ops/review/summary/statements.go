package summary

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// collector finds the changes of statements, and keeps each once.
type collector struct {
	changes   []tableChange
	seen      map[tableChange]bool
	newTables map[string]bool
}

// add takes an empty table for an object that belongs to none.
func (c *collector) add(table string, found change) {
	c.addOnce(tableChange{change: found, table: table, isOfNewTable: c.newTables[table]})
}

func (c *collector) addOnce(found tableChange) {
	if !c.seen[found] {
		c.seen[found] = true
		c.changes = append(c.changes, found)
	}
}

// addToTable skips what only completes a table that the same statements create.
func (c *collector) addToTable(table string, found change) {
	if !c.newTables[table] || found.action < enableRowSecurity {
		c.add(table, found)
	}
}

func (c *collector) addStatement(s script.Statement) {
	switch n := s.Node.GetNode().(type) {
	case *pg.Node_TransactionStmt, *pg.Node_VariableSetStmt:
	case *pg.Node_CreateStmt:
		table := relationName(n.CreateStmt.GetRelation())
		c.add(table, change{create, "table", table})
		c.newTables[table] = !n.CreateStmt.GetIfNotExists() // otherwise the table may exist, with rows
	case *pg.Node_IndexStmt:
		table := relationName(n.IndexStmt.GetRelation())
		c.addToTable(table, change{create, "index", describeIndex(n.IndexStmt)})
	case *pg.Node_AlterTableStmt:
		for _, command := range sqltree.AlterCommands(s.Node) {
			table := relationName(n.AlterTableStmt.GetRelation())
			c.addToTable(table, alterTableChange(nounOfTag(s.Tag), table, command))
		}
	case *pg.Node_DropStmt:
		c.addDrop(nounOfTag(s.Tag), n.DropStmt)
	case *pg.Node_RenameStmt:
		c.add(relationName(n.RenameStmt.GetRelation()), renameChange(nounOfTag(s.Tag), n.RenameStmt))
	case *pg.Node_TruncateStmt:
		for _, table := range n.TruncateStmt.GetRelations() {
			name := relationName(table.GetRangeVar())
			c.add(name, change{truncate, "table", name})
		}
	case *pg.Node_GrantStmt:
		c.addGrant(n.GrantStmt)
	case *pg.Node_CreateTableAsStmt:
		table := relationName(sqltree.CreatedRelation(s.Node))
		c.add(table, change{create, objectNoun(n.CreateTableAsStmt.GetObjtype()), table})
		c.addRowChanges(n.CreateTableAsStmt.GetQuery())
	case *pg.Node_InsertStmt, *pg.Node_UpdateStmt, *pg.Node_DeleteStmt, *pg.Node_MergeStmt:
		c.addRowChanges(s.Node)
	case *pg.Node_SelectStmt:
		c.addRowChanges(s.Node)
		c.add("", otherChange(s)) // it may call any function
	default:
		table := cmp.Or(s.Node.GetCreatePolicyStmt().GetTable(), s.Node.GetCreateTrigStmt().GetRelation())
		c.add(relationName(table), otherChange(s))
	}
}

// addRowChanges also finds the changes in a WITH clause.
func (c *collector) addRowChanges(statement *pg.Node) {
	addRows := func(a action, relation *pg.RangeVar) {
		table := relationName(relation)
		c.addToTable(table, change{a, "table", table})
	}

	sqltree.Walk(statement, func(node *pg.Node) {
		switch n := node.GetNode().(type) {
		case *pg.Node_DeleteStmt:
			addRows(deleteRows, n.DeleteStmt.GetRelation())
		case *pg.Node_UpdateStmt:
			addRows(updateRows, n.UpdateStmt.GetRelation())
		case *pg.Node_InsertStmt:
			addRows(insertRows, n.InsertStmt.GetRelation())
			if n.InsertStmt.GetOnConflictClause().GetAction() == pg.OnConflictAction_ONCONFLICT_UPDATE {
				addRows(updateRows, n.InsertStmt.GetRelation())
			}
		case *pg.Node_MergeStmt:
			for _, clause := range n.MergeStmt.GetMergeWhenClauses() {
				if a, changesRows := mergeActions[clause.GetMergeWhenClause().GetCommandType()]; changesRows {
					addRows(a, n.MergeStmt.GetRelation())
				}
			}
		}
	})
}

var mergeActions = map[pg.CmdType]action{
	pg.CmdType_CMD_DELETE: deleteRows, pg.CmdType_CMD_UPDATE: updateRows, pg.CmdType_CMD_INSERT: insertRows,
}

// nounsWithoutData are the objects whose removal loses no rows, unless it cascades.
var nounsWithoutData = []string{"index", "view", "function", "procedure", "trigger", "policy", "rule", "statistics"}

func (c *collector) addDrop(noun string, s *pg.DropStmt) {
	a, cascades := drop, s.GetBehavior() == pg.DropBehavior_DROP_CASCADE
	if slices.Contains(nounsWithoutData, noun) && !cascades {
		a = dropRule
	}

	for _, object := range s.GetObjects() {
		table := findDroppedObjectTable(s.GetRemoveType(), object)
		c.addOnce(tableChange{
			change: change{a, noun, objectName(object)}, table: table, isOfNewTable: c.newTables[table],
			dropsUnusedType: object.GetTypeName() != nil && !cascades,
		})
	}
}

func findDroppedObjectTable(kind pg.ObjectType, object *pg.Node) string {
	switch kind {
	case pg.ObjectType_OBJECT_TABLE:
		return objectName(object)
	case pg.ObjectType_OBJECT_POLICY, pg.ObjectType_OBJECT_TRIGGER:
		parts := sqltree.NameParts(object)
		return joinName(parts[:len(parts)-1]...)
	}
	return ""
}

func (c *collector) addGrant(s *pg.GrantStmt) {
	a, noun := revoke, objectNoun(s.GetObjtype())
	if s.GetIsGrant() {
		a = grant
	}
	if s.GetTargtype() == pg.GrantTargetType_ACL_TARGET_ALL_IN_SCHEMA {
		noun = "whole schema"
	}
	for _, object := range s.GetObjects() {
		c.add(relationName(object.GetRangeVar()), change{a, noun, objectName(object)})
	}
}

// alterTableChange takes the noun of the statement, because the same commands also change views and indexes.
func alterTableChange(noun, table string, command *pg.AlterTableCmd) change {
	column := table + "." + command.GetName()
	switch command.GetSubtype() {
	case pg.AlterTableType_AT_AddColumn:
		return change{add, "column", table + "." + command.GetDef().GetColumnDef().GetColname()}
	case pg.AlterTableType_AT_DropColumn:
		return change{drop, "column", column}
	case pg.AlterTableType_AT_AlterColumnType:
		return change{changeType, "column", column}
	case pg.AlterTableType_AT_SetNotNull:
		return change{require, "column", column}
	case pg.AlterTableType_AT_DropNotNull, pg.AlterTableType_AT_ColumnDefault:
		return change{alter, "column", column}
	case pg.AlterTableType_AT_AddConstraint:
		constraint := command.GetDef().GetConstraint()
		noun := cmp.Or(constraintNouns[constraint.GetContype()], "constraint")
		return change{add, noun, cmp.Or(constraint.GetConname(), formatUnnamedConstraint(table))}
	case pg.AlterTableType_AT_DropConstraint:
		return change{dropRule, "constraint", command.GetName()}
	case pg.AlterTableType_AT_EnableRowSecurity:
		return change{enableRowSecurity, noun, table}
	case pg.AlterTableType_AT_DisableRowSecurity:
		return change{disableRowSecurity, noun, table}
	}
	return change{alter, noun, table}
}

var constraintNouns = map[pg.ConstrType]string{
	pg.ConstrType_CONSTR_FOREIGN: "foreign key", pg.ConstrType_CONSTR_PRIMARY: "primary key",
	pg.ConstrType_CONSTR_UNIQUE: "unique constraint", pg.ConstrType_CONSTR_CHECK: "check",
}

func isConstraintNoun(noun string) bool {
	return noun == "constraint" || slices.Contains(slices.Collect(maps.Values(constraintNouns)), noun)
}

func formatUnnamedConstraint(table string) string { return "to " + table }

func renameChange(noun string, s *pg.RenameStmt) change {
	oldName := relationName(s.GetRelation())
	switch {
	case s.GetRenameType() == pg.ObjectType_OBJECT_COLUMN:
		noun, oldName = "column", oldName+"."+s.GetSubname()
	case s.GetRenameType() == pg.ObjectType_OBJECT_TABCONSTRAINT:
		noun, oldName = "constraint", s.GetSubname()
	case s.GetSubname() != "":
		oldName = s.GetSubname()
	case s.GetObject() != nil:
		oldName = objectName(s.GetObject())
	}
	return change{rename, noun, oldName + " to " + s.GetNewname()}
}

// otherChange describes a statement by its command tag, with the object's name for the common ones.
func otherChange(s script.Statement) change {
	n, noun := s.Node, nounOfTag(s.Tag)
	switch verb, _, _ := strings.Cut(s.Tag, " "); {
	case n.GetAlterEnumStmt() != nil:
		return enumChange(n.GetAlterEnumStmt())
	case n.GetViewStmt().GetReplace(), n.GetCreateFunctionStmt().GetReplace(), n.GetCreateTrigStmt().GetReplace():
		return change{replace, noun, createdName(n)}
	case n.GetCommentStmt() != nil:
		return change{comment, objectNoun(n.GetCommentStmt().GetObjtype()), objectName(n.GetCommentStmt().GetObject())}
	case n.GetVacuumStmt() != nil:
		tables := n.GetVacuumStmt().GetRels()
		if len(tables) == 1 {
			return change{maintain, s.Tag, "on " + relationName(tables[0].GetVacuumRelation().GetRelation())}
		}
	case n.GetDoStmt() != nil:
		return change{action: run, noun: "DO block"}
	case verb == "CREATE":
		return change{create, noun, createdName(n)}
	case verb == "DROP":
		return change{action: drop, noun: strings.Replace(noun, "owned", "all that a role owns", 1)}
	}
	return change{action: run, noun: s.Tag + " statement"}
}

func enumChange(s *pg.AlterEnumStmt) change {
	enum := joinName(sqltree.StringValues(s.GetTypeName())...)
	if s.GetOldVal() != "" {
		return change{rename, "enum value", enum + "." + s.GetOldVal() + " to " + s.GetNewVal()}
	}
	return change{add, "enum value", enum + "." + s.GetNewVal()}
}

// createdName returns "" for rare kinds of object.
func createdName(n *pg.Node) string {
	return cmp.Or(
		relationName(n.GetViewStmt().GetView()),
		relationName(n.GetCreateSeqStmt().GetSequence()),
		joinName(sqltree.StringValues(n.GetCreateEnumStmt().GetTypeName())...),
		joinName(sqltree.StringValues(n.GetCreateFunctionStmt().GetFuncname())...),
		n.GetCreateTrigStmt().GetTrigname(),
		n.GetCreatePolicyStmt().GetPolicyName(),
		n.GetCreateSchemaStmt().GetSchemaname(),
		n.GetCreateExtensionStmt().GetExtname(),
		n.GetCreateRoleStmt().GetRole())
}

// describeIndex returns "on orders (customer_id)", which says more than the generated name of an index.
func describeIndex(s *pg.IndexStmt) string {
	columns := ops.Map(s.GetIndexParams(), func(p *pg.Node) string { return cmp.Or(p.GetIndexElem().GetName(), "expression") })
	return "on " + relationName(s.GetRelation()) + " (" + strings.Join(columns, ", ") + ")"
}

// nounOfTag returns "materialized view" for "DROP MATERIALIZED VIEW".
func nounOfTag(tag string) string {
	_, noun, _ := strings.Cut(tag, " ")
	return strings.ToLower(noun)
}

func objectNoun(kind pg.ObjectType) string {
	if kind == pg.ObjectType_OBJECT_MATVIEW {
		return "materialized view"
	}
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(kind.String(), "OBJECT_"), "_", " "))
}

func objectName(n *pg.Node) string {
	switch {
	case n.GetRangeVar() != nil:
		return relationName(n.GetRangeVar())
	case n.GetTypeName() != nil:
		return joinName(sqltree.StringValues(n.GetTypeName().GetNames())...)
	case n.GetObjectWithArgs() != nil:
		return joinName(sqltree.StringValues(n.GetObjectWithArgs().GetObjname())...)
	}
	return joinName(sqltree.NameParts(n)...)
}

func relationName(r *pg.RangeVar) string {
	if r.GetSchemaname() == "" {
		return r.GetRelname()
	}
	return joinName(r.GetSchemaname(), r.GetRelname())
}

// joinName leaves out the schema "public", which people expect anyway.
func joinName(parts ...string) string {
	if len(parts) > 1 && parts[0] == "public" {
		parts = parts[1:]
	}
	return strings.Join(parts, ".")
}
