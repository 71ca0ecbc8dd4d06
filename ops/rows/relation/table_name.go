package relation

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

// similarTableSQL finds a hint for a missing table: one whose name differs in capitals (Prisma uses them), in its schema or in a plural s.
const similarTableSQL = `SELECT coalesce('Did you mean '
		|| min(CASE WHEN pg_table_is_visible(c.oid) THEN format('%I', relname) ELSE format('%I.%I', nspname, relname) END)
		|| '? Capitals need quotation marks.', 'See /db tables.')
	FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE relkind IN ('r', 'p') AND nspname NOT LIKE 'pg\_%'
		AND rtrim(lower(relname), 's') = rtrim(lower(regexp_replace($1, '^.*\.|"', '', 'g')), 's')`

// MissingRelationError returns an *ops.Error whose hint may name a similar table.
func MissingRelationError(ctx context.Context, tx *pgx.Conn, name string) error {
	var hint string
	if err := tx.QueryRow(ctx, similarTableSQL, name).Scan(&hint); err != nil {
		return err
	}
	return &ops.Error{Message: ops.PrintableName(name) + " does not exist.", Hint: hint}
}

// FindExistingTable reads a table by its quoted name. It returns an *ops.Error if dbbot could not restore its rows.
func (c *Catalog) FindExistingTable(ctx context.Context, name string) (*Table, error) {
	t, err := c.FindTable(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case t == nil:
		return nil, MissingRelationError(ctx, c.Conn, name)
	}
	return t, t.CheckRestorable()
}

func HasTable(ctx context.Context, tx *pgx.Conn, quotedName string) (exists bool, err error) {
	err = tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1) IS NOT NULL", quotedName).Scan(&exists)
	return exists, err
}
