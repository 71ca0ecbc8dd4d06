package rows

import (
	"context"
	"errors"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rows/query"
)

// planWithoutTellingHiddenValues gives a statement that reads more than a query can a card, whatever the rows are. Only
// the requester would see a refusal, and "No row matches" would let them test hidden values unnoticed. If nobody must
// approve it, as in a series, such a statement is refused: it could copy a hidden column into a visible one.
func (t Tools) planWithoutTellingHiddenValues(
	ctx context.Context, wanted wantedStatement,
) (planned command.PlannedChange[rowChangePlan], _ error) {
	plan := rowChangePlan{Alias: wanted.target.Database, SQL: wanted.sql, Series: wanted.series}
	if wanted.Kind() != script.KindRows || !t.Databases[plan.Alias].HasQueryLogin {
		return t.previewStatement(ctx, wanted, plan)
	}

	hasApprovers := t.Policy.Rule(wanted.Risk(), wanted.target).Approve != nil
	server, err := t.checkReads(ctx, plan)
	switch {
	case err == nil:
		return t.previewStatement(ctx, wanted, plan)
	case server.Database == "": // dbbot could not connect
		return planned, err
	case !hasApprovers || wanted.series != 0:
		return planned, newHiddenReadError(err, hasApprovers)
	}

	planned, err = t.previewStatement(ctx, wanted, plan)
	if err == nil {
		return planned, nil
	}

	plan.Refusal = ops.ErrorMessage(err, "dbbot could not count its rows.")
	return plan.toPlannedChange(server, plan.refusalView()), nil
}

// checkReads fails unless a query could read all that the statements read. It reads no rows.
func (t Tools) checkReads(ctx context.Context, plan rowChangePlan) (server apply.Server, err error) {
	for _, statement := range plan.listRowStatements() {
		server, err = t.Statements.RunReadOnly(ctx, plan.Alias, t.Queries.CheckReads(plan.Alias, statement.SQL))
		if err != nil {
			break
		}
	}
	return server, err
}

func newHiddenReadError(hidden error, hasApprovers bool) error {
	if !errors.Is(hidden, query.ErrStatement) {
		return hidden
	}

	refusal := &ops.Error{
		Message: "Without an approval, a statement can read only what a query can. " + ops.ErrorMessage(hidden, "") +
			" Nothing was run.",
		Hint: "Use other columns and fixed values, or write a migration. " +
			"dbbot's operator can also add approve: to change in the policy.",
	}
	if hasApprovers {
		refusal.Hint = "Request it without the series, so that people approve it."
	}
	return refusal
}

func (r rowChangePlan) refusalView() answer.View {
	const title = "A statement that would change nothing"
	const reason = "It reads more than a query can, so dbbot answers here and not in private. You can withdraw it."

	view := answer.View{Title: title, Lead: answer.PlainText(r.Refusal + " " + reason)}
	view.Short = answer.NewShort(ops.NoSeverity, title)
	view.Short.AddParagraph(ops.NoSeverity, view.Lead)
	view.AddCode("SQL", r.SQL)
	view.Short.AddCode("SQL", r.SQL)
	return view
}
