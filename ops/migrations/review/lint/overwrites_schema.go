package lint

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// keepingVerbs begin the tags of statements that keep all values, apart from the cases of readSchemaChange.
var keepingVerbs = []string{
	"ALTER", "ANALYZE", "BEGIN", "CHECKPOINT", "CLUSTER", "COMMENT", "COMMIT", "CREATE", "DROP", "GRANT", "LOCK",
	"NOTIFY", "REASSIGN", "REFRESH", "REINDEX", "RELEASE", "RESET", "REVOKE", "SAVEPOINT", "SECURITY", "SET", "SHOW",
	"START", "TRUNCATE", "VACUUM",
}

var allWrites = catalog.ActiveTrigger{Events: []string{"INSERT", "UPDATE", "DELETE"}}

func (o *overwriteSearch) readSchemaChange() {
	verb, _, _ := strings.Cut(o.Tag, " ")
	o.requireProof(slices.Contains(keepingVerbs, verb) && !o.MovesPartitionRows)
	o.recordIndirectWrites()

	switch n := o.Node.GetNode().(type) {
	case *pg.Node_DropdbStmt, *pg.Node_DropOwnedStmt, *pg.Node_AlterExtensionStmt, *pg.Node_CreateEventTrigStmt,
		*pg.Node_CreateSubscriptionStmt, *pg.Node_AlterSubscriptionStmt:
		o.mayOverwrite = true
	case *pg.Node_AlterEnumStmt:
		o.requireProof(n.AlterEnumStmt.GetOldVal() == "")
	case *pg.Node_VariableSetStmt: // it turns on triggers that the facts lack
		o.requireProof(!strings.EqualFold(n.VariableSetStmt.GetName(), "session_replication_role"))
	case *pg.Node_RenameStmt: // the facts would have its tables under their old keys
		o.requireProof(n.RenameStmt.GetRenameType() != pg.ObjectType_OBJECT_SCHEMA)
		o.plan.hasUnknownFunctions = o.plan.hasUnknownFunctions || n.RenameStmt.GetObject().GetObjectWithArgs() != nil
	case *pg.Node_CreateExtensionStmt:
		isInstalled := slices.Contains(o.schema.Extensions, n.CreateExtensionStmt.GetExtname())
		isHarmless := slices.Contains(schema.ValueGeneratingExtensions, n.CreateExtensionStmt.GetExtname())
		o.plan.hasUnknownFunctions = o.plan.hasUnknownFunctions || (!isInstalled && !isHarmless)
	case *pg.Node_CreateFunctionStmt:
		name := sqltree.UnqualifiedName(n.CreateFunctionStmt.GetFuncname())
		o.plan.createdFunctions[name] = append(o.plan.createdFunctions[name], o.Text)
	case *pg.Node_TruncateStmt:
		o.readEffects(effects.OfTree(o.Node))
	case *pg.Node_DropStmt:
		for _, e := range effects.OfTree(o.Node) {
			o.readDrop(e)
		}
	case *pg.Node_AlterTableStmt:
		o.requireProof(!o.callsWritingFunction())
		for _, e := range effects.OfTree(o.Node) {
			o.requireProofFor(e, o.keepsValuesOfTable(e))
		}
	default:
		o.plan.hasWritingExpressions = o.callsWritingFunction() || o.plan.hasWritingExpressions
	}
}

func (o *overwriteSearch) callsWritingFunction() bool {
	search := overwriteSearch{judgedStatement: o.judgedStatement, readFunctions: map[string]bool{}}
	for _, call := range listParts[*pg.FuncCall](o.Node) {
		search.readFunctionsWithName(sqltree.UnqualifiedName(call.GetFuncname()))
	}
	return search.mayOverwrite
}

func (o *overwriteSearch) readDrop(drop effects.Effect) {
	switch key := o.schema.KeyOfRelation(drop.Table); drop.Object {
	case effects.Policy, effects.Trigger, effects.Index:
	case pg.ObjectType_OBJECT_EXTENSION: // it may have tables
		o.mayOverwrite = true
	case effects.Table:
		o.requireProof(o.isNewTable(key) || (o.schema.IsNewRelation(key) && !o.schema.IsCreated(key)))
	default:
		o.requireProof(!drop.Cascades || o.hasCascadedHarmlessly())
	}
}

// hasCascadedHarmlessly reports whether the rehearsal has dropped no table or column that the plan does not name.
func (o *overwriteSearch) hasCascadedHarmlessly() bool {
	hasValues := func(object string) bool {
		return strings.HasPrefix(object, "column ") || strings.Contains(object, "table ")
	}
	return o.wasTried() && o.wasCompared() && !slices.ContainsFunc(o.file.Rehearsal.Comparison.UnnamedDrops, hasValues)
}

