package fromcopy

import (
	"context"
	"math"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// olderTablesSQL selects the tables that were created before a file number was issued.
const olderTablesSQL = `SELECT pg_catalog.format('%I.%I', n.nspname, c.relname)
	FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
	WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname !~ '^(pg_|information_schema$)'
		AND c.oid::bigint <= $1 ORDER BY 1`

// findRenamedTable returns the only live table that is older than the copy, has a name that the copy lacks, and has
// the key and most columns of the copied table. It returns nil if there is none.
func (c *comparison) findRenamedTable(ctx context.Context, copied *relation.Table) (*relation.Table, error) {
	renamed, err := c.readTablesWithNewNames(ctx)
	if err != nil {
		return nil, err
	}

	candidates := ops.Filter(renamed, func(live *relation.Table) bool { return live != nil && resembles(live, copied) })
	if len(candidates) != 1 {
		return nil, nil
	}
	return candidates[0], nil
}

// readTablesWithNewNames asks only once, however many tables are gone. A table that was just dropped is nil.
func (c *comparison) readTablesWithNewNames(ctx context.Context) ([]*relation.Table, error) {
	if c.withNewNames != nil {
		return c.withNewNames, nil
	}

	lastFileNode, err := c.readLastFileNode(ctx)
	if err != nil {
		return nil, err
	}
	liveNames, err := relation.QueryTexts(ctx, c.live.Conn, olderTablesSQL, lastFileNode)
	if err != nil {
		return nil, err
	}
	copiedNames, err := relation.QueryTexts(ctx, c.copied.Conn, olderTablesSQL, int64(math.MaxUint32))
	if err != nil {
		return nil, err
	}

	newNames := ops.Subtract(liveNames, copiedNames)
	if err := c.live.ReadNamedTables(ctx, newNames); err != nil {
		return nil, err
	}
	c.withNewNames = []*relation.Table{}
	for _, name := range newNames {
		c.withNewNames = append(c.withNewNames, c.live.Named[name])
	}
	return c.withNewNames, nil
}

// resembles reports whether a table has the key of another one, and most of its other columns.
func resembles(t *relation.Table, other *relation.Table) bool {
	columns := ops.Subtract(other.WritableColumns(), other.KeyColumns)
	lacked := ops.Subtract(columns, t.WritableColumns())
	hasMostColumns := len(lacked) == 0 || 2*len(lacked) < len(columns)
	return len(t.KeyColumns) > 0 && relation.HaveSameNames(t.KeyColumns, other.KeyColumns) && hasMostColumns
}

// applyColumnRenames gives the columns of the copy their present names. A renamed column keeps its number, whereas a
// new one comes last and a dropped one leaves a gap. That proves nothing in a table that was created again.
func (c *comparison) applyColumnRenames(ctx context.Context, pair *tablePair) error {
	renames := findColumnRenames(pair.copied, pair.live)
	if len(renames) == 0 {
		return nil
	}
	lastFileNode, err := c.readLastFileNode(ctx)
	if err != nil || pair.live.OID > lastFileNode {
		return err
	}

	for _, rename := range renames {
		if slices.Contains(pair.live.ReferencedColumns(), rename.New) {
			continue // other queries read such a column under one name in both databases
		}
		renamed := pair.copied.FindColumn(rename.Old)
		renamed.Name = rename.New
		renamed.StoredName = rename.Old
		pair.RenamedColumns = append(pair.RenamedColumns, rename)
	}
	return nil
}

// findColumnRenames compares the runs of columns that lie between those with equal names.
func findColumnRenames(copied, live *relation.Table) (renames []relation.Rename) {
	was, now := copied.Columns, live.Columns
	previousNumber := 0

	for {
		wasCount, nowCount := countColumnsOnlyIn(was, live), countColumnsOnlyIn(now, copied)
		hasEnd := wasCount < len(was) && nowCount < len(now)
		if hasEnd && was[wasCount].Name != now[nowCount].Name {
			return renames // a column was dropped and added again, so the order says no more
		}

		areAllRenamed := hasEnd && wasCount == nowCount
		for i := range min(wasCount, nowCount) {
			if !areAllRenamed && now[i].Number != previousNumber+i+1 {
				break
			}
			renames = append(renames, relation.Rename{Old: was[i].Name, New: now[i].Name})
		}
		if !hasEnd {
			return renames
		}

		previousNumber = now[nowCount].Number
		was, now = was[wasCount+1:], now[nowCount+1:]
	}
}

// countColumnsOnlyIn counts the first columns, up to one that the other table has too.
func countColumnsOnlyIn(columns []relation.Column, other *relation.Table) int {
	i := slices.IndexFunc(columns, func(c relation.Column) bool { return other.FindColumn(c.Name) != nil })
	if i < 0 {
		return len(columns)
	}
	return i
}

// toLiveName returns the present name of a column of the copy.
func (t *tablePair) toLiveName(name string) string {
	hasOldName := func(r relation.Rename) bool { return r.Old == name }
	if rename, isRenamed := ops.Find(t.RenamedColumns, hasOldName); isRenamed {
		return rename.New
	}
	return name
}
