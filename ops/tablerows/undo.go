package tablerows

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

type UndoPreview struct {
	WritePreview
	LaterChanges
}

// LaterChanges is what somebody has done with the values of a request since. Changes of other columns are not among them.
type LaterChanges struct {
	ChangedSince   []ChangedTable
	ChangedColumns []string       // of updated rows
	DeletedSince   []ChangedTable // updated rows, which an undo cannot bring back
}

// PreviewUndo returns a function that says what UndoChanges would do with the rows of this request.
func (u UndoTable) PreviewUndo(includeChangedSince bool) func(context.Context, *pgx.Conn) (UndoPreview, error) {
	return withComparisonTimeout(func(ctx context.Context, c *catalog) (preview UndoPreview, err error) {
		wanted, later, err := u.findRowsToRestore(ctx, c, includeChangedSince)
		if err != nil {
			return preview, err
		}
		plan, err := planWrite(ctx, c, wanted)
		if err != nil {
			return preview, err
		}
		return UndoPreview{plan.preview, later}, nil
	})
}

// UndoChanges restores what an earlier request has changed. It keeps values that somebody has changed since, unless
// includeChangedSince is set. It saves the rows first, so it can be undone too.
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
func (u UndoTable) findRowsToRestore(ctx context.Context, c *catalog, includeChangedSince bool) (wanted []wantedRows, later LaterChanges, err error) {
	wanted, err = u.readSavedTables(ctx, c)
	if err != nil {
		return nil, later, err
	}

	for i := range wanted {
		if err := u.compareSavedRows(ctx, c, &wanted[i], includeChangedSince, &later); err != nil {
			return nil, later, err
		}
	}
	return wanted, later, nil
}

// compareSavedRowsSQL returns the fields of savedRow, for the rows of the table $1 that a request has changed.
const compareSavedRowsSQL = `SELECT key::text, was IS NOT NULL, became IS NOT NULL, now IS NOT NULL,
		coalesce(was @> now, false), coalesce(became @> now, false), untouched, overwritten
	FROM (SELECT k.*, (SELECT %s FROM %s t WHERE %s %s) AS now FROM %s k WHERE relation = $1 AND was IS DISTINCT FROM became OFFSET 0) kept,
		LATERAL (SELECT array_agg(c.key) FILTER (WHERE now -> c.key = became -> c.key) AS untouched,
				array_agg(c.key) FILTER (WHERE now -> c.key <> became -> c.key) AS overwritten
			FROM pg_catalog.jsonb_each(CASE WHEN became IS NOT NULL THEN was END) c
			WHERE c.value <> became -> c.key AND c.value <> now -> c.key) columns
	ORDER BY n`

// savedRow compares a saved row with the current one.
type savedRow struct {
	key                                     string
	existedBefore, existedAfter, existsNow  bool
	hasValuesFromBefore, hasValuesFromAfter bool

	// Of an updated row: the columns that lack their old value.
	untouched   []string // they have the value that the request gave them
	overwritten []string // somebody has changed them since
}

