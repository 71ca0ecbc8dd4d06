package saved

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// savedParent joins a saved row k with the saved row p to which its old values refer.
type savedParent struct {
	sourceSQL  string
	matchSQL   string
	returnsSQL string // is matchSQL, if k can refer to p only after the return of p
}

func (r Rows) findSavedParent(t Table, key ForeignKey) (_ savedParent, isSaved bool) {
	parent, isSaved := r.findTable(key.ReferencedTable)
	columns := ops.Map(key.Columns, t.FindColumn)
	referenced := ops.Map(key.ReferencedColumns, parent.FindColumn)
	if !isSaved || !parent.HasSavedRows() || slices.Contains(slices.Concat(columns, referenced), Column{}) {
		return savedParent{}, false
	}

	// An updated row has its key only once.
	referencedValues := ops.Map(referenced, func(c Column) string {
		return fmt.Sprintf("((p.key || p.was) ->> %s)::%s", c.BuildFieldSQL(), c.Type)
	})
	matchSQL := "p.relation = " + parent.Name.FormatLiteral() + " AND " +
		key.buildReferenceSQL(ops.Map(columns, buildOldValueSQL), referencedValues)

	return savedParent{
		sourceSQL:  r.nameSource(parent),
		matchSQL:   matchSQL,
		returnsSQL: matchSQL + " AND p.was ?| " + buildFieldsSQL(referenced),
	}, true
}

// buildPairsSQL selects the places of the table's saved rows k, and of the saved rows p that meet a condition.
func (r Rows) buildPairsSQL(t Table, parentSourceSQL, conditionSQL string) string {
	return fmt.Sprintf("SELECT k.ctid, p.ctid FROM %s k JOIN %s p ON %s WHERE %s",
		r.nameSource(t), parentSourceSQL, conditionSQL, t.BuildIsSavedSQL())
}

// buildReturningParentsSQL selects the places of saved rows, and of the saved rows that must return with them.
func (r Rows) buildReturningParentsSQL() string {
	queries := []string{"SELECT NULL::tid, NULL::tid"}
	for _, t := range r.Tables {
		for _, key := range t.listOwnKeys() {
			if parent, isSaved := r.findSavedParent(t, key); isSaved {
				queries = append(queries, r.buildPairsSQL(t, parent.sourceSQL, parent.returnsSQL))
			}
		}
	}
	return strings.Join(queries, "\n        UNION ALL ")
}

// buildLacksSavedParentSQL continues a condition: these rows do not bring back the parent of k. It may be empty.
func (r Rows) buildLacksSavedParentSQL(t Table, key ForeignKey) string {
	parent, isSaved := r.findSavedParent(t, key)
	if !isSaved {
		return ""
	}
	return " AND NOT EXISTS (SELECT FROM " + parent.sourceSQL + " p WHERE " + parent.returnsSQL + ")"
}

// buildLacksReturningParentSQL is buildLacksSavedParentSQL for all changes that the request undoes.
func (r Rows) buildLacksReturningParentSQL(t Table, key ForeignKey) (sql string) {
	for _, change := range append([]Rows{r}, r.Others...) {
		sql += change.buildLacksSavedParentSQL(t, key)
	}
	return sql
}
