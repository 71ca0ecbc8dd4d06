package fromcopy

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// TableLoss is a table in which a deletion has begun: it lacks rows of the copy whose parents still exist.
type TableLoss struct {
	Table        string // as the copy names it
	MissingRows  int64
	RelatedRows  int64 // missing rows of other tables that return with them
	IsShortLived bool  // the application probably deletes its rows as a routine

	NewRows, RecreatedRows int64 // see TableDifference
}

// Losses says what the live database lacks of a copy.
type Losses struct {
	Tables         []TableLoss // the one that people most probably mean comes first
	DroppedColumns []string    // with their tables
	DroppedTables  []string    // that have rows in the copy
	Uncompared     []UncomparedTable

	// Differing has each table that differs, or whose values were too large. The one with most differences comes first.
	Differing      []DifferingTable
	ComparedTables int // including those that were dropped or could not be compared

	Renamed []relation.Rename       // tables
	Grown   []relation.ChangedTable // the new rows of the tables that are not in Differing, the largest number first

	IsReset   bool // most tables were dropped, or created again without their rows
	IsEmptied bool // most tables have lost nearly all rows
}

// UncomparedTable is a table whose rows dbbot cannot restore.
type UncomparedTable struct {
	Table, Reason string
	FewerRows     int64 // than in the copy
}

// DifferingTable has counts, but no keys and no values.
type DifferingTable struct {
	relation.TableDifference
	CopiedRows        int64
	AreValuesCompared bool
	IsShortLived      bool
}

func (d DifferingTable) Differs() bool {
	return d.MissingRows+d.ChangedRows > 0 || len(d.DroppedColumns) > 0
}

// Scope says what FindLosses compares. Its zero value means the keys of all tables.
type Scope struct {
	Table      string // empty for all tables
	WithValues bool   // of all tables, only as many as fit into MaxValueBytes
}

// MaxValueBytes is the size of the tables whose values one comparison of all tables reads. Keys are much faster to
// read, and the search for missing rows must not fail because of large values.
const MaxValueBytes = 1 << 30

// FindLosses returns a function that compares the keys of tables. Unlike numbers of rows, keys also show a loss in a
// table that has grown since.
func (c Connection) FindLosses(scope Scope) func(context.Context, *pgx.Conn) (Losses, error) {
	return relation.WithComparisonTimeout(func(ctx context.Context, live *relation.Catalog) (losses Losses, _ error) {
		defer connect.DiscardTransaction(ctx, c.Conn)
		compared, err := c.compareScope(ctx, live, scope)
		if err != nil {
			return losses, err
		}

		for _, pair := range compared.pairs {
			if pair.RenamedFrom != "" {
				losses.Renamed = append(losses.Renamed, relation.Rename{Old: pair.RenamedFrom, New: pair.Table})
			}
			for _, column := range pair.DroppedColumns {
				losses.DroppedColumns = append(losses.DroppedColumns, pair.Table+"."+column.Name)
			}
		}

		if err := compared.addSkippedTables(ctx, &losses); err != nil {
			return losses, err
		}

		losses.ComparedTables = len(compared.pairs)
		losses.Differing, losses.Grown = compared.listDifferingTables(scope)
		losses.IsEmptied = compared.isEmptied()
		losses.IsReset, err = compared.isReset(ctx)
		if err != nil {
			return losses, err
		}
		losses.Tables, err = compared.listTableLosses(ctx)
		return losses, err
	})
}

// compareScope finds the missing and changed rows, however many they are.
func (c Connection) compareScope(ctx context.Context, live *relation.Catalog, scope Scope) (*comparison, error) {
	compared, err := c.pairSelectedTables(ctx, live, Selection{Table: scope.Table})
	if err != nil {
		return nil, err
	}
	compared.maxRows = math.MaxInt

	pairs := compared.listComparablePairs()
	for _, pair := range pairs {
		pair.liveConditionSQL = "true"
		pair.copyConditionSQL = "true"
	}

	withValues, err := compared.chooseTablesWithValues(ctx, scope)
	if err != nil {
		return nil, err
	}
	for _, pair := range withValues {
		pair.countedColumns = pair.listValueColumns()
		pair.contentColumns = pair.listContentColumns()
	}
	if err := compared.compareAllRows(ctx, pairs...); err != nil {
		return nil, err
	}

	for _, pair := range pairs {
		if err := compared.leaveOutDeletedRows(ctx, pair, &pair.missing); err != nil {
			return nil, err
		}
	}
	return compared, nil
}

func (t *tablePair) listValueColumns() []string { return ops.Subtract(t.columns, t.copied.KeyColumns) }

