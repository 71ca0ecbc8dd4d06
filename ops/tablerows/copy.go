package tablerows

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// CopyConnection is a connection to a copy of the database from an earlier time.
type CopyConnection struct {
	Conn *pgx.Conn

	// LastFileNode is the highest `relfilenode` of the live database at that time. If it is 0, dbbot takes that of the copy, which is
	// the same for a copy at a provider.
	LastFileNode int64

	// History is the configured migration history. Its rows never return, because the schema stays as it is.
	History ownership.HistoryTable

	pageRows int // 0 for defaultPageRows
}

func (c CopyConnection) Close(ctx context.Context) { _ = c.Conn.Close(ctx) }

// maxCopiedRows is how many rows of a table one request may copy back.
const maxCopiedRows = 1_000_000

// Selection says which rows return from a copy. Missing rows bring along the missing rows that were deleted with them.
type Selection struct {
	Table          string // empty for all tables
	IncludeChanged bool   // changed rows get their old values, too

	// These need a table.
	Columns   []string // only these columns of changed rows return, and no missing rows
	Condition string   // SQL on a changed row as it is now, and on a missing row as it is in the copy
}

// CopyPreview says how the live tables differ from a copy, and what restoring a selection would change.
type CopyPreview struct {
	WritePreview
	Differences []TableDifference // is empty if the copy lacks the selected table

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

	MissingRows      int64    // the copy has these selected rows, and the live table does not
	ChangedRows      int64    // both have these selected rows, with different values
	ClearedRows      int64    // rows whose reference to a missing row was cleared when that row was deleted
	StillChangedRows int64    // rows that will have other values than in the copy afterwards
	SampleKeys       []string // of the first changed rows, if the keys say nothing about people

	SkipReason     string          // half a sentence: why dbbot could not compare the table; empty if it did
	IsDropped      bool            // only the copy has the table
	DroppedColumns []DroppedColumn // only the copy has them
	AddedColumns   []string        // only the live table has them

	HasLostRowSecurity bool // it is on only in the copy
}

// MayHaveRenamedColumns reports whether each table has columns that the other lacks. A copy cannot tell a new name from a new column.
func (t TableDifference) MayHaveRenamedColumns() bool {
	return len(t.DroppedColumns) > 0 && len(t.AddedColumns) > 0
}

type DroppedColumn struct{ Name, Type string }

