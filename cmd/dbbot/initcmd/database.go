package initcmd

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/statedb"

	"github.com/jackc/pgx/v5"
)

// databaseSetup is a database, and what init is to add to its settings.
type databaseSetup struct {
	config.Database // as configured; a new database has only a name and an environment

	ownerURL      ops.Secret
	owner         *connect.Address
	newMigrations *config.Migrations
	newStore      string // for backups
	isMoved       bool   // by this run, which has then offered the roles already
}

func (ds databaseSetup) openAsOwner(ctx context.Context) (*pgx.Conn, error) {
	return openOwnerAddress(ctx, ds.owner.DirectURL(), ds.owner)
}

// configureDatabaseAndCreateRoles finds a database, its migrations and a store for its backups, and adds what is not configured yet.
func (s *setupRun) configureDatabaseAndCreateRoles(ctx context.Context) error {
	folder, err := s.findMigrations(ctx)
	if err != nil {
		return err
	}
	dsn, address, err := s.findOrAskForDatabaseAddress(ctx, folder.Dir)
	if err != nil {
		return err
	}

	d := databaseSetup{ownerURL: dsn, owner: address}
	if err := s.storeNewPassword(ctx, d); err != nil {
		return err
	}

	d.Database = s.findConfiguredDatabase(address)
	switch {
	case d.Name != "":
		d.Database, err = s.applyNameAndEnvironmentFlags(d.Database)
	case s.Name != "" && s.cfg.Database(s.Name).Name != "":
		d.Database, d.isMoved = s.cfg.Database(s.Name), true
		d.Database, err = s.moveDatabase(ctx, d)
	default:
		d.Environment = s.chooseEnvironment()
		d.Name = s.Name
		if d.Name == "" {
			d.Name = s.askForName(config.SuggestDatabaseName(dsn))
		}
		if s.cfg.Database(d.Name).Name != "" {
			err = terminal.NewUsageError(describeTakenName(d.Name), "To add this database, choose another name with --name.")
		}
	}
	if err != nil {
		return err
	}

	wasAsked := s.needsMigrations()
	s.isAddingDatabase = d.URL == ""
	if folder.Tool == "" && s.isAddingDatabase && !wasAsked && s.process.IsInteractive {
		if folder, err = s.findMigrations(ctx); err != nil {
			return err
		}
	} else if d.Migrations == nil {
		folder = s.confirmMigrations(ctx, d.Database, folder)
	}
	if folder.Tool != "" && d.Migrations == nil {
		fmt.Fprintf(s.process.Stderr, "Found migrations of %s: %s.\n", folder.Tool, ops.PrintableName(folder.Dir))
		d.newMigrations = s.chooseMigrationSettings(ctx, folder)
	}
	if d.Migrations != nil && d.Migrations.Git != nil {
		s.addPostponedGitToken(ctx, *d.Migrations.Git)
	}
	if d.Backup == nil {
		d.newStore = s.Backups
		if d.newStore == "" {
			d.newStore = s.askForBackupStore()
		}
	}
	return s.addSettingsAndCreateRoles(ctx, d)
}

func (s *setupRun) addSettingsAndCreateRoles(ctx context.Context, d databaseSetup) (err error) {
	if s.missingSettings(d, nil) == "" {
		if !d.isMoved && s.remainingTask == "" && findRefusedLogin(ctx, d.Database) != nil {
			err = s.createMissingRoles(ctx, &d)
		}
		s.databases = append(s.databases, d)
		return err
	}

	plan, err := s.chooseAndPlanRoles(ctx, &d)
	if err != nil {
		return err
	}
	if s.cfg.Audit.Key == "" {
		plan.secrets["DBBOT_AUDIT_KEY"], err = s.readAskForOrCreateAuditKey(ctx, d.ownerURL)
		if err != nil {
			return err
		}
	}
	text := insertDatabaseSettings(s.configText, d.Database, s.missingSettings(d, plan.variables))
	if d.URL == "" {
		text = addRelaxedPolicyEntry(text, d.Database)
	}
	if err := s.writeConfig(text, plan.secrets); err != nil {
		return err
	}

	d.Database = s.cfg.Database(d.Name)
	s.databases = append(s.databases, d)
	if role := plan.roles["query"]; !role.exists && s.findConfiguredPassword(d.owner, role.name) != "" { // the server is new
		return s.restoreRoles(ctx, d, plan)
	}
	if len(plan.required)+len(plan.grants) == 0 {
		return nil
	}
	return s.createRolesOrWriteScript(ctx, d, plan)
}

// askForBackupStore repeats the question for answers like “no”, and for ~/backups, which only a shell understands.
func (s *setupRun) askForBackupStore() string {
	for {
		store, isAnswered := s.prompt.readLine(
			"Where do you want to store backups? Type a folder's full path, s3://bucket/path, gs://… or azblob://… (Enter: decide later)")
		isUnusable := store != "" && (store[0] == '~' || !strings.Contains(store, "/"))
		if !isUnusable || !isAnswered {
			return store
		}
		fmt.Fprintln(s.process.Stderr, "Begin a folder with /, as in /var/backups/dbbot. For no backups, only press Enter.")
	}
}

