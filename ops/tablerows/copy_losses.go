package tablerows

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// TableLoss is a table in which a deletion has begun: it lacks rows of the copy whose parents still exist.
type TableLoss struct {
	Table        string
	MissingRows  int64
	RelatedRows  int64 // missing rows of other tables that return with them
	IsShortLived bool  // the application probably deletes its rows as a routine
}

// ListLosses returns a function that compares the keys of all tables. Unlike numbers of rows, keys also show a loss in
// a table that has grown since. The loss that people most probably mean comes first.
func (c CopyConnection) ListLosses() func(context.Context, *pgx.Conn) ([]TableLoss, error) {
	return withComparisonTimeout(func(ctx context.Context, live *catalog) (losses []TableLoss, _ error) {
		defer connect.DiscardTransaction(ctx, c.Conn)
		compared, err := c.compareAllKeys(ctx, live)
		if err != nil {
			return nil, err
		}

		for _, pair := range compared.pairs {
			first, err := compared.selectRowsWithParents(ctx, pair)
			if err != nil {
				return nil, err
			}
			if first.count == 0 {
				continue
			}

			related, err := compared.countRelatedRows(ctx, missingRows{pair, first})
			if err != nil {
				return nil, err
			}
			losses = append(losses, TableLoss{pair.Table, int64(first.count), related, pair.isShortLived()})
		}

		slices.SortStableFunc(losses, compareLosses)
		return losses, nil
	})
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
	missing := int64(t.missing.count)
	copiedRows := max(t.copied.EstimatedRows, missing)
	return ownership.IsShortLived(t.live.Schema, t.live.BareName, copiedRows, t.live.Deletions-missing)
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
