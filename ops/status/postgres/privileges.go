package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// privilege is a privilege that dbbot's reading or cancelling role needs. This file is the only place that defines them: /db
// setup prints the missing ones, /db diagnose names them, and an error for want of a privilege shows its statement.
type privilege struct {
	reveals       string // what the role can see with it; the text follows "all but"
	grantTemplate string // the statement as a template of PostgreSQL's format(): %1$s is the role, %2$s is the object
	missingSQL    string // a query for the roles that lack it; it can use the tables account (duty, name, oid), relation, schema and history of setup.sql
	optional      bool   // without it, only a part of one answer is missing
}

var (
	pgMonitor = privilege{
		reveals: "what other roles do", grantTemplate: "GRANT pg_monitor TO %1$s",
		missingSQL: `SELECT duty, name, '' FROM account WHERE duty = 'read' AND NOT coalesce(pg_has_role(oid, 'pg_monitor', 'USAGE'), false)`,
	}
	selectOnSequences = privilege{
		reveals: "how many values sequences have left", grantTemplate: "GRANT SELECT ON ALL SEQUENCES IN SCHEMA %2$s TO %1$s",
		missingSQL: `SELECT duty, name, quote_ident(nspname) FROM account a, schema s WHERE duty = 'read' AND EXISTS (
    SELECT FROM relation WHERE relkind = 'S' AND relnamespace = s.oid AND NOT coalesce(has_sequence_privilege(a.oid, relation.oid, 'SELECT'), false))`,
	}
	usageOnSchema = privilege{
		reveals: "which migrations are applied", grantTemplate: "GRANT USAGE ON SCHEMA %2$s TO %1$s",
		missingSQL: `SELECT DISTINCT duty, name, quote_ident(s.nspname) FROM account a, history j JOIN schema s ON s.oid = j.relnamespace
    WHERE duty = 'read' AND NOT coalesce(has_schema_privilege(a.oid, s.oid, 'USAGE'), false)`,
	}
	selectOnTables = privilege{
		reveals: "which migrations are applied", grantTemplate: "GRANT SELECT ON %2$s TO %1$s",
		missingSQL: `SELECT duty, name, j.oid::regclass::text FROM account a, history j
    WHERE duty = 'read' AND NOT coalesce(has_table_privilege(a.oid, j.oid, 'SELECT'), false)`,
	}
	usageOnStatStatements = privilege{
		reveals: "which statements take the most time", grantTemplate: "GRANT USAGE ON SCHEMA %2$s TO %1$s",
		missingSQL: `SELECT duty, name, quote_ident(nspname) FROM account a, pg_extension e JOIN pg_namespace n ON n.oid = extnamespace
    WHERE duty = 'read' AND extname = 'pg_stat_statements' AND NOT coalesce(has_schema_privilege(a.oid, n.oid, 'USAGE'), EXISTS (
      SELECT FROM aclexplode(coalesce(nspacl, acldefault('n', nspowner))) WHERE grantee = 0 AND privilege_type = 'USAGE'))`,
	}
	selectFileSettings = privilege{ // the files may contain passwords
		reveals: "what is in the configuration files", grantTemplate: "GRANT SELECT ON pg_file_settings TO %1$s", optional: true,
		missingSQL: `SELECT duty, name, '' FROM account WHERE duty = 'read' AND NOT coalesce(has_table_privilege(oid, 'pg_file_settings', 'SELECT'), false)`,
	}
	executeFileSettings = privilege{ // the view calls this function with the rights of the user
		reveals: "what is in the configuration files", grantTemplate: "GRANT EXECUTE ON FUNCTION pg_show_all_file_settings() TO %1$s", optional: true,
		missingSQL: `SELECT duty, name, '' FROM account
    WHERE duty = 'read' AND NOT coalesce(has_function_privilege(oid, 'pg_show_all_file_settings()', 'EXECUTE'), false)`,
	}
	pgSignalBackend = privilege{
		reveals: "", grantTemplate: "GRANT pg_signal_backend TO %1$s",
		missingSQL: `SELECT min(duty), name, '' FROM account
    WHERE duty IN ('cancel', 'restore') AND NOT coalesce(pg_has_role(oid, 'pg_signal_backend', 'USAGE'), false) GROUP BY name`,
	}
)

// privileges are all privileges, in the order in which /db setup grants them.
var privileges = []privilege{
	pgMonitor, selectOnSequences, usageOnSchema, selectOnTables, usageOnStatStatements, pgSignalBackend, selectFileSettings, executeFileSettings,
}

