package rehearse

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// sessionSettings returns the settings of the session in which the files run.
func (s *scratchCopy) sessionSettings() map[string]string {
	searchPath := s.job.real.currentSchemas
	if s.server.hasRealRoles() && !s.usesOtherRole {
		searchPath = s.job.real.searchPath // It may contain "$user", which SET ROLE changes.
	}
	settings := map[string]string{
		"search_path":                         searchPath,
		"TimeZone":                            s.job.real.timeZone,
		"standard_conforming_strings":         "on",
		"default_transaction_isolation":       "read committed",
		"synchronous_commit":                  "off",
		"lock_timeout":                        milliseconds(lockTimeout),
		"statement_timeout":                   milliseconds(s.job.timeout),
		"idle_in_transaction_session_timeout": milliseconds(idleTimeout),
		"client_connection_check_interval":    "1000",
	}
	if bytes, isCopied := s.chooseMaintenanceBytes(); isCopied {
		settings["maintenance_work_mem"] = strconv.FormatInt(bytes>>10, 10)
	}
	if s.actsAsOwner {
		settings["role"] = s.job.real.role
	}
	return settings
}

// listSettingStatements repeats the settings of the session, and limits its temporary files if the role may.
func (s *scratchCopy) listSettingStatements() []string {
	return []string{connect.SessionSettingsSQL(s.sessionSettings()), s.limitTempFilesSQL()}
}

func (s *scratchCopy) settingsSQL() string { return strings.Join(s.listSettingStatements(), "; ") }

// discardStatements remove what a file left in the session. Unlike DISCARD ALL, they can run in a transaction.
var discardStatements = []string{
	"CLOSE ALL", "SET SESSION AUTHORIZATION DEFAULT", "RESET ROLE", "RESET ALL", "DEALLOCATE ALL", "UNLISTEN *",
	"SELECT pg_catalog.pg_advisory_unlock_all()", "DISCARD PLANS", "DISCARD TEMP", "DISCARD SEQUENCES",
}

// listResetStatements returns the statements that leave a session with nothing but these settings.
func listResetStatements(settings []string) []string {
	return slices.Concat(discardStatements, settings)
}

func buildResetSQL(settings []string) string {
	return strings.Join(listResetStatements(settings), "; ")
}

func queueReset(batch *pgx.Batch, settings []string) {
	for _, sql := range listResetStatements(settings) {
		batch.Queue(sql)
	}
}

// openSession opens the session for the files.
func (s *scratchCopy) openSession(ctx context.Context) (err error) {
	s.conn, err = openScratchSession(ctx, s.buildSessionOptions())
	return err
}

// openHelperSession is for a caller whose first statement is settingsSQL.
func (s *scratchCopy) openHelperSession(ctx context.Context) (err error) {
	options := s.buildSessionOptions()
	options.RepeatsSettings = true
	s.helperConn, err = openScratchSession(ctx, options)
	return err
}

func (s *scratchCopy) buildSessionOptions() connect.Options {
	options := withDatabase(s.login, s.server.database)
	options.Settings = s.sessionSettings()
	options.OnNotice = s.countHTTPRequest
	return options
}

func openScratchSession(ctx context.Context, options connect.Options) (*pgx.Conn, error) {
	c, err := connect.Open(ctx, options)
	// The database has just been created, so only a pooler can say that it does not exist.
	if connect.RefusalCode(err) == pgerrcode.InvalidCatalogName {
		return nil, &ops.Error{
			Message: "The connection to the rehearsal server goes through a pooler " +
				"that does not accept scratch databases.",
			Hint: "Set " + options.URLSetting + " to PostgreSQL's own address, " +
				"or add * = host=… to PgBouncer's [databases].",
			Cause: err,
		}
	}
	return c, err
}

func queueStrings(batch *pgx.Batch, values *[]string, sql string, args ...any) {
	batch.Queue(sql, args...).Query(connect.CollectInto(values, pgx.RowTo[string]))
}

// queueStructs reads the columns of each row into the exported fields of a T, in their order.
func queueStructs[T any](batch *pgx.Batch, values *[]T, sql string, args ...any) {
	batch.Queue(sql, args...).Query(connect.CollectInto(values, pgx.RowToStructByPos[T]))
}

// queueVisit is like queueStructs, but calls visit with each row.
func queueVisit[T any](batch *pgx.Batch, sql string, visit func(T)) {
	batch.Queue(sql).Query(func(rows pgx.Rows) error {
		values, err := pgx.CollectRows(rows, pgx.RowToStructByPos[T])
		for _, value := range values {
			visit(value)
		}
		return err
	})
}

func readStrings(ctx context.Context, conn *pgx.Conn, sql string, args ...any) ([]string, error) {
	rows, _ := conn.Query(ctx, sql, args...) // CollectRows has the error
	return pgx.CollectRows(rows, pgx.RowTo[string])
}
