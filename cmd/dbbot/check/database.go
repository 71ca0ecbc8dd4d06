package check

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/dump"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// The oldest and the newest major version that dbbot was tested with.
const oldestTestedVersion, newestTestedVersion = 14, 19

// restrictedPublicVersion is the first version in which not everybody may create tables in the schema public (release notes
// of PostgreSQL 15).
const restrictedPublicVersion = 150000

// roleAccess has the rights of a role, and facts about the connection and its server.
type roleAccess struct {
	Host          string // from the URL; the directory of a Unix socket
	Role          string
	VersionNumber int // server_version_num: 150018
	IsSuperuser   bool
	CanMonitor    bool // true for members of pg_monitor
	CanWrite      bool // true if the role may write to any table
	CanCreate     bool // true if the role may create tables or schemas
	IsEncrypted   bool
	IsReplica     bool
}

const roleAccessSQL = `
SELECT current_user, current_setting('server_version_num')::int, r.rolsuper, pg_has_role(r.oid, 'pg_monitor', 'USAGE'),
       EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
               WHERE c.relkind IN ('r', 'p') AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'
                 AND has_table_privilege(c.oid, 'INSERT, UPDATE, DELETE, TRUNCATE')),
       has_database_privilege(current_database(), 'CREATE') OR EXISTS (
           SELECT FROM pg_namespace n WHERE n.nspname !~ '^pg_' AND n.nspname <> 'information_schema' AND has_schema_privilege(n.oid, 'CREATE')),
       pg_is_in_recovery()
FROM pg_roles r WHERE r.rolname = current_user`

// checkConnection connects to a server, and reports its version and problems of the connection. It returns false if it could
// not read the role's rights.
func (ic installationChecker) checkConnection(ctx context.Context, report checkReport, dsn ops.Secret) (access roleAccess, isConnected bool) {
	startedAt := time.Now()
	conn, err := connect.Open(ctx, connect.Options{URL: dsn, DisplayName: report.title}) // this also works behind a pooler
	if err != nil {
		report.addError(err)
		return access, false
	}
	defer connect.Close(conn)
	cfg := conn.Config()
	address := net.JoinHostPort(cfg.Host, fmt.Sprint(cfg.Port))
	access.Host = cfg.Host
	_, access.IsEncrypted = conn.PgConn().Conn().(*tls.Conn) // not from the server: behind a pooler, it only knows the pooler's connection
	err = conn.QueryRow(ctx, roleAccessSQL).Scan(&access.Role, &access.VersionNumber, &access.IsSuperuser, &access.CanMonitor,
		&access.CanWrite, &access.CanCreate, &access.IsReplica)
	if err != nil {
		report.addCritical("the server responds, but a query failed: "+terminal.InnermostErrorMessage(err),
			"Try again. Details: `dbbot ask status`")
		return access, false
	}
	side := map[bool]string{true: "replica", false: "primary"}[access.IsReplica]
	report.addOK(fmt.Sprintf("PostgreSQL %d.%d on %s as %s, %s, %s",
		access.VersionNumber/10000, access.VersionNumber%10000, address, access.Role, side, time.Since(startedAt).Round(time.Millisecond)))
	if parsed, fault := connect.ParseAddress(dsn); fault == nil {
		if warning := connect.DescribeUnknownParameters(parsed.UnknownParameters); warning != "" {
			report.addWarning(strings.ToLower(warning[:1])+strings.TrimSuffix(warning[1:], "."), "Correct or remove these parameters.")
		}
	}
	access.reportVersionAndEncryptionProblems(report)
	return access, true
}

func (r roleAccess) reportVersionAndEncryptionProblems(report checkReport) {
	if major := r.VersionNumber / 10000; major < oldestTestedVersion || major > newestTestedVersion {
		report.addWarning(fmt.Sprintf("dbbot was tested with PostgreSQL %d to %d, but not with %d",
			oldestTestedVersion, newestTestedVersion, major), "")
	}
	isRemote := r.Host != "" && r.Host[0] != '/' && !ops.IsLoopback(r.Host)
	if !r.IsEncrypted && isRemote {
		report.addWarning("the connection to "+r.Host+" is not encrypted: others on the network can read the data",
			"Add sslmode=verify-full to its URL, and turn on ssl in PostgreSQL.")
	}
}

// reportReadingRoleRights reports missing and dangerous rights of the role with which dbbot only reads.
func (r roleAccess) reportReadingRoleRights(report checkReport) {
	if !r.CanMonitor && !r.IsSuperuser {
		report.addWarning("the role "+r.Role+" cannot read statistics and other sessions", postgres.GrantMonitorSQL(r.Role))
	}
	const fix = "If dbbot's own tables are here, move them: `dbbot state move`. " +
		"Then use a role that can only read: CREATE ROLE dbbot LOGIN PASSWORD '…' IN ROLE pg_monitor;"
	switch {
	case r.IsSuperuser:
		report.addWarning("the role "+r.Role+" should only read, but is a superuser", fix)
	case r.CanWrite:
		report.addWarning("the role "+r.Role+" should only read, but can write to tables", fix)
	case r.CanCreate && r.VersionNumber < restrictedPublicVersion:
		report.addWarning("the role "+r.Role+" should only read, but can create tables, like every role up to version 14",
			"REVOKE CREATE ON SCHEMA public FROM PUBLIC; If that does not help: "+fix)
	case r.CanCreate:
		report.addWarning("the role "+r.Role+" should only read, but can create tables", fix)
	}
}

