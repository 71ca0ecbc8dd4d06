package command

import "github.com/dbbot/dbbot/ops"

var reportDatabaseArg = Arg{
	Name: "database", Kind: DatabasesArg, Optional: true,
	Hint: "shows everything about one database. Default: the worst problem of each database",
}

var pidArg = Arg{
	Name: "pid", Kind: NumberArg,
	Hint: "the session's number, as status and locks show it",
}

var ActivityInfo = declare(CommandInfo{
	Path: "activity", Chapter: "Slow or stuck", Risk: ops.RiskRead,
	Summary: "running queries, longest first: who, since when, and what they wait for",
	Example: "activity shop",
	Aliases: []string{
		"queries", "running queries", "processes", "processlist", "sessions", "running", "cpu", "memory",
		"out of memory", "ram", "ram full", "oldest transaction", "index progress",
		"terminating connection idle-in-transaction timeout",
	},
	Args: []Arg{reportDatabaseArg},
})

var BloatInfo = declare(CommandInfo{
	Path: "bloat", Chapter: "Size and upkeep", Risk: ops.RiskRead, HelpParent: VacuumInfo.Path,
	Summary: "tables with much empty space, by estimate, and how to free it",
	Example: "bloat shop",
	Aliases: []string{"table bloat", "wasted space"},
	Args:    []Arg{reportDatabaseArg},
})

var CancelInfo = declare(CommandInfo{
	Path: "cancel", Chapter: "Slow or stuck", Risk: ops.RiskOperate, HelpParent: TerminateInfo.Path,
	Summary: "stop the query that a session runs",
	Example: "cancel 4242 shop -- it holds up checkout",
	Aliases: []string{"stop", "kill query", "stop query"},
	Args: []Arg{
		pidArg,
		{Name: "database", Kind: DatabaseArg, Hint: "the database that the session is connected to"},
		SessionStartArg,
		{Name: WorkStartArg.Name, Kind: NamedArg, Hint: "start of the query. Buttons fill this in"},
	},
})

var ConnectionsInfo = declare(CommandInfo{
	Path: "connections", Chapter: "Slow or stuck", Risk: ops.RiskRead,
	Summary: "who uses the connections, which are idle, and how many are left",
	Example: "connections shop",
	Aliases: []string{
		"connection", "clients", "pool", "connection pool", "too many clients", "connection slots", "pooler",
		"pgbouncer", "connected",
	},
	Args: []Arg{reportDatabaseArg},
})

var DiagnoseInfo = declare(CommandInfo{
	Path: "diagnose", Chapter: "Slow or stuck", Risk: ops.RiskRead, ButtonText: "Diagnose connection",
	Summary: "why a database is unreachable: DNS, TCP, TLS, login, rights, and how to fix it",
	Example: "diagnose shop",
	Aliases: []string{
		"unreachable", "cannot connect", "can't connect", "connection refused", "not reachable", "can't reach",
		"authentication failed", "pg_hba.conf", "connection timed", "could not connect", "role does not exist",
		"closed the connection", "connection closed", "ssl syscall eof",
	},
	Args: []Arg{
		{
			Name: "database", Kind: DatabasesArg, Optional: true,
			Hint: "checks one database step by step. Default: a short check of all databases",
		},
		{
			Name: "address", Kind: AddressArg, Optional: true,
			Hint: "of another server: db.example.com:5432, host=db.example.com port=5432 " +
				"sslmode=require, or a URL with *** for the password",
		},
	},
})

var ExplainInfo = declare(CommandInfo{
	Path: "explain", Chapter: "Slow or stuck", Risk: ops.RiskRead,
	Summary: "how PostgreSQL would run a statement, without running it",
	Example: "explain 4f3a9c shop",
	Args: []Arg{
		{Name: "statement", Kind: WordArg, Hint: "SQL, or the id that /db slow shows"},
		{Name: "database", Kind: DatabaseArg, Hint: "where it was seen"},
	},
})

