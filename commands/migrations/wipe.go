package migrations

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// describeWipes warns of the oldest loss of data. It changes nothing about the approval, because the problem stays
// open after a restore until the next check.
func describeWipes(wipes []problem.Problem) []proposal.Harm {
	if len(wipes) == 0 {
		return nil
	}

	wipe := wipes[len(wipes)-1]
	const format = "%s has lost data since %v, and migrations would open an empty application."
	restore := answer.LiteralSpan("/db restore " + command.QuoteArg(wipe.Database))
	note := proposal.Note{
		Topic:    ops.Topic{ID: "wiped", Title: "Lost data"},
		Level:    ops.Warning,
		Sentence: answer.Textf(format, answer.ShortName(wipe.Database), answer.MomentSpan(wipe.Since)),
		Advice: []answer.Text{
			answer.Textf("Migrations do not bring it back. Unless you have just restored it, begin with %v.", restore),
		},
	}
	return []proposal.Harm{{Note: note, Forecast: "data is missing"}}
}