// checkMigrationAccess connects in the same way as a migration, and reports what would make the migration fail.
func (ic installationChecker) checkMigrationAccess(ctx context.Context, report checkReport, d config.Database, folder planner.Folder) {
	options := services.NewMigrations(ic.Config, nil, nil, nil).ConnectionOptions(d.Name, approval.Request{})
	conn, err := apply.Open(ctx, options)
	if errors.Is(err, ops.ErrUnavailable) { // checkConnection reports it
		return
	}
	if err != nil {
		report.addError(err)
		return
	}
	defer conn.Close()
	history, err := conn.ReadHistory(ctx)
	if err == nil {
		err = conn.CheckCanMigrate(ctx)
	}
	var schema string
	if err == nil {
		schema, err = checkHistoryFitsFolder(ctx, conn, history, folder)
	}
	if err != nil {
		report.addError(err).Severity = ops.Warning // dbbot can still answer questions
		return
	}
	report.addOK("can run as " + ops.PrintableName(conn.Server().Role) + ", with their history in schema " + ops.PrintableName(schema))
	if history.MisplacedRecordNote != "" {
		report.addWarning(history.MisplacedRecordNote, "")
	}

	if options.CreatesRecordOnlyInRuns {
		if drift, _ := conn.ReadDrift(ctx); drift.UncomparedReason != "" { // a note is optional
			report.addNote("dbbot cannot find changes outside migrations yet", drift.UncomparedReason)
		}
	}
}

func checkHistoryFitsFolder(ctx context.Context, conn *apply.Conn, h planner.History, folder planner.Folder) (historySchema string, _ error) {
	set, err := folder.Load()
	if err != nil { // checkMigrationFiles reports it
		return conn.Server().Schema, nil
	}
	if reason := set.CompareWith(h).UnknownReason; reason != nil {
		return "", reason
	}
	if set.Tool != planner.Prisma8 || len(set.Migrations) == 0 {
		return conn.Server().Schema, nil
	}

	layout := set.Migrations[0].Prisma8Layout()
	return layout.Schema, conn.CheckCanRecordPrisma8(ctx, layout)
}

func (ic installationChecker) newReader(d config.Database) (*postgres.Reader, error) {
	database := postgres.Database{Target: d.Target(), URL: d.URL, AnswerTimeout: ic.ServerTimeout(), IsShortLived: true}
	return postgres.NewReader([]postgres.Database{database}, slog.New(slog.DiscardHandler))
}

// checkDistance reports the round trip to a database. checkConnection reports why there is none.
func (ic installationChecker) checkDistance(ctx context.Context, report checkReport, d config.Database) {
	reader, err := ic.newReader(d)
	if err != nil {
		return
	}
	defer reader.Close()

	ping, err := reader.MeasureDistance(ctx, d.Name)
	summary := "a round trip takes " + ops.FormatMilliseconds(ping.RoundTrip)
	switch {
	case err != nil:
	case ping.IsDistant():
		report.addNote(summary, postgres.DistanceAdvice)
	default:
		report.addOK(summary)
	}
}

// checkMissingRights reports roles that lack rights for their work. Otherwise, people notice a table with another owner only
// when a migration fails to alter it.
func (ic installationChecker) checkMissingRights(ctx context.Context, report checkReport, d config.Database) {
	reader, err := ic.newReader(d)
	if err != nil {
		report.addError(err)
		return
	}
	defer reader.Close()

	setup := reader.CheckSetup(ctx, d.Name, ic.Duties(d))
	if fault := setup.ExplainFault(); fault != nil && setup.Down == nil { // checkConnection reports a server that is down
		report.addError(fault).Severity = ops.Warning
		return
	}

	missing := setup.Missing.Value
	for _, account := range missing.Accounts {
		lacksRights := slices.ContainsFunc(missing.Steps, func(step postgres.SetupStep) bool { return step.Duty == account.Duty })
		work := map[string]string{"migrate": " migrations", "restore": " restoring"}[account.Duty]
		isChecked := work != "" && account.ConfiguredRole != ""
		hasOtherRole := account.Role != account.ConfiguredRole
		if isChecked && (lacksRights || hasOtherRole) {
			problem := "the role " + ops.PrintableName(account.ConfiguredRole) + " lacks rights for this, or has too many"
			if account.Duty == "migrate" {
				problem = cmp.Or(missing.DescribeWrongOwners(), problem)
			}

			report.title = d.Name + work
			report.addWarning(problem, "For details and the SQL, run: dbbot ask setup "+d.Name)
		}
	}
}

