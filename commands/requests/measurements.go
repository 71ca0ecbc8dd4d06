package requests

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// FailsOnRowsSectionID marks the result of a rehearsal in which a statement has failed.
const FailsOnRowsSectionID = "fails_on_real_rows"

// replaceEstimates puts each result of a rehearsal on all rows in the place of the paragraph with the same subject.
// Other problems come first, and replace the plan's good news. Other results come last.
func replaceEstimates(plan []answer.Part, results []answer.Section) []answer.Part {
	parts := slices.Clone(plan)
	if findWorstSeverity(results) >= ops.Warning {
		isGoodNews := func(p answer.Part) bool { return severityOf(p.Section) == ops.OK && !hasButtons(p) }
		parts = slices.DeleteFunc(parts, isGoodNews)
	}

	for _, result := range results {
		paragraph := AsParagraph(result)
		paragraph.Forecast = result.Forecast
		isEstimate := func(p answer.Part) bool {
			return result.Subject != "" && p.Section != nil && p.Section.Subject == result.Subject
		}

		place := slices.IndexFunc(parts, isEstimate)
		if place >= 0 && parts[place].Section.IsMeasured {
			continue
		}

		wasHarm := place >= 0 && parts[place].Section.Severity >= ops.Warning
		parts = slices.DeleteFunc(parts, isEstimate)
		if result.Severity >= ops.Warning {
			place = findPlaceOfHarm(parts, result.Severity)
		} else if place < 0 || wasHarm {
			place = len(parts)
		}
		if len(result.Summary) > 0 {
			parts = slices.Insert(parts, place, answer.Part{Section: paragraph})
		}
	}
	return parts
}

// findPlaceOfHarm returns the index behind the worse harms at the beginning.
func findPlaceOfHarm(parts []answer.Part, severity ops.Severity) (place int) {
	for place < len(parts) && severityOf(parts[place].Section) > severity {
		place++
	}
	return place
}

// updateForecast lets a title name the results of the rehearsal on all rows, instead of the estimates.
func (s storedViews) updateForecast(results []answer.Section) {
	short := s.plan.Short
	if short == nil || len(results) == 0 {
		return
	}

	switch {
	case results[0].ID == FailsOnRowsSectionID: // the other harms do not happen
		short.SetForecast(answer.FormatForecast([]answer.Part{{Section: &results[0]}}))
	case short.Forecast == answer.FormatForecast(short.Parts): // any other forecast is worse
		short.SetForecast(answer.FormatForecast(replaceEstimates(short.Parts, results)))
	}
}

func findWorstSeverity(sections []answer.Section) (worst ops.Severity) {
	for _, section := range sections {
		worst = max(worst, section.Severity)
	}
	return worst
}
