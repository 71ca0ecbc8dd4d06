package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/wish"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// RolesFile gets the SQL for the roles if somebody else has to run it. The SQL works in psql and in a provider's web
// editor. It has passwords, and git ignores this folder.
const RolesFile = config.CredentialsDir + "/roles.sql"

// Duties are in the order in which they name a shared variable.
var Duties = []string{"read", "migrate", "backup", "restore"}

func ListAddressesByDuty(d config.Database) map[string]ops.Secret {
	return map[string]ops.Secret{
		"read":    d.URL,
		"migrate": d.MigrateURL,
		"backup":  d.BackupURL,
		"restore": d.RestoreURL,
	}
}

func ListAddresses(d config.Database) []ops.Secret {
	byDuty := ListAddressesByDuty(d)
	all := append(ops.Map(Duties, func(duty string) ops.Secret { return byDuty[duty] }), d.QueryURL)
	return slices.Compact(ops.Filter(all, func(url ops.Secret) bool { return url != "" }))
}

func IsOwnRole(name string) bool { return strings.HasPrefix(name, "dbbot") }

// Role is a role that the setup may use: a new one, or one whose password the configuration has.
type Role struct {
	Name, Password string
	Exists         bool
}

// RolesByDuty has a role for each duty, and one for queries.
type RolesByDuty map[string]Role

// Statements create roles and give them their rights. Only a refusal of a required statement undoes the others.
type Statements struct {
	Required []string // they create the roles and set their passwords
	Grants   []string // the setup reports a refusal
	Optional []string // the setup only tries them
}

// Roles says how the roles for the new settings are created.
type Roles struct {
	Statements
	ByDuty RolesByDuty

	secrets      map[string]string // the addresses with the roles' logins, by variable name
	variables    map[string]string // their names, by duty
	addresses    map[string]string // of the role that suits the server, by duty; missing if its password is unknown
	created      []string
	borrowedRole string // the role in the owner's address, if dbbot uses it too
}

func (r Roles) HasStatements() bool { return len(r.Required)+len(r.Grants) > 0 }

// ChangesRoles reports whether the statements need the right to create roles.
func (r Roles) ChangesRoles() bool {
	altersRole := func(sql string) bool { return strings.HasPrefix(sql, "ALTER ROLE") }
	return len(r.created) > 0 || slices.ContainsFunc(r.Grants, altersRole)
}

// ListDuties returns what dbbot's roles have to do with the new settings.
func ListDuties(s State, d wish.Database, roles RolesByDuty) []postgres.Duty {
	wanted := []postgres.Duty{{Name: "read", Role: roles["read"].Name}, {Name: "cancel", Role: roles["read"].Name}}
	migrate := postgres.Duty{Name: "migrate", Role: roles["migrate"].Name}
	if migrations := cmp.Or(d.Migrations, d.NewMigrations); migrations != nil {
		hasRestoreRole := d.NewStore != "" || d.RestoreURL != "" // it creates the scratch databases of rehearsals
		migrate.CreatesSchema = migrations.Tool.RequiredSchema()
		migrate.CreatesDatabases = d.Migrations == nil && !hasRestoreRole && !d.SkipsRehearsals
	}
	if s.needsMigrateRole(d) {
		wanted = append(wanted, migrate)
	}
	if d.NewStore != "" || d.Backup != nil {
		wanted = append(wanted, postgres.Duty{Name: "backup", Role: roles["backup"].Name},
			postgres.Duty{Name: "restore", Role: roles["restore"].Name})
	}
	return wanted
}

// UseOwnRoles takes what the server has found missing. It sets passwords only for the roles that it creates.
func UseOwnRoles(s State, d wish.Database, byDuty RolesByDuty, missing postgres.MissingSetup) (Roles, error) {
	configured := ListAddressesByDuty(d.Database)
	r := Roles{ByDuty: byDuty, addresses: map[string]string{}}
	newAddresses := map[string]string{}

	for _, account := range missing.Accounts {
		if !slices.Contains(Duties, account.Duty) {
			continue
		}
		role := byDuty[account.Duty]
		if account.IsNew {
			r.created = append(r.created, role.Name)
			r.Required = append(r.Required, "CREATE ROLE "+role.Name+" LOGIN;",
				SetPasswordSQL(role.Name, role.Password))
		}

		isOwner := account.Role == d.Owner.RoleName()
		if isOwner {
			role.Password = d.Owner.Password()
		} else if account.Role != role.Name {
			role.Password = s.FindPassword(d.Owner.Address, account.Role)
		}
		if isOwner || role.Password != "" {
			r.addresses[account.Duty] = d.Owner.URLForRole(account.Role, role.Password)
		}

		if configured[account.Duty] != "" {
			continue
		}
		if r.addresses[account.Duty] == "" {
			return r, newMissingLoginError(s.Advisor(), account.Role)
		}
		if isOwner {
			r.borrowedRole = account.Role
		}
		newAddresses[account.Duty] = r.addresses[account.Duty]
	}

	r.variables, r.secrets = s.assignVariables(d.Database, newAddresses)
	r.Grants = ops.Subtract(missing.Statements(), r.Required)
	r.Optional = ops.Filter(missing.SuperuserStatements(), createsExtension)
	if d.SkipsStatistics {
		r.Grants = slices.DeleteFunc(r.Grants, createsStatistics)
		r.Optional = slices.DeleteFunc(r.Optional, createsStatistics)
	}
	return r, nil
}