// findConfiguredDatabase returns the configured database with this address, or the zero Database.
func (s *setupRun) findConfiguredDatabase(address *connect.Address) config.Database {
	for _, d := range s.cfg.Databases {
		configured, fault := connect.ParseAddress(d.URL)
		if fault == nil && config.ServerKey(configured) == config.ServerKey(address) && configured.Database == address.Database {
			return d
		}
	}
	return config.Database{}
}

// secretVariableName returns the name for a new secret. The secrets of the first database have the usual names, such as
// DATABASE_URL, unless the environment has another value under that name, which would take precedence.
func (s *setupRun) secretVariableName(d config.Database, name string) string {
	_, isTaken := s.process.Env(name)
	isFirstDatabase := len(s.cfg.Databases) == 0 || s.cfg.Databases[0].Name == d.Name
	if isFirstDatabase && !isTaken {
		return name
	}
	return strings.ToUpper(strings.NewReplacer("-", "_", ".", "_").Replace(d.Name)) + "_" + name
}

// rehearsalVariable has the address of a server for rehearsals with rows, if there is one.
const rehearsalVariable = "REHEARSAL_URL"

// missingSettings returns the YAML lines that a database still needs, without indentation.
func (s *setupRun) missingSettings(d databaseSetup, variablesByDuty map[string]string) (lines string) {
	if d.URL == "" {
		lines = fmt.Sprintf("environment: %s\nurl: ${%s}\n", d.Environment, variablesByDuty["read"])
	}
	if d.MigrateURL == "" && s.needsMigrateRole(d) {
		lines += "migrate_url: ${" + variablesByDuty["migrate"] + "}\n"
	}
	if migrations := d.newMigrations; migrations != nil {
		rehearsal := ", rehearse: rows"
		if !strings.HasPrefix(d.Provider, "neon://") && (d.newStore != "" || d.Backup != nil) {
			if address, _ := s.process.Env(rehearsalVariable); address != "" {
				rehearsal += ", rehearsal_url: \"${" + rehearsalVariable + "}\""
			} else {
				lines += "# Merged migrations are tried on a copy of their tables, up to 50 MB. For more, add rehearsal_url with another server.\n"
			}
		}

		options := formatRepositorySetting(migrations.Git) + rehearsal
		if migrations.Table != "" {
			options = fmt.Sprintf(", table: %q", migrations.Table) + options
		}
		lines += fmt.Sprintf("migrations: {tool: %s, dir: %q%s}\n", migrations.Tool, migrations.Dir, options)
	}
	if d.newStore != "" {
		for _, duty := range []string{"backup", "restore"} {
			if variable := variablesByDuty[duty]; variable != "" {
				lines += duty + "_url: ${" + variable + "}\n"
			}
		}
		lines += fmt.Sprintf("backup: {store: %q, schedule: \"0 3 * * *\", keep: {daily: 7, weekly: 4}, verify: each, digest: \"0 9 * * 1\"}\n",
			services.StoreURL(d.newStore))
	}
	return lines
}

// needsMigrateRole is also true for /db run, which the policy of init turns on.
func (s *setupRun) needsMigrateRole(d databaseSetup) bool {
	hasPolicyOfInit := s.cfg.Policy == nil || hasDefaultPolicyEntry(s.configText)
	return d.Migrations != nil || d.newMigrations != nil || hasPolicyOfInit
}

func formatRepositorySetting(repository *config.Git) string {
	switch {
	case repository == nil:
		return ""
	case repository.Branch == "":
		return fmt.Sprintf(", git: {url: %q}", repository.URL)
	}
	return fmt.Sprintf(", git: {url: %q, branch: %q}", repository.URL, repository.Branch)
}

// readAskForOrCreateAuditKey returns the key that signs the audit record. If the database already has dbbot's tables, the key must be
// the one with which they began.
func (s *setupRun) readAskForOrCreateAuditKey(ctx context.Context, dsn ops.Secret) (string, error) {
	if given, err := terminal.ReadSecretVariable(s.process, "DBBOT_AUDIT_KEY"); given != "" || err != nil {
		return given.Reveal(), err
	}
	conn, err := connect.Open(ctx, connect.Options{URL: dsn})
	if err != nil {
		return "", err
	}
	defer connect.Close(conn)
	hasAuditTable := false
	err = conn.QueryRow(ctx, "SELECT pg_catalog.to_regclass('dbbot.audit') IS NOT NULL").Scan(&hasAuditTable)
	if err != nil || !hasAuditTable {
		return rand.Text() + rand.Text(), err
	}
	for {
		answer := s.prompt.readSecret("Another dbbot has its tables in this database. Type its key, which is in its file credentials/DBBOT_AUDIT_KEY:")
		if answer == "" {
			return "", terminal.NewUsageError("This database has the audit log of another dbbot, which needs its own key.",
				"Set DBBOT_AUDIT_KEY to that key. If nobody needs that audit log, run DROP SCHEMA dbbot CASCADE; and start again.")
		}
		key, err := audit.NewKey(answer)
		if err == nil {
			err = statedb.CheckAuditKey(ctx, conn, key)
		}
		if err == nil {
			return answer.Reveal(), nil
		}
		terminal.PrintError(s.process.Stderr, err)
	}
}
