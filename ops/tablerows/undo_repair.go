package tablerows

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// RepairUndoTables drops the sequences that older versions gave their undo tables, and which made other roles' pg_dump
// fail. It returns how many tables it has repaired. A table that is in use does not stop the repair of the others.
func RepairUndoTables(ctx context.Context, conn *pgx.Conn) (repaired int, _ error) {
	const hasIdentitySQL = "EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attidentity <> '')"
	tables, err := listUndoTables(ctx, conn, hasIdentitySQL)
	if err != nil {
		return 0, err
	}

	var failures []error
	for _, u := range tables {
		err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return u.repair(ctx, tx.Conn()) })
		if err != nil {
			failures = append(failures, err)
			continue
		}
		repaired++
	}
	return repaired, errors.Join(failures...)
}

// repair revokes nothing, because a team may have granted the table to make its dump work.
func (u UndoTable) repair(ctx context.Context, tx *pgx.Conn) error {
	err := connect.ExecScript(ctx, tx,
		connect.CatalogSettingsSQL,
		"SET LOCAL lock_timeout = '1s'", // a running dump holds its lock for long, and an undo would wait behind us
		fmt.Sprintf("ALTER TABLE %s ALTER n DROP IDENTITY IF EXISTS", u))
	if err != nil {
		return err
	}

	tables, err := u.listTableNames(ctx, tx)
	if err != nil {
		return err
	}

	// Today's privileges say nothing about the values of a table or column that is gone.
	isGone := false
	if err := tx.QueryRow(ctx, fmt.Sprintf(hasMissingColumnSQL, u)).Scan(&isGone); err != nil {
		return err
	}
	if isGone {
		return nil
	}
	return u.addReaders(ctx, tx, tables)
}

// hasMissingColumnSQL finds out whether an undo table has values for which there is no column any more.
const hasMissingColumnSQL = `SELECT EXISTS (
	SELECT FROM (
		SELECT DISTINCT relation, pg_catalog.jsonb_object_keys(key || coalesce(was, became, '{}')) AS name FROM %s
	) saved
	WHERE NOT EXISTS (
		SELECT FROM pg_catalog.pg_attribute WHERE attrelid = pg_catalog.to_regclass(relation) AND attname = name))`
