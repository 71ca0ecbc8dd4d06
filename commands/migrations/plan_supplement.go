package migrations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
)

// buildSupplementView is the short answer for somebody who has just read the card: the details that the card lacks.
// It returns nil if the card is outdated.
func (m migrationPreview) buildSupplementView(shownPlan string) *answer.View {
	current := *m.shortPlanView(reader{Asker: command.UnrestrictedAsker})
	if requests.IdentifyShortPlan(current) != shownPlan {
		return nil
	}

	card, _ := answer.TruncateForMessage(current)
	content := readCardContent(card, m.Findings)

	count := ops.FormatCount(len(m.steps), "migration")
	title := fmt.Sprintf("How %s would run on %s", count, answer.ShortName(m.Target.Database))
	supplement := answer.NewShort(card.Severity, title)
	supplement.NotChecked = card.NotChecked
	supplement.Notes = card.Notes

	for _, part := range command.WithoutButtons(m.planView()).Parts {
		switch {
		case part.Section != nil:
			supplement.AddSections(content.removeShownLines(*part.Section))
		case part.Code != nil && !strings.Contains(content.text, part.Code.Text):
			supplement.Parts = append(supplement.Parts, part)
		}
	}
	supplement.AddParagraph(ops.Warning, m.policyRefusals()...)
	return supplement
}

// cardContent is what a card shows.
type cardContent struct {
	text     string
	messages []string // of the findings on the card, which the details word differently
}

func readCardContent(card answer.View, findings []lint.Finding) cardContent {
	var lines []string
	for _, part := range card.Parts {
		if part.Code != nil {
			lines = append(lines, part.Code.Text)
		}
		if part.Section != nil {
			lines = append(lines, part.Section.Summary.String())
			lines = append(lines, ops.Map(part.Section.Lines, answer.Text.String)...)
		}
	}

	content := cardContent{text: strings.Join(lines, "\n")}
	for _, f := range findings {
		introducesQuery := f.OffendingRowsSQL != "" // without the finding, nobody knows which rows the query finds
		if f.Message != "" && !introducesQuery && strings.Contains(content.text, f.Message) {
			content.messages = append(content.messages, f.Message)
		}
	}
	return content
}

// removeShownLines returns what a section adds to the card, or nil if that is nothing.
func (c cardContent) removeShownLines(section answer.Section) *answer.Section {
	if section.ID == "data_loss" || section.ID == "risks" { // the section of each file has its findings
		return nil
	}

	section.Lines = slices.DeleteFunc(slices.Clone(section.Lines), c.showsLine)
	if !c.showsLine(section.Summary) {
		return &section
	}
	section.Summary = nil
	if len(section.Lines) == 0 {
		return nil
	}
	return &section
}

func (c cardContent) showsLine(line answer.Text) bool {
	if len(line) > 0 { // the card has advice as a sentence, and the details have it as a comment in SQL
		if advice, isComment := strings.CutPrefix(line[len(line)-1].Text, "-- "); isComment {
			return strings.Contains(c.text, advice)
		}
	}

	text := line.String()
	isInLine := func(message string) bool { return strings.Contains(text, message) }
	return strings.Contains(c.text, text) || slices.ContainsFunc(c.messages, isInLine)
}
