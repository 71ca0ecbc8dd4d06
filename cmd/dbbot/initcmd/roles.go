package initcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/secrets"

	"github.com/jackc/pgx/v5"
)

// rolesFile gets the SQL for the roles if somebody else has to run it. The SQL works in psql and in a provider's web editor. It has
// passwords, and git ignores this folder.
const rolesFile = config.CredentialsDir + "/roles.sql"

// findMissingRights asks the server which rights dbbot's roles lack for the new settings. The roles need not exist.
func (s *setupRun) findMissingRights(ctx context.Context, d databaseSetup) (postgres.MissingSetup, error) {
	database := postgres.Database{Target: d.Target(), URL: d.ownerURL, AnswerTimeout: s.cfg.MinServerTimeout}
	reader, err := postgres.NewReader([]postgres.Database{database}, slog.New(slog.DiscardHandler))
	if err != nil {
		return postgres.MissingSetup{}, err
	}
	defer reader.Close()
	duties := []postgres.Duty{{Name: "read", Role: "dbbot"}, {Name: "cancel", Role: "dbbot"}}
	if migrations := cmp.Or(d.Migrations, d.newMigrations); migrations != nil {
		hasRestoreRole := d.newStore != "" || d.RestoreURL != "" // it creates the scratch databases of rehearsals
		duties = append(duties, postgres.Duty{
			Name: "migrate", Role: "dbbot_migrate", CreatesSchema: migrations.Tool.RequiredSchema(),
			CreatesDatabases: d.Migrations == nil && !hasRestoreRole,
		})
	}
	if d.newStore != "" || d.Backup != nil {
		duties = append(duties, postgres.Duty{Name: "backup", Role: "dbbot_backup"}, postgres.Duty{Name: "restore", Role: "dbbot_restore"})
	}
	setup := reader.CheckSetup(ctx, d.Name, duties)
	if fault := cmp.Or(setup.Down, setup.Missing.Fault); fault != nil {
		return postgres.MissingSetup{}, fault
	}
	return setup.Missing.Value, nil
}

// rolePlan says how the roles for the new settings are created.
type rolePlan struct {
	secrets map[string]string // the addresses with the roles' logins, by variable name
	sql     string

	created     []string
	newPassword []string // existing roles whose password dbbot does not know
	ownRole     string   // the role in the owner's address, if dbbot uses it too
}

func (s *setupRun) planRoles(d databaseSetup, missing postgres.MissingSetup) rolePlan {
	variables := map[string]string{"read": "DATABASE_URL", "migrate": "MIGRATE_URL", "backup": "BACKUP_URL", "restore": "RESTORE_URL"}
	configured := map[string]ops.Secret{"read": d.URL, "migrate": d.MigrateURL, "backup": d.BackupURL, "restore": d.RestoreURL}
	plan := rolePlan{secrets: map[string]string{}}
	_, plan.sql, _ = strings.Cut(missing.Script(), "\n") // the first line is a command of psql that connects to the database

	passwords := map[string]string{} // one role may have several duties
	for _, account := range missing.Accounts {
		if account.IsNew && !slices.Contains(plan.created, account.Role) {
			plan.created = append(plan.created, account.Role)
		}
		if variables[account.Duty] == "" || configured[account.Duty] != "" {
			continue
		}

		password := cmp.Or(passwords[account.Role], s.findConfiguredPassword(d.owner, account.Role))
		isOwnRole := account.Role == missing.Admin && account.Role == d.owner.RoleName()
		if isOwnRole { // others use that role, so its password must not change
			password, plan.ownRole = d.owner.Password(), account.Role
		} else if password == "" {
			password = rand.Text()
			plan.sql += "\n" + setPasswordSQL(account.Role, password)
			if !account.IsNew {
				plan.newPassword = append(plan.newPassword, account.Role)
			}
		}
		passwords[account.Role] = password
		plan.secrets[s.secretVariableName(d.Database, variables[account.Duty])] = d.urlForRole(account.Role, password)
	}
	for _, role := range plan.created {
		// An earlier run has stored this password, but has not created the role.
		if password := s.findConfiguredPassword(d.owner, role); password != "" {
			plan.sql += "\n" + setPasswordSQL(role, password)
		}
	}
	plan.sql = strings.TrimSpace(plan.sql)
	return plan
}

// findConfiguredPassword returns the password of a role that a configured database of the same server uses, or "".
func (s *setupRun) findConfiguredPassword(server *connect.Address, role string) string {
	if _, existing := s.cfg.FindLogin(server, role); existing != nil {
		return existing.Password()
	}
	return ""
}

func (ds databaseSetup) urlForRole(role, password string) string {
	login := connect.Login{User: ds.owner.LoginName(role), Password: password, Database: ds.owner.Database}
	return ds.owner.WithoutPooler().URLForLogin(login).Reveal()
}

