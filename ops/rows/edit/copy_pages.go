package edit

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// defaultPageRows is how many rows of a large table dbbot keeps in memory while it restores columns.
const defaultPageRows = 50_000

// Estimate is what a preview knows about columns of a large table. It compares only the first page, and the restore compares all.
type Estimate struct {
	ComparedRows int64
	MaxRows      int64 // that can change
}

func (c *comparison) pageRows() int { return cmp.Or(c.source.pageRows, defaultPageRows) }

func (c *comparison) hasNextPage() bool { return len(c.pairs) > 0 && c.pairs[0].nextPage != "" }

// compareSelectedRows applies the condition before it compares a large table. It compares all rows of a small table, so that people
// also learn which other rows differ.
func (c *comparison) compareSelectedRows(ctx context.Context, pair *tablePair) error {
	var isLarge bool
	isLargeSQL := fmt.Sprintf("SELECT EXISTS (SELECT FROM %s OFFSET %d)", pair.copied.Name, c.pageRows())
	err := c.copied.conn.QueryRow(ctx, isLargeSQL).Scan(&isLarge)
	switch {
	case err != nil:
		return err
	case !isLarge:
		return c.compareAllRows(ctx, pair)
	case len(c.selection.Columns) > 0 && !ops.ContainsAny(pair.changedColumns, pair.live.referencedColumns()):
		if pair.live.IsOwned { // so no trigger changes other columns
			pair.live.onlyChangedColumns = pair.changedColumns
		}
		return c.compareNextPage(ctx, pair)
	}

	// Whole rows and referenced values may depend on other rows, so one plan must have all of them.
	liveKeys, err := c.readPageKeys(ctx, c.live.conn, pair.live, pair.liveConditionSQL, "")
	if err != nil {
		return err
	}
	copiedKeys, err := c.readPageKeys(ctx, c.copied.conn, pair.copied, pair.copyConditionSQL, "")
	if err != nil {
		return err
	}
	if max(len(liveKeys), len(copiedKeys)) > c.pageRows() {
		return c.compareAllRows(ctx, pair)
	}

	pair.MayMissRecreatedRows = len(pair.contentColumns) > 0
	return c.compareKeys(ctx, pair, ops.SortedUnique(slices.Concat(liveKeys, copiedKeys)))
}

// compareNextPage replaces the pair's differences by those of the next live rows that meet the condition.
func (c *comparison) compareNextPage(ctx context.Context, pair *tablePair) error {
	keys, err := c.readPageKeys(ctx, c.live.conn, pair.live, pair.liveConditionSQL, pair.nextPage)
	if err != nil {
		return err
	}

	pair.changed = addressSet{}
	pair.stillChanged = addressSet{}
	pair.nextPage = ""
	if len(keys) > c.pageRows() {
		keys = keys[:c.pageRows()]
		pair.nextPage = keys[len(keys)-1]
	}
	return c.compareKeys(ctx, pair, keys)
}

// readPageKeys returns the keys that follow afterKey and meet a condition. It returns one more than a page if there are more.
func (c *comparison) readPageKeys(ctx context.Context, conn *pgx.Conn, t *table, conditionSQL, afterKey string) ([]string, error) {
	keyColumns := joinWithCommas(t.KeyColumns, connect.QuoteIdent)
	var args []any
	if afterKey != "" {
		key := rowComparison{table: t, columns: t.KeyColumns, columnSQL: connect.QuoteIdent}
		key.valueSQL = func(name string) string {
			return "(SELECT " + t.storedValueSQL("key", name) + " FROM " + givenKeysSQL + ")"
		}
		conditionSQL = "(" + conditionSQL + ") AND " + key.buildSQL(">")
		args = []any{[]string{afterKey}}
	}

	const keysSQL = "SELECT %s::text FROM (SELECT %s FROM %s WHERE %s ORDER BY %[2]s LIMIT %[5]d) t ORDER BY %s"
	sql := fmt.Sprintf(keysSQL, t.keySQL(), keyColumns, t.Name, conditionSQL, c.pageRows()+1, joinWithCommas(t.KeyColumns, rowColumnSQL))
	return queryTexts(ctx, conn, sql, args...)
}

// estimateAllPages counts the selected rows. It completes the plan of the first page, in which no row may happen to differ.
func (c *comparison) estimateAllPages(ctx context.Context, plan *writePlan) (*Estimate, error) {
	countSQL := connect.MarkOwnQuery("SELECT pg_catalog.count(*) FROM %s WHERE %s")
	pair := c.pairs[0]
	var liveRows, copiedRows int64
	if err := c.live.conn.QueryRow(ctx, fmt.Sprintf(countSQL, pair.Table, pair.liveConditionSQL)).Scan(&liveRows); err != nil {
		return nil, err
	}
	copiedSQL := fmt.Sprintf(countSQL, pair.copied.Name, "true")
	if err := c.copied.conn.QueryRow(ctx, copiedSQL).Scan(&copiedRows); err != nil {
		return nil, err
	}

	estimate := &Estimate{ComparedRows: int64(c.pageRows()), MaxRows: min(liveRows, copiedRows)}
	if estimate.MaxRows*pair.ChangedRows/estimate.ComparedRows > maxCopiedRows {
		return nil, tooManyDifferencesError(pair.Table)
	}
	estimate.MaxRows = min(estimate.MaxRows, maxCopiedRows)

	pair.stillChanged = addressSet{}
	plan.preview.Tables = []ChangedTable{{pair.Table, estimate.MaxRows}}
	plan.changes.addOwnRows(rowGroup{table: pair.live, keys: []string{pair.nextPage}, columns: pair.changedColumns})
	return estimate, plan.findTriggers(ctx)
}

// mergePages adds up the entries that several pages have added for the same table.
func (c *ChangeResult) mergePages() {
	c.Tables = mergeRowCounts(c.Tables, func(t *ChangedTable) *int64 { return &t.Rows })
	c.StillChanged = mergeRowCounts(c.StillChanged, func(t *ChangedTable) *int64 { return &t.Rows })
	c.Skipped = mergeRowCounts(c.Skipped, func(s *SkippedRows) *int64 { return &s.Rows })
	c.TriggerChanges = mergeRowCounts(c.TriggerChanges, func(t *TriggerChange) *int64 { return &t.Rows })
}

// mergeRowCounts merges the entries that differ only in their number of rows.
func mergeRowCounts[T comparable](entries []T, rowsOf func(*T) *int64) (merged []T) {
	positions := map[T]int{}
	for _, entry := range entries {
		rows := *rowsOf(&entry)
		*rowsOf(&entry) = 0
		if _, exists := positions[entry]; !exists {
			positions[entry], merged = len(merged), append(merged, entry)
		}
		*rowsOf(&merged[positions[entry]]) += rows
	}
	return merged
}
