// Package fromcopy compares the live tables with those of a copy, and restores rows from it. Start with copy.go.
// It plans with write_plan.go, and writes with write.go.
package fromcopy

import (
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// Connection is a connection to a copy of the database from an earlier time.
type Connection struct {
	Conn *pgx.Conn

	// LastFileNode is the highest `relfilenode` of the live database at that time. If it is 0, dbbot takes that of the copy, which is
	// the same for a copy at a provider.
	LastFileNode int64

	// History is the configured migration history. Its rows never return, because the schema stays as it is.
	History toolhistory.TableName

	LaterFiles []relation.LaterFile // in the order in which they ran; only a preview reads them
	Deletions  []Deletion           // since that time, the oldest first

	PageRows      int   // tables with more rows count as large; 0 for the default
	MaxValueBytes int64 // 0 for the constant of this name
}

func (c Connection) Close(ctx context.Context) { _ = c.Conn.Close(ctx) }

// maxCopiedRows is how many rows of a table one request may copy back.
const maxCopiedRows = 1_000_000

// Selection says which rows return from a copy. Missing rows bring along the missing rows that were deleted with them.
type Selection struct {
	Table          string // empty for all tables
	IncludeChanged bool   // changed rows get their old values, too

	// Assignments give returning rows other values, as after SET. Their expressions read the row of the copy.
	Assignments string

	// These need a table.
	Columns   []string // only these columns of changed rows return, and no missing rows
	SkipsRows bool     // it checks Condition, but selects no row
	Condition string   // SQL on a changed row as it is now, and on a missing row as it is in the copy
}

// Preview says how the live tables differ from a copy, and what restoring a selection would change.
type Preview struct {
	WritePreview
	Differences []relation.TableDifference // is empty if the copy lacks the selected table
	MissedFiles []relation.MissedFile

	// Bypassed has the tables that triggers keep in step with the restored rows. They may have changed with those rows, and a
	// restore does not change them back.
	Bypassed relation.TriggerEffect

	// Estimate is set for columns of a large table. All other counts are then those of its first page.
	Estimate *Estimate
}

// PreviewRestore returns a function that says what Restore would do.
func (c Connection) PreviewRestore(selection Selection) func(context.Context, *pgx.Conn) (Preview, error) {
	return relation.WithComparisonTimeout(func(ctx context.Context, live *relation.Catalog) (Preview, error) {
		var preview Preview
		defer connect.DiscardTransaction(ctx, c.Conn)
		compared, err := c.compareWith(ctx, live, selection)
		if err != nil {
			return preview, err
		}
		wanted, err := compared.listWantedRows(ctx)
		if err != nil {
			return preview, err
		}
		plan, err := planWrite(ctx, live, wanted)
		if err != nil {
			return preview, err
		}

		preview.MissedFiles, err = compared.findMissedFiles(ctx, plan)
		if err != nil {
			return preview, err
		}
		if err := compared.checkRowsFit(ctx, plan); err != nil {
			return preview, err
		}

		if compared.hasNextPage() {
			preview.Estimate, err = compared.estimateAllPages(ctx, plan)
			if err != nil {
				return preview, err
			}
		}

		preview.WritePreview, preview.Differences = plan.preview, ops.Map(compared.pairs, (*tablePair).summarize)
		preview.Bypassed, err = findBypassedTables(ctx, plan)
		return preview, err
	})
}

// findBypassedTables follows the triggers of the change that has lost the rows: a deletion for those that return.
func findBypassedTables(ctx context.Context, plan *writePlan) (relation.TriggerEffect, error) {
	events := plan.tableEvents()
	for i, event := range events {
		if event.Kinds&relation.Inserts != 0 {
			events[i].Kinds = event.Kinds&^relation.Inserts | relation.Deletes
		}
	}

	search, err := relation.SearchTriggers(ctx, plan.catalog, events, "")
	if err != nil {
		return relation.TriggerEffect{}, err
	}
	return search.UnsavedEffect(), nil
}

// Restore gives the live tables the selected rows of a copy, and restores the references to them that their deletion
// has cleared. It saves the current rows, so that an undo can return to them. If more than maxRows are affected, it
// changes nothing.
func Restore(
	u saved.UndoTable, from Connection, selection Selection, maxRows int64, result *saved.ChangeResult,
) relation.TxFunc {
	return u.RecordChange(result, func(ctx context.Context, live *relation.Catalog) error {
		defer connect.DiscardTransaction(ctx, from.Conn)
		compared, err := from.compareWith(ctx, live, selection)
		if err != nil {
			return err
		}

		for {
			wanted, err := compared.listWantedRows(ctx)
			if err != nil {
				return err
			}
			if err := writeRows(ctx, u, live, wanted, maxRows, result); err != nil {
				return err
			}
			compared.addRemainingDifferences(result)
			if !compared.hasNextPage() {
				mergePages(result)
				return nil
			}
			if err := compared.compareNextPage(ctx, compared.pairs[0]); err != nil {
				return err
			}
			if err := compared.leaveOutSelectedRows(ctx); err != nil {
				return err
			}
		}
	})
}

// addRemainingDifferences says what is not as in the copy after the write.
func (c *comparison) addRemainingDifferences(result *saved.ChangeResult) {
	for _, pair := range c.pairs {
		difference := pair.summarize()
		if difference.StillChangedRows > 0 {
			result.StillChanged = append(result.StillChanged,
				relation.ChangedTable{Table: difference.Table, Rows: difference.StillChangedRows})
		}

		isWritten := slices.ContainsFunc(result.Tables, func(t relation.ChangedTable) bool {
			return t.Table == pair.Table
		})
		hasWholeRows := len(c.selection.Columns) == 0 && pair.missing.Count+pair.changed.Count > 0
		if isWritten && hasWholeRows && difference.MayHaveRenamedColumns() {
			result.Incomplete = append(result.Incomplete, difference)
		}
		if (isWritten && difference.MissingRows > 0) || difference.ReassignedRows > 0 {
			result.Differences = append(result.Differences, difference)
		}
		if isWritten && c.selection.Table != "" && difference.ReturnsAlone() {
			result.Unreferenced = append(result.Unreferenced, pair.Table)
		}
		if isWritten && difference.HasLostRowSecurity && !slices.Contains(result.Unprotected, pair.Table) {
			result.Unprotected = append(result.Unprotected, pair.Table)
		}
	}
}

// comparison has the differences between a copy and the live database.
type comparison struct {
	source       Connection
	selection    Selection
	copied, live *relation.Catalog
	pairs        []*tablePair
	maxRows      int // that may differ in one table

	authTables []string // of Supabase's service Auth, without their schema

	withNewNames []*relation.Table // see readTablesWithNewNames
}

// compareWith begins a transaction in the copy, which the caller must end.
func (c Connection) compareWith(ctx context.Context, live *relation.Catalog, selection Selection) (*comparison, error) {
	compared, err := c.pairSelectedTables(ctx, live, selection)
	if err != nil {
		return nil, err
	}

	if err := compared.compareSelection(ctx); err != nil {
		return nil, err
	}
	if err := compared.leaveOutSelectedRows(ctx); err != nil {
		return nil, err
	}
	if err := compared.addRelatedRows(ctx); err != nil {
		return nil, err
	}
	if err := compared.checkKeysNotReissued(ctx); err != nil {
		return nil, err
	}
	return compared, compared.chooseNewValues(ctx)
}

// textSettingsSQL returns SQL that gives another session the settings that influence how this session converts values to text.
const textSettingsSQL = `SELECT string_agg(
		format('SELECT pg_catalog.set_config(%1$L, %2$L, true) WHERE pg_catalog.current_setting(%1$L) <> %2$L',
			name, setting), ';')
	FROM pg_catalog.pg_settings WHERE name = ANY ('{DateStyle,IntervalStyle,TimeZone,bytea_output,extra_float_digits,lc_monetary,search_path}')`

// beginReading makes the copy's session convert values to text like the live session, because dbbot compares and copies
// text. It also takes a snapshot, in which the addresses of rows stay valid while dbbot works in the live database.
func (c Connection) beginReading(ctx context.Context, live *pgx.Conn) error {
	var settings string
	if err := live.QueryRow(ctx, textSettingsSQL).Scan(&settings); err != nil {
		return err
	}

	return connect.ExecScript(ctx, c.Conn, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", connect.DiscardPointSQL,
		settings, "SET LOCAL jit = off", "SET LOCAL idle_in_transaction_session_timeout = '1h'")
}

// listWantedRows returns the rows that the live tables should get.
func (c *comparison) listWantedRows(ctx context.Context) (wanted []*wantedRows, _ error) {
	for _, pair := range c.pairs {
		if pair.SkipReason != "" {
			continue
		}

		rows, err := c.groupWantedRows(ctx, pair)
		if err != nil {
			return nil, err
		}
		wanted = append(wanted, rows)
	}
	return wanted, nil
}

// groupWantedRows gives missing rows all their values, and the other rows those that are chosen and differ.
func (c *comparison) groupWantedRows(ctx context.Context, pair *tablePair) (*wantedRows, error) {
	rows := &wantedRows{table: pair.live, columns: pair.columns, source: pair.copied.AsSource(c.copied.Conn)}
	if len(c.selection.Columns) > 0 {
		rows.columns = pair.changedColumns
		rows.findOrAddGroup(relation.Updates, pair.changedColumns).rows = pair.changed.Clone()
		return rows, nil
	}

	newColumns := ops.Subtract(slices.Sorted(maps.Keys(pair.newValuesSQL)), pair.columns)
	rows.columns = slices.Concat(pair.columns, newColumns)
	rows.source.ValueSQL = pair.wantedTextSQL
	rows.findOrAddGroup(relation.Inserts, rows.columns).rows = pair.missing.Clone()

	for address := range pair.cleared.All() {
		if !pair.changed.Has(address) {
			rows.findOrAddGroup(relation.Updates, pair.listClearedColumns(address)).rows.Add(address)
		}
	}

	err := c.compareColumns(ctx, pair, &pair.changed, pair.columns, func(row comparedRow) {
		switch {
		case !row.existsNow: // somebody has just deleted it
			rows.findOrAddGroup(relation.Inserts, rows.columns).rows.Add(row.address)
		case len(row.differingColumns) > 0:
			rows.findOrAddGroup(relation.Updates, row.differingColumns).rows.Add(row.address)
		}
	})
	return rows, err
}