// missingPrivilegesQuery returns the query for all missing privileges. Its columns are place, duty, sql, brings and optional.
func missingPrivilegesQuery() string {
	const firstPlace = 20 // setup.sql has other steps before and after
	const template = "SELECT %d AS place, duty, format(%s, quote_ident(name), it) AS sql, %s AS brings, %t AS optional\n" +
		"  FROM (%s) lacking (duty, name, it)"
	queries := make([]string, len(privileges))
	for i, p := range privileges {
		grant, reveals := ops.QuoteLiteral(p.grantTemplate), ops.QuoteLiteral(p.reveals)
		queries[i] = fmt.Sprintf(template, firstPlace+i, grant, reveals, p.optional, p.missingSQL)
	}
	return strings.Join(queries, "\n  UNION ALL ")
}

// grantSQL returns the statement that grants the privilege to a role. object must be quoted for SQL.
func (p privilege) grantSQL(role, object string) string {
	return strings.NewReplacer("%1$s", PrintableIdent(role), "%2$s", object).Replace(p.grantTemplate) + ";"
}

// GrantMonitorSQL returns the statement that lets a role see what other roles do.
func GrantMonitorSQL(role string) string { return pgMonitor.grantSQL(role, "") }

// GrantSignalSQL returns the statement that lets a role cancel queries and end sessions of other roles, except superusers.
func GrantSignalSQL(role string) string { return pgSignalBackend.grantSQL(role, "") }

// GrantSelectSQL returns the statement that lets a role read tables and their statistics. tables must be quoted for SQL, and
// separated by commas.
func GrantSelectSQL(tables, role string) string { return selectOnTables.grantSQL(role, tables) }

// GrantUsageSQL returns the statement that lets a role use schemas, which are quoted already.
func GrantUsageSQL(schemas, role string) string { return usageOnSchema.grantSQL(role, schemas) }

// GrantSequencesSQL returns the statement that lets a role read the sequences of a schema, which is quoted already.
func GrantSequencesSQL(schema, role string) string { return selectOnSequences.grantSQL(role, schema) }

// systemObjectName finds the name of a system object in an error message, whatever language the message is in.
var systemObjectName = lazyregexp.New(`\bpg_\w+`)

func explainDeniedRead(q Query, server Server, err error) (message string, hint ops.Text) {
	refusal, _ := errors.AsType[*pgconn.PgError](err)
	object := systemObjectName.FindString(refusal.Message)
	isFileSettings := object == "pg_file_settings" || object == "pg_show_all_file_settings"
	needsMonitor := object == "" || strings.HasPrefix(object, "pg_ls_") // everybody may read all other objects, unless somebody has revoked that
	switch {
	case isFileSettings && server.Provider != "":
		return "only " + string(server.Provider) + " can read it", nil
	case isFileSettings:
		return "no permission to read",
			ops.SQL(selectFileSettings.grantSQL(server.User, ""), executeFileSettings.grantSQL(server.User, ""))
	case object == "pg_authid":
		return "only superusers can read it", nil
	case needsMonitor && !server.SeesAllSessions:
		return "no permission to read", ops.SQL(GrantMonitorSQL(server.User))
	case object == "":
		return "no permission to read", ops.Words("Check dbbot's log for what the server refused.")
	case q.callsFunction(object):
		return "no permission to call " + object,
			ops.SQL("GRANT EXECUTE ON FUNCTION " + object + " TO " + PrintableIdent(server.User) + ";")
	default:
		return "no permission to read " + object, ops.SQL(GrantSelectSQL(object, server.User))
	}
}

// callsFunction reports whether the query uses this name as a function, and not as a table or view.
func (q Query) callsFunction(name string) bool {
	return strings.Contains(strings.Join(q.statements(q.sentFor), " "), name+"(")
}

// Duty is one kind of work that dbbot does in a database, with the role that the configuration has for it.
type Duty struct {
	Name          string `json:"duty"`  // read, cancel, migrate, backup or restore
	Role          string `json:"role"`  // empty if no URL is configured for it
	FallbackRole  string `json:"other"` // the role whose URL dbbot uses in that case
	CreatesSchema string `json:"makes"` // a schema that dbbot creates if it is missing; may be empty
	// CreatesDatabases is for a role other than that of restores. A provider's administration role stays as it is.
	CreatesDatabases bool `json:"creates_databases"`
}

// SetupReport holds what is missing for dbbot's roles.
type SetupReport struct {
	ReportHeader
	Missing Reading[MissingSetup]
}

