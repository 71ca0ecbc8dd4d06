package execute

import (
	"context"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/inspect"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/plan"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/query"
)

func (e *Executor) enableQueries(ctx context.Context, a plan.EnableQueries) error {
	if err := e.folder.Validate(a.Settings.Text, a.Settings.Secrets); err != nil {
		return &ops.Error{
			Message: "/db query stays off, because dbbot could not add its settings to the configuration.",
			Hint:    "Add them as the manual's page on queries describes.",
			Cause:   err,
		}
	}
	if err := e.createQueryRole(ctx, a.Role); err != nil {
		reason := ops.Redact(terminal.InnermostErrorMessage(err))
		return &ops.Error{
			Message: "/db query stays off, because its role could not be created: " + reason,
			Hint:    "The manual's page on queries has the SQL for somebody who can create roles.",
		}
	}
	return e.writeConfig(a.Settings)
}

func (e *Executor) createQueryRole(ctx context.Context, a plan.CreateQueryRole) error {
	conn, err := inspect.Open(ctx, a.Owner)
	if err != nil {
		return err
	}
	defer connect.Close(conn)

	role := a.Role
	create := query.CreateRoleSQL(role.Name, a.Owner.Database)
	required := []string{create, plan.SetPasswordSQL(role.Name, role.Password)}
	if role.Exists {
		database := sqltree.QuoteIdentifier(a.Owner.Database)
		required = []string{"GRANT CONNECT ON DATABASE " + database + " TO " + role.Name + ";"}
	}
	optional, err := query.PlanOptionalRights(ctx, conn, role.Name, !role.Exists)
	if err != nil {
		return err
	}
	return e.runStatements(ctx, a.Owner, plan.Statements{Required: required, Optional: optional})
}

func (e *Executor) grantColumns(ctx context.Context, a plan.GrantColumns) error {
	databases := e.folder.Config.QueryDatabases()
	for i := range databases {
		if databases[i].Name == a.Database {
			databases[i].OwnerURL = a.OwnerURL
		}
	}

	service := query.NewService(databases)
	grants, err := service.PlanGrants(ctx, a.Database)
	if err == nil {
		err = service.ApplyGrants(ctx, a.Database, grants)
	}
	if err != nil {
		return &ops.Error{
			Message: "The columns are not granted yet. " + ops.ErrorMessage(err, ""),
			Hint:    "Type /db columns grant " + a.Database + " in Slack.",
			Cause:   err,
		}
	}

	e.prompt.Printf("Granted %s to the role %s in %s.\n",
		ops.FormatCount(len(grants.Granted), "column"), grants.Role, a.Database)
	if len(grants.Hidden) > 0 {
		e.prompt.Println("Hidden: " + strings.Join(ops.Map(grants.Hidden, ops.PrintableName), ", ") + ".")
	}
	return nil
}

func (e *Executor) revokeHiddenColumns(ctx context.Context, a plan.RevokeHiddenColumns) error {
	service := query.NewService(e.folder.Config.QueryDatabases())
	grants, err := service.PlanGrants(ctx, a.Database)
	if err != nil || len(grants.ColumnRevocations) == 0 {
		return err
	}
	return service.ApplyGrants(ctx, a.Database, query.Grants{Statements: grants.ColumnRevocations})
}