// checkCanTakeBackups finds out whether a backup could be taken now, with the same checks as before every backup.
func (ic installationChecker) checkCanTakeBackups(
	ctx context.Context, report checkReport, d config.Database, machine *scratchserver.Machine,
) {
	newBackups := services.NewBackups
	if !ic.hasStateDatabase() {
		newBackups = services.NewBackupsWithoutState
	}

	adapter := newBackups(ic.Config)
	adapter.Machine = machine
	defer func() { _ = adapter.Close() }() // nothing was written that could be lost
	preview, err := adapter.Preflight(ctx, d.Name)
	if preview.Server.DatabaseName != "" { // empty if the server did not answer, which checkConnection reports
		defer checkRestorability(ctx, checkReport{d.Name + " restoring", report.findings}, adapter, d, preview)
		if hasTestRestores(d) {
			defer checkVerification(ctx, checkReport{d.Name + " verification", report.findings}, adapter, d, preview)
		}
	}
	if faults, ok := errors.AsType[dump.Faults](err); ok {
		for _, fault := range faults {
			report.addError(fault)
		}
		return
	}
	if err != nil {
		report.addError(err)
		return
	}
	report.addOK(fmt.Sprintf("ready: %s, %s, with %s, to %s%s",
		ops.FormatCount(preview.TableCount, "table"), ops.Bytes(preview.TableBytes), preview.DumpProgram,
		preview.StoreLocation, preview.WithoutRows.FormatSuffix()))
	for _, warning := range preview.WithoutRowsWarnings {
		report.addWarning(warning, "")
	}
	for _, note := range preview.Notes {
		report.addNote(note, "")
	}
	contents, err := adapter.ReadBackupStore(ctx, d.Name)
	nextBackup := backup.Backup{Manifest: backup.Manifest{
		Environment: d.Environment, Started: contents.ReadAt,
		DatabaseProperties: backup.DatabaseProperties{Server: preview.Server},
	}}
	if err != nil {
		report.addError(err)
	} else if backup.IsStoreSharedByInstallations(append([]backup.Backup{nextBackup}, contents.Backups...)) {
		report.addWarning(preview.StoreLocation+" also has backups of another environment or server with the same name. "+
			"dbbot deletes none of them, and “latest” may be the wrong one",
			"Give each installation its own folder in backup.store.")
	}
	unprovenKeys, _ := adapter.UnprovenKeys(ctx, d.Name) // ReadBackupStore has reported a store that cannot be read
	for _, key := range unprovenKeys {
		report.addWarning("encrypted to "+ops.PrintableName(key)+", but no backup was ever decrypted with its private key",
			fmt.Sprintf("On the machine with the private key, run once: dbbot verify latest --how read --store '%s' --database %s --identity FILE",
				preview.StoreLocation, d.Name))
	}
	ic.checkBackupSettings(report, d.Backup, contents.Backups)
}

// checkBackupSettings reports what the configuration says about backups. stored are newest first.
func (ic installationChecker) checkBackupSettings(report checkReport, b *config.Backup, stored []backup.Backup) {
	if b.Schedule == "" {
		report.addWarning("no schedule: dbbot takes backups only on request", `Set backup.schedule, such as "0 3 * * *".`)
	}
	if b.Keep == (backup.RetentionRules{}) {
		report.addNote("no retention rules: all backups are kept forever", "Set backup.keep, such as {daily: 7, weekly: 4}.")
	}
	encrypted, wasEncrypted := ops.Find(stored, func(s backup.Backup) bool { return s.Archive.IsEncrypted })
	switch {
	case len(b.EncryptTo) == 0 && wasEncrypted:
		report.addWarning("not encrypted, although earlier backups are", ic.Advisor.Choose(ic.AdviseEncryption(),
			"Run `dbbot init` in a terminal, or set backup.encrypt_to to the line that `age-keygen -y` prints for "+
				"the key of "+string(encrypted.ID)+"."))
	case len(b.EncryptTo) == 0:
		report.addWarning("not encrypted", ic.AdviseEncryption())
	case b.Identity == "":
		report.addWarning("dbbot has no key to decrypt them, so it checks only their checksums and cannot restore them",
			"To change this, set backup.identity or DBBOT_AGE_IDENTITY to the private key.")
	case !b.CanDecrypt():
		report.addCritical("the configured identity cannot decrypt them: encrypt_to lacks its public key",
			ic.Advisor.Advise(hostvar.Encrypt,
				"Add the line that `age-keygen -y` prints for the identity to backup.encrypt_to."))
	}
}

// checkRestorability reports what would make a restore fail, so that people do not find out when they need it.
func checkRestorability(ctx context.Context, report checkReport, adapter *service.Service, d config.Database, preview dump.Preview) {
	findings, err := adapter.CheckRestorability(ctx, d.Name, preview)
	if err != nil {
		report.addError(err)
	}
	for _, f := range findings {
		f.Title = report.title
		*report.findings = append(*report.findings, f)
	}
}