var ExtensionsInfo = declare(CommandInfo{
	Path: "extensions", Chapter: "Size and upkeep", Risk: ops.RiskRead, HelpParent: CheckInfo.Path,
	Summary: "the installed extensions, their versions, and which have an update",
	Example: "extensions shop",
	Aliases: []string{"extension", "plugins", "installed extensions"},
	Args:    []Arg{reportDatabaseArg},
})

var IndexesInfo = declare(CommandInfo{
	Path: "indexes", Chapter: "Size and upkeep", Risk: ops.RiskRead,
	Summary: "invalid, missing, duplicate or unused indexes, and how to fix them",
	Example: "indexes shop",
	Aliases: []string{"index", "unused indexes", "index usage", "missing indexes"},
	Args:    []Arg{reportDatabaseArg},
})

var LocksInfo = declare(CommandInfo{
	Path: "locks", Chapter: "Slow or stuck", Risk: ops.RiskRead,
	Summary: "blocked sessions, who blocks them, and how to fix it",
	Example: "locks shop",
	Aliases: []string{
		"who blocks", "who is blocking", "blocked", "blocking", "blockers", "deadlocks", "waiting", "deadlock",
		"deadlock detected", "lock timeout", "statement lock timeout", "obtain lock", "sharelock", "lock", "locked",
		"serialize access",
	},
	Args: []Arg{reportDatabaseArg},
})

var PingInfo = declare(CommandInfo{
	Path: "ping", Chapter: "dbbot itself", Risk: ops.RiskRead, ButtonText: "Ping services", HelpParent: StatusInfo.Path,
	Summary: "whether dbbot reaches all services it needs, and their versions",
	Example: "ping",
	Aliases: []string{"version"},
})

var RedisInfo = declare(CommandInfo{
	Path: "redis", Chapter: "Size and upkeep", Risk: ops.RiskRead, ButtonText: "Show Redis", Needs: NeedsRedis,
	Summary: "how Redis is: memory, evictions, persistence, clients, slow commands, who gets in",
	Example: "redis",
	Aliases: []string{
		"redis memory", "redis connections", "redis clients", "redis latency", "redis timeout", "redis version",
		"redis keys", "redis replication", "redis persistence", "redis eviction", "redis evicting", "maxmemory",
		"noauth", "wrongpass",
	},
})

var ReplicationInfo = declare(CommandInfo{
	Path: "replication", Chapter: "Size and upkeep", Risk: ops.RiskRead,
	HelpParent: StatusInfo.Path, // only the server knows whether it has replicas
	Summary:    "replicas and how far behind they are, slots and the WAL they keep, subscriptions, archiving",
	Example:    "replication shop",
	Aliases:    []string{"replicas", "replica", "lag", "replica lag", "replica behind", "standby", "primary", "failover"},
	Args:       []Arg{reportDatabaseArg},
})

var SettingsInfo = declare(CommandInfo{
	Path: "settings", Chapter: "Before production", Risk: ops.RiskRead, HelpParent: CheckInfo.Path,
	Summary: "unsafe settings, settings that need a restart, and those that differ from the default",
	Example: "settings shop",
	Aliases: []string{"setting", "config", "configuration", "parameters"},
	Args:    []Arg{reportDatabaseArg},
})

var SetupInfo = declare(CommandInfo{
	Path: "setup", Chapter: "Before production", Risk: ops.RiskRead, HelpParent: CheckInfo.Path,
	Summary: "the SQL that gives dbbot's roles their missing rights",
	Example: "setup shop",
	Aliases: []string{"grants", "roles", "privileges"},
	Args:    []Arg{{Name: "database", Kind: DatabaseArg, Hint: "whose roles"}},
})

