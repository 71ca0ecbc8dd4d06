package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/roles"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/scratchdb"
)

// applyProperties gives the scratch database its settings, privileges and connection limit. It returns what dbbot's role may
// not set, with the SQL to set it later.
func (s *scratchDatabase) applyProperties(ctx context.Context, properties backup.DatabaseProperties) (refused []backup.IncompleteObject, err error) {
	name, finalName := connect.QuoteIdent(s.name), connect.QuoteIdent(s.target.Name)
	try := func(object, sql string) {
		if failure := s.exec(ctx, queryTimeout, sql); failure != nil {
			refused = append(refused, newIncompleteObject(object, stateNotSet, strings.ReplaceAll(sql, name, finalName)+";", failure))
		}
	}

	// Remove the temporary settings of applySourceSettings.
	err = s.exec(ctx, queryTimeout, "ALTER ROLE CURRENT_USER IN DATABASE "+name+" RESET ALL")
	if err != nil {
		return nil, explainServerError(err)
	}
	refused = s.applySettings(ctx, "", properties.Settings)
	for _, role := range slices.Sorted(maps.Keys(properties.RoleSettings)) {
		refused = append(refused, s.applySettings(ctx, role, properties.RoleSettings[role])...)
	}

	if properties.Privileges != nil {
		grants, err := s.buildGrantSQL(ctx, properties.Privileges)
		if err != nil {
			return nil, explainServerError(err)
		}
		try("access to database "+finalName, grants)
	}
	if properties.ConnectionLimit >= 0 {
		try(connectionLimitObject, fmt.Sprintf("ALTER DATABASE %s CONNECTION LIMIT %d", name, properties.ConnectionLimit))
	}
	return refused, ctx.Err()
}

// stateNotSet is the state of a property of the database that PostgreSQL has refused.
const stateNotSet = "not set"

// mergeProperties returns the properties for a database that replaces the live one. It gets the settings of the backup, and
// keeps what somebody has added to the live database or changed about its access. A live database that was created anew has
// no such history, so the owner is the backup's if dbbot's role can restore it.
func (p *Preview) mergeProperties(saved, live backup.DatabaseProperties, isNewDatabase bool) backup.DatabaseProperties {
	merged := live
	merged.Settings = p.mergeSettings(settingScope{}, saved.Settings, live.Settings)
	merged.RoleSettings = map[string][]string{}
	for _, role := range listKeysOfBoth(saved.RoleSettings, live.RoleSettings) {
		merged.RoleSettings[role] = p.mergeSettings(settingScope{role: role}, saved.RoleSettings[role], live.RoleSettings[role])
	}

	if live.Privileges == nil {
		merged.Privileges = saved.Privileges
	}
	if live.ConnectionLimit < 0 {
		merged.ConnectionLimit = saved.ConnectionLimit
	}
	if isNewDatabase && !slices.Contains(p.foreignOwners, saved.Owner) {
		merged.Owner = saved.Owner
	}
	return merged
}

// mergeSettings adds a note about each live value that it replaces.
func (p *Preview) mergeSettings(scope settingScope, saved, live []string) []string {
	merged := slices.Clone(live)
	for _, setting := range saved {
		key := settingKey(setting)
		i := slices.IndexFunc(merged, func(other string) bool { return settingKey(other) == key })
		switch {
		case scope.isProviders(key):
		case i < 0:
			merged = append(merged, setting)
		case merged[i] != setting:
			merged[i] = setting
			p.addLastingNote("%s gets the value of the backup again.", capitalize(scope.describe(key)))
		}
	}
	return merged
}

