package fromcopy

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// missingRows is rows of a copy that return, and whose referring rows dbbot has yet to look for.
type missingRows struct {
	pair *tablePair
	rows relation.AddressSet

	origin *lossSearch // only while dbbot counts related rows
}

// addRelatedRows follows the copy's foreign keys from the missing rows, as their deletion did. It adds the missing rows that could
// not have stayed without them, and the references that PostgreSQL has cleared. It does not add the missing rows to which they only
// refer, because somebody may have deleted those on purpose.
func (c *comparison) addRelatedRows(ctx context.Context) (err error) {
	queue := ops.Map(c.pairs, func(p *tablePair) missingRows {
		return missingRows{pair: p, rows: p.missing.Clone()}
	})
	for len(queue) > 0 {
		err = c.followReferences(ctx, queue, c.mayHaveUnknownRows, func(level []*reference) ([]missingRows, error) {
			return c.addAllReferringRows(ctx, level)
		})
		if err != nil {
			return err
		}

		queue, err = c.addRowsOfCycles(ctx)
		if err != nil {
			return err
		}
	}
	return nil
}

// reference is the search for the rows of the copy that refer to missing rows by one foreign key.
type reference struct {
	relation.LinkSearch
	parents    missingRows
	foreignKey relation.ForeignKey
}

// followReferences finds the rows that refer to missing rows by the wanted foreign keys, and then those that refer to
// the rows that visit returns. Its round trips depend on the length of these chains, not on the number of tables. visit
// must not return a row twice.
func (c *comparison) followReferences(
	ctx context.Context, queue []missingRows,
	isWanted func(relation.ForeignKey) bool, visit func([]*reference) ([]missingRows, error),
) error {
	for len(queue) > 0 {
		level, err := c.findReferences(ctx, queue, isWanted)
		if err != nil {
			return err
		}

		queue, err = visit(level)
		if err != nil {
			return err
		}
	}
	return nil
}

// findReferences finds no rows in a table that the role cannot read.
func (c *comparison) findReferences(
	ctx context.Context, queue []missingRows, isWanted func(relation.ForeignKey) bool,
) (references []*reference, _ error) {
	for _, parents := range queue {
		for _, f := range parents.pair.copied.ReferredBy {
			if parents.rows.Count > 0 && isWanted(f) {
				references = append(references, &reference{parents: parents, foreignKey: f})
			}
		}
	}

	childOIDs := ops.Map(references, func(r *reference) int64 { return r.foreignKey.Child })
	children, err := c.copied.ReadTables(ctx, childOIDs)
	if err != nil {
		return nil, err
	}

	var searches []*relation.LinkSearch
	for i, r := range references {
		r.Link = relation.LinkToChildren(r.foreignKey, r.parents.pair.copied, children[i])
		r.Origins = &r.parents.rows
		if r.To.CanRead {
			searches = append(searches, &r.LinkSearch)
		}
	}
	return references, relation.RunLinkSearches(ctx, c.copied.Conn, searches...)
}

// mayHaveUnknownRows is false if dbbot has compared all rows of the referring table, and no reference has changed.
func (c *comparison) mayHaveUnknownRows(f relation.ForeignKey) bool {
	known := c.findPair(f.Child)
	hasAllMissingRows := known != nil && !known.IsRelated && c.selection.Condition == ""
	if !hasAllMissingRows || f.OnDelete.Clears() {
		return true
	}
	return slices.ContainsFunc(f.Columns, func(name string) bool {
		return known.changesByColumn[known.toLiveName(name)] > 0
	})
}

// addAllReferringRows returns the rows that it has found to be missing too.
func (c *comparison) addAllReferringRows(ctx context.Context, level []*reference) (added []missingRows, _ error) {
	level = ops.Filter(level, func(r *reference) bool { return r.Found.Count > 0 || !r.To.CanRead })
	names := ops.Map(level, func(r *reference) string { return r.To.Name })
	if err := c.live.ReadNamedTables(ctx, names); err != nil {
		return nil, err
	}

	for _, r := range level {
		children, err := c.addReferringRows(ctx, r.foreignKey, r.Found)
		if err != nil {
			return nil, err
		}
		if children.rows.Count > 0 {
			added = append(added, children)
		}
	}
	return added, nil
}

