package lint

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// overwriteSearch tries to prove that a statement keeps all values from before the plan, whichever rows there are.
// Without a proof, it sets mayOverwrite. It goes on after that, so that it meets all called functions.
// This file judges queries, functions and blocks, and overwrites_schema.go the other statements.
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
	if !o.isColumnFromBeforePlan(key, column) {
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
