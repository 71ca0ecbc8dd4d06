package rehearse

import (
	"context"
	"strconv"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// sessionSettings returns the settings of the session in which the files run.
func (r *rehearsalRun) sessionSettings() map[string]string {
	searchPath := r.real.currentSchemas
	if r.scratchServer.hasRealRoles() && !r.usesOtherRole {
		searchPath = r.real.searchPath // It may contain "$user", which SET ROLE changes.
	}
	settings := map[string]string{
		"search_path": searchPath, "TimeZone": r.real.timeZone, "standard_conforming_strings": "on", "synchronous_commit": "off",
		"lock_timeout": milliseconds(lockTimeout), "statement_timeout": milliseconds(r.timeout),
		"idle_in_transaction_session_timeout": milliseconds(idleTimeout),
		"client_connection_check_interval":    "1000",
	}
	if bytes, isCopied := r.chooseMaintenanceBytes(); isCopied {
		settings["maintenance_work_mem"] = strconv.FormatInt(bytes>>10, 10)
	}
	if r.actsAsOwner {
		settings["role"] = r.real.role
	}
	return settings
}

// settingsSQL repeats the settings of the session, and limits its temporary files if the role may.
func (r *rehearsalRun) settingsSQL() string {
	return connect.SessionSettingsSQL(r.sessionSettings()) + "; " + r.limitTempFilesSQL()
}

func (r *rehearsalRun) openSession(ctx context.Context, scratch *scratchDatabase) (*pgx.Conn, error) {
	options := withDatabase(r.scratchServer.connectOptions, scratch.name)
	options.Settings = r.sessionSettings()
	options.OnNotice = r.countHTTPRequest
	c, err := connect.Open(ctx, options)
	// The database has just been created, so only a pooler can say that it does not exist.
	if connect.RefusalCode(err) == pgerrcode.InvalidCatalogName {
		return nil, &ops.Error{
			Message: "The connection to the rehearsal server goes through a pooler that does not accept scratch databases.",
			Hint:    "Set " + options.URLSetting + " to PostgreSQL's own address, or add * = host=… to PgBouncer's [databases].", Cause: err,
		}
	}
	return c, err
}