var SizesInfo = declare(CommandInfo{
	Path: "sizes", Chapter: "Size and upkeep", Risk: ops.RiskRead,
	Summary: "what uses the disk: databases, tables, indexes, and how they grow",
	Example: "sizes shop",
	Aliases: []string{
		"size", "disk", "disk usage", "disk space", "storage", "biggest tables", "largest tables", "how big",
		"how large", "no space left", "disk full", "out of disk", "\\l", "full", "free space", "tables by size",
	},
	Args: []Arg{
		{
			Name: "database", Kind: DatabasesArg, Optional: true,
			Hint: "shows the largest tables and indexes of one database. Default: all databases in one table",
		},
	},
})

var SlowInfo = declare(CommandInfo{
	Path: "slow", Chapter: "Slow or stuck", Risk: ops.RiskRead, ButtonText: "Show slow statements",
	Summary: "which statements take the most time, now and since the statistics began",
	Example: "slow shop mean",
	Aliases: []string{
		"slow query", "slow queries", "slow statements", "slowest queries", "top queries", "statement timeout",
	},
	Args: []Arg{
		{
			Name: "database", Kind: DatabasesArg, Optional: true,
			Hint: "shows everything about one database. Default: the worst statements of each database",
		},
		{
			Name: "order", Kind: WordArg, Optional: true,
			Hint: "total (most time in total), mean (most time per call) or calls (most calls)",
		},
	},
})

var TablesInfo = declare(CommandInfo{
	Path: "tables", Chapter: "Size and upkeep", Risk: ops.RiskRead, ButtonText: "List tables",
	HelpParent: SizesInfo.Path,
	Summary:    "a list of all tables, or one in detail: columns, indexes, size, use, vacuum",
	Example:    "tables items shop",
	Aliases: []string{
		"table", "columns", "describe", "describe table", "list tables", "all tables", "list all tables",
		"how many rows", "row count", "number of rows", "\\d", "\\dt",
	},
	Args: []Arg{
		{
			Name: TableArg, Kind: WordArg, Optional: true,
			Hint: "the table, with or without its schema. Default: a list of all tables",
		},
		{Name: "database", Kind: DatabaseArg, Hint: "where it is"},
		{Name: PageArg, Kind: NamedArg, Optional: true, Hint: "a part of a long list: page=2"},
	},
})

// PageArg selects a part of the list of tables.
const PageArg = "page"

var TerminateInfo = declare(CommandInfo{
	Path: "terminate", Chapter: "Slow or stuck", Risk: ops.RiskDestroy,
	Summary: "end a session and roll its transaction back",
	Example: "terminate 4242 shop -- forgotten since noon",
	Aliases: []string{"kill", "end session", "kill session"},
	Args: []Arg{
		pidArg,
		{Name: "database", Kind: DatabaseArg, Hint: "the database that the session is connected to"},
		SessionStartArg,
		{Name: WorkStartArg.Name, Kind: NamedArg, Hint: "start of its transaction. Buttons fill this in"},
		IdleSinceArg,
	},
})

var TrendInfo = declare(CommandInfo{
	Path: "trend", Chapter: "How it is", Risk: ops.RiskRead,
	Summary: "charts of connections, throughput, size and more over time",
	Example: "trend shop 7d",
	Aliases: []string{"trends", "graph", "graphs", "charts"},
	Args: []Arg{
		{Name: "database", Kind: DatabaseArg, Hint: "not needed if there is only one"},
		{
			Name: "hours", Kind: HoursArg, Optional: true,
			Hint: "how far back, for example 24, 7d or 2w. Default: 24 hours, at most 400d",
		},
		{
			Name:     "chart",
			Kind:     NamedArg,
			Optional: true,
			Hint:     "chart=size, statements, blocked, cache or lag. Default: connections and transactions",
		},
	},
})

var VacuumInfo = declare(CommandInfo{
	Path: "vacuum", Chapter: "Size and upkeep", Risk: ops.RiskRead,
	Summary: "dead rows, empty space, transaction ids, and the work of autovacuum",
	Example: "vacuum shop",
	Aliases: []string{"autovacuum", "dead rows", "wraparound"},
	Args:    []Arg{reportDatabaseArg},
})
