package rows

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// listUnprotectedTables returns the tables that get rows, and have row security only in the copy.
func (r restoreCard) listUnprotectedTables() (tables []string) {
	written := namesOfTables(r.Tables)
	for _, d := range r.Differences {
		if d.HasLostRowSecurity && slices.Contains(written, d.Table) {
			tables = append(tables, d.Table)
		}
	}
	return tables
}

// lostRowSecuritySection is nil if there are no tables.
func lostRowSecuritySection(tables []string) *answer.Section {
	if len(tables) == 0 {
		return nil
	}

	return &answer.Section{
		ID: "lost_row_security", Title: "Row security", Severity: ops.Warning,
		Summary: answer.Textf("Row security is off for %v, but was on in the copy. Every role with access reads all restored rows.",
			joinTableNames(tables)),
		Lines: answer.NonEmptyLines("Unless that is intended, turn it on and create the policies again with a migration."),
	}
}
