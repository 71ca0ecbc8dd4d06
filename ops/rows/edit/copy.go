package edit

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// CopyConnection is a connection to a copy of the database from an earlier time.
type CopyConnection struct {
	Conn *pgx.Conn

	// LastFileNode is the highest `relfilenode` of the live database at that time. If it is 0, dbbot takes that of the copy, which is
	// the same for a copy at a provider.
	LastFileNode int64

	// History is the configured migration history. Its rows never return, because the schema stays as it is.
	History toolhistory.TableName

	LaterFiles []LaterFile // in the order in which they ran; only a preview reads them
	Deletions  []Deletion  // since that time, the oldest first

	pageRows int // 0 for defaultPageRows

	maxValueBytes int64 // 0 for MaxValueBytes
}

func (c CopyConnection) Close(ctx context.Context) { _ = c.Conn.Close(ctx) }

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

// CopyPreview says how the live tables differ from a copy, and what restoring a selection would change.
type CopyPreview struct {
	WritePreview
	Differences []TableDifference // is empty if the copy lacks the selected table
	MissedFiles []MissedFile

	// Bypassed has the tables that triggers keep in step with the restored rows. They may have changed with those rows, and a
	// restore does not change them back.
	Bypassed TriggerEffect

	// Estimate is set for columns of a large table. All other counts are then those of its first page.
	Estimate *Estimate
}

// TableDifference compares a live table with the same table of a copy.
type TableDifference struct {
	Table     string
	IsRelated bool // it is not selected, and dbbot compared only its rows that refer to missing rows

	MissingRows      int64 // the copy has these selected rows, and the live table does not
	ChangedRows      int64 // both have these selected rows, with different values
	ClearedRows      int64 // rows whose reference to a missing row was cleared when that row was deleted
	StillChangedRows int64 // rows that will have other values than in the copy afterwards

	DeletedRows       int64   // selected rows that are left out, because requests have deleted them
	DeletedBy         []int64 // those requests
	HasLeftOutSignIns bool    // it has sessions or one-time tokens that differ, and nobody has named it

	NewRows       int64 // the live table has them, and the copy does not; 0 for a related table
	RecreatedRows int64 // missing rows whose values a new row has under another key; 0 unless values were compared
	// MayMissRecreatedRows is set for a large table of which dbbot has read only the rows that meet the condition.
	MayMissRecreatedRows bool

	ReassignedRows    int64    // rows that referred to missing rows, and keep the other reference that they have now
	ReassignedColumns []string // of those references

	// ChangedColumns is set unless the changed rows get their old values. See CompareChangedColumns for their order.
	ChangedColumns []ChangedColumn
	IsUnreferenced bool // no other table has a foreign key to it

	SkipReason     string          // half a sentence: why dbbot could not compare the table; empty if it did
	IsDropped      bool            // only the copy has the table
	DroppedColumns []DroppedColumn // only the copy has them
	AddedColumns   []string        // only the live table has them, and returning rows get their default

	RenamedFrom    string // the name of the table in the copy, if that is another one
	RenamedColumns []Rename
	AlteredColumns []AlteredColumn // only in a preview
	MovedColumns   []MovedColumn

	NarrowedColumns    []NarrowedColumn
	HasLostRowSecurity bool // it is on only in the copy
}

// MayHaveRenamedColumns reports whether each table has columns that the other lacks, and that dbbot could not match.
func (t TableDifference) MayHaveRenamedColumns() bool {
	return len(t.DroppedColumns) > 0 && len(t.AddedColumns) > 0
}

// ReturnsAlone reports whether rows of a selected table return, and no foreign key can lead to rows of other tables.
func (t TableDifference) ReturnsAlone() bool {
	return !t.IsRelated && t.IsUnreferenced && t.MissingRows > 0
}

// NameInCopy returns the name by which a Selection finds the table.
func (t TableDifference) NameInCopy() string { return cmp.Or(t.RenamedFrom, t.Table) }

