package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// checkSecurityDefinerSearchPath warns only if the file opens a way to abuse the function: the function was safe or did not
// exist, and a caller can create something that it would use.
func checkSecurityDefinerSearchPath(s *judgedStatement) {
	created := s.Node.GetCreateFunctionStmt()
	setsItLater := func(later script.Statement) bool {
		alter := later.Node.GetAlterFunctionStmt()
		return sqltree.UnqualifiedName(alter.GetFunc().GetObjname()) == sqltree.UnqualifiedName(created.GetFuncname()) &&
			schema.SetsSearchPath(alter.GetActions())
	}
	if !schema.NewFunction(s.Node).UsesCallersSearchPath() || slices.ContainsFunc(s.file.Script.Statements[s.index:], setsItLater) {
		return
	}

	f := Finding{SaferSQL: "-- add SET search_path = pg_catalog, pg_temp, and write each name in its body with its schema"}
	key, _ := s.schema.CreatedObject(s.Node)
	old, _ := s.schema.CatalogueBeforePlan().Find(key)
	queries, isComplete := s.ParseFunctionBody()
	switch {
	case old.Function.UsesCallersSearchPath():
		f.Level, f.Why = Note, "It had none before this migration either."
	case isComplete && !slices.ContainsFunc(queries, namesTableWithoutSchema) && !s.schema.MayOthersCreateFunctions():
		f.Level, f.Why = Note, "It names the schema of each table, so its callers cannot choose other tables."
	case s.schema.ExposesNewTables && schema.NewFunction(s.Node).IsConditionOfPolicy() && !s.schema.MayOthersCreateFunctions():
		f.Level, f.Why = Note, "It only reads, and callers through Supabase's API cannot create tables for it."
	}

	name := truncateName(strings.Join(sqltree.StringValues(created.GetFuncname()), "."))
	f.Plural = access.NewPlural("These functions run with their owner's rights, but set no search_path:",
		"Their callers can choose the tables that they use.", name)
	s.addRelevantFinding(f.withMessage("The function %s runs with its owner's rights, but sets no search_path.", name))
}

// namesTableWithoutSchema reports whether a temporary table, which any role may create, could replace one of the query.
func namesTableWithoutSchema(query *pg.Node) bool {
	subqueries := ops.Map(schema.ListParts[*pg.CommonTableExpr](query), (*pg.CommonTableExpr).GetCtename)
	return slices.ContainsFunc(schema.ListParts[*pg.RangeVar](query), func(r *pg.RangeVar) bool {
		return r.GetSchemaname() == "" && !slices.Contains(subqueries, r.GetRelname())
	})
}

// findMutableExpression finds an index or a generated column whose values may change without the row, for example with
// the time zone. PostgreSQL allows only immutable functions there.
func (j *judgedStatement) findMutableExpression() (f Finding) {
	relation := cmp.Or(j.Node.GetIndexStmt().GetRelation(), j.Node.GetAlterTableStmt().GetRelation())
	t := j.schema.Tables[j.schema.KeyOfRelation(relation)]
	for _, n := range schema.ListParts[*pg.Node](pg.MakeListNode(immutableExpressions(j.Node))) {
		column, _ := t.Column(sqltree.UnqualifiedName(n.GetTypeCast().GetArg().GetColumnRef().GetFields()))
		from := strings.TrimPrefix(column.ResolveTypeKey(), schema.SystemSchema+".")
		to := sqltree.UnqualifiedTypeName(n.GetTypeCast().GetTypeName())
		switch {
		case f.Message != "":
			return f
		case n.GetSqlvalueFunction() != nil:
			f.Message = "The expression depends on the current time or user, " +
				"but PostgreSQL allows only immutable functions there."
		case column.Name != "" && isMutableCast(from, to):
			if from == "timestamptz" {
				f.SaferSQL = fmt.Sprintf("-- ((%s AT TIME ZONE 'UTC')::date)", sqltree.QuoteIdentifier(column.Name))
			}
			f = f.withMessage("The cast of %s from %s to %s depends on settings, "+
				"but PostgreSQL allows only immutable expressions there.", truncateName(column.Name), from, to)
		case n.GetFuncCall() != nil && j.schema.ResolvesNamesAsBeforePlan(n):
			f = j.findMutableFunction(t, n.GetFuncCall())
		}
	}
	return f
}

