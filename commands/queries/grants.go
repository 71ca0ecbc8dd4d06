package queries

import (
	"context"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// GrantColumnsCommand grants the columns that are not hidden to the login for queries, and revokes the hidden ones.
func GrantColumnsCommand(t Tools) command.Command {
	return command.ChangeCommand(command.Change[ops.Target, query.Grants]{
		CommandInfo: command.GrantColumnsInfo,
		Parse: func(v command.Values) (ops.Target, ops.Target, error) {
			return v.Databases()[0], v.Databases()[0], nil
		},
		Plan: t.planGrants,
		Run: func(ctx context.Context, r approval.Request, grants query.Grants, _ ops.Progress) (answer.View, error) {
			if err := t.Service.ApplyGrants(ctx, r.Target.Database, grants); err != nil {
				return answer.View{}, err
			}
			return grantedView(grants), nil
		},
		InspectOrphaned: t.inspectGrants,
	})
}

func (t Tools) planGrants(ctx context.Context, target ops.Target) (planned command.PlannedChange[query.Grants], _ error) {
	name := ops.PrintableName(target.Database)
	if !t.isConfigured(target) {
		return planned, &ops.Error{Message: "Queries are off for " + name + ".", Hint: t.adviseQueries()}
	}

	grants, err := t.Service.PlanGrants(ctx, target.Database)
	if err != nil {
		return planned, err
	}
	if len(grants.Statements) == 0 {
		return planned, &ops.Error{Message: "Nothing to grant: queries can read all columns of " + name + " that are not hidden."}
	}

	planned.Plan, planned.View = grants, grantsPlanView(grants)
	planned.View.Scope.Objects = slices.Concat(grants.Granted, grants.Revoked)
	planned.DatabaseIdentity = approval.IdentifyDatabase(grants.SystemID, grants.NeonTimeline, grants.DatabaseName)
	return planned, nil
}

func grantsPlanView(grants query.Grants) answer.View {
	title := "Let queries read " + ops.FormatCount(len(grants.Granted), "more column")
	if len(grants.Granted) == 0 {
		title = "Update the grants for queries"
	}

	short := answer.NewShort(ops.NoSeverity, title)
	if len(grants.Revoked) > 0 {
		short.AddParagraph(ops.NoSeverity, answer.Textf("Hides %v.", columnNames(grants.Revoked))).ID = "revoked_columns"
	}
	short.AddCode("", strings.Join(grants.Statements, "\n"))
	if len(grants.Hidden) > 0 {
		short.AddParagraph(ops.NoSeverity, answer.Textf("Hidden: %v.", columnNames(grants.Hidden))).ID = "hidden_columns"
	}
	return answer.View{Title: "Grants for queries", Parts: short.Parts, Short: short}
}

func grantedView(grants query.Grants) answer.View {
	lead := answer.PlainText("Queries can read all columns that are not hidden.")
	short := answer.NewShort(ops.NoSeverity, "Updated the grants for queries")
	if len(grants.Granted) > 0 {
		short.Title = "Queries can read " + ops.FormatCount(len(grants.Granted), "more column")
		lead = answer.Textf("Granted %v.", columnNames(grants.Granted))
	}

	short.Lead = lead
	return answer.View{Title: "Granted", Lead: lead, Short: short}
}

// inspectGrants plans again. The statements run in one transaction, so either all of them are missing or none.
func (t Tools) inspectGrants(
	ctx context.Context, r approval.Request, approved query.Grants,
) (command.ChangeOutcome, answer.View, error) {
	missing, err := t.Service.PlanGrants(ctx, r.Target.Database)
	switch {
	case err != nil:
		return command.ChangeUnclear, answer.View{}, err
	case len(missing.Statements) == 0:
		return command.ChangeDone, grantedView(approved), nil
	case slices.Equal(missing.Statements, approved.Statements):
		return command.ChangeNotDone, answer.View{}, nil
	}
	return command.ChangeUnclear, answer.View{}, nil
}