// compareSavedRows chooses the rows and columns of one table that return. No value leaves the server for this.
func (u UndoTable) compareSavedRows(ctx context.Context, c *catalog, rows *wantedRows, includeChangedSince bool, later *LaterChanges) error {
	t := rows.table
	changed, deleted := ChangedTable{Table: t.Name}, ChangedTable{Table: t.Name}
	sql := fmt.Sprintf(compareSavedRowsSQL, t.objectSQL("t", rows.columns), t.Name, t.hasKeySQL(), c.lockSQL(), u)

	var r savedRow
	fields := []any{
		&r.key, &r.existedBefore, &r.existedAfter, &r.existsNow, &r.hasValuesFromBefore, &r.hasValuesFromAfter, &r.untouched, &r.overwritten,
	}
	found, _ := c.conn.Query(ctx, sql, t.Name)
	_, err := pgx.ForEachRow(found, fields, func() error {
		needsWrite, hasChangedSince := false, false
		switch {
		case !r.existedBefore:
			hasChangedSince = r.existsNow && !r.hasValuesFromAfter
			needsWrite = r.existsNow && (!hasChangedSince || includeChangedSince)
		case !r.existedAfter:
			hasChangedSince = r.existsNow && !r.hasValuesFromBefore
			needsWrite = !r.existsNow || hasChangedSince && includeChangedSince
		case !r.existsNow:
			deleted.Rows++
		default:
			columns := slices.Clone(r.untouched)
			if includeChangedSince {
				columns = append(columns, r.overwritten...)
			}
			rows.updatedColumns[r.key] = columns
			later.ChangedColumns = append(later.ChangedColumns, withoutNames(r.overwritten, later.ChangedColumns)...)
			needsWrite, hasChangedSince = len(columns) > 0, len(r.overwritten) > 0
		}

		if needsWrite {
			rows.keys = append(rows.keys, r.key)
		}
		if hasChangedSince {
			changed.Rows++
		}
		return nil
	})

	if changed.Rows > 0 {
		later.ChangedSince = append(later.ChangedSince, changed)
	}
	if deleted.Rows > 0 {
		later.DeletedSince = append(later.DeletedSince, deleted)
	}
	return err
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

		if err := u.checkRowsFit(ctx, c.conn, t, saved.KeyColumns, saved.Columns); err != nil {
			return nil, err
		}

		columns := ops.Filter(saved.Columns, func(name string) bool { return slices.Contains(t.writableColumns(), name) })
		rows := wantedRows{table: t, columns: columns, updatedColumns: map[string][]string{}}
		rows.readValues = func(ctx context.Context, keys, columns []string) (map[string]rowValues, error) {
			return u.readOldValues(ctx, c.conn, rows, keys, withoutNames(saved.Columns, columns))
		}
		wanted = append(wanted, rows)
	}
	return wanted, nil
}

// checkRowsFit returns an *ops.Error if the table has another key now, or lacks a column whose old values must return.
func (u UndoTable) checkRowsFit(ctx context.Context, tx *pgx.Conn, t *table, savedKey, savedColumns []string) error {
	hint := "The saved rows are in " + u.String() + ", as JSON."
	if !haveSameNames(t.KeyColumns, savedKey) {
		return &ops.Error{Message: ops.PrintableName(t.Name) + " no longer has the key of the saved rows.", Hint: hint}
	}

	const isNeededSQL = "SELECT EXISTS (SELECT FROM %s WHERE relation = $1 AND was IS NOT NULL AND was -> $2::text IS DISTINCT FROM became -> $2::text)"
	for _, dropped := range withoutNames(savedColumns, t.writableColumns()) {
		isNeeded := false
		if err := tx.QueryRow(ctx, fmt.Sprintf(isNeededSQL, u), t.Name, dropped).Scan(&isNeeded); err != nil {
			return err
		}
		if isNeeded {
			return &ops.Error{Message: ops.PrintableName(t.Name) + " no longer has all columns of the saved rows.", Hint: hint}
		}
	}
	return nil
}

// readOldValues returns the values of deleted rows, and of the columns that return in updated rows.
func (u UndoTable) readOldValues(ctx context.Context, tx *pgx.Conn, rows wantedRows, keys, omittedColumns []string) (map[string]rowValues, error) {
	// OFFSET 0 makes PostgreSQL look up each key. Without statistics, it would read the whole table for each batch.
	const lookUpSQL = `SELECT k.id, (was - $3::text[])::text
		FROM %s, LATERAL (SELECT was FROM %s WHERE relation = $2 AND key = k.key OFFSET 0) kept WHERE was IS NOT NULL`
	found, err := queryRowValues(ctx, tx, fmt.Sprintf(lookUpSQL, givenKeysSQL, u), keys, rows.table.Name, append([]string{}, omittedColumns...))

	for key, values := range found {
		if columns, isUpdated := rows.updatedColumns[key]; isUpdated {
			maps.DeleteFunc(values, func(name string, _ *string) bool { return !slices.Contains(columns, name) })
		}
	}
	return found, err
}
