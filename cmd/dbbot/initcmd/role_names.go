package initcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// ownRole is a role that init may use: a new one, or one whose password the configuration has.
type ownRole struct {
	name, password string
	exists         bool
}

// ownRoles has a role for each duty, and one for queries.
type ownRoles map[string]ownRole

var usualRoleNames = map[string]string{
	"read": "dbbot", "migrate": "dbbot_migrate", "backup": "dbbot_backup", "restore": "dbbot_restore", "query": "dbbot_query",
}

// chooseRoles never takes over an existing role, because somebody else may use it. If a name is taken, it adds a number.
func (s *setupRun) chooseRoles(ctx context.Context, d databaseSetup) (ownRoles, error) {
	conn, err := d.openAsOwner(ctx)
	if err != nil {
		return nil, err
	}
	defer connect.Close(conn)
	rows, _ := conn.Query(ctx, "SELECT rolname::pg_catalog.text FROM pg_catalog.pg_roles WHERE rolname LIKE 'dbbot%'")
	existing, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, err
	}

	roles := ownRoles{}
	for duty, usualName := range usualRoleNames {
		name, password := usualName, ""
		for number := 2; slices.Contains(existing, name); number++ {
			if password = s.findWorkingPassword(ctx, d, name); password != "" {
				break
			}
			name = fmt.Sprintf("%s_%d", usualName, number)
		}

		// An earlier run may have stored a password without creating the role.
		password = cmp.Or(password, s.findConfiguredPassword(d.owner, name), rand.Text())
		roles[duty] = ownRole{name: name, password: password, exists: slices.Contains(existing, name)}
	}
	return roles, nil
}

// findWorkingPassword returns the password of an existing role, or "". A branch at Neon and a restored copy have the roles
// and passwords of their original, so it also tries those of the other databases.
func (s *setupRun) findWorkingPassword(ctx context.Context, d databaseSetup, role string) string {
	if password := s.findConfiguredPassword(d.owner, role); password != "" {
		return password
	}
	return s.tryConfiguredPasswords(ctx, d, role)
}

// tryConfiguredPasswords returns the password of any configured database with which the role can log in to d, or "".
func (s *setupRun) tryConfiguredPasswords(ctx context.Context, d databaseSetup, role string) string {
	for _, other := range s.cfg.Databases {
		server, fault := connect.ParseAddress(other.URL)
		if fault != nil {
			continue
		}
		password := s.findConfiguredPassword(server, role)
		if password == "" {
			continue
		}
		if connect.TryLogin(ctx, connect.Options{URL: ops.Secret(d.urlForRole(role, password))}) == nil {
			return password
		}
	}
	return ""
}

// findConfiguredPassword returns the password of a role that a configured database of the same server uses, or "".
func (s *setupRun) findConfiguredPassword(server *connect.Address, role string) string {
	if _, existing := s.cfg.FindLogin(server, role); existing != nil {
		return existing.Password()
	}
	return ""
}
