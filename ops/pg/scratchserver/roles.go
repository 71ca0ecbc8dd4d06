package scratchserver

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// Role is a role of the live server. On a temporary server, no role is a superuser, and none may create roles: before
// PostgreSQL 16, such a role could allow itself to start programs.
type Role struct {
	Name                string
	BypassesRowSecurity bool
	Memberships         []Membership
}

// Membership makes a role a member of another one.
type Membership struct {
	Role     string
	Inherits bool // the member has that role's privileges
	CanSet   bool // the member may use SET ROLE
}

// harmlessPredefinedRoles give no access to files, programs or other servers.
var harmlessPredefinedRoles = []string{
	"pg_read_all_data", "pg_write_all_data", "pg_maintain", "pg_monitor", "pg_read_all_settings", "pg_read_all_stats",
	"pg_stat_scan_tables",
}

// firstVersionWithGrantOptions is the first in which each membership has its own INHERIT and SET.
const firstVersionWithGrantOptions = 16

func createRoles(ctx context.Context, conn *pgx.Conn, major int, need Need, password string) error {
	isNew := func(r Role) bool { return !strings.HasPrefix(r.Name, "pg_") && r.Name != superuser }
	roles := ops.Filter(need.Roles, isNew)
	if !slices.ContainsFunc(roles, func(r Role) bool { return r.Name == need.Login }) {
		roles = append(roles, Role{Name: need.Login})
	}

	isGrantable := ops.NewSet(append(ops.Map(roles, func(r Role) string { return r.Name }), harmlessPredefinedRoles...))

	login := connect.QuoteIdent(need.Login)
	commands := ops.Map(roles, func(r Role) string { return formatCreateRole(r, major) })
	commands = append(commands, "ALTER ROLE "+login+" LOGIN CREATEDB PASSWORD "+ops.QuoteLiteral(password))
	if err := connect.ExecScript(ctx, conn, commands...); err != nil {
		return err
	}

	var grants []string
	for _, r := range roles {
		if need.JoinsAllRoles && r.Name != need.Login {
			grants = append(grants, "GRANT "+connect.QuoteIdent(r.Name)+" TO "+login)
		}
	}
	for _, r := range roles {
		for _, m := range r.Memberships {
			isGranted := need.JoinsAllRoles && r.Name == need.Login
			if isGrantable[m.Role] && !isGranted {
				grants = append(grants, formatGrant(r.Name, m, major))
			}
		}
	}
	return runGrants(ctx, conn, grants)
}

func formatCreateRole(r Role, major int) string {
	command := "CREATE ROLE " + connect.QuoteIdent(r.Name)
	if r.BypassesRowSecurity {
		command += " BYPASSRLS"
	}

	inheritsNothing := len(r.Memberships) > 0 &&
		!slices.ContainsFunc(r.Memberships, func(m Membership) bool { return m.Inherits })
	if inheritsNothing && major < firstVersionWithGrantOptions {
		command += " NOINHERIT"
	}
	return command
}

func formatGrant(member string, m Membership, major int) string {
	command := "GRANT " + connect.QuoteIdent(m.Role) + " TO " + connect.QuoteIdent(member)
	if major >= firstVersionWithGrantOptions {
		command += fmt.Sprintf(" WITH INHERIT %t, SET %t", m.Inherits, m.CanSet)
	}
	return command
}

// runGrants omits circular memberships, and those in predefined roles that this version lacks.
func runGrants(ctx context.Context, conn *pgx.Conn, grants []string) error {
	for _, grant := range grants {
		_, err := conn.Exec(ctx, grant, pgx.QueryExecModeSimpleProtocol)
		code := connect.SQLState(err)
		if err != nil && code != pgerrcode.InvalidGrantOperation && code != pgerrcode.UndefinedObject {
			return err
		}
	}
	return nil
}
