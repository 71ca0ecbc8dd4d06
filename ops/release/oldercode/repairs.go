package oldercode

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/review/changed"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// isRepairedBy reports whether a step defines the harm's object again. It is false if the object is unknown, because
// dbbot then cannot tell.
func (h Harm) isRepairedBy(step Step) bool {
	return slices.ContainsFunc(listStatements(step.File), h.isDefinedBy)
}

// isChangedAfter reports whether a later step changes the failing code again: the harm's function or, if the review
// has named none, a function of the harmful step or the policies, triggers or privileges of the harm's table.
func (h Harm) isChangedAfter(harmful Step, steps []Step) bool {
	position := slices.Index(steps, harmful)
	if position < 0 {
		return false
	}

	_, table := schema.SplitKey(h.Table)
	own := changed.ListObjects(harmful.File.Parse())
	isFailingCode := func(o changed.Object) bool {
		isSameObject := func(other changed.Object) bool { return other.Kind == o.Kind && other.Name == o.Name }
		switch o.Kind {
		case changed.Function:
			return o.Name == h.Name || (h.Name == "" && slices.ContainsFunc(own, isSameObject))
		case changed.TableRules:
			return h.Name == "" && o.Table == table
		default:
			return o.Kind == changed.Table && o.Table == table
		}
	}

	later := ops.Map(steps[position+1:], func(s Step) []changed.Object { return changed.ListObjects(s.File.Parse()) })
	return slices.ContainsFunc(slices.Concat(later...), isFailingCode)
}

func (h Harm) isDefinedBy(node *pg.Node) bool {
	if function := node.GetCreateFunctionStmt(); function != nil {
		return h.Table == "" && h.Name == sqltree.UnqualifiedName(function.GetFuncname())
	}
	if created := sqltree.CreatedRelation(node); created != nil {
		return formatKey(created) == h.Table
	}

	isOwnRule := func(rule part) bool { return rule.relation == h.Table && rule.name == h.Name }
	if slices.ContainsFunc(listCreatedRules(node), isOwnRule) {
		return true
	}

	isOwnTable := formatKey(node.GetAlterTableStmt().GetRelation()) == h.Table
	return isOwnTable && slices.ContainsFunc(sqltree.AlterCommands(node), h.isColumnDefinedBy)
}

func (h Harm) isColumnDefinedBy(command *pg.AlterTableCmd) bool {
	switch command.GetSubtype() {
	case pg.AlterTableType_AT_AddColumn:
		return command.GetDef().GetColumnDef().GetColname() == h.Name
	case pg.AlterTableType_AT_ColumnDefault, pg.AlterTableType_AT_AddIdentity,
		pg.AlterTableType_AT_DropNotNull, pg.AlterTableType_AT_AlterColumnType:
		return command.GetName() == h.Name
	default:
		return false
	}
}
