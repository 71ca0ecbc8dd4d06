package initcmd

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// readStoredSecrets returns the folder of secrets by variable name.
func (s *setupRun) readStoredSecrets() map[string]string {
	secrets := map[string]string{}
	folder := s.pathInConfigFolder(config.CredentialsDir)
	entries, _ := os.ReadDir(folder) // without the folder, there are none
	for _, entry := range entries {
		if content, err := os.ReadFile(filepath.Join(folder, entry.Name())); err == nil {
			secrets[entry.Name()] = strings.TrimSpace(ops.DecodeText(content))
		}
	}
	return secrets
}

func findVariablesWithValue(secrets map[string]string, value string) []string {
	return ops.Filter(slices.Sorted(maps.Keys(secrets)), func(name string) bool { return secrets[name] == value })
}

// planNewPassword returns the stored addresses that have another password for the owner's role, with the new one. Each database
// of the server has such an address, and older versions stored one for each duty.
func (s *setupRun) planNewPassword(owner *connect.Address) map[string]string {
	secrets := map[string]string{}
	for name, value := range s.readStoredSecrets() {
		stored, fault := connect.ParseAddress(ops.Secret(value))
		if fault != nil || config.ServerKey(stored) != config.ServerKey(owner) || stored.RoleName() != owner.RoleName() {
			continue
		}
		if owner.Password() != "" && owner.Password() != stored.Password() {
			login := connect.Login{User: stored.User, Password: owner.Password(), Database: stored.Database}
			secrets[name] = stored.URLForLogin(login).Reveal()
		}
	}
	return secrets
}

// storeNewPassword tries the password first, because the address may come from an outdated file.
func (s *setupRun) storeNewPassword(ctx context.Context, d databaseSetup) error {
	secrets := s.planNewPassword(d.owner)
	if len(secrets) == 0 || len(s.cfg.Databases) == 0 {
		return nil
	}
	if err := tryOwnerAddress(ctx, d.ownerURL); err != nil {
		return err
	}
	if err := s.writeConfig(s.configText, secrets); err != nil {
		return err
	}

	fmt.Fprintf(s.process.Stderr, "Stored the new password of %s. If dbbot is running, restart it.\n", ops.PrintableName(d.owner.RoleName()))
	return nil
}

// storeInheritedPasswords is for a branch that was reset, whose roles now have the passwords of its parent. If init
// set the old ones again, the next reset would lock dbbot out again.
func (s *setupRun) storeInheritedPasswords(ctx context.Context, d *databaseSetup) error {
	for _, url := range listAddresses(d.Database) {
		address, fault := connect.ParseAddress(url)
		if fault != nil || !isOwnRole(address.RoleName()) {
			continue
		}

		password := s.tryConfiguredPasswords(ctx, *d, address.RoleName())
		if password == "" {
			continue
		}
		if err := s.storeNewPassword(ctx, d.withPassword(address.RoleName(), password)); err != nil {
			return err
		}
	}

	d.Database = s.cfg.Database(d.Name)
	return nil
}

// reuseAdministrator gives d the administrator whom this run has already got for the same server.
func (s *setupRun) reuseAdministrator(ctx context.Context, d *databaseSetup) {
	if s.administrator == nil || config.ServerKey(s.administrator) != config.ServerKey(d.owner) {
		return
	}

	switched := d.withLogin(s.administrator)
	if d.lacksRightToCreateRoles(ctx) && tryOwnerAddress(ctx, switched.ownerURL) == nil {
		*d = switched
	}
}

func (ds databaseSetup) withLogin(login *connect.Address) databaseSetup {
	return ds.withPassword(login.RoleName(), login.Password())
}

func (ds databaseSetup) withPassword(role, password string) databaseSetup {
	ds.ownerURL = ops.Secret(ds.urlForRole(role, password))
	ds.owner, _ = connect.ParseAddress(ds.ownerURL) // it is made of two valid addresses
	return ds
}

// switchToAdministrator asks for another login if the present one cannot create roles. It reports whether d has got
// one. Without one, a new database keeps its only login, and the roles of a configured one are left to a script.
func (s *setupRun) switchToAdministrator(ctx context.Context, d *databaseSetup) (hasSwitched bool) {
	if !s.process.IsInteractive || d.roleDecision == rolesWrittenToScript || !d.lacksRightToCreateRoles(ctx) {
		return false
	}

	meaningOfEnter, decision := "none", rolesWrittenToScript
	if d.isNew() {
		meaningOfEnter, decision = "use only "+ops.PrintableName(d.owner.RoleName()), rolesOmitted
	}

	for tried := *d; ; {
		dsn := s.askForAddress(ctx, ops.PrintableName(tried.owner.RoleName())+" cannot create roles.\n"+
			"The connection string of an administrator, such as postgres (Enter: "+meaningOfEnter+")")
		address, err := parseOwnerAddress(dsn)
		if dsn == "" || err != nil {
			d.roleDecision = decision
			return false
		}
		if config.ServerKey(address) != config.ServerKey(d.owner) {
			fmt.Fprintln(s.process.Stderr, "Use the same host and port: "+ops.PrintableName(config.ServerKey(d.owner))+".")
			continue
		}

		tried = d.withLogin(address)
		if !tried.lacksRightToCreateRoles(ctx) {
			*d = tried
			s.administrator = address
			return true
		}
	}
}

// lacksRightToCreateRoles is false if the server does not answer. The next step reports that.
func (ds databaseSetup) lacksRightToCreateRoles(ctx context.Context) (lacksRight bool) {
	const sql = "SELECT NOT (rolsuper OR rolcreaterole) FROM pg_catalog.pg_roles WHERE rolname = current_user"
	return ds.queryRowAsOwner(ctx, sql, &lacksRight) == nil && lacksRight
}

func (ds databaseSetup) queryRowAsOwner(ctx context.Context, sql string, results ...any) error {
	conn, err := ds.openAsOwner(ctx)
	if err != nil {
		return err
	}
	defer connect.Close(conn)
	return conn.QueryRow(ctx, sql).Scan(results...)
}
