package answer

import "github.com/dbbot/dbbot/ops"

// This file has the sentences that the short answers of several commands share.

func NothingChangedView(state Text) View {
	const title = "Nothing changed"
	return View{Title: title, Lead: state}.WithShortTitle(title)
}

func UnknownOutcomeView(reason string) View {
	const title = "The outcome is unknown"
	return View{Title: title, Lead: PlainText(reason)}.WithShortTitle(title)
}

// maxShortListLines is how many tables, objects or faults a short answer names.
const maxShortListLines = 3

// FirstSentences returns the first sentences, and how many the details have. noun is what one sentence is about.
func FirstSentences(sentences []string, noun string) []Text {
	if len(sentences) <= maxShortListLines+1 {
		return PrintableLines(sentences)
	}

	total := Textf("The details have all %s.", ops.FormatCount(len(sentences), noun))
	return append(PrintableLines(sentences[:maxShortListLines]), total)
}
