package tablerows

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// TableLoss is a table in which a deletion has begun: it lacks rows of the copy whose parents still exist.
type TableLoss struct {
	Table        string // as the copy names it
	MissingRows  int64
	RelatedRows  int64 // missing rows of other tables that return with them
	IsShortLived bool  // the application probably deletes its rows as a routine
}

// Losses says what the live database lacks of a copy.
type Losses struct {
	Tables         []TableLoss // the one that people most probably mean comes first
	DroppedColumns []string    // with their tables
	DroppedTables  []string    // that have rows in the copy
	Uncompared     []UncomparedTable

	IsReset   bool // most tables were dropped, or created again without their rows
	IsEmptied bool // most tables have lost nearly all rows
}

// UncomparedTable is a table whose rows dbbot cannot restore.
type UncomparedTable struct {
	Table, Reason string
	FewerRows     int64 // than in the copy
}

// FindLosses returns a function that compares the keys of all tables. Unlike numbers of rows, keys also show a loss in
// a table that has grown since.
func (c CopyConnection) FindLosses() func(context.Context, *pgx.Conn) (Losses, error) {
	return withComparisonTimeout(func(ctx context.Context, live *catalog) (losses Losses, _ error) {
		defer connect.DiscardTransaction(ctx, c.Conn)
		compared, err := c.compareAllKeys(ctx, live)
		if err != nil {
			return losses, err
		}

		for _, pair := range compared.pairs {
			for _, column := range pair.DroppedColumns {
				losses.DroppedColumns = append(losses.DroppedColumns, pair.Table+"."+column.Name)
			}
		}

		if err := compared.addSkippedTables(ctx, &losses); err != nil {
			return losses, err
		}

		losses.IsEmptied = compared.isEmptied()
		losses.IsReset, err = compared.isReset(ctx)
		if err != nil {
			return losses, err
		}
		losses.Tables, err = compared.listTableLosses(ctx)
		return losses, err
	})
}

// addSkippedTables counts the rows of the tables whose keys dbbot could not compare.
func (c *comparison) addSkippedTables(ctx context.Context, losses *Losses) error {
	for _, pair := range c.pairs {
		if pair.SkipReason == "" {
			continue
		}

		var copiedRows, liveRows int64
		var copiedErr, liveErr error
		if pair.copied.CanRead && (pair.IsDropped || pair.live.CanRead) {
			copiedRows, copiedErr = pair.copied.countRows(ctx, c.copied.conn)
		}
		if copiedRows > 0 && !pair.IsDropped {
			liveRows, liveErr = pair.live.countRows(ctx, c.live.conn)
		}
		if err := errors.Join(copiedErr, liveErr); err != nil {
			return err
		}

		switch {
		case !pair.IsDropped:
			uncompared := UncomparedTable{pair.Table, pair.SkipReason, max(copiedRows-liveRows, 0)}
			losses.Uncompared = append(losses.Uncompared, uncompared)
		case copiedRows > 0:
			losses.DroppedTables = append(losses.DroppedTables, pair.Table)
		}
	}
	return nil
}

func (t *table) countRows(ctx context.Context, conn *pgx.Conn) (rows int64, err error) {
	err = conn.QueryRow(ctx, connect.MarkOwnQuery("SELECT pg_catalog.count(*) FROM "+t.Name)).Scan(&rows)
	return rows, err
}

// minEmptiedShare allows for new rows that have the keys of old ones.
const minEmptiedShare = 0.9

func (c *comparison) isEmptied() bool {
	filled := ops.Filter(c.pairs, func(p *tablePair) bool { return p.copiedRows > 0 })
	emptied := ops.Filter(filled, func(p *tablePair) bool {
		return float64(p.missing.count) >= minEmptiedShare*float64(p.copiedRows)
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
		lacksMostRows := 2*int64(pair.missing.count) > copiedRows
		if pair.IsDropped || pair.live.OID > lastFileNode && lacksMostRows {
			emptiedTables++
		}
	}
	return 2*emptiedTables > filledTables, nil
}

func (c *comparison) listTableLosses(ctx context.Context) (losses []TableLoss, _ error) {
	for _, pair := range c.pairs {
		first, err := c.selectRowsWithParents(ctx, pair)
		if err != nil {
			return nil, err
		}
		if first.count == 0 {
			continue
		}

		related, err := c.countRelatedRows(ctx, missingRows{pair, first})
		if err != nil {
			return nil, err
		}
		losses = append(losses, TableLoss{pair.copied.Name, int64(first.count), related, pair.isShortLived()})
	}

	slices.SortStableFunc(losses, compareLosses)
	return losses, nil
}

func compareLosses(a, b TableLoss) int {
	switch {
	case a.IsShortLived == b.IsShortLived:
		return cmp.Compare(b.MissingRows+b.RelatedRows, a.MissingRows+a.RelatedRows)
	case a.IsShortLived:
		return 1
	}
	return -1
}

func (t *tablePair) isShortLived() bool {
	earlierDeletions := t.live.Deletions - int64(t.missing.count)
	return ownership.IsShortLived(t.live.Schema, t.live.BareName, t.copiedRows, earlierDeletions)
}

// compareAllKeys finds the missing rows of all tables, however many they are.
func (c CopyConnection) compareAllKeys(ctx context.Context, live *catalog) (*comparison, error) {
	compared, err := c.pairSelectedTables(ctx, live, Selection{})
	if err != nil {
		return nil, err
	}
	compared.maxRows = math.MaxInt

	for _, pair := range compared.pairs {
		if pair.SkipReason != "" {
			continue
		}

		pair.columns = nil
		pair.liveConditionSQL = "true"
		pair.copyConditionSQL = "true"
		if err := compared.compareRows(ctx, pair, nil); err != nil {
			return nil, err
		}
	}
	return compared, nil
}

// selectRowsWithParents returns the missing rows of a table that need no missing row of another table.
func (c *comparison) selectRowsWithParents(ctx context.Context, pair *tablePair) (addressSet, error) {
	rows := pair.missing.clone()
	for _, f := range pair.copied.References {
		parent := c.findPair(f.Parent)
		if parent == nil || parent == pair || f.OnDelete.clears() || rows.count == 0 {
			continue
		}

		orphans, err := linkToChildren(f, parent.copied, pair.copied).findAddresses(ctx, c.copied.conn, &parent.missing)
		if err != nil {
			return rows, err
		}
		for address := range orphans.all() {
			rows.remove(address)
		}
	}
	return rows, nil
}

// countRelatedRows counts the missing rows that could not have stayed without the first ones.
func (c *comparison) countRelatedRows(ctx context.Context, first missingRows) (int64, error) {
	visited := first.rows.clone()
	err := followCopiedReferences([]missingRows{first}, func(parents missingRows, f foreignKey) (missingRows, error) {
		children := missingRows{pair: c.findPair(f.Child)}
		if children.pair == nil || children.pair.missing.count == 0 || f.OnDelete.clears() {
			return children, nil
		}

		link := linkToChildren(f, parents.pair.copied, children.pair.copied)
		referring, err := link.findAddresses(ctx, c.copied.conn, &parents.rows)
		for address := range referring.all() {
			if children.pair.missing.has(address) && visited.add(address) {
				children.rows.add(address)
			}
		}
		return children, err
	})
	return int64(visited.count - first.rows.count), err
}
