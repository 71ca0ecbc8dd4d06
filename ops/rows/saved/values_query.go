package saved

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// showsValues is false if the view would have no line for the rows. It hides the columns that do not exist, and the
// undo removes the saved rows that have returned.
func (r Rows) showsValues(t Table, count Count) bool {
	hasOnlyDroppedValues := t.IsDropped() || !t.IsWritten || !count.Stays()
	if t.hasNamesAfter && hasOnlyDroppedValues {
		return false
	}
	return r.HasView && count.Reason != reasonNeedless
}

// valuesSQL has a line for each column that the change has changed in a row.
const valuesSQL = `SELECT %s AS "table", concat_ws(', ', %s) AS key, name AS "column", old, migrated, %s AS present
FROM %s k WHERE %s`

// buildValuesSQL selects the rows at some addresses, or after the undo all rows that are left. In a query of a person,
// the asterisk stands for the visible columns.
func (r Rows) buildValuesSQL(t Table, addresses string) string {
	presentSQL := "NULL"
	if len(t.ListKey()) > 0 {
		renamed := ops.Filter(t.Columns, func(c Column) bool { return t.nameLiveColumn(c) != c.Name })
		namesSQL := BuildObjectSQL(renamed, func(c Column) string {
			return ops.QuoteLiteral(ops.UnquoteName(t.nameLiveColumn(c)))
		})
		presentSQL = fmt.Sprintf("(SELECT to_json(found) ->> coalesce(%s ->> k.name, k.name)\n"+
			"  FROM (SELECT * FROM %s t WHERE %s) found)", namesSQL, t.nameLiveTable(), t.BuildHasKeySQL("t"))
	}

	conditionSQL := t.BuildIsSavedSQL()
	if t.hasNamesAfter {
		conditionSQL = "k.place = ANY (" + ops.QuoteLiteral(addresses) + ")"
	}
	keySQL := joinMapped(t.ListKey(), "", func(c Column) string { return "k.key ->> " + c.BuildFieldSQL() + ", " })
	return fmt.Sprintf(valuesSQL, ops.QuoteLiteral(t.Name.Describe()), keySQL+"NULL", presentSQL,
		NameValuesView(r.UndoTable), conditionSQL)
}

// JoinValueQueries returns one query for the values of all these rows, or "" if there is none.
func JoinValueQueries(counts []Count) string {
	var queries []string
	for _, count := range ops.Filter(counts, func(c Count) bool { return c.ValuesSQL != "" }) {
		queries = ops.AppendNew(queries, count.ValuesSQL)
	}
	return strings.Join(queries, "\nUNION ALL\n")
}
