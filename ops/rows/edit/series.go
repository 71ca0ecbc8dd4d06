package edit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/publication"
)

const withoutSeriesHint = "Request this statement without the series, so that people approve it."

// SeriesLimits is what people approved for a series of statements.
type SeriesLimits struct {
	Tables []string // with their schemas, quoted
	Rows   int64    // a row that changes twice counts twice
}

// ChangedTable says how many rows of a table have changed.
type ChangedTable struct {
	Table string
	Rows  int64
}

func SumChangedRows(tables []ChangedTable) (rows int64) {
	for _, t := range tables {
		rows += t.Rows
	}
	return rows
}

// Check returns an *ops.Error if a series with these changes exceeds its limits.
func (s SeriesLimits) Check(changed []ChangedTable) error {
	for _, t := range changed {
		if !slices.Contains(s.Tables, t.Table) {
			return &ops.Error{
				Message: "This changes " + ops.PrintableName(t.Table) + ", which is not in the series. Nothing was changed.",
				Hint:    withoutSeriesHint,
			}
		}
	}
	if rows := SumChangedRows(changed); rows > s.Rows {
		return &ops.Error{
			Message: fmt.Sprintf("A statement did not run: with it, the series would change %s. Its limit is %d.", ops.FormatCount(int(rows), "row"), s.Rows),
			Hint:    "The series is still open. Change fewer rows, or request this statement without the series.",
		}
	}
	return nil
}

// FindRestorableTables returns the names of tables with their schemas, quoted. It returns an *ops.Error if a table does not exist, or if dbbot
// could not restore its rows.
func FindRestorableTables(typedNames []string) func(context.Context, *pgx.Conn) ([]string, error) {
	return func(ctx context.Context, tx *pgx.Conn) (names []string, err error) {
		c := newCatalog(tx, MaxRows)
		for _, typed := range typedNames {
			name := pgx.Identifier(strings.Split(strings.ReplaceAll(typed, `"`, ""), ".")).Sanitize()
			t, err := c.findExistingTable(ctx, name)
			if t == nil && name != strings.ToLower(name) { // as PostgreSQL reads a name without quotes
				t, err = c.findExistingTable(ctx, strings.ToLower(name))
			}
			if err != nil {
				return nil, err
			}
			names = ops.AppendNew(names, t.Name)
		}
		return names, nil
	}
}

// ReadSeriesChanges returns what a series has changed so far. u is the undo table of the whole series.
func (u UndoTable) ReadSeriesChanges(ctx context.Context, tx *pgx.Conn) ([]ChangedTable, error) {
	exists, err := u.exists(ctx, tx)
	if err != nil || !exists { // no statement has run
		return nil, err
	}
	found, _ := tx.Query(ctx, "SELECT relation, sum(changes)::bigint FROM "+u.String()+" GROUP BY relation ORDER BY relation")
	changed, err := pgx.CollectRows(found, pgx.RowToStructByPos[ChangedTable])
	if err == nil && len(changed) == 0 {
		err = u.checkNotLost(ctx, tx)
	}
	return changed, err
}

const createSeriesTableSQL = "CREATE TABLE %s (LIKE %s INCLUDING ALL, changes int NOT NULL DEFAULT 1)"

// prepareSeriesTable creates the table of a series, unless it exists.
func (u UndoTable) prepareSeriesTable(ctx context.Context, tx *pgx.Conn, series UndoTable) (existed bool, err error) {
	if existed, err = series.exists(ctx, tx); err != nil {
		return false, err
	}

	if existed {
		err = series.checkNotLost(ctx, tx)
	} else {
		err = connect.ExecScript(ctx, tx, fmt.Sprintf(createSeriesTableSQL, series, u))
	}
	if err == nil {
		_, err = publication.ExcludeTable(ctx, tx, series.String())
	}
	return existed, err
}

// addToSeriesSQL merges the whole rows of a request into those of its series. A value can change several times. Then its oldest state
// is restored, unless somebody else has changed it in between.
const addToSeriesSQL = `INSERT INTO %[1]s AS kept (n, relation, key, was, became) OVERRIDING SYSTEM VALUE
	SELECT n + (SELECT coalesce(max(n), 0) FROM %[1]s), relation, key, was, became FROM %[2]s ORDER BY n
	ON CONFLICT (relation, key) DO UPDATE SET became = excluded.became, changes = kept.changes + 1,
		was = CASE WHEN kept.became IS NOT DISTINCT FROM excluded.was THEN kept.was ELSE excluded.was || (
			SELECT coalesce(pg_catalog.jsonb_object_agg(c.key, c.value), '{}') FROM pg_catalog.jsonb_each(kept.was) c
			WHERE kept.became -> c.key = excluded.was -> c.key) END`

func (u UndoTable) addToSeries(ctx context.Context, c *catalog, series UndoTable) error {
	hasEarlierRows, err := u.prepareSeriesTable(ctx, c.conn, series)
	if err != nil {
		return err
	}
	tables, err := u.listTables(ctx, c)
	if err != nil {
		return err
	}

	_, err = c.conn.Exec(ctx, fmt.Sprintf(addToSeriesSQL, series, u), pgx.QueryExecModeSimpleProtocol)
	if err != nil {
		return err
	}
	if hasEarlierRows {
		return series.extendLayout(ctx, c.conn, tables)
	}
	return series.recordLayout(ctx, c.conn, tables)
}

// RunInSeries is SaveRowsThenRunStatements, and then adds the rows to the undo table of the series. So people can undo the whole series,
// and its rows are counted in the transaction that changes them. The TxFunc returns an error if the series then exceeds its limits, or
// if something has changed that dbbot could not restore.
func (u UndoTable) RunInSeries(series UndoTable, limits SeriesLimits, statements Statements, maxRows int64, result *ChangeResult) TxFunc {
	u.keepsWholeRows = true // all saved rows of a table must have the same columns
	run := u.SaveRowsThenRunStatements(statements, maxRows, result)
	return func(ctx context.Context, tx *pgx.Conn) error {
		err := run(ctx, tx)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(result.TriggerChanges, func(c TriggerChange) bool { return !c.IsSaved }); i >= 0 {
			return &ops.Error{
				Message: "A trigger also changes rows of " + ops.PrintableName(result.TriggerChanges[i].Table) +
					", which dbbot could not restore. Nothing was changed.",
				Hint: withoutSeriesHint,
			}
		}

		c := newCatalog(tx, MaxRows)
		if err := u.addToSeries(ctx, c, series); err != nil {
			return err
		}
		changed, err := series.ReadSeriesChanges(ctx, tx)
		if err == nil {
			err = limits.Check(changed)
		}
		if err != nil {
			return err
		}

		if err := series.checkOneKeyPerRow(ctx, c); err != nil {
			return err
		}
		if err := series.checkSize(ctx, tx, MaxUndoBytes); err != nil {
			return err
		}
		return setReaders(ctx, tx, series.String(), ops.Map(changed, func(t ChangedTable) string { return t.Table }))
	}
}
