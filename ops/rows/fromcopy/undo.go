package fromcopy

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

type UndoPreview struct {
	WritePreview
	LaterChanges
	ColumnChanges []ColumnChanges // of each table with saved rows
}

// LaterChanges is what somebody has done with the values of a request since. Changes of other columns are not among them.
type LaterChanges struct {
	ChangedSince   []relation.ChangedTable
	ChangedColumns []string                // of updated rows
	DeletedSince   []relation.ChangedTable // updated rows, which an undo cannot bring back
}

// PreviewUndo returns a function that says what UndoChanges would do with the rows of this request.
func PreviewUndo(u saved.UndoTable, includeChangedSince bool) func(context.Context, *pgx.Conn) (UndoPreview, error) {
	return withComparisonTimeout(func(ctx context.Context, c *relation.Catalog) (preview UndoPreview, err error) {
		tables, later, err := findRowsToRestore(ctx, u, c, includeChangedSince)
		if err != nil {
			return preview, err
		}
		plan, err := planWrite(ctx, c, listWantedRows(tables))
		if err != nil {
			return preview, err
		}

		preview = UndoPreview{WritePreview: plan.preview, LaterChanges: later}
		for _, saved := range tables {
			if err := saved.checkRequiredColumns(); err != nil {
				return preview, err
			}
			changes, err := describeColumnChanges(ctx, u, c.Conn, saved)
			if err != nil {
				return preview, err
			}
			preview.ColumnChanges = append(preview.ColumnChanges, changes)
		}
		return preview, nil
	})
}

// UndoChanges restores what an earlier request has changed. It keeps values that somebody has changed since, unless
// includeChangedSince is set. It saves the rows first, so it can be undone too.
func UndoChanges(
	u, earlier saved.UndoTable, includeChangedSince bool, maxRows int64, result *saved.ChangeResult,
) relation.TxFunc {
	return u.RecordChange(result, func(ctx context.Context, c *relation.Catalog) error {
		tables, _, err := findRowsToRestore(ctx, earlier, c, includeChangedSince)
		if err != nil {
			return err
		}
		return writeRows(ctx, u, c, listWantedRows(tables), maxRows, result)
	})
}

// findRowsToRestore returns the saved rows that differ from the current ones.
func findRowsToRestore(
	ctx context.Context, u saved.UndoTable, c *relation.Catalog, includeChangedSince bool,
) (tables []savedRows, later LaterChanges, err error) {
	tables, err = readSavedTables(ctx, u, c)
	if err != nil {
		return nil, later, err
	}

	for _, rows := range tables {
		if err := compareSavedRows(ctx, u, c, rows, includeChangedSince, &later); err != nil {
			return nil, later, err
		}
	}
	return tables, later, nil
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
	address                                 relation.RowAddress
	existedBefore, existedAfter, existsNow  bool
	hasValuesFromBefore, hasValuesFromAfter bool

	// Of a row that existed before and exists now: the columns that lack their old value.
	untouched   []string // they have the value that the request gave them
	overwritten []string // somebody has changed them since
}

// compareSavedRows chooses the rows and columns of one table that return. No value leaves the server for this.
func compareSavedRows(
	ctx context.Context, u saved.UndoTable, c *relation.Catalog,
	rows savedRows, includeChangedSince bool, later *LaterChanges,
) error {
	t := rows.table
	changed, deleted := relation.ChangedTable{Table: t.Name}, relation.ChangedTable{Table: t.Name}
	mayExistSQL, err := t.BuildMayExistSQL(ctx, c.Conn)
	if err != nil {
		return err
	}
	sql := fmt.Sprintf(compareSavedRowsSQL,
		mayExistSQL, t.ObjectSQL("t", rows.columns), t.Name, t.HasKeySQL(), c.LockSQL(t, nil), rows.withLiveNamesSQL)

	var r savedRow
	fields := r.address.ScanTargets(&r.existedBefore, &r.existedAfter, &r.existsNow,
		&r.hasValuesFromBefore, &r.hasValuesFromAfter, &r.untouched, &r.overwritten)

	_, err = pgx.ForEachRow(relation.ByLookups.Query(ctx, c.Conn, sql, t.Name), fields, func() error {
		var updatedColumns []string
		if includeChangedSince {
			updatedColumns = r.overwritten
		}

		hasChangedSince := false
		switch {
		case !r.existedBefore:
			hasChangedSince = r.existsNow && !r.hasValuesFromAfter
			if r.existsNow && (!hasChangedSince || includeChangedSince) {
				rows.findOrAddGroup(relation.Deletes, nil).rows.Add(r.address)
			}
		case !r.existedAfter:
			hasChangedSince = r.existsNow && !r.hasValuesFromBefore
			if !r.existsNow {
				rows.findOrAddGroup(relation.Inserts, rows.columns).rows.Add(r.address)
			}
		case !r.existsNow:
			deleted.Rows++
		default:
			updatedColumns = slices.Concat(r.untouched, updatedColumns)
			later.ChangedColumns = append(later.ChangedColumns, ops.Subtract(r.overwritten, later.ChangedColumns)...)
			hasChangedSince = len(r.overwritten) > 0
		}

		if len(updatedColumns) > 0 {
			rows.findOrAddGroup(relation.Updates, updatedColumns).rows.Add(r.address)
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