// chooseTablesWithValues begins with the smallest table.
func (c *comparison) chooseTablesWithValues(ctx context.Context, scope Scope) ([]*tablePair, error) {
	if !scope.WithValues {
		return nil, nil
	}
	pairs := c.listComparablePairs()
	if scope.Table != "" {
		return pairs, nil
	}

	tables := ops.Map(pairs, func(p *tablePair) *relation.Table { return p.copied })
	sizes, err := relation.QueryNumbers(ctx, c.copied.Conn, tables, (*relation.Table).BytesSQL)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(pairs, func(a, b *tablePair) int { return cmp.Compare(sizes[a.copied], sizes[b.copied]) })

	remainingBytes := cmp.Or(c.source.MaxValueBytes, MaxValueBytes)
	for i, pair := range pairs {
		remainingBytes -= sizes[pair.copied]
		if remainingBytes < 0 {
			return pairs[:i], nil
		}
	}
	return pairs, nil
}

func (c *comparison) listDifferingTables(scope Scope) (tables []DifferingTable, grown []relation.ChangedTable) {
	for _, pair := range c.listComparablePairs() {
		table := DifferingTable{
			TableDifference:   pair.summarize(),
			CopiedRows:        pair.copiedRows,
			AreValuesCompared: len(pair.countedColumns) == len(pair.listValueColumns()),
			IsShortLived:      pair.isShortLived(),
		}

		isTooLarge := scope.WithValues && !table.AreValuesCompared
		switch {
		case table.Differs() || isTooLarge:
			tables = append(tables, table)
		case table.NewRows > 0:
			grown = append(grown, relation.ChangedTable{Table: table.Table, Rows: table.NewRows})
		}
	}

	slices.SortStableFunc(tables, func(a, b DifferingTable) int {
		byRows := CompareDifferences(a.TableDifference, b.TableDifference)
		return cmp.Or(compareFalseFirst(a.IsShortLived, b.IsShortLived), byRows)
	})
	slices.SortStableFunc(grown, func(a, b relation.ChangedTable) int { return cmp.Compare(b.Rows, a.Rows) })
	return tables, grown
}

// addSkippedTables counts the rows of the tables whose keys dbbot could not compare.
func (c *comparison) addSkippedTables(ctx context.Context, losses *Losses) error {
	skipped := ops.Filter(c.pairs, func(p *tablePair) bool { return p.SkipReason != "" })

	var copiedTables, liveTables []*relation.Table
	for _, pair := range skipped {
		if !pair.copied.CanRead || (!pair.IsDropped && !pair.live.CanRead) {
			continue
		}
		copiedTables = append(copiedTables, pair.copied)
		if !pair.IsDropped {
			liveTables = append(liveTables, pair.live)
		}
	}

	copiedRows, err := relation.QueryNumbers(ctx, c.copied.Conn, copiedTables, countRowsSQL)
	if err != nil {
		return err
	}
	liveRows, err := relation.QueryNumbers(ctx, c.live.Conn, liveTables, countRowsSQL)
	if err != nil {
		return err
	}

	for _, pair := range skipped {
		switch {
		case !pair.IsDropped:
			fewerRows := max(copiedRows[pair.copied]-liveRows[pair.live], 0)
			losses.Uncompared = append(losses.Uncompared, UncomparedTable{pair.Table, pair.SkipReason, fewerRows})
		case copiedRows[pair.copied] > 0:
			losses.DroppedTables = append(losses.DroppedTables, pair.Table)
		}
	}
	return nil
}

func countRowsSQL(t *relation.Table) string { return "SELECT pg_catalog.count(*) FROM " + t.Name }

// minEmptiedShare allows for new rows that have the keys of old ones.
const minEmptiedShare = 0.9

func (c *comparison) isEmptied() bool {
	filled := ops.Filter(c.pairs, func(p *tablePair) bool { return p.copiedRows > 0 })
	emptied := ops.Filter(filled, func(p *tablePair) bool {
		return float64(p.missing.Count) >= minEmptiedShare*float64(p.copiedRows)
	})
	return 2*len(emptied) > len(filled)
}

// isReset counts the tables that have rows in the copy. PostgreSQL takes the OIDs of new tables from the same counter
// as the numbers of their files.
func (c *comparison) isReset(ctx context.Context) (bool, error) {
	lastFileNode, err := c.readLastFileNode(ctx)
	if err != nil {
		return false, err
	}

	var filledTables, emptiedTables int
	for _, pair := range c.pairs {
		copiedRows := max(pair.copiedRows, pair.copied.EstimatedRows)
		if copiedRows <= 0 || c.isAuthTable(pair.copied) {
			continue
		}

		filledTables++
		lacksMostRows := 2*int64(pair.missing.Count) > copiedRows
		if pair.IsDropped || pair.live.OID > lastFileNode && lacksMostRows {
			emptiedTables++
		}
	}
	return 2*emptiedTables > filledTables, nil
}

func (t *tablePair) isShortLived() bool {
	earlierDeletions := t.live.Deletions - int64(t.missing.Count)
	return ownership.IsShortLived(t.live.Schema, t.live.BareName, t.copiedRows, earlierDeletions)
}
