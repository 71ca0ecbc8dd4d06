package render

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
)

// AddStatement adds the proposal for one statement outside of migrations to both levels of its card.
func AddStatement(view *answer.View, p proposal.Proposal, sql string) {
	view.Buttons = ListHolderButtons(p, OnCard.Asker)

	file := p.Files[0]
	lines := append(slices.Clone(file.Lines), slices.Concat(ops.Map(file.Findings, DescribeFinding)...)...)
	view.AddSection(answer.Section{ID: "how_it_runs", Title: "How it runs", Severity: file.Level, Lines: lines})
	view.Parts = append(view.Parts, planWriter{}.listSections(p.WayBack.Notes, func(ops.Topic) bool { return true })...)
	view.AddCode("What runs", sql)

	view.Short.AddWithSeverity(BuildHarms(p, OnCard)...)
	wording.AddReadableSQL(view.Short, sql)
	view.Short.AddWithSeverity(BuildParagraphs(p.WayBack.Notes, OnCard)...)

	// Nobody can act on a gap without a level.
	gaps := ops.Filter(p.Gaps, func(n proposal.Note) bool { return n.Level != ops.NoSeverity })
	view.Short.AddSections(BuildParagraphs(gaps, OnCard)...)
}
