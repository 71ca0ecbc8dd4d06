package migrations

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// appliedCopiesSection warns of the files that have the SQL of an applied one. It is nil if there are none.
func (m migrationPreview) appliedCopiesSection() *answer.Section {
	if len(m.appliedCopies) == 0 {
		return nil
	}

	lines := ops.Map(m.appliedCopies, func(c planner.AppliedCopy) answer.Text {
		return answer.Textf("%v has the same SQL as %v, which is already applied.",
			answer.LiteralName(c.Name), answer.LiteralName(c.AppliedName))
	})
	lines = answer.TruncateLines(1+maxShownRisks, lines, "and %d more files")
	lines = append(lines, answer.PlainText("Check that this SQL should run again."))

	section := answer.Section{ID: "repeated_sql", Title: "Repeated SQL", Severity: ops.Warning}
	return fillSection(section, lines)
}
