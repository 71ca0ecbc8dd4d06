package render

import (
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
)

// A card has its SQL only if its button Approve then stays within 900 pixels. These figures are for the local
// workspace at a width of 390 pixels.
const (
	runesPerTitleLine = 30
	runesPerTextLine  = 41
	runesPerCodeLine  = 39

	textLineHeight = 22
	codeLineHeight = 19
	maxCodeHeight  = 400
	partMargin     = 8
	codeMargin     = 26

	maxPlanHeight     = 630 // leaves room for the people and the buttons
	measurementHeight = 100 // what a rehearsal on all rows adds
)

func fitsPhone(short answer.View, awaitsMeasurement bool) bool {
	height := countWrappedLines(short.Title, runesPerTitleLine) * textLineHeight
	if awaitsMeasurement {
		height += measurementHeight
	}

	for _, part := range short.Parts {
		if part.Code != nil {
			text := answer.JoinNonEmpty("\n", part.Code.Title, part.Code.Text)
			height += codeMargin + min(maxCodeHeight, countWrappedLines(text, runesPerCodeLine)*codeLineHeight)
		} else if part.Section.ID != requests.CommitSectionID { // the request's reason replaces it
			text := answer.JoinTexts("\n", append([]answer.Text{part.Section.Summary}, part.Section.Lines...)...)
			height += partMargin + countWrappedLines(text.String(), runesPerTextLine)*textLineHeight
		}
	}
	return height <= maxPlanHeight
}

func countWrappedLines(text string, runesPerLine int) (count int) {
	for line := range strings.SplitSeq(text, "\n") {
		count += 1 + max(0, utf8.RuneCountInString(line)-1)/runesPerLine
	}
	return count
}
