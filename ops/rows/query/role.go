package query

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// RoleRights says how the login for queries differs from one that can only read visible columns.
type RoleRights struct {
	Role           string
	IsPrivileged   bool     // a superuser, a role that creates roles or databases, or a member of another role
	CanWrite       bool     // to a table
	MaxConnections int      // -1 for no limit
	ExposedColumns []string // hidden, but readable; as table.column
	HiddenGrants   []string // those of ExposedColumns that were granted to the role itself
	VisibleCount   int
	UnusedPatterns []Pattern // they match no column, so they may have a typo
	ClosedTables   []string  // granted, but queries are refused because of row security; quoted for SQL
}

const roleRightsSQL = `
SELECT rolname::text,
  rolsuper OR rolcreaterole OR rolcreatedb OR rolreplication OR EXISTS (SELECT FROM pg_auth_members WHERE member = r.oid),
  EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p') AND n.nspname !~ '^(pg_|information_schema$)' AND has_schema_privilege(n.oid, 'USAGE')
      AND (has_any_column_privilege(c.oid, 'INSERT, UPDATE') OR has_table_privilege(c.oid, 'DELETE, TRUNCATE'))),
  rolconnlimit
FROM pg_roles r WHERE rolname = current_user`

const allTablesSQL = `
WITH reader AS (SELECT oid FROM pg_roles WHERE rolname = current_user),
wanted AS (
  SELECT c.oid, false AS is_in_path FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p', 'v', 'm') AND n.nspname !~ '^(pg_|information_schema$)')
`

// ReadRoleRights logs in as the role for queries. Errors are *ops.Error.
func (s *Service) ReadRoleRights(ctx context.Context, database string) (rights RoleRights, _ error) {
	d := s.databases[database]
	conn, err := d.openQuerySession(ctx, Copy{}, maxMessageBytes)
	if err != nil {
		return RoleRights{}, err
	}
	defer connect.Close(conn)

	var tables []Table
	defer connect.DiscardTransaction(ctx, conn)
	err = connect.ExecScript(ctx, conn, connect.BeginReadOnlySQL, connect.DiscardPointSQL, connect.CatalogSettingsSQL)
	if err == nil {
		err = conn.QueryRow(ctx, roleRightsSQL).Scan(
			&rights.Role, &rights.IsPrivileged, &rights.CanWrite, &rights.MaxConnections)
	}
	if err == nil {
		tables, err = d.readTables(ctx, conn, allTablesSQL)
	}
	if err == nil {
		rights.ClosedTables, err = readClosedTables(ctx, conn, tables)
	}
	if err != nil {
		return RoleRights{}, connect.Options{URL: d.URL, DisplayName: d.Name, URLSetting: "query_url"}.ExplainError(err)
	}

	rights.UnusedPatterns = slices.Clone(d.Hide)
	for _, table := range tables {
		rights.addTable(table)
	}
	return rights, nil
}

func readClosedTables(ctx context.Context, conn *pgx.Conn, tables []Table) ([]string, error) {
	granted := ops.Filter(tables, func(t Table) bool { return !t.IsView && t.CanUseSchema && len(t.visibleColumns()) > 0 })
	filtered, err := readFilteredTables(ctx, conn, granted, "")
	closed := ops.Filter(filtered, filteredTable.lacksPolicy)
	return ops.Map(closed, filteredTable.sqlName), err
}

func (r *RoleRights) addTable(table Table) {
	if table.CanUseSchema {
		r.ExposedColumns = append(r.ExposedColumns, table.Qualify(table.exposedColumns())...)
		granted := table.selectColumns(func(c TableColumn) bool { return c.IsHidden && c.HasGrant && !table.IsView })
		r.HiddenGrants = append(r.HiddenGrants, table.Qualify(granted)...)
	}
	if table.CanUseSchema && table.IsOfApplication {
		r.VisibleCount += len(table.visibleColumns())
	}

	r.UnusedPatterns = slices.DeleteFunc(r.UnusedPatterns, func(p Pattern) bool {
		return slices.ContainsFunc(table.Columns, func(c TableColumn) bool { return table.matchesPattern(p, c.Name) })
	})
}

// CreateRoleSQL creates a login for queries, without a password. It has no connection limit, because a pooler keeps
// a connection open for each database after a query.
func CreateRoleSQL(role, database string) string {
	return fmt.Sprintf("CREATE ROLE %[1]s LOGIN;\nGRANT CONNECT ON DATABASE %s TO %[1]s;",
		sqltree.QuoteIdentifier(role), sqltree.QuoteIdentifier(database))
}

// ownerPathSQL selects the schemas in the search path of the database's owner. Its setting for this database comes first.
const ownerPathSQL = `
SELECT pg_catalog.set_config('search_path', pg_catalog.replace(coalesce((
    SELECT pg_catalog.substr(setting, 13) FROM pg_catalog.pg_db_role_setting, pg_catalog.unnest(setconfig) setting
    WHERE setrole = d.datdba AND setdatabase IN (0, d.oid) AND setting LIKE 'search_path=%' ORDER BY setdatabase DESC LIMIT 1),
  pg_catalog.current_setting('search_path')), '"$user"', d.datdba::pg_catalog.regrole::pg_catalog.text), true)
FROM pg_catalog.pg_database d WHERE datname = pg_catalog.current_database()`

// PlanOptionalRights returns the statements after which a role sees all rows, and finds names as the application does. Queries
// work without them. The connection has the login of an owner or an administrator. Only a new role bypasses row
// security, because policies in any database of the server may limit an existing one.
func PlanOptionalRights(ctx context.Context, conn *pgx.Conn, role string, isNewRole bool) (statements []string, _ error) {
	var database string
	var schemas []string
	err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, ownerPathSQL); err != nil {
			return err
		}
		const sql = `SELECT pg_catalog.current_database()::pg_catalog.text, pg_catalog.current_schemas(false)::pg_catalog.text[]`
		return tx.QueryRow(ctx, sql).Scan(&database, &schemas)
	})

	role = sqltree.QuoteIdentifier(role)
	if isNewRole {
		statements = append(statements, "ALTER ROLE "+role+" BYPASSRLS;")
	}
	if len(schemas) == 0 || slices.Equal(schemas, []string{"public"}) {
		return statements, err
	}

	const setPath = "ALTER ROLE %s IN DATABASE %s SET search_path = %s;"
	statements = append(statements, fmt.Sprintf(setPath, role, sqltree.QuoteIdentifier(database), sqltree.QuoteIdentifiers(schemas)))
	for _, schema := range schemas {
		statements = append(statements, fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s;", sqltree.QuoteIdentifier(schema), role))
	}
	return statements, err
}
