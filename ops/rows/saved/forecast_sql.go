package saved

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// This file has the query that gives each saved row its Reason. It first judges each row alone. Then a row that would
// return takes the reason of a need that stays unmet: it needs a parent, or the rows that refer to it must let it go.

// judgementSQL takes the judged rows, their needs, reasonsToStay, the derived tables, and two limits.
const judgementSQL = `WITH RECURSIVE judged (place, relation, kind, key, rule, reason) AS MATERIALIZED (%s),
needs (place, needed, reason) AS MATERIALIZED (%s),
blocked (place, reason) AS (
  SELECT place, reason FROM judged WHERE reason IN (%[3]s)
  UNION SELECT place, reason FROM needs WHERE needed IS NULL
  UNION SELECT n.place, n.reason FROM needs n JOIN blocked b ON b.place = n.needed WHERE b.reason IN (%[3]s)),
worst AS (SELECT DISTINCT ON (place) * FROM blocked ORDER BY place, reason NOT IN (%[3]s), reason),
final AS (
  SELECT place, relation, kind, key, rule,
    CASE WHEN j.reason IN ('', 'overwritten') THEN coalesce(w.reason, j.reason) ELSE j.reason END AS reason
  FROM judged j LEFT JOIN worst w USING (place)),
named AS (SELECT * FROM final WHERE reason NOT IN ('', 'needless') OR (reason = '' AND (%s)))
SELECT relation, kind, reason, CASE reason WHEN '' THEN coalesce(rule, '') ELSE '' END AS rule, count(*),
  (array_agg(key ORDER BY length(key::text), key))[:%d],
  (array_agg(place ORDER BY length(key::text), key))[:%d]::text
FROM named GROUP BY 1, 2, 3, 4
UNION ALL SELECT relation, kind, reason, '', count(*), NULL, '' FROM final WHERE reason = 'needless' GROUP BY 1, 2, 3
ORDER BY 1, 3, 2, 4`

// buildJudgementSQL selects the rows that do not simply return. It includes those that meet a condition on relation.
func (r Rows) buildJudgementSQL(needs []string, isIncludedSQL string) string {
	const union = "\n  UNION ALL "
	tables := ops.Filter(r.Tables, Table.needsJudgement)
	needs = append([]string{"SELECT NULL::tid, NULL::tid, NULL::text WHERE false"}, needs...)

	return fmt.Sprintf(judgementSQL, joinMapped(tables, union, r.buildJudgedRowsSQL), strings.Join(needs, union),
		joinMapped(reasonsToStay, ", ", Reason.formatLiteral), isIncludedSQL, maxNamedKeys, maxShownRows)
}

func (r Reason) formatLiteral() string { return ops.QuoteLiteral(string(r)) + "::text" }

// judgedRowsSQL takes refusalField, the reason, the saved rows with a join, and a condition.
const judgedRowsSQL = `SELECT k.ctid, k.relation,
    CASE WHEN k.was IS NULL THEN 'inserted' WHEN k.became IS NULL THEN 'deleted' ELSE 'updated' END,
    k.key, k.was ->> '%s', %s
  FROM %s WHERE %s`

func (r Rows) buildJudgedRowsSQL(t Table) string {
	fromSQL := r.nameSource(t) + " k"
	conditionSQL := t.BuildIsSavedSQL()
	if t.skipsDroppedValues() {
		conditionSQL += " AND k.became IS DISTINCT FROM '{}'"
	}
	if t.IsDropped() {
		return fmt.Sprintf(judgedRowsSQL, refusalField, "''", fromSQL, conditionSQL)
	}

	fromSQL += " LEFT JOIN LATERAL (" + t.buildLookupSQL("") + ") t ON true"
	return fmt.Sprintf(judgedRowsSQL, refusalField, r.buildReasonSQL(t), fromSQL, conditionSQL)
}

// skipsDroppedValues is true if they are many, and if nothing can keep them from returning to the rows that exist.
func (t Table) skipsDroppedValues() bool {
	return t.IsLarge && len(t.ListDroppedColumns()) > 0 && len(t.listReturningKeys()) == 0
}

// needsJudgement is false if all saved rows simply return.
func (t Table) needsJudgement() bool {
	hasOnlyDroppedValues := t.IsDropped() || !t.IsWritten
	return t.HasSavedRows() && !(hasOnlyDroppedValues && t.skipsDroppedValues() && !t.isReferenced())
}

func (t Table) isReferenced() bool { return t.IsDropped() && len(t.listReferringKeys()) > 0 }