// PreviewRestore returns a function that says what RestoreFromCopy would do.
func (c CopyConnection) PreviewRestore(selection Selection) func(context.Context, *pgx.Conn) (CopyPreview, error) {
	return withComparisonTimeout(func(ctx context.Context, live *catalog) (preview CopyPreview, err error) {
		compared, err := c.compareWith(ctx, live, selection)
		if err != nil {
			return preview, err
		}
		plan, err := planWrite(ctx, live, compared.wantedRows())
		if err != nil {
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

// findBypassedTables follows the triggers of the change that has lost the rows, and those of restoring them.
func findBypassedTables(ctx context.Context, plan *writePlan) (TriggerEffect, error) {
	events := plan.tableEvents()
	for i, event := range events {
		if event.kinds&inserts != 0 {
			events[i].kinds |= deletes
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
		compared, err := from.compareWith(ctx, live, selection)
		if err != nil {
			return err
		}

		for {
			if err := u.writeRows(ctx, live, compared.wantedRows(), maxRows, result); err != nil {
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
		hasWholeRows := len(c.selection.Columns) == 0 && len(pair.missing.ordered)+len(pair.changed.ordered) > 0
		if isWritten && hasWholeRows && difference.MayHaveRenamedColumns() {
			result.Incomplete = append(result.Incomplete, difference)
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
}

func (c CopyConnection) compareWith(ctx context.Context, live *catalog, selection Selection) (*comparison, error) {
	if err := c.adoptTextSettings(ctx, live.conn); err != nil {
		return nil, err
	}
	oids, err := c.selectTables(ctx, selection.Table)
	if err != nil {
		return nil, err
	}

	compared := &comparison{source: c, selection: selection, copied: newCatalog(c.Conn, maxCopiedRows), live: live}
	for _, oid := range oids {
		pair, err := compared.pairTable(ctx, oid)
		if err != nil {
			return nil, err
		}

		pair.IsRelated = false
		if pair.SkipReason != "" {
			continue
		}
		if err := compared.compareTable(ctx, pair, len(oids) == 1); err != nil {
			return nil, err
		}
	}

	if err := compared.addRelatedRows(ctx); err != nil {
		return nil, err
	}
	return compared, compared.checkKeysNotReissued(ctx)
}

// textSettingsSQL returns SQL that gives another session the settings that influence how this session converts values to text.
const textSettingsSQL = `SELECT string_agg(
		format('SELECT pg_catalog.set_config(%1$L, %2$L, false) WHERE pg_catalog.current_setting(%1$L) <> %2$L',
			name, setting), ';')
	FROM pg_catalog.pg_settings WHERE name = ANY ('{DateStyle,IntervalStyle,TimeZone,bytea_output,extra_float_digits,lc_monetary,search_path}')`

// adoptTextSettings makes the copy's session convert values to text like the live session, because dbbot compares and copies text.
func (c CopyConnection) adoptTextSettings(ctx context.Context, live *pgx.Conn) error {
	var settings string
	if err := live.QueryRow(ctx, textSettingsSQL).Scan(&settings); err != nil {
		return err
	}
	return connect.ExecScript(ctx, c.Conn, settings, "SET default_transaction_read_only = on", "SET jit = off")
}

// tablePair is a table of the copy and the live table with the same name.
type tablePair struct {
	TableDifference
	copied, live *table
	columns      []string // that both have, and that dbbot can write

	missing      keySet              // rows that return
	changed      keySet              // rows that get their old values in changedColumns
	stillChanged map[string]bool     // by key: true for rows that differ in other columns too, or are not selected
	cleared      map[string][]string // by key: the columns of cleared references
	referring    keySet              // missing rows that refer to missing rows, but were not deleted with them

	changedColumns                     []string
	liveConditionSQL, copyConditionSQL string // select changed rows, and missing rows
	nextPage                           string // the key after which the next page begins; empty if there is none
}

// pairTable finds the live table for a table of the copy, once. It compares no rows.
func (c *comparison) pairTable(ctx context.Context, oid int64) (*tablePair, error) {
	if pair := c.findPair(oid); pair != nil {
		return pair, nil
	}

	copied, err := c.copied.readTable(ctx, oid)
	if err != nil {
		return nil, err
	}
	live, err := c.live.findTable(ctx, copied.Name)
	if err != nil {
		return nil, err
	}

	pair := &tablePair{copied: copied, live: live, cleared: map[string][]string{}, stillChanged: map[string]bool{}}
	pair.TableDifference = TableDifference{Table: copied.Name, IsRelated: true, IsDropped: live == nil, SkipReason: pair.findSkipReason()}
	if pair.SkipReason == "" {
		pair.matchColumns()
	}
	c.pairs = append(c.pairs, pair)
	return pair, nil
}

func (c *comparison) findPair(oid int64) *tablePair {
	pair, _ := ops.Find(c.pairs, func(p *tablePair) bool { return p.copied.OID == oid })
	return pair
}

func (t *tablePair) findSkipReason() string {
	switch {
	case t.live == nil:
		return "the table no longer exists"
	case t.copied.unrestorableReason() != "":
		return "it " + t.copied.unrestorableReason()
	case t.live.unrestorableReason() != "":
		return "it " + t.live.unrestorableReason()
	case !t.copied.CanRead || !t.live.CanRead:
		return "dbbot's role cannot read all its rows"
	case !haveSameNames(t.live.KeyColumns, t.copied.KeyColumns):
		return "its primary key has changed"
	}
	return ""
}

// matchColumns finds the columns that both tables have, and those that only one has.
func (t *tablePair) matchColumns() {
	for i, copied := range t.copied.Columns {
		live := t.live.findColumn(copied.Name)
		if live == nil {
			if !copied.IsGenerated {
				t.DroppedColumns = append(t.DroppedColumns, DroppedColumn{copied.Name, copied.DeclaredType})
			}
			continue
		}

		if live.Type != copied.Type && !strings.Contains(live.Type, ".") { // the copy may lack a type of the application
			t.copied.Columns[i].convertTo = live.Type
		}
		if !live.IsGenerated {
			t.columns = append(t.columns, live.Name)
		}
	}
	t.AddedColumns = withoutNames(t.live.writableColumns(), t.columns)
}

func (t *tablePair) summarize() TableDifference {
	difference := t.TableDifference
	difference.HasLostRowSecurity = t.live != nil && t.copied.HasRowSecurity && !t.live.HasRowSecurity
	difference.MissingRows, difference.ClearedRows = int64(len(t.missing.ordered)), int64(len(t.cleared))
	for _, isChanged := range t.stillChanged {
		if isChanged {
			difference.StillChangedRows++
		}
	}
	return difference
}

// wantedRows returns the rows that the live tables should get.
func (c *comparison) wantedRows() (wanted []wantedRows) {
	for _, pair := range c.pairs {
		var keys keySet
		keys.add(slices.Concat(pair.missing.ordered, pair.changed.ordered, slices.Sorted(maps.Keys(pair.cleared)))...)

		rows := wantedRows{table: pair.live, columns: pair.columns, keys: keys.ordered}
		if len(c.selection.Columns) > 0 {
			rows.columns, rows.updatedColumns = pair.changedColumns, map[string][]string{}
			for _, key := range rows.keys {
				rows.updatedColumns[key] = pair.changedColumns
			}
		}
		rows.readValues = func(ctx context.Context, keys, columns []string) (map[string]rowValues, error) {
			return pair.readWantedValues(ctx, c.copied.conn, keys, columns)
		}
		wanted = append(wanted, rows)
	}
	return wanted
}

// readWantedValues returns all values of missing rows, and the chosen values of the others.
func (t *tablePair) readWantedValues(ctx context.Context, copied *pgx.Conn, keys, columns []string) (map[string]rowValues, error) {
	rows, err := t.copied.readRows(ctx, copied, columns, keys)
	if err != nil {
		return nil, err
	}
	if len(rows) != len(keys) { // the writer would delete a row without values
		return nil, &ops.Error{
			Message: "dbbot did not find all rows of " + ops.PrintableName(t.Table) + " again in the copy. Nothing was changed.",
			Hint:    "Somebody may be changing the copy, or the type of its key differs. Make a new copy.",
		}
	}

	for key, values := range rows {
		if t.missing.has[key] {
			continue
		}
		chosen := t.cleared[key]
		if t.changed.has[key] {
			chosen = t.changedColumns
		}
		for _, name := range withoutNames(t.columns, chosen) {
			delete(values, name)
		}
	}
	return rows, nil
}
