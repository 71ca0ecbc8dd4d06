package migrations

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// BuildUncheckedDriftNotice is for a watched database whose drift check has never worked.
func BuildUncheckedDriftNotice(target ops.Target, cause error) answer.View {
	title := "dbbot cannot check " + answer.ShortName(target.Database) + " for changes outside migrations"
	view := answer.NewShort(ops.Unknown, title)
	view.Lead = answer.PlainText(ops.Redact(ops.ErrorMessageWithHint(cause, "See dbbot's log.")))

	status := answer.LiteralSpan("/db migrate status " + command.QuoteArg(target.Database))
	view.Notes = []answer.Text{
		answer.Textf("dbbot keeps trying, and says this only once. %v shows whether the check works.", status),
	}
	return *view
}
