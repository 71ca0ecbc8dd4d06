package saved

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// Undo returns the rows of a row fix, a series, a restore of rows or another Undo. It works on a copy of their saved
// rows, so that people can undo the request again.
type Undo struct {
	Of              UndoTable
	OverwritesEdits bool
	LaterFiles      []relation.LaterFile // only Preview reads them
}

// UndoPreview says what an Undo would do.
type UndoPreview struct {
	Forecast      Outcome
	ColumnChanges []ColumnChanges // of each table with saved rows
	MissedFiles   []relation.MissedFile

	Triggers      relation.TriggerPlan
	UnsavedTables []string // the skipped triggers would have updated or deleted rows there
}

// Preview only reads. It returns an *ops.Error if the rows no longer fit their tables.
func (u Undo) Preview(ctx context.Context, tx *pgx.Conn) (UndoPreview, error) {
	return relation.WithComparisonTimeout(u.preview)(ctx, tx)
}

func (u Undo) preview(ctx context.Context, c *relation.Catalog) (preview UndoPreview, err error) {
	rows, err := u.readRows(ctx, c)
	if err != nil {
		return preview, err
	}
	preview = UndoPreview{Triggers: rows.triggers, UnsavedTables: rows.unsavedTables}

	if preview.Forecast, err = rows.forecastOrFail(ctx, c.Conn); err != nil {
		return preview, err
	}

	for i, source := range rows.sources {
		changes, err := source.describeColumnChanges(ctx, c.Conn, u.Of, rows.Tables[i], preview.Forecast)
		if err != nil {
			return preview, err
		}
		preview.ColumnChanges = append(preview.ColumnChanges, changes)
	}

	preview.MissedFiles, err = relation.FindMissedFiles(ctx, c.Conn, u.LaterFiles, rows.listReturning(preview.Forecast))
	return preview, err
}

// forecastOrFail accepts no unknown number of saved rows, because people approve that.
func (f fixRows) forecastOrFail(ctx context.Context, tx *pgx.Conn) (Outcome, error) {
	counter := &Counter{Tx: tx}
	forecast := f.Forecast(ctx, counter)
	if err := cmp.Or(counter.Err, counter.Cause); err != nil {
		return forecast, err
	}

	counter.SettingsSQL = []string{CountTimeoutSQL}
	forecast.Named = slices.Concat(forecast.Named, f.unfit, f.CountLaterRows(ctx, counter))
	return forecast, counter.Err
}

// listReturning returns the tables that get old values.
func (f fixRows) listReturning(forecast Outcome) (tables []*relation.ReturningTable) {
	for i, t := range f.Tables {
		returning := &relation.ReturningTable{Table: f.sources[i].live}
		switch {
		case forecast.countReturnedOf(t, Deleted) > 0:
		case forecast.countReturnedOf(t, Updated) > 0:
			returning.Columns = t.UpdatedColumns
		default:
			continue
		}
		tables = append(tables, returning)
	}
	return tables
}

// Run returns the rows, and saves their present values in own. It changes nothing if more than maxRows would return.
func (u Undo) Run(own UndoTable, maxRows int64, result *ChangeResult) relation.TxFunc {
	return own.RecordChange(result, func(ctx context.Context, c *relation.Catalog) error {
		rows, err := u.readRows(ctx, c)
		if err != nil {
			return err
		}

		run := undoRun{fixRows: rows, catalog: c, own: own}
		err = relation.WithoutTriggers(ctx, c.Conn, rows.triggers.ListOwnedTables(), func() (err error) {
			result.Outcome, err = run.returnRows(ctx, maxRows)
			return err
		})
		result.countReturnedRows()
		return err
	})
}

// undoRun is an Undo in its transaction.
type undoRun struct {
	fixRows
	catalog *relation.Catalog
	own     UndoTable
}

