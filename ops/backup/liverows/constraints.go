package liverows

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// constraintsSQL builds the statements that relax a constraint and make it as before. Foreign keys are checked at the end, so the order
// of the tables does not matter. A constraint that is NOT VALID is dropped meanwhile, because old rows may break it.
const constraintsSQL = `WITH parts AS (SELECT relid::oid FROM unnest($1::text[]::regclass[]) relid
		UNION SELECT relid::oid FROM unnest($1::text[]::regclass[]) root, pg_partition_tree(root))
	SELECT conname::text, CASE contype WHEN 'f' THEN confrelid::regclass::text ELSE '' END,
		CASE WHEN NOT convalidated THEN format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname)
			WHEN NOT condeferrable THEN format('ALTER TABLE %s ALTER CONSTRAINT %I DEFERRABLE', conrelid::regclass, conname) ELSE '' END,
		CASE WHEN NOT convalidated THEN format('ALTER TABLE %s ADD CONSTRAINT %I %s; COMMENT ON CONSTRAINT %2$I ON %1$s IS %4$L',
				conrelid::regclass, conname, pg_get_constraintdef(c.oid), obj_description(c.oid, 'pg_constraint'))
			WHEN NOT condeferrable THEN format('ALTER TABLE %s ALTER CONSTRAINT %I NOT DEFERRABLE', conrelid::regclass, conname) ELSE '' END
	FROM pg_constraint c JOIN parts ON conrelid = relid
	WHERE (contype = 'f' OR contype = 'c' AND NOT convalidated) AND conparentid = 0 AND coninhcount = 0 ORDER BY c.oid`

type constraint struct {
	Name, ReferencedTable string
	RelaxSQL, ResetSQL    string // empty if the constraint is deferrable anyway
}

// withDeferredConstraints calls write, which must end with the checks of all deferred constraints. After an error, the caller must roll back.
func withDeferredConstraints(ctx context.Context, tx *pgx.Conn, tables []table, write func() error) error {
	rows, _ := tx.Query(ctx, constraintsSQL, tableNames(tables)) // CollectRows has the error
	constraints, err := pgx.CollectRows(rows, pgx.RowToStructByPos[constraint])
	if err != nil {
		return err
	}

	relax := ops.Map(constraints, func(c constraint) string { return c.RelaxSQL })
	if err := connect.ExecScript(ctx, tx, append(relax, "SET CONSTRAINTS ALL DEFERRED")...); err != nil {
		return err
	}
	if err := write(); err != nil {
		return explainBrokenReference(err, constraints)
	}
	return connect.ExecScript(ctx, tx, ops.Map(constraints, func(c constraint) string { return c.ResetSQL })...)
}

// explainBrokenReference explains the error of a foreign key, which usually means that a user was deleted since. It returns other errors
// unchanged.
func explainBrokenReference(err error, constraints []constraint) error {
	refusal, isRefusal := errors.AsType[*pgconn.PgError](err)
	if !isRefusal || refusal.Code != pgerrcode.ForeignKeyViolation {
		return err
	}

	referenced := "another table"
	if i := slices.IndexFunc(constraints, func(c constraint) bool { return c.Name == refusal.ConstraintName }); i >= 0 {
		referenced = ops.PrintableName(constraints[i].ReferencedTable)
	}
	return &ops.Error{
		Message: fmt.Sprintf("Earlier rows of %s.%s refer to rows that are missing in %s (foreign key %s).",
			ops.PrintableName(refusal.SchemaName), ops.PrintableName(refusal.TableName), referenced, ops.PrintableName(refusal.ConstraintName)),
		Hint:  "Nothing was changed. Restore into a new database, and bring the missing rows back first: /db restore rows.",
		Cause: err,
	}
}

// explainRefusedRows explains why a table does not accept its earlier rows. It does not quote PostgreSQL, whose message may have a
// value. It returns other errors unchanged.
func explainRefusedRows(err error, tableName string) error {
	refusal, isRefusal := errors.AsType[*pgconn.PgError](err)
	if !isRefusal || !pgerrcode.IsDataException(refusal.Code) && !pgerrcode.IsIntegrityConstraintViolation(refusal.Code) {
		return err
	}

	reason := "do not fit its present types or partitions"
	switch {
	case refusal.ConstraintName != "":
		reason = "break the constraint " + ops.PrintableName(refusal.ConstraintName)
	case refusal.Code == pgerrcode.NotNullViolation:
		reason = "have no value in the column " + ops.PrintableName(refusal.ColumnName)
	}
	return &ops.Error{
		Message: fmt.Sprintf("Earlier rows of %s %s (%s).", tableName, reason, refusal.Code),
		Hint:    "Nothing was changed. Bring the earlier schema back with a migration first.", Cause: err,
	}
}
