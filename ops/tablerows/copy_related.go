package tablerows

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// addRelatedRows follows the copy's foreign keys from the missing rows, as their deletion did. It adds the missing rows that could
// not have stayed without them, and the references that PostgreSQL has cleared. It does not add the missing rows to which they only
// refer, because somebody may have deleted those on purpose.
func (c *comparison) addRelatedRows(ctx context.Context) error {
	groups := ops.Map(c.pairs, func(p *tablePair) rowGroup { return rowGroup{table: p.copied, keys: p.missing.ordered} })
	for len(groups) > 0 {
		err := c.copied.followReferences(ctx, groups, func(rows referringRows) (rowGroup, error) { return c.addReferringRows(ctx, rows) })
		if err != nil {
			return err
		}

		groups, err = c.addRowsOfCycles(ctx)
		if err != nil {
			return err
		}
	}
	return nil
}

// addReferringRows returns the rows that it has found to be missing too.
func (c *comparison) addReferringRows(ctx context.Context, rows referringRows) (next rowGroup, err error) {
	pair, err := c.pairTable(ctx, rows.table.OID)
	if err != nil || pair.SkipReason != "" {
		return next, err
	}

	next.table = rows.table
	f := rows.foreignKey
	for keys := range slices.Chunk(ops.Filter(rows.keys, func(key string) bool { return !pair.missing.has[key] }), batchRows) {
		existing, err := pair.live.readRows(ctx, c.live.conn, pair.columns, keys)
		if err != nil {
			return next, err
		}

		missing := ops.Filter(keys, func(key string) bool { return existing[key] == nil })
		if !f.OnDelete.clears() {
			next.keys = append(next.keys, pair.missing.add(missing...)...)
			continue
		}
		pair.referring.add(missing...)
		if err := c.addClearedReferences(ctx, pair, f, existing); err != nil {
			return next, err
		}
	}
	return next, nil
}

// addClearedReferences adds those of the live rows whose foreign key still has the values that PostgreSQL gave it.
func (c *comparison) addClearedReferences(ctx context.Context, pair *tablePair, f foreignKey, live map[string]rowValues) error {
	if len(live) == 0 || !containsAll(pair.columns, f.Columns) {
		return nil
	}
	copied, err := pair.copied.readRows(ctx, c.copied.conn, pair.columns, slices.Collect(maps.Keys(live)))
	if err != nil {
		return err
	}

	values := joinWithCommas(f.ClearedColumns, func(name string) string {
		return ops.QuoteLiteral(name) + ", (" + f.ClearedValuesSQL[name] + ")::text"
	})
	var clearedValues rowValues
	if err := c.copied.conn.QueryRow(ctx, fmt.Sprintf("SELECT pg_catalog.json_build_object(%s)", values)).Scan(&clearedValues); err != nil {
		return err
	}

	for key, now := range live {
		changed := now.differingColumns(copied[key], f.Columns)
		isCleared := len(changed) > 0 && containsAll(f.ClearedColumns, changed) && now.differingColumns(clearedValues, changed) == nil
		if !isCleared {
			continue
		}

		pair.cleared[key] = append(pair.cleared[key], changed...)
		pair.stillChanged[key] = !pair.changed.has[key] && !containsAll(pair.cleared[key], now.differingColumns(copied[key], pair.columns))
	}
	return nil
}

// addRowsOfCycles adds the missing rows that refer to returning rows and to which returning rows refer, such as the owner of a team
// who is also its member. Neither could return without the other.
func (c *comparison) addRowsOfCycles(ctx context.Context) (added []rowGroup, err error) {
	for _, child := range c.pairs {
		for _, f := range child.copied.References {
			parent := c.findPair(f.Parent)
			if parent == nil || len(parent.referring.ordered) == 0 || len(child.missing.ordered) == 0 {
				continue
			}

			returning := rowGroup{table: child.copied, keys: child.missing.ordered}
			needed, err := c.copied.readLinkedKeys(ctx, returning, f.Columns, parent.copied, f.ParentColumns, "")
			if err != nil {
				return nil, err
			}

			keys := parent.missing.add(ops.Filter(needed, func(key string) bool { return parent.referring.has[key] })...)
			if len(keys) > 0 {
				added = append(added, rowGroup{table: parent.copied, keys: keys})
			}
		}
	}
	return added, nil
}
