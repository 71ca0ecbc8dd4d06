package rehearse

import (
	"context"
	"fmt"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// sessionSettings returns the settings of the session in which the files run.
func (r *rehearsalRun) sessionSettings() map[string]string {
	searchPath := r.real.currentSchemas
	if r.scratchServer.isRealServer && !r.usesOtherRole {
		searchPath = r.real.searchPath // It may contain "$user", which SET ROLE changes.
	}
	settings := map[string]string{
		"search_path": searchPath, "TimeZone": r.real.timeZone, "standard_conforming_strings": "on", "synchronous_commit": "off",
		"lock_timeout": milliseconds(lockTimeout), "statement_timeout": milliseconds(r.timeout),
		"idle_in_transaction_session_timeout": milliseconds(idleTimeout),
		"client_connection_check_interval":    "1000",
	}
	if r.actsAsOwner {
		settings["role"] = r.real.role
	}
	return settings
}

// settingsSQL repeats the settings of the session. It limits temporary files if the role is a superuser. Others may not set this limit.
func (r *rehearsalRun) settingsSQL() string {
	maxTempBytes := int64(maxWrittenBytes)
	if r.isOnCopiedRows { // building an index sorts the whole table
		maxTempBytes = maxCopiedTableBytes
	}
	return connect.SessionSettingsSQL(r.sessionSettings()) + fmt.Sprintf("; SELECT pg_catalog.set_config('temp_file_limit', '%dkB', false) "+
		"FROM pg_catalog.pg_roles WHERE rolname = current_user AND rolsuper", maxTempBytes>>10)
}

func (r *rehearsalRun) openSession(ctx context.Context, scratch *scratchDatabase) (*pgx.Conn, error) {
	options := withDatabase(r.scratchServer.connectOptions, scratch.name)
	options.Settings = r.sessionSettings()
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
