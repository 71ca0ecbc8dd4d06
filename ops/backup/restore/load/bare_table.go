package load

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// mutableFunctionsSQL lists the functions of extensions that a statement calls and that are not immutable.
const mutableFunctionsSQL = `SELECT p.oid::regprocedure::text FROM pg_proc p
	JOIN pg_depend d ON (d.classid, d.objid, d.deptype) = ('pg_proc'::regclass, p.oid, 'e')
	WHERE provolatile <> 'i' AND position(quote_ident(proname) || '(' IN $1) > 0 ORDER BY 1`

// createWithImmutableFunctions creates an object whose expression calls a function that was declared immutable in the source. pg_dump does not
// dump such a change if the function belongs to an extension.
func (r *restoreRun) createWithImmutableFunctions(ctx context.Context, sql string, createErr error) (isCreated bool) {
	if connect.SQLState(createErr) != pgerrcode.InvalidObjectDefinition {
		return false
	}
	rows, _ := r.mainSession.Query(ctx, mutableFunctionsSQL, sql) // CollectRows has its error
	functions, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return false
	}
	attempts := [][]string{functions}
	for _, function := range functions {
		attempts = append([][]string{{function}}, attempts...)
	}
	for _, functions := range attempts {
		change := ""
		for _, function := range functions {
			change += "ALTER FUNCTION " + function + " IMMUTABLE; "
		}
		if change != "" && r.execWithSearchPath(ctx, change+sql, "") == nil {
			r.outcome.Notes = append(r.outcome.Notes,
				"dbbot declared "+strings.Join(functions, " and ")+" immutable, as in the source.")
			return true
		}
	}
	return false
}

// createBareTables creates tables without the parts that PostgreSQL rejects, so that their rows have a place. It returns the scripts of the
// other entries. The missing parts are tried again after the rows were copied.
func (r *restoreRun) createBareTables(ctx context.Context, scripts []EntryScript) (others []EntryScript) {
	for _, script := range scripts {
		if script.Kind != "TABLE" || !r.createBareTable(ctx, script) {
			others = append(others, script)
		}
	}
	return others
}

func (r *restoreRun) createBareTable(ctx context.Context, script EntryScript) (isCreated bool) {
	tree, err := pg.Parse(script.CreateSQL)
	if err != nil || tree.GetStmts()[0].GetStmt().GetCreateStmt() == nil {
		return r.createTextTable(ctx, script)
	}
	statement := tree.GetStmts()[0].GetStmt()
	parts := removeTableParts(statement.GetCreateStmt(), func(t *pg.TypeName) bool { return r.typeExists(ctx, sqltree.TypeSQL(t)) })
	for _, other := range tree.GetStmts()[1:] { // changes of columns
		parts = append(parts, sqltree.Deparse(other.GetStmt()))
	}
	if r.execWithSearchPath(ctx, sqltree.Deparse(statement), "") != nil {
		return r.createTextTable(ctx, script)
	}
	r.addTablePartsLater(ctx, script, parts)
	return true
}

// addTablePartsLater adds those parts to a new table that PostgreSQL accepts. It tries the others again after the rows were copied.
func (r *restoreRun) addTablePartsLater(ctx context.Context, script EntryScript, parts []string) {
	for _, sql := range append(parts, script.ownerSQL) {
		if sql != "" && r.execWithSearchPath(ctx, sql, "") != nil {
			entry := &archive.Entry{Name: "part of " + script.DisplayName()}
			if addConstraintPattern.MatchString(sql) {
				entry.Kind, entry.Name = KindDroppedConstraint, DescribeRecreateStatement(sql)
			}
			r.missingParts = append(r.missingParts, EntryScript{Entry: entry, statements: []string{sql}})
		}
	}
}

func (r *restoreRun) typeExists(ctx context.Context, name string) (exists bool) {
	err := r.mainSession.QueryRow(ctx, "SELECT to_regtype($1) IS NOT NULL", name).Scan(&exists)
	return err == nil && exists
}

