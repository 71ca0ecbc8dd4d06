package tablerows

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

type UndoPreview struct {
	WritePreview
	ChangedSince []ChangedTable // rows that somebody has changed since the request
}

// PreviewUndo returns a function that says what UndoChanges would do with the rows of this request.
func (u UndoTable) PreviewUndo(includeChangedSince bool) func(context.Context, *pgx.Conn) (UndoPreview, error) {
	return func(ctx context.Context, tx *pgx.Conn) (preview UndoPreview, err error) {
		if err := useExactText(ctx, tx); err != nil {
			return preview, err
		}

		c := newCatalog(tx, MaxRows)
		wanted, changedSince, err := u.findRowsToRestore(ctx, c, includeChangedSince)
		if err != nil {
			return preview, err
		}
		plan, err := planWrite(ctx, c, wanted)
		if err != nil {
			return preview, err
		}
		return UndoPreview{WritePreview: plan.preview, ChangedSince: changedSince}, nil
	}
}

// UndoChanges restores the rows of an earlier request. It skips rows that somebody has changed since, unless includeChangedSince is
// set. It saves the rows first, so it can be undone too.
func (u UndoTable) UndoChanges(earlier UndoTable, includeChangedSince bool, maxRows int64, result *ChangeResult) TxFunc {
	return u.recordChange(result, func(ctx context.Context, c *catalog) error {
		wanted, _, err := earlier.findRowsToRestore(ctx, c, includeChangedSince)
		if err != nil {
			return err
		}
		return u.writeRows(ctx, c, wanted, maxRows, result)
	})
}

// findRowsToRestore returns the saved rows that differ from the current ones.
func (u UndoTable) findRowsToRestore(
	ctx context.Context, c *catalog, includeChangedSince bool,
) (wanted []wantedRows, changedSince []ChangedTable, err error) {
	wanted, err = u.readSavedTables(ctx, c)
	if err != nil {
		return nil, nil, err
	}

	for i, rows := range wanted {
		t := rows.table
		const differingSQL = `SELECT key::text, now IS DISTINCT FROM became
			FROM (SELECT k.*, (SELECT %s FROM %s t WHERE %s %s) AS now FROM %s k WHERE relation = $1 OFFSET 0) kept
			WHERE now IS DISTINCT FROM was ORDER BY n`
		sql := fmt.Sprintf(differingSQL, t.objectSQL("t", rows.columns), t.Name, t.hasKeySQL(), c.lockSQL(), u)

		changed := ChangedTable{Table: t.Name}
		found, _ := c.conn.Query(ctx, sql, t.Name)
		var key string
		var hasChangedSince bool
		_, err := pgx.ForEachRow(found, []any{&key, &hasChangedSince}, func() error {
			if hasChangedSince {
				changed.Rows++
			}
			if !hasChangedSince || includeChangedSince {
				wanted[i].keys = append(wanted[i].keys, key)
			}
			return nil
		})
		if err != nil {
			return nil, nil, err
		}

		if changed.Rows > 0 {
			changedSince = append(changedSince, changed)
		}
	}
	return wanted, changedSince, nil
}

// savedTablesSQL lists the tables of an undo table, with the columns of their saved keys and rows.
const savedTablesSQL = `SELECT relation, ARRAY(SELECT jsonb_object_keys(key)), ARRAY(SELECT jsonb_object_keys(coalesce(was, became)))
	FROM %s WHERE n IN (SELECT min(n) FROM %[1]s WHERE coalesce(was, became) IS NOT NULL GROUP BY relation) ORDER BY n`

// readSavedTables returns the tables that have saved rows, without keys. It returns an *ops.Error if the rows no longer fit a table.
func (u UndoTable) readSavedTables(ctx context.Context, c *catalog) (wanted []wantedRows, err error) {
	exists, err := u.exists(ctx, c.conn)
	if err != nil {
		return nil, err
	}
	if !exists {
		return nil, &ops.Error{
			Message: fmt.Sprintf("No rows of #%d are kept. dbbot keeps them for a week.", u.Request),
			Hint:    "A backup may have them: /db backup list.",
		}
	}

	type savedTable struct {
		Name                string
		KeyColumns, Columns []string
	}
	found, _ := c.conn.Query(ctx, fmt.Sprintf(savedTablesSQL, u))
	savedTables, err := pgx.CollectRows(found, pgx.RowToStructByPos[savedTable])
	if err != nil {
		return nil, err
	}

	for _, saved := range savedTables {
		t, err := c.findExistingTable(ctx, saved.Name)
		if err != nil {
			return nil, err
		}

		hint := "The saved rows are in " + u.String() + ", as JSON."
		switch {
		case !containsAll(t.writableColumns(), saved.Columns):
			return nil, &ops.Error{Message: ops.PrintableName(t.Name) + " no longer has all columns of the saved rows.", Hint: hint}
		case !haveSameNames(t.KeyColumns, saved.KeyColumns):
			return nil, &ops.Error{Message: ops.PrintableName(t.Name) + " no longer has the key of the saved rows.", Hint: hint}
		}

		// OFFSET 0 makes PostgreSQL look up each key. Without statistics, it would read the whole table for each batch.
		const lookUpSQL = `SELECT k.id, was::text
			FROM %s, LATERAL (SELECT was FROM %s WHERE relation = $2 AND key = k.key OFFSET 0) kept WHERE was IS NOT NULL`
		oldRowsSQL := fmt.Sprintf(lookUpSQL, givenKeysSQL, u)
		readOldRows := func(ctx context.Context, keys []string) (map[string]rowValues, error) {
			return queryRowValues(ctx, c.conn, oldRowsSQL, keys, t.Name)
		}
		wanted = append(wanted, wantedRows{table: t, columns: saved.Columns, readValues: readOldRows})
	}
	return wanted, nil
}
