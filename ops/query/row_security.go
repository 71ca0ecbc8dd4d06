package query

import (
	"context"
	_ "embed"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

//go:embed sql/row_security.sql
var rowSecuritySQL string

// rowSecurityRoutine is the function of PostgreSQL that refuses a filtered table while row_security is off.
const rowSecurityRoutine = "check_enable_rls"

// filteredTable is a table to which row security applies.
type filteredTable struct {
	relationName
	IsReadByLogin bool // otherwise by the owner of a view
	HasOwnPolicy  bool // a policy for SELECT names the role that reads it
}

// readFilteredTables returns the filtered tables among these tables, and behind these views.
func readFilteredTables(ctx context.Context, conn *pgx.Conn, tables []Table) ([]filteredTable, error) {
	rows, _ := conn.Query(ctx, rowSecuritySQL, listOIDs(tables))
	return pgx.CollectRows(rows, pgx.RowToStructByPos[filteredTable])
}

func (f filteredTable) lacksPolicy() bool { return !f.HasOwnPolicy }

// allowOwnPolicies turns row security on if the team has written a policy for each filtered table. Otherwise it stays off,
// and PostgreSQL refuses the statement instead of leaving out rows.
func (s *session) allowOwnPolicies(ctx context.Context) error {
	filtered, err := readFilteredTables(ctx, s.conn, s.tables)
	s.closedTables = ops.Filter(filtered, filteredTable.lacksPolicy)
	if err != nil || len(filtered) == 0 || len(s.closedTables) > 0 {
		return err
	}
	return connect.ExecScript(ctx, s.conn, "SET LOCAL row_security = on")
}

func (s *session) explainRowSecurity(table filteredTable) *ops.Error {
	message := "Row security hides rows of " + ops.PrintableName(table.DisplayName()) + ", so the answer could be wrong."
	if !table.IsReadByLogin {
		return statementError(message, "It also applies to the owner of the view. Query the table itself.")
	}
	advice := ShowAllRowsAdvice(s.roleName(), table.sqlName())
	return ops.NewError(ops.Textf("%s", message), advice, ErrStatement)
}

// ShowAllRowsAdvice says how a role gets all rows. The table is quoted for SQL.
func ShowAllRowsAdvice(role, table string) ops.Text {
	role, table = ops.PrintableName(sqltree.QuoteIdentifier(role)), ops.Printable(table, maxErrorRunes)
	return ops.Textf("To show all rows, an administrator runs:\n%v\nOr add this to a migration:\n%v",
		ops.SQL("ALTER ROLE "+role+" BYPASSRLS"),
		ops.SQL("CREATE POLICY for_queries ON "+table+" FOR SELECT TO "+role+" USING (true)"))
}