// buildReasonSQL judges a saved row k by the present row t, which may be missing. It is empty for a row that returns.
func (r Rows) buildReasonSQL(t Table) string {
	edited := Edited
	if r.OverwritesEdits {
		edited = Overwritten
	}
	isLaterSQL := r.Transactions.BuildIsOtherSQL("t")
	updated := t.listUpdatedColumns()
	isEditedSQL := isLaterSQL + " AND NOT (" + t.buildMatchesSQL(updated, "became") + ")"

	var sql strings.Builder
	addCase := func(reason Reason, conditions ...string) {
		fmt.Fprintf(&sql, "\n      WHEN (%s) THEN %s", strings.Join(conditions, ") AND ("), reason.formatLiteral())
	}
	const isMissingSQL = "t.ctid IS NULL"
	isDeletedByOtherSQL := r.buildIsDeletedByOtherSQL(t)

	addCase("", isMissingSQL, "k.became IS NOT NULL", isDeletedByOtherSQL)
	addCase(reasonNeedless, isMissingSQL, "k.was IS NULL OR k.became = '{}'")
	addCase(edited, "k.was IS NULL", isLaterSQL, "NOT ("+t.buildIsUneditedSQL()+")")
	addCase("", "k.was IS NULL OR k.became = '{}'")
	addCase(DeletedSince, isMissingSQL, "k.became IS NOT NULL")

	if len(t.ListDroppedColumns()) == 0 {
		addCase(reasonNeedless, "t.ctid IS NOT NULL", isLaterSQL, t.buildMatchesSQL(t.Columns, "was"))
	}
	addCase(Edited, "t.ctid IS NOT NULL AND k.became IS NULL", isLaterSQL)
	if !r.OverwritesEdits {
		addCase(Edited, "k.became IS NOT NULL", isEditedSQL)
	}

	addCase(Referenced, "k.became IS NOT NULL", t.buildClearsOthersSQL())
	if r.OverwritesEdits {
		addCase(Overwritten, "k.became IS NOT NULL", isEditedSQL)
	}
	return "CASE" + sql.String() + "\n      ELSE '' END"
}

// buildReturnedValueSQL returns the value that a row has after its return.
func (t Table) buildReturnedValueSQL(c Column) string {
	return fmt.Sprintf("CASE WHEN k.was ? %s THEN %s ELSE t.%s END",
		c.BuildFieldSQL(), buildOldValueSQL(c), t.nameLiveColumn(c))
}

// buildIsDeletedByOtherSQL returns a condition: another change that is undone too has deleted the row of k.
func (r Rows) buildIsDeletedByOtherSQL(t Table) string {
	var conditions []string
	for _, other := range r.Others {
		if same, isSaved := other.findTable(t.NameAfter); isSaved && same.Deleted > 0 {
			conditions = append(conditions,
				"k.key IN (SELECT k.key FROM "+other.buildFromSQL(same)+" AND k.became IS NULL)")
		}
	}
	return cmp.Or(strings.Join(conditions, " OR "), "false")
}

// listNeeds returns queries for the place of a saved row, that of the saved row which it needs, and the Reason that it
// gets if that row stays. The second place is NULL if no saved row can meet the need.
func (r Rows) listNeeds() (needs []string) {
	for _, t := range ops.Filter(r.Tables, Table.needsJudgement) {
		for _, key := range ops.Filter(t.UniqueKeys, t.mayReturnValuesOf) {
			needs = append(needs, r.buildUniqueNeedSQL(t, key))
		}

		for _, key := range t.listOwnKeys() {
			if r.mayLackParent(t, key) {
				needs = append(needs, r.buildParentNeedSQL(t, key))
			}
		}

		for _, key := range t.listReferringKeys() {
			if t.Inserted > 0 {
				needs = append(needs, r.buildChildNeedSQL(t, key))
			}
		}

		for _, query := range r.listUndeletedQueries(t) {
			needs = append(needs,
				fmt.Sprintf("SELECT place, NULL, %s FROM (%s) found", Undeleted.formatLiteral(), query))
		}
	}
	return needs
}

// mayReturnValuesOf reports whether a row may get other values in the columns of a key that all rows have now.
func (t Table) mayReturnValuesOf(key UniqueKey) bool {
	isUpdated := ops.ContainsAny(key.Columns, ops.Map(t.listUpdatedColumns(), getName))
	return t.survive(key.Columns) && (t.Deleted > 0 || isUpdated)
}

