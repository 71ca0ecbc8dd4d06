package tablerows

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// missingRows is rows of a copy that return, and whose referring rows dbbot has yet to look for.
type missingRows struct {
	pair *tablePair
	rows addressSet
}

// addRelatedRows follows the copy's foreign keys from the missing rows, as their deletion did. It adds the missing rows that could
// not have stayed without them, and the references that PostgreSQL has cleared. It does not add the missing rows to which they only
// refer, because somebody may have deleted those on purpose.
func (c *comparison) addRelatedRows(ctx context.Context) (err error) {
	queue := ops.Map(c.pairs, func(p *tablePair) missingRows { return missingRows{p, p.missing.clone()} })
	for len(queue) > 0 {
		err = followCopiedReferences(queue, func(parents missingRows, f foreignKey) (missingRows, error) {
			return c.addReferringRows(ctx, parents, f)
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

// followCopiedReferences calls visit for each foreign key that refers to the rows, and then for the rows that visit
// returns. visit must not return a row twice.
func followCopiedReferences(queue []missingRows, visit func(missingRows, foreignKey) (missingRows, error)) error {
	for ; len(queue) > 0; queue = queue[1:] {
		parents := queue[0]
		if parents.rows.count == 0 {
			continue
		}

		for _, f := range parents.pair.copied.ReferredBy {
			children, err := visit(parents, f)
			if err != nil {
				return err
			}
			queue = append(queue, children)
		}
	}
	return nil
}

// addReferringRows returns the rows that it has found to be missing too.
func (c *comparison) addReferringRows(ctx context.Context, parents missingRows, f foreignKey) (missingRows, error) {
	pair, referring, err := c.findReferringRows(ctx, parents, f)
	if err != nil || pair == nil || pair.SkipReason != "" {
		return missingRows{}, err
	}

	var comparedColumns, clearedHashes []string
	if f.OnDelete.clears() && containsAll(pair.columns, ops.Map(f.Columns, pair.toLiveName)) {
		comparedColumns = pair.columns
		clearedHashes, err = c.readClearedHashes(ctx, f)
		if err != nil {
			return missingRows{}, err
		}
	}

	f.Columns, f.ClearedColumns = ops.Map(f.Columns, pair.toLiveName), ops.Map(f.ClearedColumns, pair.toLiveName)

	children := missingRows{pair: pair}
	err = c.compareColumns(ctx, pair, &referring, comparedColumns, func(row comparedRow) {
		switch {
		case row.existsNow:
			pair.addClearedReference(row, f, clearedHashes)
		case f.OnDelete.clears():
			pair.referring.add(row.address)
		case pair.missing.add(row.address):
			children.rows.add(row.address)
		}
	})
	if err == nil && pair.missing.count > c.maxRows {
		err = tooManyDifferencesError(pair.Table)
	}
	return children, err
}

// findReferringRows returns the rows that refer to the parents, and are not known to be missing. The pair is nil if no
// row refers to them.
func (c *comparison) findReferringRows(
	ctx context.Context, parents missingRows, f foreignKey,
) (_ *tablePair, referring addressSet, _ error) {
	known := c.findPair(f.Child)
	hasAllMissingRows := known != nil && !known.IsRelated && c.selection.Condition == ""
	if hasAllMissingRows && !f.OnDelete.clears() {
		return nil, referring, nil
	}

	child, err := c.copied.readTable(ctx, f.Child)
	if err != nil || c.isSignInTable(child) {
		return nil, referring, err
	}
	if child.CanRead {
		referring, err = linkToChildren(f, parents.pair.copied, child).findAddresses(ctx, c.copied.conn, &parents.rows)
		if err != nil || referring.count == 0 {
			return nil, referring, err
		}
	}

	pair, err := c.pairTable(ctx, f.Child)
	if err != nil {
		return nil, referring, err
	}
	for address := range referring.all() {
		if pair.missing.has(address) {
			referring.remove(address)
		}
	}
	return pair, referring, nil
}

// readClearedHashes returns the hashes of the values that PostgreSQL gives the cleared columns of a foreign key.
func (c *comparison) readClearedHashes(ctx context.Context, f foreignKey) ([]string, error) {
	sql := columnHashesSQL(f.ClearedColumns, func(name string) string {
		return "(" + f.ClearedValuesSQL[name] + ")::text"
	})

	var hashes columnHashes
	if err := c.copied.conn.QueryRow(ctx, "SELECT "+sql).Scan(&hashes); err != nil {
		return nil, err
	}
	return hashes.split(), nil
}

// addClearedReference adds a live row if its foreign key still has the values that PostgreSQL gave it.
func (t *tablePair) addClearedReference(row comparedRow, f foreignKey, clearedHashes []string) {
	changed := ops.Filter(row.differingColumns, func(name string) bool { return slices.Contains(f.Columns, name) })
	hasOtherValue := func(name string) bool {
		i := slices.Index(f.ClearedColumns, name)
		return i < 0 || row.liveHashes.at(slices.Index(t.columns, name)) != clearedHashes[i]
	}
	if len(changed) == 0 || slices.ContainsFunc(changed, hasOtherValue) {
		return
	}

	t.cleared.add(row.address)
	for _, name := range changed {
		if t.clearedByColumn[name] == nil {
			t.clearedByColumn[name] = &addressSet{}
		}
		t.clearedByColumn[name].add(row.address)
	}

	if t.changed.has(row.address) || containsAll(t.listClearedColumns(row.address), row.differingColumns) {
		t.stillChanged.remove(row.address)
	} else {
		t.stillChanged.add(row.address)
	}
}

func (t *tablePair) listClearedColumns(address rowAddress) []string {
	return ops.Filter(t.columns, func(name string) bool {
		rows := t.clearedByColumn[name]
		return rows != nil && rows.has(address)
	})
}

// addRowsOfCycles adds the missing rows that refer to returning rows and to which returning rows refer, such as the owner of a team
// who is also its member. Neither could return without the other.
func (c *comparison) addRowsOfCycles(ctx context.Context) (added []missingRows, err error) {
	for _, child := range c.pairs {
		for _, f := range child.copied.References {
			parent := c.findPair(f.Parent)
			if parent == nil || parent.referring.count == 0 {
				continue
			}

			link := linkToParents(f, child.copied, parent.copied)
			needed, err := link.findAddresses(ctx, c.copied.conn, &child.missing)
			if err != nil {
				return nil, err
			}

			parents := missingRows{pair: parent}
			for address := range needed.all() {
				if parent.referring.has(address) && parent.missing.add(address) {
					parents.rows.add(address)
				}
			}
			if parents.rows.count > 0 {
				added = append(added, parents)
			}
		}
	}
	return added, nil
}
