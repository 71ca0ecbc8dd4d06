package migrations

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// wipeForecast begins the title of a pending request.
const wipeForecast = "Data is missing: "

// addWipeWarning begins both levels of a plan with the loss of data. It changes nothing about the approval, because
// the problem stays open after a restore until the next check.
func addWipeWarning(view *answer.View, wipe problem.Problem) {
	restore := answer.LiteralSpan("/db restore " + command.QuoteArg(wipe.Database))
	section := answer.Section{
		ID: "wiped", Title: "Lost data", Severity: ops.Warning,
		Summary: answer.Textf(
			"%s has lost data since %v. Migrations do not bring it back, and would open an empty application.",
			answer.ShortName(wipe.Database), answer.MomentSpan(wipe.Since)),
		Lines: []answer.Text{answer.Textf("Unless you have just restored it, begin with %v.", restore)},
	}

	view.Severity = max(view.Severity, section.Severity)
	view.Parts = slices.Insert(view.Parts, 0, answer.Part{Section: &section})

	short := view.Short
	short.Severity = max(short.Severity, section.Severity)
	short.Title = wipeForecast + short.Title
	short.Forecast = wipeForecast + short.Forecast

	isReassurance := func(part answer.Part) bool { return part.Section != nil && part.Section.Severity == ops.OK }
	short.Parts = slices.DeleteFunc(short.Parts, isReassurance)
	short.Parts = slices.Insert(short.Parts, 0, answer.Part{Section: requests.AsParagraph(section)})
}
