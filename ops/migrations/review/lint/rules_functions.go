package lint

import (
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
