package migrations

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// describeAppliedCopies warns of the files that have the SQL of an applied one.
func (m migrationPreview) describeAppliedCopies() []proposal.Note {
	return ops.Map(m.Status.FindAppliedCopies(ops.Map(m.steps, getStep)), func(c planner.AppliedCopy) proposal.Note {
		const format = "%v has the same SQL as %v, which is already applied."
		return proposal.Note{
			Topic:    ops.Topic{ID: "repeated_sql", Title: "Repeated SQL"},
			Level:    ops.Warning,
			Sentence: answer.Textf(format, answer.LiteralName(c.Name), answer.LiteralName(c.AppliedName)),
			Advice:   answer.NonEmptyLines("Check that this SQL should run again."),
		}
	})
}
