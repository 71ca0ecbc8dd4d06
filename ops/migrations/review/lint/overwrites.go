package lint

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// overwriteSearch tries to prove that a statement keeps all values from before the plan, whichever rows there are.
// Without a proof, it sets mayOverwrite. It goes on after that, so that it meets all called functions.
type overwriteSearch struct {
	*judgedStatement
	readFunctions map[string]bool
	mayOverwrite  bool
	mayFillNulls  bool     // in a column with other values, from which nothing tells the new ones afterwards
	columns       []string // see StatementWork.OverwrittenColumns
}

// overwriteHistory is what the statements so far mean for the proofs of later ones.
type overwriteHistory struct {
	createdFunctions map[string][]string                // the statements that create them, by name
	calledFunctions  map[string]bool                    // see FactQueries
	valueSearches    []string                           // the same
	indirectWrites   map[string][]catalog.ActiveTrigger // by table, in addition to those of the facts

	hasUnknownFunctions   bool // an extension or a rename has added names that the facts lack
	hasWritingExpressions bool // a new default, view or policy calls a function that may overwrite values
}

// searchOverwrites expects the schema before the statement.
func (j *judgedStatement) searchOverwrites() overwriteSearch {
	search := overwriteSearch{judgedStatement: j, readFunctions: map[string]bool{}}
	switch {
	case j.Node.GetDoStmt() != nil: // see mayOverwriteInText
	case effects.IsQuery(j.Node):
		search.requireProof(!j.plan.hasWritingExpressions)
		search.readEffects(effects.OfTree(j.Node))
	default:
		search.readSchemaChange()
	}
	return search
}

// mayOverwriteInText is for the parts of a statement that neither its tree nor its executed statements have.
func (j *judgedStatement) mayOverwriteInText(s script.Statement) bool {
	search := overwriteSearch{judgedStatement: j, readFunctions: map[string]bool{}}
	search.readEffects(effects.OfText(s))
	return search.mayOverwrite
}

func (o *overwriteSearch) requireProof(isProved bool) { o.mayOverwrite = o.mayOverwrite || !isProved }

// requireProofFor notes the column that lacks the proof, if the effect has one.
func (o *overwriteSearch) requireProofFor(e effects.Effect, isProved bool) {
	o.requireProof(isProved)
	if !isProved && e.Object == effects.Column {
		o.noteColumn(e)
	}
}

func (o *overwriteSearch) noteColumn(e effects.Effect) {
	o.columns = append(o.columns, schema.DisplayName(o.schema.KeyOfRelation(e.Table))+"."+e.Name)
}

func (o *overwriteSearch) readEffects(found []effects.Effect) {
	for _, e := range found {
		key := o.schema.KeyOfRelation(e.Table)
		switch {
		case e.Is(effects.Call):
			isKnown := o.readFunctionsWithName(e.Name)
			o.requireProof(isKnown || e.IsGuess || !o.plan.hasUnknownFunctions)
		case e.Is(effects.Read), e.Is(effects.Create) && e.IsFromQuery:
		case e.Is(effects.Unknown), e.IsInCode: // the facts may lack the tables that code names
			o.mayOverwrite = true
		case e.WritesRows():
			o.readWrite(key, triggerEvents[e.Action], e.Name)
			keepsValues := e.Is(effects.Insert) || e.KeepsValues || o.isNewColumn(key, e.Name)
			o.requireProofFor(e, keepsValues && !e.Cascades)
			if e.KeepsValues && !o.isNewColumn(key, e.Name) && !o.isWhollyNull(key, e.Name) {
				o.mayFillNulls = true
				o.noteColumn(e)
			}
		}
		o.requireProof(!e.IsInCode || !o.plan.hasWritingExpressions)
	}
}

// largeObjectWriters are those of PostgreSQL's own functions that replace or delete stored values.
var largeObjectWriters = []string{"lo_put", "lo_truncate", "lo_truncate64", "lo_unlink", "lowrite"}

// readFunctionsWithName reads all of them, because only PostgreSQL knows which one the arguments choose.
func (o *overwriteSearch) readFunctionsWithName(name string) (isKnown bool) {
	if schema.IsStableFunction(name) {
		return true
	}

	stored, isStored := o.schema.CalledFunctions[name]
	definitions := slices.Concat(stored, o.plan.createdFunctions[name])
	if !o.readFunctions[name] {
		o.readFunctions[name] = true
		o.plan.calledFunctions[name] = true
		o.requireProof(!o.schema.LacksCalledFunctions && !slices.Contains(largeObjectWriters, name))
		for _, definition := range definitions {
			o.readEffects(effects.OfFunction(definition))
		}
	}
	return isStored || len(definitions) > 0
}

// readWrite requires that a write causes no other one. column is for an UPDATE.
func (o *overwriteSearch) readWrite(key, event, column string) {
	_, isKnown := o.schema.Tables[key]
	o.requireProof(isKnown || o.isNewTable(key))

	for _, written := range append([]string{key}, o.schema.Tables[key].Partitions...) {
		facts := o.schema.Tables[written]
		for _, trigger := range slices.Concat(facts.Triggers, facts.IndirectWrites, o.plan.indirectWrites[written]) {
			mayHaveColumn := event != "UPDATE" || len(trigger.Columns) == 0 ||
				slices.Contains(trigger.Columns, column) || o.schema.MayHaveCreated(column)
			canFire := slices.Contains(trigger.Events, event) && mayHaveColumn
			o.requireProof(!canFire || (trigger.Name != "" && o.hasTurnedOff(written, trigger.Name)))
		}
	}
}

func (o *overwriteSearch) isNewTable(key string) bool {
	_, existed := o.schema.TableBeforePlan(key)
	return o.schema.Tables != nil && o.schema.IsCreated(key) && !existed
}

func (o *overwriteSearch) isNewColumn(key, name string) bool {
	column, _ := o.schema.Tables[key].Column(name)
	return column.AddedByPlan || o.isNewTable(key)
}

// isWhollyNull reports whether PostgreSQL has found no value in a column. Without its answer, it queues the query.
func (o *overwriteSearch) isWhollyNull(key, column string) bool {
	if !isColumnFromBeforePlan(o.schema, key, column) {
		return false
	}

	const searchSQL = "SELECT count(*) FROM (SELECT FROM %s WHERE num_nonnulls(%s) > 0 LIMIT 1) r"
	query := fmt.Sprintf(searchSQL, sqltree.TableSQL(schema.SplitKey(key)), sqltree.QuoteIdentifier(column))
	count, hasRun := o.schema.CountedRows[query]
	if !hasRun && len(o.plan.valueSearches) < maxCountQueries && !slices.Contains(o.plan.valueSearches, query) {
		o.plan.valueSearches = append(o.plan.valueSearches, query)
	}
	return hasRun && count == 0
}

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
	for _, call := range schema.ListParts[*pg.FuncCall](o.Node) {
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
		for _, key := range schema.ListParts[*pg.Constraint](o.Node) {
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
