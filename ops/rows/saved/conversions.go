package saved

import (
	"context"
	"fmt"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// A change that computes a column from its own values may give it another unit. The rows that the application has
// written since then have that unit, and keep it after the undo.

// ListConvertedColumns returns the columns that an UPDATE computes from their own values, without quotes. An UPDATE
// that picks rows by their key, adds an amount or fills NULL corrects values, and converts none.
func ListConvertedColumns(update *pg.UpdateStmt, keyColumns []string) (columns []string) {
	if ops.ContainsAny(sqltree.ReferencedColumns(update.GetWhereClause()), keyColumns) {
		return nil
	}

	for _, assignment := range update.GetTargetList() {
		target := assignment.GetResTarget()
		readsItself := slices.Contains(sqltree.ReferencedColumns(target.GetVal()), target.GetName())
		if readsItself && !addsAmount(target.GetVal()) && target.GetVal().GetCoalesceExpr() == nil {
			columns = append(columns, target.GetName())
		}
	}
	return columns
}

func addsAmount(value *pg.Node) bool {
	sum := value.GetAExpr()
	amount := sum.GetRexpr().GetAConst()
	isNumber := amount.GetIval() != nil || amount.GetFval() != nil
	isSum := slices.Contains([]string{"+", "-"}, sqltree.UnqualifiedName(sum.GetName()))
	return isSum && isNumber && sum.GetLexpr().GetColumnRef() != nil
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
