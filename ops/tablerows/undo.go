package tablerows

import (
	"context"
	"fmt"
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
func (u UndoTable) findRowsToRestore(
	ctx context.Context, c *catalog, includeChangedSince bool,
) (wanted []*wantedRows, later LaterChanges, err error) {
	wanted, err = u.readSavedTables(ctx, c)
	if err != nil {
		return nil, later, err
	}

	for _, rows := range wanted {
		if err := u.compareSavedRows(ctx, c, rows, includeChangedSince, &later); err != nil {
			return nil, later, err
		}
	}
	return wanted, later, nil
}

// compareSavedRowsSQL returns the fields of savedRow, for the rows of the table $1 that a request has changed.
const compareSavedRowsSQL = `SELECT kept.tableoid, kept.ctid, was IS NOT NULL, became IS NOT NULL, now IS NOT NULL,
		coalesce(was @> now, false), coalesce(became @> now, false), untouched, overwritten
	FROM (
		SELECT k.tableoid, k.ctid, was, became, CASE WHEN %s THEN (SELECT %s FROM %s t WHERE %s %s) END AS now
		FROM %s k
		WHERE relation = $1 AND was IS DISTINCT FROM became
		OFFSET 0
	) kept, LATERAL (
		SELECT array_agg(c.key) FILTER (WHERE now -> c.key = became -> c.key) AS untouched,
			array_agg(c.key) FILTER (WHERE now -> c.key IS DISTINCT FROM became -> c.key) AS overwritten
		FROM pg_catalog.jsonb_each(CASE WHEN now IS NOT NULL THEN was END) c
		WHERE c.value <> now -> c.key AND (became IS NULL OR c.value <> became -> c.key)
	) columns`

// savedRow compares a saved row with the current one.
type savedRow struct {
	address                                 rowAddress
	existedBefore, existedAfter, existsNow  bool
	hasValuesFromBefore, hasValuesFromAfter bool

	// Of a row that existed before and exists now: the columns that lack their old value.
	untouched   []string // they have the value that the request gave them
	overwritten []string // somebody has changed them since
}

// compareSavedRows chooses the rows and columns of one table that return. No value leaves the server for this.
func (u UndoTable) compareSavedRows(ctx context.Context, c *catalog, rows *wantedRows, includeChangedSince bool, later *LaterChanges) error {
	t := rows.table
	changed, deleted := ChangedTable{Table: t.Name}, ChangedTable{Table: t.Name}
	mayExistSQL, err := t.buildMayExistSQL(ctx, c.conn)
	if err != nil {
		return err
	}
	sql := fmt.Sprintf(compareSavedRowsSQL,
		mayExistSQL, t.objectSQL("t", rows.columns), t.Name, t.hasKeySQL(), c.lockSQL(), u)

	var r savedRow
	fields := r.address.scanTargets(&r.existedBefore, &r.existedAfter, &r.existsNow,
		&r.hasValuesFromBefore, &r.hasValuesFromAfter, &r.untouched, &r.overwritten)

	_, err = pgx.ForEachRow(byLookups.query(ctx, c.conn, sql, t.Name), fields, func() error {
		var updatedColumns []string
		if includeChangedSince {
			updatedColumns = r.overwritten
		}

		hasChangedSince := false
		switch {
		case !r.existedBefore:
			hasChangedSince = r.existsNow && !r.hasValuesFromAfter
			if r.existsNow && (!hasChangedSince || includeChangedSince) {
				rows.findOrAddGroup(deletes, nil).rows.add(r.address)
			}
		case !r.existedAfter:
			hasChangedSince = r.existsNow && !r.hasValuesFromBefore
			if !r.existsNow {
				rows.findOrAddGroup(inserts, rows.columns).rows.add(r.address)
			}
		case !r.existsNow:
			deleted.Rows++
		default:
			updatedColumns = slices.Concat(r.untouched, updatedColumns)
			later.ChangedColumns = append(later.ChangedColumns, withoutNames(r.overwritten, later.ChangedColumns)...)
			hasChangedSince = len(r.overwritten) > 0
		}

		if len(updatedColumns) > 0 {
			rows.findOrAddGroup(updates, updatedColumns).rows.add(r.address)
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

// readSavedTables returns the tables that have saved rows, without groups. It returns an *ops.Error if the rows no
// longer fit a table.
func (u UndoTable) readSavedTables(ctx context.Context, c *catalog) (wanted []*wantedRows, err error) {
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
		wanted = append(wanted, &wantedRows{table: t, columns: columns, source: u.asSourceFor(c.conn, t)})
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

// asSourceFor returns the values that the saved rows of a table had before the change.
func (u UndoTable) asSourceFor(tx *pgx.Conn, t *table) rowSource {
	return rowSource{
		conn:      tx,
		name:      u.String(),
		hasKeySQL: "t.relation = " + ops.QuoteLiteral(t.Name) + " AND t.key = k.key",
		valueSQL: func(column string) string {
			if slices.Contains(t.KeyColumns, column) {
				return "(t.key ->> " + ops.QuoteLiteral(column) + ")"
			}
			return "(t.was ->> " + ops.QuoteLiteral(column) + ")"
		},
	}
}