func (r Rows) buildUniqueNeedSQL(t Table, key UniqueKey) string {
	const needSQL = "SELECT k.ctid, NULL, %s FROM %s k LEFT JOIN LATERAL (%s) t ON true WHERE %s AND %s"
	return fmt.Sprintf(needSQL, Taken.formatLiteral(), r.nameSource(t), t.buildLookupSQL(""), t.BuildIsSavedSQL(),
		r.buildIsTakenSQL(t, key, t.buildReturnedValueSQL))
}

// mayLackParent is false if no old reference returns, or if another change returns the whole parent.
func (r Rows) mayLackParent(t Table, key ForeignKey) bool {
	isReturning := slices.ContainsFunc(t.listReturningKeys(), func(k ForeignKey) bool { return k.Rule == key.Rule })
	isOfSavedRows := t.IsWritten && t.survive(key.Columns)
	isDroppedByOther := slices.ContainsFunc(r.Others, func(other Rows) bool { return other.dropsParent(key) })
	return t.Deleted+t.Updated > 0 && (isReturning || isOfSavedRows) && !isDroppedByOther
}

func (r Rows) dropsParent(key ForeignKey) bool {
	parent, isSaved := r.findTable(key.ReferencedTable)
	return isSaved && parent.hasNamesAfter && !parent.survive(key.ReferencedColumns)
}

func (r Rows) buildParentNeedSQL(t Table, key ForeignKey) string {
	conditionSQL := t.BuildIsSavedSQL() + " AND k.was ?& " + buildFieldsSQL(ops.Map(key.Columns, t.FindColumn))
	neededSQL := "NULL::tid"
	joinSQL := ""
	if parent, isSaved := r.findSavedParent(t, key); isSaved {
		neededSQL = "p.ctid"
		joinSQL = "LEFT JOIN " + parent.sourceSQL + " p ON " + parent.returnsSQL
	}

	if r.dropsParent(key) { // all its rows are saved
		conditionSQL += " AND " + neededSQL + " IS NOT NULL"
	} else {
		conditionSQL += " AND " + t.buildIsOrphanSQL(key, buildOldValueSQL)
	}
	for _, other := range r.Others {
		conditionSQL += other.buildLacksSavedParentSQL(t, key)
	}

	return fmt.Sprintf("SELECT k.ctid, %s, %s FROM %s k %s WHERE %s",
		neededSQL, t.chooseOrphanReason(key).formatLiteral(), r.nameSource(t), joinSQL, conditionSQL)
}

func (t Table) chooseOrphanReason(key ForeignKey) Reason {
	isUpdated := func(c Column) bool { return slices.Contains(key.Columns, c.Name) }
	mayKeepReference := !t.hasAction(key) || slices.ContainsFunc(t.listUpdatedColumns(), isUpdated)
	switch {
	case key.ReturnsLast && mayKeepReference:
		return Dangling
	case t.leavesOutOrphans(key):
		return Orphaned
	}
	return LosesReference
}

// buildChildNeedSQL is for an added row. A row that refers to it must be removed too, or get its old reference.
func (r Rows) buildChildNeedSQL(t Table, key ForeignKey) string {
	neededSQL := "NULL::tid"
	joinSQL := ""
	if child, isSaved := r.findTable(key.Table); isSaved && !child.IsDropped() {
		keySQL := BuildObjectSQL(child.ListKey(), func(c Column) string {
			return "c." + child.nameLiveColumn(c) + "::text"
		})
		const savedChildSQL = "LEFT JOIN %s s ON s.relation = %s AND s.key = %s AND (s.was IS NULL OR s.was ?| %s)"
		neededSQL = "s.ctid"
		joinSQL = fmt.Sprintf(savedChildSQL, r.nameSource(child), child.Name.FormatLiteral(), keySQL,
			buildFieldsSQL(ops.Map(key.Columns, child.FindColumn)))
	}

	// OFFSET 0 keeps PostgreSQL from repeating the join for each added row.
	const needSQL = `SELECT c.dbbot_place, %s, %s FROM (
      SELECT k.ctid AS dbbot_place, c.* FROM %s k, LATERAL (%s) t, %s WHERE %s AND k.was IS NULL OFFSET 0) c
    %s WHERE %[1]s IS NOT NULL OR %[8]s`
	return fmt.Sprintf(needSQL, neededSQL, Referenced.formatLiteral(), r.nameSource(t), t.buildLookupSQL(""),
		key.buildChildrenSQL(), t.BuildIsSavedSQL(), joinSQL, r.Transactions.BuildIsOtherSQL("c"))
}