type DroppedColumn struct{ Name, Type string }

// PreviewRestore returns a function that says what RestoreFromCopy would do.
func (c CopyConnection) PreviewRestore(selection Selection) func(context.Context, *pgx.Conn) (CopyPreview, error) {
	return withComparisonTimeout(func(ctx context.Context, live *catalog) (preview CopyPreview, err error) {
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
func findBypassedTables(ctx context.Context, plan *writePlan) (TriggerEffect, error) {
	events := plan.tableEvents()
	for i, event := range events {
		if event.kinds&inserts != 0 {
			events[i].kinds = event.kinds&^inserts | deletes
		}
	}

	search, err := searchTriggers(ctx, plan.catalog, events, "")
	if err != nil {
		return TriggerEffect{}, err
	}
	return search.unsavedEffect(), nil
}

// RestoreFromCopy gives the live tables the selected rows of a copy, and restores the references to them that their deletion has
// cleared. It saves the current rows, so that UndoChanges can return to them. If more than maxRows are affected, it changes nothing.
func (u UndoTable) RestoreFromCopy(from CopyConnection, selection Selection, maxRows int64, result *ChangeResult) TxFunc {
	return u.recordChange(result, func(ctx context.Context, live *catalog) error {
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
			if err := u.writeRows(ctx, live, wanted, maxRows, result); err != nil {
				return err
			}
			compared.addRemainingDifferences(result)
			if !compared.hasNextPage() {
				result.mergePages()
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
func (c *comparison) addRemainingDifferences(result *ChangeResult) {
	for _, pair := range c.pairs {
		difference := pair.summarize()
		if difference.StillChangedRows > 0 {
			result.StillChanged = append(result.StillChanged, ChangedTable{difference.Table, difference.StillChangedRows})
		}

		isWritten := slices.ContainsFunc(result.Tables, func(t ChangedTable) bool { return t.Table == pair.Table })
		hasWholeRows := len(c.selection.Columns) == 0 && pair.missing.count+pair.changed.count > 0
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
	source       CopyConnection
	selection    Selection
	copied, live *catalog
	pairs        []*tablePair
	maxRows      int // that may differ in one table

	authTables []string // of Supabase's service Auth, without their schema

	withNewNames []*table // see readTablesWithNewNames
}

// compareWith begins a transaction in the copy, which the caller must end.
func (c CopyConnection) compareWith(ctx context.Context, live *catalog, selection Selection) (*comparison, error) {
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
func (c CopyConnection) beginReading(ctx context.Context, live *pgx.Conn) error {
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
	rows := &wantedRows{table: pair.live, columns: pair.columns, source: pair.copied.asSource(c.copied.conn)}
	if len(c.selection.Columns) > 0 {
		rows.columns = pair.changedColumns
		rows.findOrAddGroup(updates, pair.changedColumns).rows = pair.changed.clone()
		return rows, nil
	}

	newColumns := ops.Subtract(slices.Sorted(maps.Keys(pair.newValuesSQL)), pair.columns)
	rows.columns = slices.Concat(pair.columns, newColumns)
	rows.source.valueSQL = pair.wantedTextSQL
	rows.findOrAddGroup(inserts, rows.columns).rows = pair.missing.clone()

	for address := range pair.cleared.all() {
		if !pair.changed.has(address) {
			rows.findOrAddGroup(updates, pair.listClearedColumns(address)).rows.add(address)
		}
	}

	err := c.compareColumns(ctx, pair, &pair.changed, pair.columns, func(row comparedRow) {
		switch {
		case !row.existsNow: // somebody has just deleted it
			rows.findOrAddGroup(inserts, rows.columns).rows.add(row.address)
		case len(row.differingColumns) > 0:
			rows.findOrAddGroup(updates, row.differingColumns).rows.add(row.address)
		}
	})
	return rows, err
}
