package saved

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// A change that computes a column from its own values may give it another unit. The rows that the application has
// written since then have that unit, and keep it after the undo.

// Conversion is a column that a statement has computed from its own values.
type Conversion struct {
	Column       string
	ConditionSQL string `json:",omitempty"` // as much of the statement's condition as later rows can be tested for

	isPartial bool // the statement has picked rows by other columns
}

// ListConversions takes the effects of one statement. Their columns have no quotes. An upsert, or an UPDATE that picks
// rows by their key, corrects values, and converts none.
func ListConversions(found []effects.Effect, keyColumns []string) (conversions []Conversion) {
	if slices.ContainsFunc(found, func(e effects.Effect) bool { return e.Is(effects.Insert) }) {
		return nil
	}

	updates := ops.Filter(found, func(e effects.Effect) bool { return e.Is(effects.Update) })
	assigned := ops.Map(updates, func(e effects.Effect) string { return e.Name })
	for _, e := range updates {
		tested := sqltree.ReferencedColumns(e.Where)
		if e.Converts && !ops.ContainsAny(tested, keyColumns) {
			conversions = append(conversions, Conversion{
				Column:       e.Name,
				ConditionSQL: formatLastingConditions(e.Where, assigned),
				isPartial:    !relation.ContainsAll(assigned, tested),
			})
		}
	}
	return conversions
}

// formatLastingConditions returns the parts of a condition that only compare unassigned columns with constants.
func formatLastingConditions(where *pg.Node, assigned []string) string {
	lasting := ops.Filter(sqltree.Conjuncts(where), func(condition *pg.Node) bool {
		isPlain := condition != nil && !ops.ContainsAny(sqltree.ReferencedColumns(condition), assigned)
		sqltree.Walk(condition, func(n *pg.Node) {
			needsOtherNames := n.GetFuncCall() != nil || n.GetSubLink() != nil || n.GetTypeCast() != nil
			isPlain = isPlain && !needsOtherNames && len(n.GetColumnRef().GetFields()) < 2
		})
		return isPlain
	})
	return joinMapped(lasting, " AND ", func(n *pg.Node) string { return "(" + sqltree.ExpressionSQL(n) + ")" })
}

// ListWhollyConverted is for a row fix. Each role can read its layout, which must therefore have no condition.
func ListWhollyConverted(conversions []Conversion) []string {
	whole := ops.Filter(conversions, func(c Conversion) bool { return !c.isPartial })
	return ops.Map(whole, func(c Conversion) string { return c.Column })
}

// buildIsConvertedSQL returns a condition: a statement would have converted the column in t. It may be empty.
func (t Table) buildIsConvertedSQL(column Column) string {
	own := ops.Filter(t.Converted, func(c Conversion) bool { return c.Column == column.Name })
	return joinMapped(own, " OR ", func(c Conversion) string { return cmp.Or(c.ConditionSQL, "true") })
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
			isConvertedSQL := t.buildIsConvertedSQL(column)
			if r.Snapshot == "" || isConvertedSQL == "" {
				continue
			}

			const laterSQL = `%s AND %s AND t.%s IS NOT NULL AND (%s)
				AND NOT EXISTS (SELECT FROM %s AND k.became ? %s AND %s)`
			conditionSQL := fmt.Sprintf(laterSQL, r.Snapshot.BuildIsLaterSQL("t"), r.Transactions.BuildIsOtherSQL("t"),
				t.nameLiveColumn(column), isConvertedSQL,
				r.buildFromSQL(t), column.BuildFieldSQL(), t.BuildHasKeySQL("t"))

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
