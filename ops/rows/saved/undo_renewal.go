package saved

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// RenewUndoReaders revokes the undo tables from roles that may no longer read their rows. It returns how many tables it
// has changed. A table that is in use does not stop the others.
func RenewUndoReaders(ctx context.Context, conn *pgx.Conn) (renewed int, _ error) {
	tables, err := listUndoTables(ctx, conn, "c.relacl IS NOT NULL")
	if err != nil {
		return 0, err
	}

	var failures []error
	for _, u := range tables {
		isChanged := false
		err := pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.ReadCommitted}, func(tx pgx.Tx) (err error) {
			isChanged, err = u.renewReaders(ctx, tx.Conn())
			return err
		})
		if err != nil {
			failures = append(failures, err)
		} else if isChanged {
			renewed++
		}
	}
	return renewed, errors.Join(failures...)
}

func (u UndoTable) renewReaders(ctx context.Context, tx *pgx.Conn) (isChanged bool, _ error) {
	// A running dump holds its lock for long, and an undo would wait behind us.
	if err := connect.ExecScript(ctx, tx, connect.CatalogSettingsSQL, "SET LOCAL lock_timeout = '1s'"); err != nil {
		return false, err
	}

	tables, err := u.listPresentTableNames(ctx, tx)
	if err != nil {
		return false, err
	}
	difference, err := compareReaders(ctx, tx, u.String(), tables)
	if err != nil || len(difference.Excess) == 0 {
		return false, err
	}
	if err := revokeReading(ctx, tx, u.String(), difference.Excess); err != nil {
		return false, err
	}

	// Today's privileges say nothing about the values of a table or column that is gone.
	isGone := false
	if err := tx.QueryRow(ctx, fmt.Sprintf(hasMissingColumnSQL, u)).Scan(&isGone); err != nil || isGone {
		return true, err
	}
	return true, addReaders(ctx, tx, u.String(), tables)
}

// presentNamesSQL finds the tables with the OIDs $2, or else with the names $1.
const presentNamesSQL = `SELECT present::regclass::text
	FROM ROWS FROM (pg_catalog.unnest($1::text[]), pg_catalog.unnest($2::bigint[])) saved (name, id),
		coalesce((SELECT oid FROM pg_catalog.pg_class WHERE oid = id::oid), pg_catalog.to_regclass(name)::oid) present
	WHERE present IS NOT NULL`

// listPresentTableNames returns the tables of the saved rows. It follows renames, and omits dropped tables.
func (u UndoTable) listPresentTableNames(ctx context.Context, tx *pgx.Conn) ([]string, error) {
	layout, err := u.readLayout(ctx, tx)
	if err != nil {
		return nil, err
	}

	names := slices.Collect(maps.Keys(layout.Tables))
	oids := ops.Map(names, func(name string) int64 { return layout.Tables[name].OID })
	if layout.Tables == nil || layout.isRestored {
		oids = nil
		if names, err = u.listTableNames(ctx, tx); err != nil {
			return nil, err
		}
	}
	return relation.QueryTexts(ctx, tx, presentNamesSQL, names, oids)
}

// hasMissingColumnSQL finds out whether an undo table has values for which there is no column any more.
const hasMissingColumnSQL = `SELECT EXISTS (
	SELECT FROM (
		SELECT DISTINCT relation, pg_catalog.jsonb_object_keys(key || coalesce(was, became, '{}')) AS name FROM %s
	) saved
	WHERE NOT EXISTS (
		SELECT FROM pg_catalog.pg_attribute WHERE attrelid = pg_catalog.to_regclass(relation) AND attname = name))`