// buildGrantSQL returns statements that set exactly the given privileges. They have the format of PostgreSQL's
// catalogue ("app=c/owner").
func (s *scratchDatabase) buildGrantSQL(ctx context.Context, privileges []string) (sql string, err error) {
	rows, _ := s.conn.Query(ctx, `SELECT CASE grantee WHEN 0 THEN '' ELSE pg_get_userbyid(grantee)::text END, privilege_type, is_grantable
		FROM aclexplode($1::text[]::aclitem[])`, privileges) // ForEachRow has its error
	sql = "REVOKE ALL ON DATABASE " + connect.QuoteIdent(s.name) + " FROM PUBLIC"
	var grantee, privilege string
	var hasGrantOption bool
	_, err = pgx.ForEachRow(rows, []any{&grantee, &privilege, &hasGrantOption}, func() error {
		recipient := "PUBLIC"
		if grantee != "" {
			recipient = connect.QuoteIdent(grantee)
		}
		sql += "; GRANT " + privilege + " ON DATABASE " + connect.QuoteIdent(s.name) + " TO " + recipient
		if hasGrantOption && grantee != "" {
			sql += " WITH GRANT OPTION"
		}
		return nil
	})
	return sql, err
}

// createRoles creates roles without login and returns their names. Like scratch databases, they are locked and marked,
// so that others can remove them if this process dies. unmarkRoles removes the mark.
func (s *server) createRoles(ctx context.Context, names []string, id backup.ID) (created []string, err error) {
	mark := s.target.newMark(purposeRole, id)
	for _, name := range names {
		if _, err := s.conn.Exec(ctx, scratchdb.OwnerLockSQL("pg_advisory_lock", name)); err != nil {
			return created, explainServerError(err)
		}
		sql := "CREATE ROLE " + connect.QuoteIdent(name) + " NOLOGIN; " +
			"COMMENT ON ROLE " + connect.QuoteIdent(name) + " IS " + ops.QuoteLiteral(mark.String())
		if !s.IsSuperuser {
			sql += "; GRANT " + connect.QuoteIdent(name) + " TO CURRENT_USER" // only a member can give objects to the role
		}
		if err := s.exec(ctx, queryTimeout, sql); err != nil {
			return created, explainServerError(err)
		}
		created = append(created, name)
	}
	return created, nil
}

// unmarkRoles removes the mark, so that the roles stay. If that fails, others will try to drop the roles, which
// PostgreSQL refuses because the restored database needs them.
func (s *server) unmarkRoles(ctx context.Context, names []string, id backup.ID) {
	for _, name := range names {
		comment := roles.CreatedComment(id)
		_ = s.exec(context.WithoutCancel(ctx), queryTimeout, "COMMENT ON ROLE "+connect.QuoteIdent(name)+" IS "+ops.QuoteLiteral(comment))
	}
}

// dropCreatedRoles drops the roles that a failed run has created. Roles that somebody uses meanwhile stay, and the error names
// them.
func (s *server) dropCreatedRoles(ctx context.Context, report *Report) error {
	ctx = context.WithoutCancel(ctx)
	if len(report.CreatedRoles) == 0 {
		return nil
	}
	if err := s.ensureConnected(ctx); err != nil {
		return err
	}
	isDropped := func(name string) bool { return s.exec(ctx, queryTimeout, "DROP ROLE "+connect.QuoteIdent(name)) == nil }
	report.CreatedRoles = slices.DeleteFunc(report.CreatedRoles, isDropped)
	if len(report.CreatedRoles) > 0 {
		return &ops.Error{
			Message: "dbbot created these roles, but could not drop them again: " + ops.RedactedExcerpt(strings.Join(report.CreatedRoles, ", ")) + ".",
		}
	}
	return nil
}

// dropOrphanedRoles drops the roles of orphaned restores. Roles that somebody uses meanwhile stay.
func (s *server) dropOrphanedRoles(ctx context.Context) (repairs []string, err error) {
	const markedRolesSQL = `SELECT rolname::text FROM pg_roles r
		WHERE shobj_description(oid, 'pg_authid') LIKE '{"dbbot":"role"%' AND NOT rolcanlogin AND `
	rows, _ := s.conn.Query(ctx, markedRolesSQL+scratchdb.IsUnlockedSQL("rolname::text"))
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, name := range names {
		if s.exec(ctx, queryTimeout, "DROP ROLE "+connect.QuoteIdent(name)) == nil {
			repairs = append(repairs, "Dropped the role "+ops.PrintableName(name)+" of an interrupted restore.")
		}
	}
	return repairs, explainServerError(err)
}
