package saved

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// A change that computes a column from its own values may give it another unit. The rows that the application has
// written since then have that unit, and keep it after the undo.

// ListConvertedColumns returns the columns that the effects of one statement convert, without quotes. An upsert, or an
// UPDATE that picks rows by their key, corrects values, and converts none.
func ListConvertedColumns(found []effects.Effect, keyColumns []string) (columns []string) {
	if slices.ContainsFunc(found, func(e effects.Effect) bool { return e.Is(effects.Insert) }) {
		return nil
	}

	for _, e := range found {
		if e.Converts && !ops.ContainsAny(sqltree.ReferencedColumns(e.Where), keyColumns) {
			columns = append(columns, e.Name)
		}
	}
	return columns
}

// ForecastLaterRows is CountLaterRows before the schema has returned.
func (r Rows) ForecastLaterRows(ctx context.Context, c *Counter) []Count {
	return r.withNamesAfter().CountLaterRows(ctx, c)
}

// CountLaterRows names the rows that were added or edited since the change, and have a value in a converted column. It
// omits those whose value is saved, because they return or are named anyway. It follows the statements of ListLocks.
func (r Rows) CountLaterRows(ctx context.Context, c *Counter) (counts []Count) {
	for _, t := range r.Tables {
		for _, column := range t.listUpdatedColumns() {
			if r.Snapshot == "" || !slices.Contains(t.Converted, column.Name) {
				continue
			}

			const laterSQL = `%s AND %s AND t.%s IS NOT NULL
				AND NOT EXISTS (SELECT FROM %s AND k.became ? %s AND %s)`
			conditionSQL := fmt.Sprintf(laterSQL, r.Snapshot.BuildIsLaterSQL("t"), r.Transactions.BuildIsOtherSQL("t"),
				t.nameLiveColumn(column), r.buildFromSQL(t), column.BuildFieldSQL(), t.BuildHasKeySQL("t"))

			found := Count{
				Table:  t.Name,
				Column: ops.PrintableName(ops.UnquoteName(column.Name)),
				Reason: UnderConversion,
			}
			counts = AppendCount(counts, c.NameLiveRows(ctx, found, t.getLiveName(), conditionSQL))
		}
	}
	return counts
}
