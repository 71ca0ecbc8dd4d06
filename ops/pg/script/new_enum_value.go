package script

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// maxSeparatedEnumValues limits the search for uses of new values, which reads the rest of the file for each value.
const maxSeparatedEnumValues = 100

// separateNewEnumValues takes ALTER TYPE … ADD VALUE out of the file's transaction if a later statement uses the value. PostgreSQL refuses
// to use it before the commit (55P04). A transaction that the file itself begins stays as it is.
func separateNewEnumValues(statements []Statement) {
	hasBegun, valueCount := false, 0
	for i, s := range statements {
		if sqltree.IsTransactionBoundary(s.Node) {
			hasBegun = !s.EndsTransaction() || s.Node.GetTransactionStmt().GetChain()
			continue
		}
		change := s.Node.GetAlterEnumStmt()
		if hasBegun || change == nil || change.GetOldVal() != "" || valueCount == maxSeparatedEnumValues {
			continue
		}
		valueCount++
		for _, later := range statements[i+1:] {
			if later.EndsTransaction() {
				break
			}
			if mentionsEnumValue(later.Text, change.GetNewVal()) {
				statements[i].ForbidsTransaction = true
				break
			}
		}
	}
}

// mentionsEnumValue reports whether the SQL has the value as a string, or in the text of an array. The string may belong to another type.
func mentionsEnumValue(sql, value string) bool {
	value = strings.ReplaceAll(value, "'", "''")
	forms := []string{"'" + value + "'", "{" + value + "}", "{" + value + ",", "," + value + "}"}
	return slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(sql, form) })
}
