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
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/secrets"
	"github.com/dbbot/dbbot/ops/statedb"

	"github.com/jackc/pgx/v5"
)

// rolesFile gets the SQL for the roles if somebody else has to run it. The SQL works in psql and in a provider's web editor. It has
// passwords, and git ignores this folder.
const rolesFile = config.CredentialsDir + "/roles.sql"

// configureDatabaseAndCreateRoles adds a database, its migrations and its backups, as far as they are not configured yet, and creates the roles
// for them.
func (s *setupRun) configureDatabaseAndCreateRoles(ctx context.Context) error {
	migrations, err := s.findMigrations()
	if err != nil {
		return err
	}
	dsn, address, err := s.findOrAskForDatabaseAddress(migrations.Dir)
	if err != nil {
		return err
	}
	d := s.findConfiguredDatabase(address)
	if d.Name == "" {
		d.Name, d.Environment = cmp.Or(s.Name, config.SuggestDatabaseName(dsn)), s.Environment
	}
	if s.Backups == "" && d.Backup == nil {
		s.Backups = s.askForBackupStore()
	}
	settings := s.missingSettings(d, migrations)
	if settings == "" {
		return nil
	}
	if migrations.Tool != "" && d.Migrations == nil {
		fmt.Fprintf(s.process.Stderr, "Found migrations of %s: %s.\n", migrations.Tool, ops.PrintableName(migrations.Dir))
	}
	missing, err := s.findMissingRights(ctx, d, dsn, migrations.Tool)
	if err != nil {
		return err
	}
	secrets, sql := s.planRoles(d, address, missing)
	if s.cfg.Audit.Key == "" {
		secrets["DBBOT_AUDIT_KEY"], err = s.readAskForOrCreateAuditKey(ctx, dsn)
		if err != nil {
			return err
		}
	}
	err = s.writeConfig(insertDatabaseSettings(s.configText, d, settings), secrets)
	if err != nil || sql == "" {
		return err
	}
	return s.createRolesOrWriteScript(ctx, address, missing, sql)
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
func (s *setupRun) missingSettings(d config.Database, migrations migrate.Folder) (lines string) {
	if d.URL == "" {
		lines = fmt.Sprintf("environment: %s\nurl: ${%s}\n", d.Environment, s.secretVariableName(d, "DATABASE_URL"))
	}
	if migrations.Tool != "" && d.Migrations == nil {
		repository := ""
		if migrations.Repository != nil {
			repository = fmt.Sprintf(", git: {url: %q}", migrations.Repository.Address())
		}

		rehearsal := ", rehearse: true"
		if strings.HasPrefix(d.Provider, "neon://") { // on a branch
			rehearsal = ", rehearse: rows"
		} else if s.Backups != "" || d.Backup != nil {
			if address, _ := s.process.Env(rehearsalVariable); address != "" {
				rehearsal = ", rehearse: rows, rehearsal_url: \"${" + rehearsalVariable + "}\""
			} else {
				lines += "# To also try migrations on the rows of the newest backup, add rehearse: rows, and rehearsal_url with another server.\n"
			}
		}

		options := repository + rehearsal
		if migrations.Table != "" {
			options = fmt.Sprintf(", table: %q", migrations.Table) + options
		}
		lines += fmt.Sprintf("migrate_url: ${%s}\nmigrations: {tool: %s, dir: %q%s}\n", s.secretVariableName(d, "MIGRATE_URL"),
			migrations.Tool, migrations.Dir, options)
	}
	if s.Backups != "" && d.Backup == nil {
		lines += fmt.Sprintf("backup_url: ${%s}\nrestore_url: ${%s}\n"+
			"backup: {store: %q, schedule: \"0 3 * * *\", keep: {daily: 7, weekly: 4}, verify: each, digest: \"0 9 * * 1\"}\n",
			s.secretVariableName(d, "BACKUP_URL"), s.secretVariableName(d, "RESTORE_URL"), services.StoreURL(s.Backups))
	}
	return lines
}

// insertDatabaseSettings inserts lines below the name of a configured database, or below a new name at the end of the list.
// It changes no existing line.
func insertDatabaseSettings(text string, d config.Database, settings string) string {
	lines := strings.SplitAfter(strings.TrimRight(text, "\n")+"\n", "\n")
	start := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "databases:") })
	isInList := func(line string) bool { return line == "\n" || line != "" && strings.ContainsAny(line[:1], " -#") }
	end, indent := start+1, "  "
	for ; end < len(lines) && isInList(lines[end]); end++ {
		dash := strings.Index(lines[end], "- ")
		if dash >= 0 && strings.TrimSpace(lines[end][:dash]) == "" {
			indent = lines[end][:dash]
		}
		withoutComment, _, _ := strings.Cut(lines[end], " #")
		if d.URL != "" && strings.Trim(withoutComment, " -\n") == "name: "+d.Name {
			return strings.Join(slices.Insert(lines, end+1, indentLines(settings, indent+"  ")), "")
		}
	}
	for lines[end-1] == "\n" || lines[end-1][0] == '#' { // comments above the next section belong to that section
		end--
	}
	return strings.Join(slices.Insert(lines, end, indent+"- name: "+d.Name+"\n"+indentLines(settings, indent+"  ")), "")
}