// immutableExpressions returns the expressions of an index and of stored generated columns.
func immutableExpressions(n *pg.Node) (expressions []*pg.Node) {
	getExpression := func(p *pg.Node) *pg.Node { return p.GetIndexElem().GetExpr() }
	expressions = ops.Map(n.GetIndexStmt().GetIndexParams(), getExpression)
	expressions = append(expressions, n.GetIndexStmt().GetWhereClause())
	columns := n.GetCreateStmt().GetTableElts()
	for _, c := range sqltree.AlterCommands(n) {
		columns = append(columns, c.GetDef())
	}
	for _, c := range columns {
		generated := sqltree.FindConstraint(c.GetColumnDef(), pg.ConstrType_CONSTR_GENERATED)
		expressions = append(expressions, generated.GetRawExpr())
	}
	return slices.DeleteFunc(expressions, func(e *pg.Node) bool { return e == nil })
}

// isMutableCast reports whether a cast depends on the time zone or on the format of dates.
func isMutableCast(from, to string) bool {
	texts := []string{"text", "varchar", "bpchar"}
	dates := []string{"date", "timestamp", "timestamptz"}
	switch {
	case slices.Contains(texts, from):
		return slices.Contains(dates, to)
	case slices.Contains(texts, to):
		return slices.Contains(dates, from)
	case from == "timestamptz":
		return slices.Contains([]string{"date", "timestamp", "time", "timetz"}, to)
	}
	return to == "timestamptz" && slices.Contains(dates, from)
}

// commonImmutableFunctions need no query.
var commonImmutableFunctions = strings.Fields("lower upper btrim length md5 abs")

// findMutableFunction asks the catalogue for an immutable function with this name and number of arguments. If an
// argument is a timestamptz column, the function must accept one. A function in SQL also counts, because PostgreSQL may
// replace its call by its body.
func (j *judgedStatement) findMutableFunction(t schema.Table, call *pg.FuncCall) Finding {
	name := sqltree.UnqualifiedName(call.GetFuncname())
	if slices.Contains(commonImmutableFunctions, name) {
		return Finding{}
	}
	query := fmt.Sprintf("SELECT FROM pg_catalog.pg_proc WHERE proname = %s"+
		" AND (provolatile = 'i' OR prolang = (SELECT oid FROM pg_catalog.pg_language WHERE lanname = 'sql'))"+
		" AND (pronargs - pronargdefaults <= %d AND pronargs >= %[2]d OR provariadic <> 0)",
		ops.QuoteLiteral(name), len(call.GetArgs()))
	for _, argument := range call.GetArgs() {
		column, _ := t.Column(sqltree.UnqualifiedName(argument.GetColumnRef().GetFields()))
		if column.ResolveTypeKey() == schema.SystemSchema+".timestamptz" {
			query += " AND ('pg_catalog.timestamptz'::pg_catalog.regtype = ANY (proargtypes)" +
				" OR 'pg_catalog.anyelement'::pg_catalog.regtype = ANY (proargtypes))"
		}
	}
	exists, isKnown := j.readOrQueueExistence(query)
	if exists || !isKnown {
		return Finding{}
	}
	const format = "%s is not immutable, and PostgreSQL allows only immutable functions there."
	return Finding{}.withMessage(format, truncateName(name)+"()")
}

// firedTrigger is a trigger of an existing table that a statement of the plan fires.
type firedTrigger struct {
	name, table string
	statement   int // index in the statements of the plan
}

