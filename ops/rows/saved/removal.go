package saved

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// removalSQL deletes all tables' rows with one statement, because they may refer to each other. It takes a query for
// the unedited rows, one for the rows that refer to them, and the deletions.
const removalSQL = `WITH RECURSIVE added (relation, part, address) AS MATERIALIZED (%s),
children (part, address, child_part, child_address) AS MATERIALIZED (%s),
used (part, address) AS (
  SELECT part, address FROM children c
  WHERE NOT EXISTS (SELECT FROM added a WHERE a.part = c.child_part AND a.address = c.child_address)
  UNION SELECT c.part, c.address FROM children c JOIN used u ON u.part = c.child_part AND u.address = c.child_address),
unused AS MATERIALIZED (
  SELECT * FROM added a WHERE NOT EXISTS (SELECT FROM used u WHERE u.part = a.part AND u.address = a.address)),
%s
SELECT pg_catalog.count(*) FROM unused`

// isListedSQL is a condition: t is among the rows of a table in a list. The array lets PostgreSQL fetch each row.
const isListedSQL = `t.ctid = ANY (ARRAY(SELECT address FROM %[1]s WHERE relation = %[2]s))
  AND (t.tableoid, t.ctid) IN (SELECT part, address FROM %[1]s)`

// listRemovals deletes the rows that the change has added. It keeps a row that was edited, or to which a row refers
// that stays. So no foreign key deletes or changes another row.
func (r Rows) listRemovals() []string {
	var added, deletions []string
	children := []string{"SELECT NULL::oid, NULL::tid, NULL::oid, NULL::tid WHERE false"}
	for i, t := range ops.Filter(r.Tables, func(t Table) bool { return t.Inserted > 0 }) {
		added = append(added, r.buildUneditedRowsSQL(t))

		for _, key := range t.listReferringKeys() {
			const childrenSQL = "SELECT t.tableoid, t.ctid, c.tableoid, c.ctid FROM %s t, %s\n  WHERE %s"
			isAddedSQL := fmt.Sprintf(isListedSQL, "added", t.Name.FormatLiteral())
			children = append(children, fmt.Sprintf(childrenSQL, t.nameLiveTable(), key.buildChildrenSQL(), isAddedSQL))
		}

		isUnusedSQL := fmt.Sprintf(isListedSQL, "unused", t.Name.FormatLiteral())
		deletions = append(deletions,
			fmt.Sprintf("removal_%d AS (DELETE FROM %s t WHERE %s)", i, t.nameLiveTable(), isUnusedSQL))
	}
	if len(added) == 0 {
		return nil
	}

	const union = "\n  UNION ALL "
	return relation.ByOneScan.Surround(fmt.Sprintf(removalSQL,
		strings.Join(added, union), strings.Join(children, union), strings.Join(deletions, ",\n")))
}

func (r Rows) buildUneditedRowsSQL(t Table) string {
	conditionSQL := t.buildIsUneditedSQL()
	if r.OverwritesEdits {
		conditionSQL = ""
	}

	const rowsSQL = "SELECT k.relation, t.tableoid, t.ctid FROM %s k, LATERAL (%s) t\n  WHERE %s AND k.was IS NULL"
	return fmt.Sprintf(rowsSQL, r.UndoTable, t.buildLookupSQL(conditionSQL), t.BuildIsSavedSQL())
}