// MissingSetup holds the statements that still have to run, and the roles that they are for.
type MissingSetup struct {
	Database      string        `json:"database"`
	Steps         []SetupStep   `json:"steps"`    // in the order in which they run
	OptionalSteps []SetupStep   `json:"optional"` // without them, only a part of one answer is missing
	Accounts      []DutyAccount `json:"accounts"`
	Admin         string        `json:"admin"` // the provider's role for administration; empty if there are superusers
	NewOwner      string        `json:"heir"`  // the role that should own the objects of superusers; empty if there are none
	Schemas       []string      `json:"schemas"`

	ApplicationOwner string   `json:"owner"`    // migrations should run as this role; empty if they run as their login
	MisownedObjects  NameList `json:"misowned"` // they belong to that login

	UntrustedExtensions  NameList `json:"untrusted"`   // only superusers may create these extensions, so no role can restore them
	SuperuserObjects     NameList `json:"of_supers"`   // functions, types and schemas of superusers: a restore cannot set such an owner
	SuperuserOnlyObjects NameList `json:"supers_only"` // other objects that only superusers may create: event triggers, and functions in unrestricted languages

	OpenSchemas NameList `json:"open_schemas"` // schemas in which everybody may create objects; dbbot does not need that to change
}

// SetupStep is one statement, without its semicolon.
type SetupStep struct {
	Duty           string `json:"duty"`
	SQL            string `json:"sql"`
	Reveals        string `json:"brings"` // of a privilege to read: what the role can see with it
	NeedsSuperuser bool   `json:"super"`  // the administration role may not run it
}

// DutyAccount is the role that does a duty, or should do it.
type DutyAccount struct {
	Duty           string `json:"duty"`
	Role           string `json:"role"`
	ConfiguredRole string `json:"was"` // the role in the configured URL; empty if there is no URL
	IsNew          bool   `json:"new"` // the role does not exist yet
}

// setupTimeout is long, because the query checks every object of the database. People run it rarely.
const setupTimeout = 10 * time.Second

// CheckSetup finds out what is missing for the duties, in one round trip. It changes nothing.
func (r *Reader) CheckSetup(ctx context.Context, name string, duties []Duty) (s SetupReport) {
	dutiesJSON, _ := json.Marshal(duties)  // strings cannot fail
	database, _, _ := r.FindDatabase(name) // RunQueries reports an unknown name
	history := database.HistoryTable

	query := QueryInto("setup", &s.Missing).WithArgs(string(dutiesJSON), history.Schema, history.Name).
		WithTimeout(setupTimeout)
	s.ReportHeader = r.RunQueries(ctx, name, query)
	return s
}

// ExplainFault returns why the rights are unknown, as a whole sentence. It returns nil if they were read.
func (s SetupReport) ExplainFault() *ops.Error {
	fault := s.Missing.Fault
	if s.Down != nil || fault == nil {
		return s.Down
	}

	message := ops.Textf("dbbot could not read the rights in %s: %v.", ops.PrintableName(s.Target.Database), fault.MessageText())
	return ops.NewError(message, fault.HintText(), fault.Cause)
}

// DescribeWrongOwners returns "" if the migrating login owns nothing that should be the application's.
func (m MissingSetup) DescribeWrongOwners() string {
	if m.MisownedObjects.Count == 0 {
		return ""
	}
	return ops.PrintableName(m.ApplicationOwner) + " does not own what dbbot creates, so your own migration tool cannot change it: " +
		m.MisownedObjects.String()
}

// Statements returns the missing statements that a superuser may run, or the administration role if there is one.
func (m MissingSetup) Statements() []string {
	lines := uniqueStatements(m.Steps, func(s SetupStep) bool { return !s.NeedsSuperuser })
	if m.NewOwner != "" && m.Admin == "" {
		lines = append(lines, m.transferOwnershipSQL())
	}
	return lines
}

// Script returns the statements for pasting, or "". A superuser's script is for psql. That of an administration role has
// only SQL, so that it also works in the provider's editor.
func (m MissingSetup) Script() string {
	lines := m.Statements()
	if len(lines) > 0 && m.Admin == "" {
		lines = slices.Insert(lines, 0, `\connect `+connect.QuoteIdent(m.Database))
	}
	return strings.Join(lines, "\n")
}

