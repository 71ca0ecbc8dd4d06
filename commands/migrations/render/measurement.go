package render

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
)

// BuildMeasurement returns the sections for requests.CardFacts.Rehearsal. They have their advice, because no plan has
// it.
func BuildMeasurement(m proposal.Measurement) []answer.Section {
	trial := buildMeasuredSection(m.Trial)
	trial.Title = m.Trial.Topic.Title

	sections := []answer.Section{trial}
	for _, fact := range m.Facts {
		sections = append(sections, buildMeasuredSection(fact))
	}
	return sections
}

func buildMeasuredSection(h proposal.Harm) answer.Section {
	return answer.Section{
		ID:       h.Topic.ID,
		Title:    h.Label,
		Subject:  h.Subject,
		Forecast: h.Forecast,
		Severity: h.Level,
		Summary:  h.Sentence,
		Lines:    h.Advice,
		Buttons:  h.Buttons,
	}
}