// checkFiredTriggers names the triggers of a change of rows, unless a rehearsal has shown what they do.
func checkFiredTriggers(s *judgedStatement) {
	key, _ := locking.ChangedTable(s.Node, s.schema.Facts)
	if key == "" {
		return
	}

	names := s.listFiredTriggers(key)
	for _, name := range names {
		s.plan.firedTriggers = append(s.plan.firedTriggers, firedTrigger{name, key, len(s.plan.statements)})
	}
	if seen := s.file.Rehearsal.Effects; len(names) == 0 || (seen != nil && !seen.LacksOverwrites) {
		return
	}

	rows := s.estimateChangedRows(key)
	if s.Node.GetInsertStmt() == nil { // without statistics, the planner assumes ten full pages
		rows = min(rows, s.schema.TableWithPartitions(key).RowCount())
	}
	if rows == 0 {
		return
	}

	f := Finding{Table: key}
	if rows < minRowsForFullUpdate {
		f.Level = Note
	}
	s.addRelevantFinding(f.withMessage("The change of about %s of %s fires the %s %s.", schema.FormatRows(rows),
		schema.DisplayName(key), ops.Plural(len(names), "trigger", "triggers"), ops.JoinNames(names, len(names))))
}

// listFiredTriggers omits those that earlier statements have dropped or disabled.
func (j *judgedStatement) listFiredTriggers(key string) (names []string) {
	for _, trigger := range j.schema.Tables[key].Triggers {
		if j.firesTrigger(key, trigger) && !j.hasTurnedOff(key, trigger.Name) {
			names = append(names, trigger.Name)
		}
	}
	return names
}

func (j *judgedStatement) firesTrigger(key string, trigger catalog.ActiveTrigger) bool {
	return slices.ContainsFunc(effects.OfTree(j.Node), func(e effects.Effect) bool {
		hasColumn := !e.Is(effects.Update) || len(trigger.Columns) == 0 || slices.Contains(trigger.Columns, e.Name)
		hasEvent := slices.Contains(trigger.Events, triggerEvents[e.Action])
		return hasColumn && hasEvent && j.schema.KeyOfRelation(e.Table) == key
	})
}

var triggerEvents = map[effects.Action]string{
	effects.Insert:   "INSERT",
	effects.Update:   "UPDATE",
	effects.Delete:   "DELETE",
	effects.Truncate: "DELETE", // as the facts have it
}

func maySwitchTrigger(n *pg.Node) bool {
	return n.GetCreateTrigStmt() != nil || n.GetDropStmt() != nil || n.GetAlterTableStmt() != nil ||
		n.GetVariableSetStmt() != nil
}

// hasTurnedOff reports whether the plan has dropped or disabled a trigger, and has not brought it back.
func (j *judgedStatement) hasTurnedOff(key, trigger string) bool {
	var isOff, isReplica bool
	for _, s := range j.plan.triggerSwitches {
		if isOn, changesIt := findTriggerSwitch(j.schema, s, key, trigger); changesIt {
			isOff = !isOn
		}

		setting := s.Node.GetVariableSetStmt()
		if s.Step == j.plan.step && strings.EqualFold(setting.GetName(), "session_replication_role") {
			values := ops.Map(setting.GetArgs(), sqltree.StringConstant)
			isReplica = strings.EqualFold(cmp.Or(values...), "replica")
		}
	}
	return isOff || isReplica
}

// findTriggerSwitch reports whether a statement turns a trigger on or off.
func findTriggerSwitch(state *schema.State, s access.Statement, key, trigger string) (isOn, changesIt bool) {
	for _, e := range effects.OfTree(s.Node) {
		name := e.Command.GetName() // ALL and USER have none
		switch {
		case state.KeyOfRelation(e.Table) != key, name != "" && name != trigger:
		case e.Object == effects.Trigger:
			return e.Is(effects.Create), e.Name == trigger
		case slices.Contains(slices.Concat(enablingCommands, disablingCommands), e.Command.GetSubtype()):
			isOn = slices.Contains(enablingCommands, e.Command.GetSubtype())
			changesIt = true
		}
	}
	return isOn, changesIt
}

var (
	enablingCommands = []pg.AlterTableType{
		pg.AlterTableType_AT_EnableTrig, pg.AlterTableType_AT_EnableAlwaysTrig,
		pg.AlterTableType_AT_EnableTrigAll, pg.AlterTableType_AT_EnableTrigUser,
	}
	disablingCommands = []pg.AlterTableType{
		pg.AlterTableType_AT_DisableTrig, pg.AlterTableType_AT_EnableReplicaTrig,
		pg.AlterTableType_AT_DisableTrigAll, pg.AlterTableType_AT_DisableTrigUser,
	}
)
