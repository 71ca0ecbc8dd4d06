package queries

import (
	"context"
	"encoding/json"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// WithNewColumnGrants wraps a command that can add columns. Its plan then includes the grants for them, so that they need
// no second approval. After a crash, the first query that needs such a column offers the grants.
func (t Tools) WithNewColumnGrants(c command.Command) command.Command {
	bind := c.Bind
	c.Bind = func(v command.Values) (command.BoundCall, error) {
		bound, err := bind(v)
		if bound.Change != nil && t.isConfigured(bound.Targets[0]) {
			bound.Change = t.addGrantStep(*bound.Change)
		}
		return bound, err
	}
	return c
}

func (t Tools) addGrantStep(change command.BoundChange) *command.BoundChange {
	extended := change
	extended.Plan = func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) {
		planned, err := change.Plan(ctx)
		note := answer.Textf("%v gets any new columns, except hidden ones.", answer.LiteralSpan("/db query"))
		planned.View.Notes = append(planned.View.Notes, note)
		return planned, err
	}

	extended.Run = func(ctx context.Context, r approval.Request, plan json.RawMessage, progress ops.Progress) (answer.View, error) {
		old, grantErr := t.Service.ListColumns(ctx, r.Target.Database)
		outcome, err := change.Run(ctx, r, plan, progress)

		var grants query.Grants
		if grantErr == nil { // also after a failure, because earlier migrations of the plan stay
			grants, grantErr = t.Service.GrantNewColumns(ctx, r.Target.Database, old)
		}
		if err == nil {
			outcome = reportGrants(outcome, grants, grantErr, r.Target)
		}
		return outcome, err
	}
	return &extended
}

func reportGrants(outcome answer.View, grants query.Grants, err error, target ops.Target) answer.View {
	if err != nil {
		section := answer.Paragraph(ops.NoSeverity, answer.PlainText("dbbot could not grant new columns for queries. "+ops.ErrorMessage(err, "")))
		section.ID, section.Buttons = "ungranted_columns", []answer.Button{grantButton(target)}
		outcome.AddSections(section)
		return outcome
	}
	if len(grants.Granted) == 0 {
		return outcome
	}
	return outcome.WithNotes(answer.Textf("%v can now read %v.", answer.LiteralSpan("/db query"), columnNames(grants.Granted)))
}
