package query

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Grants are the statements after which the login for queries can read exactly the columns that are not hidden.
// Requests store them.
type Grants struct {
	Role       string
	Statements []string
	Granted    []string // as table.column
	Revoked    []string // as table.column
	Hidden     []string // as table.column; only of the tables that the statements change

	ColumnRevocations []string `json:"-"` // the statements that take single columns away

	SystemID, NeonTimeline, DatabaseName string `json:"-"` // where they were planned
}

const grantTimeout = 30 * time.Second

// grantableTablesSQL selects the tables of the current role's application, for the role $1.
// Views are left out, because they can show hidden columns.
const grantableTablesSQL = `
WITH reader AS (SELECT quote_ident($1)::regrole::oid AS oid),
wanted AS (
  SELECT c.oid, false AS is_in_path FROM pg_class c
  WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND pg_has_role(c.relowner, 'USAGE')
    AND c.oid IN (` + ownership.RelationsSQL + `))
`

// PlanGrants compares the grants with the tables. It only reads. Errors are *ops.Error.
func (s *Service) PlanGrants(ctx context.Context, database string) (grants Grants, _ error) {
	d := s.databases[database]
	if _, fault := connect.ParseAddress(d.URL); fault != nil {
		return Grants{}, fault.ErrorFor("The query_url of " + ops.PrintableName(database))
	}

	err := s.useOwnerSession(ctx, d, func(ctx context.Context, owner connect.Reader) error {
		tables, err := d.readTables(ctx, owner, grantableTablesSQL, d.roleName())
		if err != nil {
			return err
		}
		grants = Grants{Role: d.roleName()}
		for _, table := range tables {
			grants.addTable(table)
		}

		const identitySQL = "SELECT system_identifier::text, " + connect.NeonTimelineSQL + ", current_database()::text FROM pg_control_system()"
		return owner.QueryRow(ctx, identitySQL).Scan(&grants.SystemID, &grants.NeonTimeline, &grants.DatabaseName)
	})
	return grants, err
}

// ApplyGrants runs all statements in one transaction. Errors are *ops.Error.
func (s *Service) ApplyGrants(ctx context.Context, database string, grants Grants) error {
	return s.useOwnerSession(ctx, s.databases[database], grants.apply)
}

func (g Grants) apply(ctx context.Context, owner connect.Reader) error {
	if len(g.Statements) == 0 {
		return nil
	}

	var batch pgx.Batch
	connect.QueueStatements(&batch, g.Statements...)
	return owner.SendBatch(ctx, &batch).Close()
}

// useOwnerSession calls work with a session of the tables' owner, and again if that session turns out to be lost.
func (s *Service) useOwnerSession(
	ctx context.Context, d Database, work func(context.Context, connect.Reader) error,
) error {
	if d.OwnerURL == "" {
		return &ops.Error{
			Message: "dbbot cannot grant columns of " + ops.PrintableName(d.Name) + ", because it has no login of their owner.",
			Hint:    "Ask dbbot's operator to set migrate_url.",
		}
	}

	ctx, cancel := context.WithTimeout(ctx, grantTimeout)
	defer cancel()
	options := connect.Options{URL: d.OwnerURL, DisplayName: d.Name, URLSetting: "migrate_url", Application: "dbbot"}
	err := s.Keeper.Use(ctx, options, func(ctx context.Context, conn *pgx.Conn) error {
		if err := options.ApplySettings(ctx, conn); err != nil { // the URL may name a role
			return err
		}
		settings := map[string]string{"lock_timeout": fmt.Sprint(lockTimeout.Milliseconds())}
		return work(ctx, connect.Reader{Conn: conn, Settings: settings, IsForCatalog: true})
	})
	if err != nil {
		return options.ExplainError(err)
	}
	return nil
}

// addTable replaces a grant on the whole table by grants on columns, because it would include every future column.
func (g *Grants) addTable(table Table) {
	role := sqltree.QuoteIdentifier(g.Role)
	toRevoke := table.selectColumns(func(c TableColumn) bool { return c.IsHidden && (c.HasGrant || table.HasTableGrant) })
	toGrant := table.selectColumns(func(c TableColumn) bool { return !c.IsHidden && (!c.IsReadable || table.HasTableGrant) })
	needsSchema := !table.CanUseSchema && len(table.HiddenColumns()) < len(table.Columns)
	if len(toRevoke)+len(toGrant) == 0 && !needsSchema {
		return
	}

	useSchema := fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s;", sqltree.QuoteIdentifier(table.Schema), role)
	if needsSchema && !slices.Contains(g.Statements, useSchema) {
		g.Statements = append(g.Statements, useSchema)
	}
	if table.HasTableGrant {
		g.Statements = append(g.Statements, fmt.Sprintf("REVOKE SELECT ON %s FROM %s;", table.sqlName(), role))
	} else if len(toRevoke) > 0 {
		const format = "REVOKE SELECT (%s) ON %s FROM %s;"
		revocation := fmt.Sprintf(format, sqltree.QuoteIdentifiers(toRevoke), table.sqlName(), role)
		g.Statements = append(g.Statements, revocation)
		g.ColumnRevocations = append(g.ColumnRevocations, revocation)
	}
	if len(toGrant) > 0 {
		const format = "GRANT SELECT (%s) ON %s TO %s;"
		g.Statements = append(g.Statements, fmt.Sprintf(format, sqltree.QuoteIdentifiers(toGrant), table.sqlName(), role))
	}

	g.Granted = append(g.Granted, table.Qualify(toGrant)...)
	g.Revoked = append(g.Revoked, table.Qualify(toRevoke)...)
	g.Hidden = append(g.Hidden, table.Qualify(table.HiddenColumns())...)
}

// Qualify puts the table's name before the names of columns.
func (t Table) Qualify(columns []string) []string {
	return ops.Map(columns, func(column string) string { return t.DisplayName() + "." + column })
}