func (u *undoRun) returnRows(ctx context.Context, maxRows int64) (outcome Outcome, _ error) {
	tx := u.catalog.Conn
	if err := connect.ExecScript(ctx, tx, relation.ByLookups.Surround(u.ListLocks()...)...); err != nil {
		return outcome, err
	}
	forecast, err := u.forecastOrFail(ctx, tx)
	if err != nil {
		return outcome, err
	}
	if err := CheckApprovedRows(SumRows(forecast.Returned), maxRows); err != nil {
		return outcome, err
	}

	u.catalog.Progress.BeginPhase(relation.ReadingPhase, 0)
	if err := u.copyAndSaveRows(ctx); err != nil {
		return outcome, err
	}
	ops.MarkCrashPoint(ctx, "rows saved")

	u.catalog.Progress.BeginPhase(relation.WritingPhase, 0)
	if err := u.writeRows(ctx, forecast); err != nil {
		return outcome, err
	}

	counter := &Counter{Tx: tx}
	outcome = u.ReadOutcome(ctx, counter, forecast)
	if err := cmp.Or(counter.Err, counter.Cause); err != nil {
		return outcome, err
	}
	outcome.Named = slices.Concat(outcome.Named, u.unfit, forecast.ListNamed(UnderConversion))

	// Others may write the rows that have stayed out, and that must not count as a change of this request.
	const forgetSQL = `DELETE FROM %s own USING %s k
		WHERE own.was IS NULL AND own.relation = k.relation AND own.key = k.key`
	forget := relation.ByOneScan.Surround(fmt.Sprintf(forgetSQL, u.own, u.UndoTable))
	return outcome, connect.ExecScript(ctx, tx, append(forget, "DROP TABLE "+u.UndoTable)...)
}

// savePresentSQL saves the locked rows, and the keys of the missing ones that should return.
const savePresentSQL = `INSERT INTO %s (relation, key, was)
	SELECT k.relation, k.key, CASE WHEN t.ctid IS NOT NULL THEN %s END
	FROM %s k LEFT JOIN LATERAL (%s) t ON true
	WHERE %s AND (k.became IS NULL) = (t.ctid IS NULL)`

// copyAndSaveRows gives the rows an undo table of their own, from which the return deletes.
func (u *undoRun) copyAndSaveRows(ctx context.Context) error {
	u.UndoTable = pgx.Identifier{Schema, "returning_" + u.own.BareName()}.Sanitize()
	copies := []string{"CREATE UNLOGGED TABLE " + u.UndoTable + " (" + undoColumnsSQL + ")"}

	var saves []string
	for i, t := range u.Tables {
		copies = append(copies,
			fmt.Sprintf("INSERT INTO %s SELECT relation, key, was, became FROM %s k", u.UndoTable, t.sourceSQL))
		saves = append(saves, fmt.Sprintf(savePresentSQL,
			u.own, u.sources[i].live.RowSQL(), u.UndoTable, t.buildLookupSQL(""), t.BuildIsSavedSQL()))
		u.Tables[i].sourceSQL = ""
	}
	return connect.ExecScript(ctx, u.catalog.Conn, slices.Concat(copies, relation.ByLookups.Surround(saves...))...)
}

func (u *undoRun) writeRows(ctx context.Context, forecast Outcome) error {
	tx := u.catalog.Conn
	write := func(group []*relation.Table, followsTriggers bool) error {
		var statements []string
		part := u.Rows
		part.Tables = nil
		for i, t := range u.Tables {
			if !slices.Contains(group, u.sources[i].live) {
				continue
			}
			if followsTriggers && t.Deleted > 0 {
				statements = append(statements, u.buildCreatedRowsSQL(i))
				t.UpdatedColumns = u.sources[i].listChangeableColumns()
			}
			part.Tables = append(part.Tables, t)
		}
		return connect.ExecScript(ctx, tx, append(statements, part.listWrites()...)...)
	}
	if err := u.triggers.WriteInOrder(ctx, tx, ops.Map(u.sources, getLiveTable), write); err != nil {
		return err
	}

	for i, t := range u.Tables {
		if err := u.sources[i].live.FinishInserts(ctx, tx, forecast.countReturnedOf(t, Deleted)); err != nil {
			return err
		}
		u.Tables[i].isNearlyEmpty = false
	}
	return connect.ExecScript(ctx, tx, u.listCleanups()...)
}

// buildCreatedRowsSQL lets the deleted rows that a trigger has just created again count as updated ones.
func (u *undoRun) buildCreatedRowsSQL(table int) string {
	const createdSQL = `UPDATE %s k SET became = (SELECT %s FROM (%s) t)
		WHERE %s AND k.key IN (SELECT key FROM %s k WHERE %[4]s AND was IS NULL)`
	t := u.Tables[table]
	return fmt.Sprintf(createdSQL,
		u.UndoTable, u.sources[table].live.RowSQL(), t.buildLookupSQL(""), t.BuildIsSavedSQL(), u.own)
}
