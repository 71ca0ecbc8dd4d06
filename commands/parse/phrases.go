package parse

import (
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// commandPhrase has phrases that lead to the same command.
type commandPhrase struct {
	Path        string // the command that is meant, or that helps
	Explanation string // shown first if dbbot cannot do what the phrase asks for; see explainPhrase
	Phrases     []string
	Nearest     []ops.CommandCall // offered instead of the explanation; by default the command of Path
}

// commandPhrases is what people say for a command besides its path and Aliases: problems, messages of PostgreSQL and its drivers,
// and command lines of other tools. The words of a phrase match in any order, also with other words between them.
var commandPhrases = []commandPhrase{
	{Path: command.StatusInfo.Path, Phrases: []string{
		"hang", "stuck", "dying", "crash", "fail", "unhealthy", "inaccessible", "through roof", "complain", "broke",
		"performance", "degraded", "http-4xx", "http-5xx", "sqlstate-xx", "sqlstate-25", "57p03", "too many requests",
		"bad request", "request timeout", "blank", "white screen", "lagging", "iops", "ttfb", "cold start", "pile up",
		"queue backed up", "invalid page", "read block", "memory alloc", "checkpoint", "latency", "problem", "read only",
		"function_invocation_timeout", "time out", "time outs", "timing out", "timed out", "timeout", "requests time out",
		"recovery mode", "is it us", "fixed", "solved", "back online", "are we up", "is prod ok", "is it database",
		"anything wrong", "something wrong", "high load", "high cpu", "cpu 100", "error rate", "half requests failing",
		"api slow", "app slow", "site slow", "page slow", "request slow", "checkout slow", "everything slow",
		"jobs slow", "queue slow", "times out",
		"queries hang", "migration stuck", "request hang", "wraparound data loss", "not accepting commands",
		"read-only transaction", "out of shared memory", "max_locks_per_transaction",
		// an application waits for a connection of its own pool, so the database is busy
		"pool exhausted", "connection pool exhausted", "pool timeout", "fetching connection pool", "p2024", "queuepool",
		"acquire connection pool",
	}},
	{Path: command.LocksInfo.Path, Phrases: []string{
		"something blocking", "what blocking", "could not obtain lock", "canceling lock timeout", "deadlock detected",
		"write conflict", "accessexclusivelock", "acquire advisory lock", "sqlstate-40", "sqlstate-55", "p2034", "p2028",
		"dead locks", "idle transaction", "transaction already closed", "lock not available", "updating tuple",
		"tuple concurrently updated", "migration lock",
	}},
	{Path: command.ConnectionsInfo.Path, Phrases: []string{
		"out of connections", "too many connections", "remaining connection slots", "53300", "connection leak",
		"max connections", "max clients",
	}},
	{Path: command.SlowInfo.Path, Phrases: []string{"slowest", "slower", "forever", "query takes", "query eating", "57014"}},
	{Path: command.SizesInfo.Path, Phrases: []string{
		"space left", "much space", "disk 95 full", "running out disk", "disk usage full", "could not extend file",
		"disc", "53100",
	}},
	{Path: command.DiagnoseInfo.Path, Phrases: []string{
		"pg_isready", "can connect", "sqlstate-08", "sqlstate-28", "sqlstate-3d", "sqlstate-57", "prisma-p1", "econnrefused",
		"getaddrinfo", "translate host name", "ssl", "ssl connection", "self-signed", "self signed certificate",
		"database does not exist", "tenant user not found", "certificate expired", "endpoint disabled", "compute suspended", "project paused",
		"database string invalid", "not queryable", "terminated unexpectedly", "server closed connection", "connection lost",
		"lost connection", "neondberror", "connection terminated", "pg::unabletosend", "pg::connectionbad",
	}},
	{Path: command.TimelineInfo.Path, Phrases: []string{
		"prisma-p2", "sqlstate-22", "sqlstate-23", "sqlstate-42", "sqlstate-0a", "violates", "deploy broke", "release broke",
		"who broke", "constraint failed", "permission denied", "must owner",
		// statements that fail since the schema changed
		"missing column", "missing table", "pg::undefinedcolumn", "pg::undefinedtable", "argument missing", "cached plan",
		"invalid input", "syntax error", "not exist", "table does not exist", "already exists", "out range",
		"value too long", "division zero", "overflow", "null value", "duplicate",
		"column type expression", "ambiguous", "group by clause", "objects depend", "cannot cast", "no unique constraint",
		"somebody change", "someone change", "change something",
		"more than one row", "byte sequence", "determine data type",
	}},
	{Path: command.LogsInfo.Path, Phrases: []string{
		"build failed", "module not found", "query engine", "prisma generate", "command exited",
	}},
	{Path: command.ReplicationInfo.Path, Phrases: []string{
		"conflict with recovery", "replication lag", "wal segment", "wal stream", "stale", "pg_wal", "wal growing",
	}},
	{Path: command.HelpInfo.Path, Phrases: []string{
		"what can you do", "who are you", "what are you", "how does this work", "how do i use you", "what can i ask",
	}},
	{Path: command.WatchInfo.Path, Phrases: []string{"on call", "oncall", "who to call", "pager"}},
	{Path: command.HealthInfo.Path, Phrases: []string{"health check", "healthcheck"}},
	{Path: command.WhoamiInfo.Path, Phrases: []string{"allowed to do", "am i allowed"}},
	{Path: command.ActivityInfo.Path, Phrases: []string{
		"database doing", "runaway query", "canceling user request", "oom", "oom killed", "53200",
	}},
	{Path: command.IndexesInfo.Path, Phrases: []string{"index broken", "index corrupt", "index-stats", "unused-indexes"}},
	{Path: command.BackupListInfo.Path, Phrases: []string{
		"there backup", "backup good", "backup failed", "back up failed", "pg_restore", "supabase backups", "backup",
	}},
	{Path: command.BackupBeforeInfo.Path, Phrases: []string{
		"rewind", "undelete", "data back", "rows back", "bring back", "lost", "gone", "disappeared", "vanished",
		"deleted mistake", "deleted accidentally", "accidentally deleted",
		"deleted rows", "deleted data", "deleted table", "dropped table", "dropped mistake", "truncated", "droped table",
		"who deleted", "deleted everything", "missing", "updated mistake", "without where",
	}},

	// An ambiguous phrase stands at several commands, and dbbot suggests each of them.
	{Path: command.RestoreIntoInfo.Path, Phrases: []string{"restore latest"}},
	{Path: command.RestoreOverInfo.Path, Phrases: []string{"restore latest"}},
	{Path: command.BackupNowInfo.Path, Phrases: []string{
		"backup", "pg_dump", "pg_dumpall", "supabase db dump", "backup before deploy", "backup before release",
		"backup before migration", "backup before upgrade",
	}},
	{Path: command.BackupVerifyInfo.Path, Phrases: []string{"backup"}},
	{Path: command.MigrateStatusInfo.Path, Phrases: []string{
		"migrate", "migrate failed", "migrate deploy failed", "migration failed apply", "prisma-p3", "dirty",
		"dirty database version", "drift detected", "migration modified applied", "schema not date", "prisma migrate diff",
		"migrate -database version", "supabase migration list", "deploy stuck migrate", "deploy stuck prisma migrate",
	}},
	{Path: command.MigratePlanInfo.Path, Phrases: []string{
		"migrate", "--dry-run", "dry run", "migrate up --dry-run", "migrate up dry run",
	}},
	{Path: command.MigrateUpInfo.Path, Phrases: []string{
		"migrate", "prisma migrate deploy", "supabase db push", "supabase migration up", "migrate -database up",
	}},
	{Path: command.MigrateDownInfo.Path, Phrases: []string{"migrate -database down", "rollback migration"}},
	{Path: command.MigrateGotoInfo.Path, Phrases: []string{"migrate -database goto"}},
	{Path: command.MigrateForceInfo.Path, Phrases: []string{"migrate -database force"}},
	{Path: command.MigrateResolveInfo.Path, Phrases: []string{"prisma migrate resolve", "supabase migration repair"}},
	{Path: command.DeployRollbackInfo.Path, Phrases: []string{
		"rollback", "roll back", "revert", "vercel rollback", "previous version",
	}},
	{Path: command.DeployPromoteInfo.Path, Phrases: []string{"vercel promote"}},
	{Path: command.DeployListInfo.Path, Phrases: []string{
		"deploy", "what live", "version live", "commit live", "version deployed", "version production", "which commit", "what commit", "vercel ls",
		"vercel list",
	}},
	{Path: command.EnvInfo.Path, Phrases: []string{"vercel env", "datasource"}},
	{Path: command.TablesInfo.Path, Phrases: []string{"prisma db pull"}},
	{Path: command.LocksInfo.Path, Phrases: []string{"supabase inspect db blocking"}},
	{Path: command.ActivityInfo.Path, Phrases: []string{"long-running-queries"}},
	{Path: command.SlowInfo.Path, Phrases: []string{"supabase inspect db outliers", "supabase inspect db calls"}},
	{Path: command.ReplicationInfo.Path, Phrases: []string{"replication-slots"}},
	{Path: command.ConnectionsInfo.Path, Phrases: []string{"role-stats"}},
	{Path: command.SizesInfo.Path, Phrases: []string{"table-stats", "top tables"}},
	{Path: command.VacuumInfo.Path, Phrases: []string{"vacuum-stats"}},

	{Path: command.BackupBeforeInfo.Path, Phrases: []string{"undo delete", "undo update", "undo truncate"}},
	// A request that changed rows has a button that undoes it.
	{Path: command.RequestsInfo.Path, Phrases: []string{"undo delete", "undo update", "undo truncate"}},
	{Path: command.RequestsInfo.Path, Explanation: "To cancel a request, press the button on its card.", Phrases: []string{
		"cancel backup", "stop backup", "cancel migration", "stop migration", "cancel restore", "stop restore", "cancel request",
	}},
	{Path: command.RequestsInfo.Path, Explanation: "To approve or reject a request, press the button on its card.", Phrases: []string{
		"approve", "reject", "deny", "lgtm", "approve request", "reject request",
	}},
	{Path: command.WatchInfo.Path, Explanation: "To acknowledge or snooze an alarm, press the button below it.", Phrases: []string{
		"ack", "acknowledge", "snooze", "mute", "silence", "ack alarm", "acknowledge alarm", "snooze alarm",
		"mute alarm", "silence alarm", "ack alert", "snooze alert", "mute alert", "silence alert",
	}},
	{
		Path:        command.HelpInfo.Path,
		Explanation: "dbbot does not show or change URLs and passwords. Do that at your provider. You can request changes of data here.",
		Phrases: []string{
			"credentials", "database_url", "password", "url", "database credentials", "database password",
			"db password",
			"database url", "db url", "connection string",
		},
	},
	{
		Path: command.EnvInfo.Path,
		Explanation: "A connection pooler shares sessions between clients, so prepared statements get lost. " +
			"For Prisma, add ?pgbouncer=true at the end of DATABASE_URL.",
		Phrases: []string{"prepared statement"},
	},
	{
		Path:        command.TablesInfo.Path,
		Explanation: "dbbot does not write SQL for you. To count rows, type /db query and a SELECT.",
		Phrases:     []string{"how many came", "how many today", "how many have", "how many signed up"},
	},
	{
		Path: command.BackupListInfo.Path,
		Explanation: "For a CSV file, type /db query and a SELECT, and press Send as CSV. " +
			"The policy must allow exports. For a copy, dbbot can restore a backup into a new database.",
		Nearest: []ops.CommandCall{
			command.HelpInfo.Call(command.QueryInfo.Path),
			{Path: command.AuditInfo.Path, Args: ops.Args{"person|request": command.ExportWord}},
			command.BackupListInfo.Call(),
		},
		Phrases: []string{
			"clone", "copy", "export", "csv", "as csv", "copy csv", "export csv", "export rows", "export table",
			"export data", "copy database", "clone database",
		},
	},
	{Path: command.MigratePlanInfo.Path, Explanation: "dbbot has no command that empties or fills a database. Use a migration.", Phrases: []string{
		"reset", "seed", "wipe", "reset database", "seed database", "wipe database",
		"prisma migrate reset", "supabase db reset", "migrate -database drop",
	}},
	{
		Path:        command.CheckInfo.Path,
		Explanation: "dbbot cannot restart, resize or upgrade a server. Do that at its provider. The checklist shows what needs it.",
		Phrases: []string{
			"pause", "reboot", "resize", "restart", "scale", "upgrade", "restart database", "restart postgres",
			"restart server", "resize database", "upgrade database", "upgrade postgres",
		},
	},
	{
		Path:        command.MigrateStatusInfo.Path,
		Explanation: "That command creates migrations on your own machine. After you deploy the file, apply it with /db migrate up.",
		Phrases:     []string{"prisma migrate dev", "supabase migration new"},
	},
	{
		Path:        command.MigrateStatusInfo.Path,
		Explanation: "That command changes tables without a migration. Create one with prisma migrate dev.",
		Phrases:     []string{"prisma db push"},
	},
	{
		Path:        command.TablesInfo.Path,
		Explanation: "To see how PostgreSQL would run a statement, use /db explain. To change data, use /db run.",
		Phrases:     []string{"psql", "pgcli", "prisma db execute"},
	},
}