// SuperuserStatements returns the missing statements that the administration role may not run, each with its semicolon. Some
// providers let their administration role run them nevertheless.
func (m MissingSetup) SuperuserStatements() []string {
	return uniqueStatements(m.Steps, func(s SetupStep) bool { return s.NeedsSuperuser })
}

// uniqueStatements returns the statements of the included steps. Several duties can need the same statement.
func uniqueStatements(steps []SetupStep, isIncluded func(SetupStep) bool) (statements []string) {
	for _, step := range steps {
		statement := step.SQL + ";"
		if isIncluded(step) && !slices.Contains(statements, statement) {
			statements = append(statements, statement)
		}
	}
	return statements
}

// transferOwnershipSQL returns a statement that gives the tables, views and sequences of superusers to NewOwner. The migrating
// role must own what it changes, and no role should be a member of a superuser. The statement has a short lock timeout,
// because all other sessions would wait behind it.
func (m MissingSetup) transferOwnershipSQL() string {
	body := fmt.Sprintf(` DECLARE one regclass; BEGIN
  PERFORM set_config('lock_timeout', '3s', true);
  FOR one IN SELECT c.oid FROM pg_class c JOIN pg_roles r ON r.oid = relowner
    WHERE rolsuper AND relkind IN ('r', 'p', 'v', 'm', 'S') AND relnamespace::regnamespace::text IN (SELECT quote_ident(s) FROM unnest(ARRAY[%s]) s)
      AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype IN ('a', 'i', 'e'))
  LOOP EXECUTE format('ALTER TABLE %%s OWNER TO %%I', one, %s); END LOOP;
END `, strings.Join(ops.Map(m.Schemas, ops.QuoteLiteral), ", "), ops.QuoteLiteral(m.NewOwner))
	tag := "$do$"
	for strings.Contains(body, tag) { // a quoted name may contain the tag
		tag = "$" + tag[1:len(tag)-1] + "o$"
	}
	return "DO " + tag + body + tag + ";"
}

// PasswordCommands returns psql commands that ask for the password of each new role. psql never shows or logs these passwords
// in plain text.
func (m MissingSetup) PasswordCommands() string {
	var lines []string
	seen := map[string]bool{}
	for _, a := range m.Accounts {
		if a.IsNew && !seen[a.Role] {
			lines = append(lines, `\password `+connect.QuoteIdent(a.Role))
		}
		seen[a.Role] = true
	}
	return strings.Join(lines, "\n")
}

// CreateReaderSQL returns the statements for the reading role if dbbot could not check what exists already.
func CreateReaderSQL(role string) string {
	return "CREATE ROLE " + connect.QuoteIdent(role) + " LOGIN;\n" + GrantMonitorSQL(role)
}

type ServerLogLine struct {
	At       time.Time `json:"at"`
	Severity string    `json:"severity"` // LOG, WARNING, ERROR, FATAL, PANIC
	Message  string    `json:"message"`  // without DETAIL and STATEMENT, which may contain row values
}

// ServerLogSetupSQL returns statements that let a role read the log of one database, and no other file of the server. A
// superuser must run them in that database. They need PostgreSQL 15, and a log in JSON format.
func ServerLogSetupSQL(role string) string {
	return strings.ReplaceAll(`CREATE SCHEMA dbbot_log;
CREATE FUNCTION dbbot_log.recent() RETURNS TABLE (at timestamptz, severity text, message text)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
  WITH file AS MATERIALIZED (SELECT pg_current_logfile('jsonlog') AS name),
  tail AS MATERIALIZED (SELECT pg_read_binary_file(name, greatest((pg_stat_file(name)).size - 1000000, 0), 1000000) AS bytes
    FROM file WHERE name IS NOT NULL),
  line AS MATERIALIZED (SELECT string_to_table(convert_from(substr(bytes, position('\x0a'::bytea IN bytes) + 1), 'UTF8'), chr(10)) AS text FROM tail),
  entry AS MATERIALIZED (SELECT CASE WHEN text LIKE '{%}' THEN text::json END AS j FROM line)
  SELECT (j->>'timestamp')::timestamptz, j->>'error_severity', j->>'message' FROM entry
  WHERE j->>'dbname' = current_database() AND coalesce(j->>'statement', '') NOT LIKE '%/* dbbot */%'
$$;
REVOKE ALL ON FUNCTION dbbot_log.recent() FROM PUBLIC;
GRANT USAGE ON SCHEMA dbbot_log TO ROLE;
GRANT EXECUTE ON FUNCTION dbbot_log.recent() TO ROLE;`, "ROLE", connect.QuoteIdent(role))
}
