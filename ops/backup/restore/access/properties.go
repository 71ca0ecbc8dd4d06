package access

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// ApplyProperties gives the scratch database its settings, privileges and connection limit. It returns what dbbot's
// role may not set, with the SQL to set it later.
func ApplyProperties(
	ctx context.Context, s *dbserver.Scratch, properties backup.DatabaseProperties,
) (refused []backup.IncompleteObject, err error) {
	name, finalName := connect.QuoteIdent(s.Name), connect.QuoteIdent(s.Target.Name)
	try := func(object, sql string) {
		if failure := s.Exec(ctx, dbserver.QueryTimeout, sql); failure != nil {
			refused = append(refused, restore.NewIncompleteObject(object, stateNotSet,
				strings.ReplaceAll(sql, name, finalName)+";", failure))
		}
	}

	// Remove the temporary settings of ApplySourceSettings.
	err = s.Exec(ctx, dbserver.QueryTimeout, "ALTER ROLE CURRENT_USER IN DATABASE "+name+" RESET ALL")
	if err != nil {
		return nil, dbserver.ExplainServerError(err)
	}
	refused = applySettings(ctx, s, "", properties.Settings)
	for _, role := range slices.Sorted(maps.Keys(properties.RoleSettings)) {
		refused = append(refused, applySettings(ctx, s, role, properties.RoleSettings[role])...)
	}

	if properties.Privileges != nil && !s.Target.IsCopy() { // see CloseCopy
		grants, err := buildGrantSQL(ctx, s, properties.Privileges)
		if err != nil {
			return nil, dbserver.ExplainServerError(err)
		}
		try("access to database "+finalName, grants)
	}
	if properties.ConnectionLimit >= 0 {
		try(connectionLimitObject, fmt.Sprintf("ALTER DATABASE %s CONNECTION LIMIT %d", name,
			properties.ConnectionLimit))
	}
	return refused, ctx.Err()
}

// CloseCopy lets only its owner, dbbot and the provider connect to a new copy. Its tables get the grants of the backup,
// which may have been revoked since.
func CloseCopy(ctx context.Context, s *dbserver.Scratch) error {
	const rolesSQL = `SELECT string_agg(quote_ident(rolname), ', ') FROM pg_roles
		WHERE rolname = session_user OR rolname = ANY ($1) OR oid IN (` + ownership.ProviderRolesSQL + `)`
	var roles string
	if err := s.Conn.QueryRow(ctx, rolesSQL, s.Target.DbbotRoles).Scan(&roles); err != nil {
		return dbserver.ExplainServerError(err)
	}

	const closeSQL = "REVOKE CONNECT ON DATABASE %[1]s FROM PUBLIC; GRANT CONNECT ON DATABASE %[1]s TO %[2]s"
	err := s.Exec(ctx, dbserver.QueryTimeout, fmt.Sprintf(closeSQL, connect.QuoteIdent(s.Name), roles))
	return dbserver.ExplainServerError(err)
}

// stateNotSet is the state of a property of the database that PostgreSQL has refused.
const stateNotSet = "not set"

// buildGrantSQL returns statements that set exactly the given privileges. They have the format of PostgreSQL's
// catalogue ("app=c/owner").
func buildGrantSQL(ctx context.Context, s *dbserver.Scratch, privileges []string) (sql string, err error) {
	rows, _ := s.Conn.Query(ctx, `SELECT CASE grantee WHEN 0 THEN '' ELSE pg_get_userbyid(grantee)::text END,
		privilege_type, is_grantable
		FROM aclexplode($1::text[]::aclitem[])`, privileges) // ForEachRow has its error
	sql = "REVOKE ALL ON DATABASE " + connect.QuoteIdent(s.Name) + " FROM PUBLIC"
	var grantee, privilege string
	var hasGrantOption bool
	_, err = pgx.ForEachRow(rows, []any{&grantee, &privilege, &hasGrantOption}, func() error {
		recipient := "PUBLIC"
		if grantee != "" {
			recipient = connect.QuoteIdent(grantee)
		}
		sql += "; GRANT " + privilege + " ON DATABASE " + connect.QuoteIdent(s.Name) + " TO " + recipient
		if hasGrantOption && grantee != "" {
			sql += " WITH GRANT OPTION"
		}
		return nil
	})
	return sql, err
}
