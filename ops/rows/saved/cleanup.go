package saved

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// listCleanups deletes the saved rows whose tables have their old values again. The others stay, and are named.
func (r Rows) listCleanups() []string {
	var whole, compared []string
	for _, t := range ops.Filter(r.Tables, Table.HasSavedRows) {
		hasActions := r.AppliesDeletions && len(t.listReturningKeys()) > 0
		if (t.IsDropped() || !t.IsWritten) && !hasActions { // nothing can have kept a row from returning
			whole = append(whole, "DELETE FROM "+r.buildFromSQL(t))
		} else {
			compared = append(compared, r.listComparingCleanups(t)...)
		}
	}
	return append(relation.ByOneScan.Surround(compared...), whole...)
}

func (r Rows) listComparingCleanups(t Table) (statements []string) {
	deleteSQL := "DELETE FROM " + r.buildFromSQL(t)

	// A row that has lost only columns needs nothing after its deletion.
	if !t.IsDropped() && t.Inserted+int64(len(t.ListDroppedColumns())) > 0 {
		const goneSQL = "%s AND (k.was IS NULL OR k.became = '{}')\n  AND NOT EXISTS (%s)"
		statements = append(statements, fmt.Sprintf(goneSQL, deleteSQL, t.buildLookupSQL("")))
	}

	columns := t.Columns
	if t.Deleted == 0 {
		columns = slices.Concat(t.listUpdatedColumns(), t.ListDroppedColumns())
	}
	const returnedSQL = "%s AND k.was IS NOT NULL\n  AND EXISTS (%s)"
	sql := fmt.Sprintf(returnedSQL, deleteSQL, t.buildLookupSQL(t.buildMatchesSQL(columns, "was")))
	for _, query := range r.listUndeletedQueries(t) {
		sql += "\n  AND k.ctid NOT IN (" + query + ")"
	}
	return append(statements, sql)
}