func setPasswordSQL(role, password string) string {
	return fmt.Sprintf("ALTER ROLE %s PASSWORD %s;", pgx.Identifier{role}.Sanitize(), ops.QuoteLiteral(password))
}

// formatQuestion says what happens to existing roles, and asks whether to run the plan.
func (rp rolePlan) formatQuestion(owner *connect.Address) (text string) {
	if rp.ownRole != "" {
		text += "dbbot also uses your role " + ops.PrintableName(rp.ownRole) + ", and keeps its password.\n"
	}
	for _, role := range rp.newPassword {
		text += "The role " + ops.PrintableName(role) + " exists already, and gets a new password.\n"
	}

	switch len(rp.created) {
	case 0:
		text += "Set up the existing roles"
	case 1:
		text += "Create the role " + ops.PrintableName(rp.created[0])
	default:
		text += "Create the roles " + ops.JoinNames(rp.created, len(rp.created))
	}
	return text + " in " + ops.PrintableName(owner.Database) + " now, as " + ops.PrintableName(owner.RoleName()) + "?"
}

// createRolesOrWriteScript runs the plan after a yes, with the owner's login. Otherwise, it writes the SQL to a file for
// somebody who may create roles.
func (s *setupRun) createRolesOrWriteScript(ctx context.Context, d databaseSetup, missing postgres.MissingSetup, plan rolePlan) error {
	sql, database := plan.sql, ops.PrintableName(d.owner.Database)
	if s.prompt.askYesNo(plan.formatQuestion(d.owner)) {
		err := execRoleSQL(ctx, d.directOwnerURL(), sql)
		if err == nil {
			tryCreatingExtensions(ctx, d.directOwnerURL(), missing)
			return nil
		}
		fmt.Fprintln(s.process.Stderr, "The roles could not be created: "+ops.Redact(terminal.InnermostErrorMessage(err)))
	}
	acceptsHashes := !strings.HasSuffix(d.owner.Host, ".neon.tech") // Neon only accepts passwords in plain text
	if acceptsHashes {
		sql = hashPasswords(sql)
	}
	content := "-- This creates dbbot's roles. Delete the file afterwards, because it contains their passwords.\n" + sql + "\n"
	s.remainingTask = "Ask somebody who can create roles to run " + shellQuote(s.pathInConfigFolder(rolesFile)) + " in the database " + database +
		", in psql or in your provider's SQL editor. "
	return os.WriteFile(s.pathInConfigFolder(rolesFile), []byte(content), 0o600)
}

// createPostponedRoles offers the roles again if nobody has run the script of an earlier run.
func (s *setupRun) createPostponedRoles(ctx context.Context, d databaseSetup, missing postgres.MissingSetup, plan rolePlan) error {
	isConfigured := func(role string) bool { return s.findConfiguredPassword(d.owner, role) != "" }
	if !slices.ContainsFunc(plan.created, isConfigured) {
		return nil
	}

	if err := s.createRolesOrWriteScript(ctx, d, missing, plan); err != nil || s.remainingTask != "" {
		return err
	}
	return os.Remove(s.pathInConfigFolder(rolesFile))
}

// tryCreatingExtensions runs what PostgreSQL allows only to a superuser, but providers such as Neon also allow to their
// administration role. A refusal is no fault: /db setup then shows the statement.
func tryCreatingExtensions(ctx context.Context, adminURL ops.Secret, missing postgres.MissingSetup) {
	for _, statement := range missing.SuperuserStatements() {
		if strings.HasPrefix(statement, "CREATE EXTENSION") {
			_ = execRoleSQL(ctx, adminURL, statement)
		}
	}
}

// execRoleSQL runs the SQL in one transaction. It sends hashed passwords, and plain passwords only if the server refuses the
// hashes.
func execRoleSQL(ctx context.Context, dsn ops.Secret, sql string) error {
	conn, err := connect.Open(ctx, connect.Options{URL: dsn})
	if err != nil {
		return err
	}
	defer connect.Close(conn)
	for _, variant := range []string{hashPasswords(sql), sql} {
		_, err = conn.PgConn().Exec(ctx, variant).ReadAll()
		refusesPassword := err != nil && strings.Contains(err.Error(), "password")
		if !refusesPassword {
			break
		}
	}
	return err
}

var plainPasswordPattern = lazyregexp.New(`PASSWORD '(\w+)'`)

// hashPasswords replaces each password with its SCRAM verifier, as PostgreSQL stores it.
func hashPasswords(sql string) string {
	return plainPasswordPattern.ReplaceAllStringFunc(sql, func(match string) string {
		password := plainPasswordPattern.FindStringSubmatch(match)[1]
		return "PASSWORD '" + secrets.SCRAMVerifier(password, []byte(rand.Text()), secrets.SCRAMIterations) + "'"
	})
}