// removeTableParts removes everything from a CREATE TABLE statement that can fail: generated columns, default values, checks, inheritance, and
// types that do not exist, for which it uses text. It returns statements that add these parts later.
func removeTableParts(create *pg.CreateStmt, typeExists func(*pg.TypeName) bool) (addPartsSQL []string) {
	alter := "ALTER TABLE " + sqltree.RangeVarSQL(create.GetRelation()) + " "
	addConstraint := func(constraint *pg.Constraint) {
		command := &pg.AlterTableCmd{
			Subtype: pg.AlterTableType_AT_AddConstraint, Behavior: pg.DropBehavior_DROP_RESTRICT,
			Def: &pg.Node{Node: &pg.Node_Constraint{Constraint: constraint}},
		}
		add := &pg.Node{Node: &pg.Node_AlterTableStmt{AlterTableStmt: &pg.AlterTableStmt{
			Relation: create.GetRelation(), Objtype: pg.ObjectType_OBJECT_TABLE,
			Cmds: []*pg.Node{{Node: &pg.Node_AlterTableCmd{AlterTableCmd: command}}},
		}}}
		addPartsSQL = append(addPartsSQL, sqltree.Deparse(add))
	}
	create.TableElts = slices.DeleteFunc(create.GetTableElts(), func(element *pg.Node) bool {
		if constraint := element.GetConstraint(); constraint != nil {
			addConstraint(constraint)
			return true
		}
		column := element.GetColumnDef()
		name, typeSQL := sqltree.QuoteIdentifier(column.GetColname()), sqltree.TypeSQL(column.GetTypeName())
		if generated := sqltree.FindConstraint(column, pg.ConstrType_CONSTR_GENERATED); generated != nil {
			expression := sqltree.ExpressionSQL(generated.GetRawExpr())
			addColumn := fmt.Sprintf("%sADD COLUMN %s %s GENERATED ALWAYS AS (%s) STORED;", alter, name, typeSQL, expression)
			addPartsSQL = append(addPartsSQL, addColumn)
			return true // COPY has no values for it
		}
		column.Constraints = slices.DeleteFunc(column.GetConstraints(), func(c *pg.Node) bool {
			constraint := c.GetConstraint()
			switch constraint.GetContype() {
			case pg.ConstrType_CONSTR_DEFAULT:
				addPartsSQL = append(addPartsSQL, fmt.Sprintf("%sALTER COLUMN %s SET DEFAULT %s;", alter, name, sqltree.ExpressionSQL(constraint.GetRawExpr())))
			case pg.ConstrType_CONSTR_CHECK:
				addConstraint(constraint)
			default:
				return false
			}
			return true
		})
		if !typeExists(column.GetTypeName()) {
			addPartsSQL = append(addPartsSQL, fmt.Sprintf("%sALTER COLUMN %s TYPE %s USING %[2]s::%[3]s;", alter, name, typeSQL))
			column.TypeName = &pg.TypeName{Names: []*pg.Node{pg.MakeStrNode("text")}, Typemod: -1}
			column.CollClause = nil
		}
		return false
	})
	for _, parent := range create.GetInhRelations() {
		addPartsSQL = append(addPartsSQL, alter+"INHERIT "+sqltree.RangeVarSQL(parent.GetRangeVar())+";")
	}
	create.InhRelations = nil
	return addPartsSQL
}

// createTextTable creates a table with the columns that its rows in the archive have, all as text. That always succeeds if the schema exists.
func (r *restoreRun) createTextTable(ctx context.Context, script EntryScript) (isCreated bool) {
	data, hasData := ops.Find(r.archive.Entries, func(e *archive.Entry) bool {
		return e.Kind == archive.KindTableData && e.Schema == script.Schema && e.Name == script.Name
	})
	if !hasData {
		return false
	}
	tree, err := pg.Parse(data.CopySQL)
	if err != nil {
		return false
	}
	copied := tree.GetStmts()[0].GetStmt().GetCopyStmt()
	columns := ops.Map(sqltree.StringValues(copied.GetAttlist()), func(name string) string { return sqltree.QuoteIdentifier(name) + " text" })
	createSQL := "CREATE TABLE " + sqltree.RangeVarSQL(copied.GetRelation()) + " (" + strings.Join(columns, ", ") + ");"
	failure := r.execWithSearchPath(ctx, strings.TrimSpace(script.CreateSQL), "")
	if r.execWithSearchPath(ctx, createSQL, "") != nil {
		return false
	}
	r.outcome.IncompleteObjects = append(r.outcome.IncompleteObjects,
		restore.NewIncompleteObject(script.DisplayName(), "restored with text columns",
			"/* "+strings.TrimSpace(script.CreateSQL)+" */", failure))
	return true
}
