package migrations

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
)

// maxEffectsOnCard limits the effects of one kind on a card. The others are in the details.
const maxEffectsOnCard = 3

// effect is one thing that the migrations change for the application, in a few lines.
type effect []answer.Text

// effectGroup has the effects of one kind. Without a summary, the section begins with the first effect.
type effectGroup struct {
	section answer.Section
	effects []effect
	advice  string

	minorEffects []effect // only the details have them
}

// toSection returns the section with the first effects, and the other effects. The section is nil if there is nothing to say.
func (e effectGroup) toSection() (_ *answer.Section, rest []effect) {
	if len(e.effects) == 0 && len(e.section.Summary) == 0 {
		e.effects, e.minorEffects, e.section.OnlyInFull = e.minorEffects, nil, true
	}

	shown := min(len(e.effects), maxEffectsOnCard)
	lines := answer.NonEmptyTexts(append([]answer.Text{e.section.Summary}, slices.Concat(e.effects[:shown]...)...)...)
	if len(lines) == 0 {
		return nil, nil
	}

	if shown < len(e.effects) {
		lines = append(lines, answer.Textf("These are %d of %d. The full plan has all of them.", shown, len(e.effects)))
	}
	e.section.Summary, e.section.Lines = lines[0], append(lines[1:], answer.NonEmptyLines(e.advice)...)
	return &e.section, slices.Concat(e.effects[shown:], e.minorEffects)
}
