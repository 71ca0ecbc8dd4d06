package fromcopy

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// defaultPageRows is how many rows of a large table dbbot keeps in memory while it restores columns.
const defaultPageRows = 50_000

// Estimate is what a preview knows about columns of a large table. It compares only the first page, and the restore compares all.
type Estimate struct {
	ComparedRows int64
	MaxRows      int64 // that can change
}

func (c *comparison) pageRows() int { return cmp.Or(c.source.PageRows, defaultPageRows) }

func (c *comparison) hasNextPage() bool { return len(c.pairs) > 0 && c.pairs[0].nextPage != "" }

// compareSelectedRows applies the condition before it compares a large table. It compares all rows of a small table, so that people
// also learn which other rows differ.
func (c *comparison) compareSelectedRows(ctx context.Context, pair *tablePair) error {
	var isLarge bool
	isLargeSQL := fmt.Sprintf("SELECT EXISTS (SELECT FROM %s OFFSET %d)", pair.copied.Name, c.pageRows())
	err := c.copied.Conn.QueryRow(ctx, isLargeSQL).Scan(&isLarge)
	switch {
	case err != nil:
		return err
	case !isLarge:
		return c.compareAllRows(ctx, pair)
	case len(c.selection.Columns) > 0 && !ops.ContainsAny(pair.changedColumns, pair.live.ReferencedColumns()):
		if pair.live.IsOwned { // so no trigger changes other columns
			pair.live.OnlyChangedColumns = pair.changedColumns
		}
		return c.compareNextPage(ctx, pair)
	}

	// Whole rows and referenced values may depend on other rows, so one plan must have all of them.
	liveKeys, err := c.readPageKeys(ctx, c.live.Conn, pair.live, pair.liveConditionSQL, "")
	if err != nil {
		return err
	}
	copiedKeys, err := c.readPageKeys(ctx, c.copied.Conn, pair.copied, pair.copyConditionSQL, "")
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
	keys, err := c.readPageKeys(ctx, c.live.Conn, pair.live, pair.liveConditionSQL, pair.nextPage)
	if err != nil {
		return err
	}

	pair.changed = relation.AddressSet{}
	pair.stillChanged = relation.AddressSet{}
	pair.nextPage = ""
	if len(keys) > c.pageRows() {
		keys = keys[:c.pageRows()]
		pair.nextPage = keys[len(keys)-1]
	}
	return c.compareKeys(ctx, pair, keys)
}

// readPageKeys returns the keys that follow afterKey and meet a condition. It returns one more than a page if there are more.
func (c *comparison) readPageKeys(
	ctx context.Context, conn *pgx.Conn, t *relation.Table, conditionSQL, afterKey string,
) ([]string, error) {
	keyColumns := relation.JoinWithCommas(t.KeyColumns, connect.QuoteIdent)
	var args []any
	if afterKey != "" {
		key := relation.RowComparison{Table: t, Columns: t.KeyColumns, ColumnSQL: connect.QuoteIdent}
		key.ValueSQL = func(name string) string {
			return "(SELECT " + t.StoredValueSQL("key", name) + " FROM " + relation.GivenKeysSQL + ")"
		}
		conditionSQL = "(" + conditionSQL + ") AND " + key.BuildSQL(">")
		args = []any{[]string{afterKey}}
	}

	const keysSQL = "SELECT %s::text FROM (SELECT %s FROM %s WHERE %s ORDER BY %[2]s LIMIT %[5]d) t ORDER BY %s"
	sql := fmt.Sprintf(keysSQL, t.KeySQL(), keyColumns, t.Name, conditionSQL,
		c.pageRows()+1, relation.JoinWithCommas(t.KeyColumns, relation.RowColumnSQL))
	return relation.QueryTexts(ctx, conn, sql, args...)
}

// estimateAllPages counts the selected rows. It completes the plan of the first page, in which no row may happen to differ.
func (c *comparison) estimateAllPages(ctx context.Context, plan *writePlan) (*Estimate, error) {
	countSQL := connect.MarkOwnQuery("SELECT pg_catalog.count(*) FROM %s WHERE %s")
	pair := c.pairs[0]
	var liveRows, copiedRows int64
	liveSQL := fmt.Sprintf(countSQL, pair.Table, pair.liveConditionSQL)
	if err := c.live.Conn.QueryRow(ctx, liveSQL).Scan(&liveRows); err != nil {
		return nil, err
	}
	copiedSQL := fmt.Sprintf(countSQL, pair.copied.Name, "true")
	if err := c.copied.Conn.QueryRow(ctx, copiedSQL).Scan(&copiedRows); err != nil {
		return nil, err
	}

	estimate := &Estimate{ComparedRows: int64(c.pageRows()), MaxRows: min(liveRows, copiedRows)}
	if estimate.MaxRows*pair.ChangedRows/estimate.ComparedRows > maxCopiedRows {
		return nil, tooManyDifferencesError(pair.Table)
	}
	estimate.MaxRows = min(estimate.MaxRows, maxCopiedRows)

	pair.stillChanged = relation.AddressSet{}
	plan.preview.Tables = []relation.ChangedTable{{Table: pair.Table, Rows: estimate.MaxRows}}
	plan.changes.AddOwnRows(relation.RowGroup{
		Table:   pair.live,
		Keys:    []string{pair.nextPage},
		Columns: pair.changedColumns,
	})
	return estimate, plan.planTriggers(ctx)
}

// mergePages adds up the entries that several pages have added for the same table.
func mergePages(c *saved.ChangeResult) {
	c.Tables = mergeRowCounts(c.Tables, func(t *relation.ChangedTable) *int64 { return &t.Rows })
	c.StillChanged = mergeRowCounts(c.StillChanged, func(t *relation.ChangedTable) *int64 { return &t.Rows })
	c.Skipped = mergeRowCounts(c.Skipped, func(s *saved.SkippedRows) *int64 { return &s.Rows })
	c.TriggerChanges = mergeRowCounts(c.TriggerChanges, func(t *saved.TriggerChange) *int64 { return &t.Rows })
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
