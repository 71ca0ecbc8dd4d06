package tablerows

import (
	"context"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// quoteRelationName returns a relation's name as in the statement, quoted.
func quoteRelationName(r *pg.RangeVar) string {
	if r.GetSchemaname() == "" {
		return connect.QuoteIdent(r.GetRelname())
	}
	return pgx.Identifier{r.GetSchemaname(), r.GetRelname()}.Sanitize()
}

// similarTableSQL finds a hint for a missing table: one whose name differs in capitals (Prisma uses them), in its schema or in a plural s.
const similarTableSQL = `SELECT coalesce('Did you mean '
		|| min(CASE WHEN pg_table_is_visible(c.oid) THEN format('%I', relname) ELSE format('%I.%I', nspname, relname) END)
		|| '? Capitals need quotation marks.', 'See /db tables.')
	FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE relkind IN ('r', 'p') AND nspname NOT LIKE 'pg\_%' AND rtrim(lower(relname), 's') = rtrim(lower($1), 's')`

// checkRelationExists returns an *ops.Error for a missing relation. Its hint may name a similar one.
func checkRelationExists(ctx context.Context, tx *pgx.Conn, name, unqualifiedName string) error {
	var exists bool
	if err := tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1) IS NOT NULL", name).Scan(&exists); err != nil || exists {
		return err
	}
	var hint string
	if err := tx.QueryRow(ctx, similarTableSQL, unqualifiedName).Scan(&hint); err != nil {
		return err
	}
	return &ops.Error{Message: ops.PrintableName(name) + " does not exist.", Hint: hint}
}

// findStatementTable reads the table that a statement changes. It returns an *ops.Error if dbbot could not restore its rows.
func (c *catalog) findStatementTable(ctx context.Context, relation *pg.RangeVar) (*table, error) {
	name := quoteRelationName(relation)
	t, err := c.findTable(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case t == nil:
		return nil, checkRelationExists(ctx, c.conn, name, relation.GetRelname())
	}
	return t, t.checkRestorable()
}

// findExistingTable reads a table that a plan or an undo table names. It returns an *ops.Error if dbbot could not restore its rows.
func (c *catalog) findExistingTable(ctx context.Context, name string) (*table, error) {
	t, err := c.findTable(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case t == nil:
		return nil, &ops.Error{Message: "The table " + ops.PrintableName(name) + " no longer exists."}
	}
	return t, t.checkRestorable()
}
