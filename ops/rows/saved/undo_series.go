package saved

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/publication"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

const WithoutSeriesHint = "Request this statement without the series, so that people approve it."

// ReadSeriesChanges returns what a series has changed so far. u is the undo table of the whole series.
func (u UndoTable) ReadSeriesChanges(ctx context.Context, tx *pgx.Conn) ([]relation.ChangedTable, error) {
	exists, err := u.Exists(ctx, tx)
	if err != nil || !exists { // no statement has run
		return nil, err
	}
	found, _ := tx.Query(ctx,
		"SELECT relation, sum(changes)::bigint FROM "+u.String()+" GROUP BY relation ORDER BY relation")
	changed, err := pgx.CollectRows(found, pgx.RowToStructByPos[relation.ChangedTable])
	if err == nil && len(changed) == 0 {
		err = u.CheckNotLost(ctx, tx)
	}
	return changed, err
}

const createSeriesTableSQL = "CREATE TABLE %s (LIKE %s INCLUDING ALL, changes int NOT NULL DEFAULT 1)"

// prepareSeriesTable creates the table of a series, unless it exists.
func (u UndoTable) prepareSeriesTable(ctx context.Context, tx *pgx.Conn, series UndoTable) (existed bool, err error) {
	if existed, err = series.Exists(ctx, tx); err != nil {
		return false, err
	}

	if existed {
		err = series.CheckNotLost(ctx, tx)
	} else {
		err = connect.ExecScript(ctx, tx, fmt.Sprintf(createSeriesTableSQL, series, u))
	}
	if err == nil {
		_, err = publication.ExcludeTable(ctx, tx, series.String())
	}
	return existed, err
}

// addToSeriesSQL merges the whole rows of a request into those of its series. A value can change several times. Then
// its oldest state is restored, unless somebody else has changed it in between.
const addToSeriesSQL = `INSERT INTO %[1]s AS kept (n, relation, key, was, became) OVERRIDING SYSTEM VALUE
	SELECT n + (SELECT coalesce(max(n), 0) FROM %[1]s), relation, key, was, became FROM %[2]s ORDER BY n
	ON CONFLICT (relation, key) DO UPDATE SET became = excluded.became, changes = kept.changes + 1,
		was = CASE WHEN kept.became IS NOT DISTINCT FROM excluded.was THEN kept.was ELSE excluded.was || (
			SELECT coalesce(pg_catalog.jsonb_object_agg(c.key, c.value), '{}') FROM pg_catalog.jsonb_each(kept.was) c
			WHERE kept.became -> c.key = excluded.was -> c.key) END`

func (u UndoTable) AddToSeries(ctx context.Context, c *relation.Catalog, series UndoTable, writes []Write) error {
	hasEarlierRows, err := u.prepareSeriesTable(ctx, c.Conn, series)
	if err != nil {
		return err
	}
	tables, err := u.ListTables(ctx, c)
	if err != nil {
		return err
	}

	_, err = c.Conn.Exec(ctx, fmt.Sprintf(addToSeriesSQL, series, u), pgx.QueryExecModeSimpleProtocol)
	if err != nil {
		return err
	}
	if hasEarlierRows {
		return series.extendLayout(ctx, c.Conn, tables, writes)
	}
	return series.recordLayout(ctx, c.Conn, tables, ChangeResult{Writes: writes})
}