// createsExtension finds what PostgreSQL allows only to a superuser, but providers such as Neon also to their
// administration role.
func createsExtension(sql string) bool { return strings.HasPrefix(sql, "CREATE EXTENSION") }

func createsStatistics(sql string) bool {
	return strings.HasPrefix(sql, "CREATE EXTENSION pg_stat_statements")
}

func SetPasswordSQL(role, password string) string {
	return fmt.Sprintf("ALTER ROLE %s PASSWORD %s;", pgx.Identifier{role}.Sanitize(), ops.QuoteLiteral(password))
}

func newMissingLoginError(advisor hostvar.Advisor, role string) error {
	return terminal.NewUsageError(
		"dbbot needs the login of "+ops.PrintableName(role)+", which owns this database. No password was changed.",
		advisor.Choose("Use the connection string of that role.",
			"Run dbbot init again with the connection string of that role."))
}

// UseOneLogin gives the owner's login to each duty. The result has no statements.
func UseOneLogin(s State, d wish.Database, byDuty RolesByDuty) Roles {
	r := Roles{ByDuty: byDuty, addresses: map[string]string{}}
	configured := ListAddressesByDuty(d.Database)
	newAddresses := map[string]string{}

	for _, duty := range Duties {
		r.addresses[duty] = d.Owner.URLForRole(d.Owner.RoleName(), d.Owner.Password())
		if configured[duty] == "" {
			newAddresses[duty] = r.addresses[duty]
		}
	}

	r.variables, r.secrets = s.assignVariables(d.Database, newAddresses)
	return r
}

// WithLogins also gives a login and the configured password to these roles, which a restore has created without.
func (r Roles) WithLogins(s State, owner wish.Login, names []string) Roles {
	for _, name := range names {
		if password := s.FindPassword(owner.Address, name); password != "" {
			login := "ALTER ROLE " + pgx.Identifier{name}.Sanitize() + " LOGIN;"
			r.Required = slices.Concat([]string{login, SetPasswordSQL(name, password)}, r.Required)
		}
	}
	return r
}

// SetUpRoles runs the statements only after a yes. Otherwise, it leaves them to somebody else.
func SetUpRoles(d wish.Database, r Roles) Plan {
	switch {
	case !r.HasStatements():
		return nil
	case d.Roles == wish.RolesCreatedNow:
		return Plan{CreateRoles{Owner: d.Owner, Statements: r.Statements}}
	}
	return Plan{WriteRoleScript{Owner: d.Owner, Statements: r.Statements}}
}

// RestoreRoles is for a configured database. Its server may also lack the role for queries.
func RestoreRoles(s State, d wish.Database, r Roles) Plan {
	actions := SetUpRoles(d, r)
	if r.HasStatements() || d.Roles == wish.RolesOmitted {
		actions = append(actions, DeleteFile{Path: s.Path(RolesFile), Description: "the script for the roles"})
	}
	if d.QueryURL == "" {
		return actions
	}

	role := r.ByDuty["query"]
	actions = append(actions, CreateQueryRole{Owner: d.Owner, Role: role})
	if role.Exists {
		return actions
	}
	return append(actions, grantColumns(d))
}

// IsForNewServer reports whether the server lacks a role for queries that the configuration has.
func (r Roles) IsForNewServer(s State, owner wish.Login) bool {
	role := r.ByDuty["query"]
	return !role.Exists && s.FindPassword(owner.Address, role.Name) != ""
}

// DescribeBorrowedRole returns "" if dbbot uses only its own roles.
func (r Roles) DescribeBorrowedRole() string {
	if r.borrowedRole == "" {
		return ""
	}
	return "dbbot also uses your role " + ops.PrintableName(r.borrowedRole) + ", and keeps its password.\n"
}

func (r Roles) DescribeStatements(owner wish.Login) (text string) {
	switch len(r.created) {
	case 0:
		text = "Set up the existing roles"
	case 1:
		text = "Create the role " + ops.PrintableName(r.created[0])
	default:
		text = "Create the roles " + ops.JoinNames(r.created, len(r.created))
	}
	return text + " in " + ops.PrintableName(owner.Database) + " now, as " + ops.PrintableName(owner.RoleName())
}

// DescribeOneLogin names the protections that dbbot's own roles would give.
func DescribeOneLogin(owner wish.Login) string {
	return "dbbot uses " + ops.PrintableName(owner.RoleName()) + " for everything, and keeps its password. " +
		"So PostgreSQL does not limit the status and backups to reading, " +
		"and you cannot lock dbbot out without changing that password. " +
		"Queries stay off, because only a separate role can hide columns."
}
