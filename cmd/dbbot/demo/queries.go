package demo

import (
	"context"
	"fmt"

	"github.com/dbbot/dbbot/ops/rows/query"
)

// hiddenColumn is the column that no query can read: the e-mail addresses of the customers.
var hiddenColumn = query.Pattern{Schema: "*", Table: "customers", Column: "email"}

// allowQueries creates the role for /db query, and grants it the visible columns like `/db columns grant`.
// It must run before the databases are copied or backed up, so that queries still work after a restore.
func (d *demoShop) allowQueries(ctx context.Context) error {
	err := d.exec(ctx, "postgres",
		query.CreateRoleSQL(d.queryRole.name, "shop"), // every role may connect to reporting
		fmt.Sprintf("ALTER ROLE %s PASSWORD '%s'", d.queryRole.name, d.queryRole.password))
	if err != nil {
		return err
	}

	for _, name := range []string{"shop", "reporting"} {
		queries := query.NewService([]query.Database{{
			Name: name, URL: d.databaseURL(d.queryRole, name), OwnerURL: d.databaseURL(d.ownerRole, name),
			Hide: []query.Pattern{hiddenColumn},
		}})

		grants, err := queries.PlanGrants(ctx, name)
		if err != nil {
			return err
		}
		if err := queries.ApplyGrants(ctx, name, grants); err != nil {
			return err
		}
	}
	return nil
}
