package query

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// supabaseUserColumns are the columns of auth.users that hold no secret.
var supabaseUserColumns = []string{"id", "email", "phone", "created_at", "last_sign_in_at"}

// explainForeignTable is about a table that is not the application's, so that dbbot never grants it. Supabase does not let its
// customers grant the schema auth, so its users need a view. The API does not serve the view's schema.
func (s *session) explainForeignTable(table Table) *ops.Error {
	message := "The table " + ops.PrintableName(table.DisplayName()) + " is not the application's, so dbbot does not grant it."
	if table.Schema != ownership.AuthSchema || table.Name != "users" {
		return statementError(message, "To read some of its columns, create a view of them in a migration, and grant the view.")
	}

	columns := table.selectColumns(func(c TableColumn) bool { return !c.IsHidden && slices.Contains(supabaseUserColumns, c.Name) })
	role := sqltree.QuoteIdentifier(s.roleName())
	migration := ops.SQL(
		"CREATE SCHEMA IF NOT EXISTS reports",
		"CREATE VIEW reports.auth_users AS SELECT "+sqltree.QuoteIdentifiers(columns)+" FROM auth.users",
		"GRANT USAGE ON SCHEMA reports TO "+role,
		"GRANT SELECT ON reports.auth_users TO "+role)
	hint := ops.Textf("Query %v instead, which has no secrets. If it does not exist, add this to a migration:\n%v",
		ops.Code("reports.auth_users"), migration)
	return ops.NewError(ops.Textf("%s", message), hint, ErrStatement)
}
