package fromcopy

import (
	"cmp"
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops/rows/relation"
)

// lossSearch counts the rows that were deleted together with the first missing rows of a table.
type lossSearch struct {
	pair      *tablePair
	firstRows int
	visited   relation.AddressSet // those rows, and the related ones
}

// listTableLosses returns the tables in which deletions have begun.
func (c *comparison) listTableLosses(ctx context.Context) (losses []TableLoss, _ error) {
	firstRows, err := c.selectRowsWithParents(ctx)
	if err != nil {
		return nil, err
	}

	var searches []*lossSearch
	var queue []missingRows
	for _, pair := range c.pairs {
		if rows := firstRows[pair]; rows.Count > 0 {
			search := &lossSearch{pair: pair, firstRows: rows.Count, visited: rows.Clone()}
			searches = append(searches, search)
			queue = append(queue, missingRows{pair: pair, rows: *rows, origin: search})
		}
	}
	if err := c.followReferences(ctx, queue, c.mayExplainMissingRows, c.visitRelatedRows); err != nil {
		return nil, err
	}

	for _, search := range searches {
		losses = append(losses, TableLoss{
			Table:        search.pair.copied.Name,
			MissingRows:  int64(search.firstRows),
			RelatedRows:  int64(search.visited.Count - search.firstRows),
			IsShortLived: search.pair.isShortLived(),

			NewRows:       search.pair.NewRows,
			RecreatedRows: search.pair.RecreatedRows,
		})
	}
	slices.SortStableFunc(losses, compareLosses)
	return losses, nil
}

func compareLosses(a, b TableLoss) int {
	byRows := cmp.Compare(b.MissingRows+b.RelatedRows, a.MissingRows+a.RelatedRows)
	return cmp.Or(compareFalseFirst(a.IsShortLived, b.IsShortLived), byRows)
}

// mayExplainMissingRows reports whether the referring table lacks rows, which could not stay without their parents.
func (c *comparison) mayExplainMissingRows(f relation.ForeignKey) bool {
	child := c.findPair(f.Child)
	return child != nil && child.missing.Count > 0 && !f.OnDelete.Clears()
}

// selectRowsWithParents returns the missing rows of each table that need no missing row of another table.
func (c *comparison) selectRowsWithParents(ctx context.Context) (map[*tablePair]*relation.AddressSet, error) {
	selected := map[*tablePair]*relation.AddressSet{}
	var all []missingRows
	for _, pair := range c.pairs {
		selected[pair] = new(pair.missing.Clone())
		all = append(all, missingRows{pair: pair, rows: pair.missing})
	}

	references, err := c.findReferences(ctx, all, func(f relation.ForeignKey) bool {
		return f.Child != f.Parent && c.mayExplainMissingRows(f)
	})
	if err != nil {
		return nil, err
	}

	for _, orphans := range references {
		rows := selected[c.findPair(orphans.foreignKey.Child)]
		for address := range orphans.Found.All() {
			rows.Remove(address)
		}
	}
	return selected, nil
}

// visitRelatedRows returns the referring rows that are missing, and that their search has not counted yet.
func (c *comparison) visitRelatedRows(level []*reference) (next []missingRows, _ error) {
	for _, referring := range level {
		children := missingRows{pair: c.findPair(referring.foreignKey.Child), origin: referring.parents.origin}
		if c.isSignInTable(children.pair.copied) { // its rows would not return
			continue
		}

		for address := range referring.Found.All() {
			if children.pair.missing.Has(address) && children.origin.visited.Add(address) {
				children.rows.Add(address)
			}
		}
		next = append(next, children)
	}
	return next, nil
}
