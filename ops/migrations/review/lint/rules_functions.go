package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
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