func (c *comparison) addReferringRows(
	ctx context.Context, f relation.ForeignKey, referring relation.AddressSet,
) (missingRows, error) {
	pair, err := c.pairTable(ctx, f.Child)
	if err != nil || pair.SkipReason != "" {
		return missingRows{}, err
	}
	for address := range referring.All() {
		if pair.missing.Has(address) {
			referring.Remove(address)
		}
	}

	var clearedHashes []string
	comparedColumns := ops.Map(f.Columns, pair.toLiveName)
	switch {
	case !relation.ContainsAll(pair.columns, comparedColumns):
		comparedColumns = nil
	case f.OnDelete.Clears():
		comparedColumns = pair.columns
		clearedHashes, err = c.readClearedHashes(ctx, f)
		if err != nil {
			return missingRows{}, err
		}
	}

	f.Columns = ops.Map(f.Columns, pair.toLiveName)
	f.ClearedColumns = ops.Map(f.ClearedColumns, pair.toLiveName)

	children := missingRows{pair: pair}
	found := &children.rows
	if f.OnDelete.Clears() {
		found = &pair.referring
	}

	err = c.compareColumns(ctx, pair, &referring, comparedColumns, func(row comparedRow) {
		if row.existsNow {
			pair.addChangedReference(row, f, clearedHashes)
		} else {
			found.Add(row.address)
		}
	})
	if err != nil {
		return missingRows{}, err
	}
	if err := c.leaveOutRows(ctx, pair, found); err != nil {
		return missingRows{}, err
	}

	for address := range children.rows.All() {
		pair.missing.Add(address)
	}
	if pair.missing.Count > c.maxRows {
		return missingRows{}, tooManyDifferencesError(pair.Table)
	}
	return children, nil
}

// readClearedHashes returns the hashes of the values that PostgreSQL gives the cleared columns of a foreign key.
func (c *comparison) readClearedHashes(ctx context.Context, f relation.ForeignKey) ([]string, error) {
	sql := columnHashesSQL(f.ClearedColumns, func(name string) string {
		return "(" + f.ClearedValuesSQL[name] + ")::text"
	})

	var hashes columnHashes
	if err := c.copied.Conn.QueryRow(ctx, "SELECT "+sql).Scan(&hashes); err != nil {
		return nil, err
	}
	return hashes.split(), nil
}

// addChangedReference adds a live row that referred to a missing one. Its reference returns only if it still has the
// values that PostgreSQL gave it, because somebody has chosen any others.
func (t *tablePair) addChangedReference(row comparedRow, f relation.ForeignKey, clearedHashes []string) {
	changed := ops.Filter(row.differingColumns, func(name string) bool { return slices.Contains(f.Columns, name) })
	hasOtherValue := func(name string) bool {
		i := slices.Index(f.ClearedColumns, name)
		return i < 0 || row.liveHashes.at(slices.Index(t.columns, name)) != clearedHashes[i]
	}

	switch {
	case len(changed) == 0:
	case f.OnDelete.Clears() && !slices.ContainsFunc(changed, hasOtherValue):
		t.addClearedReference(row, changed)
	case !t.changed.Has(row.address):
		t.reassigned.Add(row.address)
		t.ReassignedColumns = append(t.ReassignedColumns, ops.Subtract(changed, t.ReassignedColumns)...)
	}
}

func (t *tablePair) addClearedReference(row comparedRow, changed []string) {
	t.cleared.Add(row.address)
	for _, name := range changed {
		if t.clearedByColumn[name] == nil {
			t.clearedByColumn[name] = &relation.AddressSet{}
		}
		t.clearedByColumn[name].Add(row.address)
	}

	if t.changed.Has(row.address) || relation.ContainsAll(t.listClearedColumns(row.address), row.differingColumns) {
		t.stillChanged.Remove(row.address)
	} else {
		t.stillChanged.Add(row.address)
	}
}

func (t *tablePair) listClearedColumns(address relation.RowAddress) []string {
	return ops.Filter(t.columns, func(name string) bool {
		rows := t.clearedByColumn[name]
		return rows != nil && rows.Has(address)
	})
}

// addRowsOfCycles adds the missing rows that refer to returning rows and to which returning rows refer, such as the owner of a team
// who is also its member. Neither could return without the other.
func (c *comparison) addRowsOfCycles(ctx context.Context) (added []missingRows, err error) {
	for _, child := range c.pairs {
		for _, f := range child.copied.References {
			parent := c.findPair(f.Parent)
			if parent == nil || parent.referring.Count == 0 {
				continue
			}

			needed := &relation.LinkSearch{
				Link:    relation.LinkToParents(f, child.copied, parent.copied),
				Origins: &child.missing,
			}
			if err := relation.RunLinkSearches(ctx, c.copied.Conn, needed); err != nil {
				return nil, err
			}

			parents := missingRows{pair: parent}
			for address := range needed.Found.All() {
				if parent.referring.Has(address) && parent.missing.Add(address) {
					parents.rows.Add(address)
				}
			}
			if parents.rows.Count > 0 {
				added = append(added, parents)
			}
		}
	}
	return added, nil
}