func indentLines(lines, indent string) string {
	return indent + strings.ReplaceAll(strings.TrimSuffix(lines, "\n"), "\n", "\n"+indent) + "\n"
}

// findMissingRights asks the server which rights dbbot's roles lack for the new settings. The roles need not exist.
func (s *setupRun) findMissingRights(
	ctx context.Context, d config.Database, dsn ops.Secret, tool migrate.Tool,
) (postgres.MissingSetup, error) {
	reader, err := postgres.NewReader([]postgres.Database{{Target: d.Target(), URL: dsn, AnswerTimeout: s.cfg.MinServerTimeout}}, slog.New(slog.DiscardHandler))
	if err != nil {
		return postgres.MissingSetup{}, err
	}
	defer reader.Close()
	duties := []postgres.Duty{{Name: "read", Role: "dbbot"}, {Name: "cancel", Role: "dbbot"}}
	if tool != "" || d.Migrations != nil {
		hasRestoreRole := s.Backups != "" || d.RestoreURL != "" // it creates the scratch databases of rehearsals
		duties = append(duties, postgres.Duty{
			Name: "migrate", Role: "dbbot_migrate", CreatesSchema: tool.RequiredSchema(), CreatesDatabases: d.Migrations == nil && !hasRestoreRole,
		})
	}
	if s.Backups != "" || d.Backup != nil {
		duties = append(duties, postgres.Duty{Name: "backup", Role: "dbbot_backup"}, postgres.Duty{Name: "restore", Role: "dbbot_restore"})
	}
	setup := reader.CheckSetup(ctx, d.Name, duties)
	if fault := cmp.Or(setup.Down, setup.Missing.Fault); fault != nil {
		return postgres.MissingSetup{}, fault
	}
	return setup.Missing.Value, nil
}

// planRoles returns the addresses with the logins of dbbot's roles, by variable name, and the SQL that creates the roles.
func (s *setupRun) planRoles(
	d config.Database, address *connect.Address, missing postgres.MissingSetup,
) (urlsByVariable map[string]string, createRolesSQL string) {
	variables := map[string]string{"read": "DATABASE_URL", "migrate": "MIGRATE_URL", "backup": "BACKUP_URL", "restore": "RESTORE_URL"}
	configured := map[string]ops.Secret{"read": d.URL, "migrate": d.MigrateURL, "backup": d.BackupURL, "restore": d.RestoreURL}
	urlsByVariable = map[string]string{}
	_, createRolesSQL, _ = strings.Cut(missing.Script(), "\n") // the first line is a command of psql that connects to the database
	createRolesSQL += "\n"
	for _, account := range missing.Accounts {
		if variables[account.Duty] == "" || configured[account.Duty] != "" {
			continue
		}
		login := connect.Login{User: address.LoginName(account.Role), Database: address.Database}
		if _, existing := s.cfg.FindLogin(address, account.Role); existing != nil { // another database of that server uses the role
			login.Password = existing.Password()
		}
		isOwnRole := account.Role == missing.Admin && account.Role == address.RoleName()
		if isOwnRole { // others use that role, so its password must not change
			login.Password = address.Password()
		} else if login.Password == "" {
			login.Password = rand.Text()
			createRolesSQL += fmt.Sprintf("ALTER ROLE %s PASSWORD '%s';\n", pgx.Identifier{account.Role}.Sanitize(), login.Password)
		}
		urlsByVariable[s.secretVariableName(d, variables[account.Duty])] = address.WithoutPooler().URLForLogin(login).Reveal()
	}
	return urlsByVariable, strings.TrimSpace(createRolesSQL)
}

// createRolesOrWriteScript runs the SQL after a yes, with the login of the given address. Otherwise, it writes the SQL to a file for
// somebody who may create roles.
func (s *setupRun) createRolesOrWriteScript(ctx context.Context, address *connect.Address, missing postgres.MissingSetup, sql string) error {
	names := []string{}
	for _, account := range missing.Accounts {
		names = append(names, account.Role)
	}
	names = slices.Compact(names) // one role may have several duties
	database := ops.PrintableName(address.Database)
	question := "Create the roles " + ops.JoinNames(names, len(names)) + " in " + database + " now, as " + ops.PrintableName(address.RoleName()) + "?"
	if s.prompt.askYesNo(question) {
		login := connect.Login{User: address.User, Password: address.Password(), Database: address.Database}
		adminURL := address.WithoutPooler().URLForLogin(login)
		err := execRoleSQL(ctx, adminURL, sql)
		if err == nil {
			tryCreatingExtensions(ctx, adminURL, missing)
			return nil
		}
		fmt.Fprintln(s.process.Stderr, "The roles could not be created: "+ops.Redact(terminal.InnermostErrorMessage(err)))
	}
	acceptsHashes := !strings.HasSuffix(address.Host, ".neon.tech") // Neon only accepts passwords in plain text
	if acceptsHashes {
		sql = hashPasswords(sql)
	}
	content := "-- This creates dbbot's roles. Delete the file afterwards, because it contains their passwords.\n" + sql + "\n"
	s.remainingTask = "Ask somebody who can create roles to run " + shellQuote(s.pathInConfigFolder(rolesFile)) + " in the database " + database +
		", in psql or in your provider's SQL editor. "
	return os.WriteFile(s.pathInConfigFolder(rolesFile), []byte(content), 0o600)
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
