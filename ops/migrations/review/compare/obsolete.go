package compare

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// unknownNamesSQL returns those of the names that no function, type or constraint has, in any schema.
const unknownNamesSQL = `
SELECT name FROM pg_catalog.unnest($1::text[]) name
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_proc WHERE proname = name::pg_catalog.name)
  AND NOT EXISTS (SELECT FROM pg_catalog.pg_type WHERE typname = name::pg_catalog.name)
  AND NOT EXISTS (SELECT FROM pg_catalog.pg_constraint WHERE conname = name::pg_catalog.name)`

// refusedStatement is a recorded statement that PostgreSQL refuses before the migration.
type refusedStatement struct {
	outcome
	relations      []*pg.RangeVar
	blamedNames    []string // of the functions, types and constraints that both the statement and the error name
	hasComplexKeys bool     // ON CONFLICT has an expression or a condition, whose constants were not recorded
}

// removeObsoleteStatements removes the statements that need an object which the real database no longer has.
// pg_stat_statements keeps them long after the migration that has dropped it. The snapshot is the first one.
func (s *Snapshot) removeObsoleteStatements(ctx context.Context, conn *pgx.Conn) error {
	refused := s.findRefusedStatements()
	var names []string
	for _, statement := range refused {
		names = append(names, statement.blamedNames...)
	}

	unknownNames, err := readUnknownNames(ctx, conn, names)
	if err != nil {
		return err
	}

	workload := &s.application.Workload
	var kept []RecordedStatement
	var outcomes []outcome
	for i, recorded := range workload.Statements {
		if statement, isRefused := refused[i]; isRefused && s.isObsolete(statement, unknownNames) {
			workload.Total--
			workload.obsoleteRoles = ops.AppendNew(workload.obsoleteRoles, recorded.Role)
			continue
		}
		kept = append(kept, recorded)
		outcomes = append(outcomes, s.statements[i])
	}
	workload.Statements = kept
	s.statements = outcomes
	return nil
}

func readUnknownNames(ctx context.Context, conn *pgx.Conn, names []string) ([]string, error) {
	if len(names) == 0 {
		return nil, nil
	}

	rows, _ := conn.Query(ctx, unknownNamesSQL, pgx.QueryExecModeExec, names) // the rows have the error
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// findRefusedStatements returns them by their positions in the workload. It omits those that fail only in the copy.
func (s *Snapshot) findRefusedStatements() map[int]refusedStatement {
	refused := map[int]refusedStatement{}
	for i, o := range s.statements {
		if o.err == nil {
			continue
		}
		if copied := s.application.Copy; copied != nil && copied.FindMissingName(o.err.Code, o.err.Message) != "" {
			continue
		}

		tree := schema.ParseStatement(sqltree.RepairRecordedSyntax(s.application.Workload.Statements[i].Text))
		if tree != nil {
			refused[i] = newRefusedStatement(tree, o)
		}
	}
	return refused
}

func newRefusedStatement(tree *pg.Node, o outcome) refusedStatement {
	statement := refusedStatement{outcome: o, relations: schema.ListParts[*pg.RangeVar](tree)}
	isExpression := func(n *pg.Node) bool { return n.GetIndexElem().GetExpr() != nil }

	var names []string
	for _, part := range schema.ListParts[proto.Message](tree) {
		switch n := part.(type) {
		case *pg.FuncCall:
			names = append(names, sqltree.UnqualifiedName(n.GetFuncname()))
		case *pg.TypeName:
			names = append(names, sqltree.UnqualifiedName(n.GetNames()))
		case *pg.InferClause:
			names = append(names, n.GetConname())
			if n.GetWhereClause() != nil || slices.ContainsFunc(n.GetIndexElems(), isExpression) {
				statement.hasComplexKeys = true
			}
		}
	}

	statement.blamedNames = ops.Filter(names, statement.isBlamed)
	return statement
}

func (r refusedStatement) isBlamed(name string) bool {
	return name != "" && probe.HasWord(r.err.Message, name)
}

// isObsolete is false if the statement may work in a session of the application, which can have its own search path
// and temporary tables.
func (s *Snapshot) isObsolete(statement refusedStatement, unknownNames []string) bool {
	switch statement.err.Code {
	case pgerrcode.UndefinedTable:
		return slices.ContainsFunc(statement.relations, func(r *pg.RangeVar) bool {
			return statement.isBlamed(r.GetRelname()) && !s.mayBeTemporary(r) && len(s.listNamesakes(r)) == 0
		})
	case pgerrcode.UndefinedColumn:
		return !slices.ContainsFunc(statement.relations, func(r *pg.RangeVar) bool {
			hasColumn := func(other catalog.Relation) bool {
				return table{Relation: &other}.hasColumn(statement.missingName)
			}
			return s.isAmbiguous(r) && (s.mayBeTemporary(r) || slices.ContainsFunc(s.listNamesakes(r), hasColumn))
		})
	case pgerrcode.InvalidColumnReference:
		lacksKey := strings.Contains(statement.err.Message, "ON CONFLICT") && !statement.hasComplexKeys
		return lacksKey && !slices.ContainsFunc(statement.relations, s.isAmbiguous)
	case pgerrcode.UndefinedFunction, pgerrcode.UndefinedObject:
		isUnknown := func(name string) bool { return slices.Contains(unknownNames, name) }
		return slices.ContainsFunc(statement.blamedNames, isUnknown)
	}
	return false
}

// listNamesakes returns the relations that a name can mean with any search path.
func (s *Snapshot) listNamesakes(name *pg.RangeVar) (found []catalog.Relation) {
	for key, r := range s.relations {
		if r.Name == name.GetRelname() && TableKey(key).isNamedBy(name) {
			found = append(found, r)
		}
	}
	return found
}

func (s *Snapshot) isAmbiguous(name *pg.RangeVar) bool {
	return s.mayBeTemporary(name) || len(s.listNamesakes(name)) > 1
}

func (s *Snapshot) mayBeTemporary(name *pg.RangeVar) bool {
	if name.GetSchemaname() != "" {
		return name.GetSchemaname() == "pg_temp"
	}
	return slices.Contains(s.application.Workload.TemporaryNames, strings.ToLower(name.GetRelname()))
}