// keepsValuesOfTable judges one effect of an ALTER TABLE.
func (o *overwriteSearch) keepsValuesOfTable(e effects.Effect) bool {
	key := o.schema.KeyOfRelation(e.Table)
	table, isKnown := o.schema.Tables[key]
	column, exists := table.Column(e.Name)
	hasNoOldValues := o.isNewColumn(key, e.Name)
	switch {
	case e.Is(effects.Drop) && e.Object == effects.Column:
		return hasNoOldValues || (isKnown && !exists && e.IsOptional)
	case e.Is(effects.Update):
		return hasNoOldValues
	case e.Is(effects.Retype):
		return hasNoOldValues || (exists && o.onlyWidens(column, e.Node.GetColumnDef()))
	case e.Command.GetSubtype() == pg.AlterTableType_AT_AddInherit: // later writes to the parent reach its rows
		return o.isNewTable(key)
	case e.Command.GetSubtype() == pg.AlterTableType_AT_AttachPartition:
		return o.isNewTable(o.schema.KeyOfRelation(e.Node.GetPartitionCmd().GetName()))
	}
	return true
}

// recordIndirectWrites notes the triggers, rules, views and foreign keys by which a later write causes other ones.
func (o *overwriteSearch) recordIndirectWrites() {
	add := func(table *pg.RangeVar, writes ...catalog.ActiveTrigger) {
		key := o.schema.KeyOfRelation(table)
		o.plan.indirectWrites[key] = append(o.plan.indirectWrites[key], writes...)
	}
	switch n := o.Node.GetNode().(type) {
	case *pg.Node_CreateTrigStmt:
		add(n.CreateTrigStmt.GetRelation(), describeNewTrigger(n.CreateTrigStmt))
	case *pg.Node_RuleStmt:
		add(n.RuleStmt.GetRelation(), allWrites)
	case *pg.Node_ViewStmt, *pg.Node_CreateForeignTableStmt:
		add(sqltree.CreatedRelation(o.Node), allWrites)
	case *pg.Node_RenameStmt:
		key := o.schema.KeyOfRelation(n.RenameStmt.GetRelation())
		schemaName, _ := schema.SplitKey(key)
		add(&pg.RangeVar{Schemaname: schemaName, Relname: n.RenameStmt.GetNewname()}, o.plan.indirectWrites[key]...)
	case *pg.Node_AlterObjectSchemaStmt:
		table := n.AlterObjectSchemaStmt.GetRelation()
		moved := &pg.RangeVar{Schemaname: n.AlterObjectSchemaStmt.GetNewschema(), Relname: table.GetRelname()}
		add(moved, o.plan.indirectWrites[o.schema.KeyOfRelation(table)]...)
	case *pg.Node_CreateStmt, *pg.Node_AlterTableStmt:
		for _, key := range listParts[*pg.Constraint](o.Node) {
			if key.GetPktable() != nil {
				add(key.GetPktable(), o.describeCascade(key))
			}
		}
		for _, c := range listCommands(o.Node, enablingCommands...) {
			enabled := catalog.ActiveTrigger{Name: c.GetName(), Events: allWrites.Events}
			add(o.Node.GetAlterTableStmt().GetRelation(), enabled)
		}
	}
}

func describeNewTrigger(n *pg.CreateTrigStmt) catalog.ActiveTrigger {
	trigger := catalog.ActiveTrigger{Name: n.GetTrigname(), Columns: sqltree.StringValues(n.GetColumns())}
	for bit, event := range map[int32]string{4: "INSERT", 8: "DELETE", 16: "UPDATE", 32: "DELETE"} { // 32 is TRUNCATE
		if n.GetEvents()&bit != 0 {
			trigger.Events = append(trigger.Events, event)
		}
	}
	return trigger
}

// describeCascade returns the writes to the referenced table that a foreign key passes on.
func (o *overwriteSearch) describeCascade(key *pg.Constraint) catalog.ActiveTrigger {
	cascade := catalog.ActiveTrigger{Columns: sqltree.StringValues(key.GetPkAttrs())}
	if len(cascade.Columns) == 0 {
		cascade.Columns = o.schema.Tables[o.schema.KeyOfRelation(key.GetPktable())].PrimaryKey()
	}

	const writingActions = "cnd" // CASCADE, SET NULL and SET DEFAULT
	if strings.ContainsAny(key.GetFkUpdAction(), writingActions) {
		cascade.Events = append(cascade.Events, "UPDATE")
	}
	if strings.ContainsAny(key.GetFkDelAction(), writingActions) {
		cascade.Events = append(cascade.Events, "DELETE")
	}
	return cascade
}
