package errorcause

import "github.com/dbbot/dbbot/ops/lazyregexp"

func message(pattern string) *lazyregexp.Regexp { return lazyregexp.New("(?i)" + pattern) }

// The topics of a status, as ops/postgres names them.
var (
	connectionTopics = []string{"connections", "idle_in_transaction", "longest_running", "blocked_sessions"}
	lockTopics       = []string{"blocked_sessions", "locks", "idle_in_transaction", "longest_running"}
	diskTopics       = []string{"size", "replication", "archiving", "deadlocks_and_temporary_files", "writes"}
	serverTopics     = []string{"server", "connections", "write_durability"}
	schemaTopics     = []string{"migrations", "extension_versions"}
)

// kinds lists the specific errors before the general ones, because the first match counts.
var kinds = []Kind{
	{
		pattern:  message(`duplicate key value violates unique constraint "(?P<constraint>[^"]+)"|unique constraint failed`),
		codes:    "23505 P2002",
		Cause:    "A row with the same value of {constraint} already exists.",
		Fix:      "The application inserted an existing value. If the database creates this value, its sequence is behind the table.",
		Question: "timeline", Topics: []string{"next_ids"},
	},
	{
		pattern:  message(`no partition of relation "(?P<table>[^"]+)" found for row`),
		Cause:    "{table} has no partition for this row, so the row was not stored.",
		Fix:      "Create the missing partition, or a default partition.",
		Question: "tables", Topics: []string{"next_partitions", "partitions"},
	},
	{
		pattern:  message(`cannot (?:update|delete from) table "(?P<table>[^"]+)"`),
		Cause:    "{table} is published, but its publication cannot identify the changed rows.",
		Fix:      "Add a primary key, or run",
		SQL:      "ALTER TABLE {table} REPLICA IDENTITY FULL;",
		Question: "replication", Topics: []string{"published_tables"},
	},
	{
		pattern: message(`null value in column "(?P<column>[^"]+)"(?: of relation "(?P<table>[^"]+)")? violates|` +
			`null constraint violation`),
		codes:    "23502 P2011",
		Cause:    "The application gave no value for {column} of {table}, which must not be NULL.",
		Fix:      "Give a value, or set a default. If this is new, check the latest release and migration.",
		Question: "timeline", Topics: schemaTopics,
	},
	{
		pattern: message(`violates foreign key constraint "(?P<constraint>[^"]+)"|foreign key constraint failed`),
		codes:   "23503 P2003 P2014",
		Cause:   "{constraint} connects two tables. Either the row refers to a missing row, or other rows still refer to a deleted one.",
		Fix:     "Insert the referenced row first, or delete the referring rows first.", Question: "timeline",
	},
	{
		pattern:  message(`violates (?:check|exclusion) constraint "(?P<constraint>[^"]+)"|conflicting key value violates`),
		codes:    "23 P2004",
		Cause:    "The new row does not fulfil {constraint}.",
		Fix:      "Correct the value, or change the constraint with a migration.",
		Question: "timeline",
	},
	{
		pattern:  message(`violates row-level security policy(?: "[^"]+")? for table "(?P<table>[^"]+)"`),
		Cause:    "No row security policy allows this row in {table}.",
		Fix:      "Correct the policy, or the user for whom the application runs the statement.",
		Question: "tables",
	},
	{
		pattern: message(`password authentication failed for user (?:"(?P<role>[^"]+)"|'?(?P<role>[\w.-]*\w))|` +
			`authentication failed against database server`),
		codes:    "28P01 P1000",
		Cause:    "PostgreSQL refused the login of {role}.",
		Fix:      "Compare the password in the application's DATABASE_URL with the role's password.",
		Question: "diagnose",
	},
	{
		pattern:  message(`role "(?P<role>[^"]+)" (?:does not exist|is not permitted to log in)|no pg_hba\.conf entry`),
		codes:    "28",
		Cause:    "The server does not accept the login of {role}.",
		Fix:      "Check the user in the application's DATABASE_URL, the role, and pg_hba.conf.",
		Question: "diagnose",
	},
	{
		pattern:  message(`tenant(?: or |/)user .{0,80}not found|endpoint could not be found|endpoint id is not specified`),
		Cause:    "The provider's proxy does not know the project that the application names.",
		Fix:      "Copy host and user for DATABASE_URL from the provider's console again. Check that the project is not paused.",
		Question: "diagnose",
	},
	{
		pattern: message(`exceeded the (?:compute time|data transfer|active time|written data) quota|` +
			`project size limit|endpoint (?:has been|is) disabled`),
		Cause: "The provider has stopped the database, because a limit of its plan is reached or somebody disabled it.",
		Fix:   "Check usage and limits in the provider's console.", Question: "diagnose", Topics: []string{"size"},
	},
	{
		pattern: message(`database "(?P<database>[^"]+)" does not exist`), codes: "3D000 P1003",
		Cause:    "{database} does not exist on this server.",
		Fix:      "Check host and database name in the application's DATABASE_URL.",
		Question: "diagnose",
	},
	{
		pattern: message(`too many clients already|remaining connection slots are reserved|` +
			`too many connections for (?:role|database)|max clients reached|MaxClientsInSessionMode|no more connections allowed`),
		codes:    "53300 P2037",
		Cause:    "All allowed connections were in use at that moment.",
		Fix:      "End idle sessions, put a connection pooler in front of the applications, or raise the limit.",
		Question: "connections", Topics: connectionTopics,
	},
	{
		pattern: message(`timed out fetching a new connection from the connection pool|` +
			`timeout exceeded when trying to connect|timeout acquiring a connection|queuepool limit|` +
			`connection pool timeout|ConnectionAcquireTimeoutError`),
		codes: "P2024",
		Cause: "The application's own connection pool had no free connection.",
		Fix:   "Look for slow or blocked statements, or enlarge the pool.", Question: "activity", Topics: connectionTopics,
	},
	{
		pattern: message(`because of crash of another server process|` +
			`the database system is (?:starting up|shutting down|in recovery mode|not yet accepting connections|` +
			`not accepting connections)`),
		codes:    "57P02 57P03",
		Cause:    "The server was restarting, or recovering from a crash.",
		Fix:      "Check the server's log for the reason.",
		Question: "status", Topics: serverTopics,
	},
	{
		pattern: message(`terminating connection due to idle-in-transaction timeout`), codes: "25P03",
		Cause:    "The application left a transaction open without using it, so PostgreSQL ended the session.",
		Fix:      "Commit at once, and do not wait for other services inside a transaction.",
		Question: "activity", Topics: lockTopics,
	},
	{
		pattern: message(`terminating connection due to (?:idle-session|transaction) timeout`), codes: "57P05 25P04",
		Cause:    "A timeout of the server ended the session.",
		Fix:      "Open a new connection, or raise the timeout for this role.",
		Question: "settings",
	},
	{
		pattern: message(`terminating connection due to administrator command|` +
			`server closed the connection unexpectedly|connection terminated unexpectedly|` +
			`server has closed the connection|connection (?:has been )?closed|SSL SYSCALL error: EOF|` +
			`no connection to the server|PG::UnableToSend|econnreset`),
		codes:    "57P01 08 P1017",
		Cause:    "The connection was closed by the server, by a pooler or by the network.",
		Fix:      "Check for a restart, a crash or a terminated session. Let the application open a new connection.",
		Question: "timeline", Topics: serverTopics,
	},
	{
		pattern: message(`econnrefused|connection refused|could not connect to server|can't reach database server|` +
			`enotfound|eai_again|etimedout|could not translate host name|no route to host|error connecting to database`),
		codes:    "P1001 P1002",
		Cause:    "The application did not reach the server at its address.",
		Fix:      "Check host and port in the application's DATABASE_URL, and the network between application and server.",
		Question: "diagnose", Topics: serverTopics,
	},
	{
		pattern: message(`self[- ]signed certificate|certificate (?:verify failed|has expired)|` +
			`unable to verify the first certificate|unable to get local issuer certificate|SSL connection is required|` +
			`does not support SSL`),
		Cause: "The application and the server do not agree on TLS.",
		Fix:   "Set sslmode and the provider's certificate in the application's DATABASE_URL.", Question: "diagnose",
	},
	{
		pattern: message(`deadlock detected`), codes: "40P01",
		Cause:    "Two transactions waited for each other, so PostgreSQL cancelled one of them.",
		Fix:      "Repeat the transaction. To avoid deadlocks, lock rows in the same order everywhere.",
		Question: "locks", Topics: append([]string{"deadlocks_and_temporary_files"}, lockTopics...),
	},
	{
		pattern:  message(`could not serialize access|write conflict or a deadlock|tuple concurrently (?:updated|deleted)`),
		codes:    "40 P2034",
		Cause:    "Another transaction changed the same rows at the same time.",
		Fix:      "Repeat the transaction.",
		Question: "locks", Topics: lockTopics,
	},
	{
		pattern: message(`canceling statement due to lock timeout|could not obtain lock on`), codes: "55P03",
		Cause:    "Another session held the lock for too long.",
		Fix:      "Find the blocking session with /db locks.",
		Question: "locks", Topics: lockTopics,
	},
	{
		pattern:  message(`canceling statement due to conflict with recovery`),
		Cause:    "The replica had to replay a change of rows that the query was reading.",
		Fix:      "Repeat the query. For long queries on replicas, set hot_standby_feedback = on.",
		Question: "replication", Topics: []string{"replication"},
	},
	{
		pattern: message(`canceling statement due to (?:statement timeout|user request)`), codes: "57014",
		Cause:    "The statement took too long, or someone cancelled it.",
		Fix:      "Find out with /db slow whether it is slow, or with /db locks whether it waits.",
		Question: "slow", Topics: append([]string{"top_statements"}, lockTopics...),
	},
	{
		pattern:  message(`could not resize shared memory segment`),
		Cause:    "The container has too little shared memory for parallel queries.",
		Fix:      "Start the container with --shm-size=1g, or set max_parallel_workers_per_gather = 0.",
		Question: "settings",
	},
	{
		pattern: message(`no space left|could not extend file|could not write to file|temporary file size exceeds|disk full`),
		codes:   "53100 53400",
		Cause:   "The server's disk, or a limit for temporary files, was full.",
		Fix:     "Free disk space first. Never delete files in pg_wal by hand.", Question: "sizes", Topics: diskTopics,
	},
	{
		pattern:  message(`out of shared memory|max_locks_per_transaction`),
		Cause:    "The server's lock table was full.",
		Fix:      "Lock fewer tables in one transaction, or raise max_locks_per_transaction and restart the server.",
		Question: "locks", Topics: lockTopics,
	},
	{
		pattern: message(`out of memory|too many open files|cannot allocate memory`), codes: "53",
		Cause:    "The server had too little memory or too few file handles.",
		Fix:      "Lower work_mem or the number of connections, or use a larger server.",
		Question: "activity",
		Topics:   append([]string{"server"}, connectionTopics...),
	},
	{
		pattern: message(`(?:invalid page in block \d+ of relation|could not (?:read|write) blocks? [\d.]+ in file|` +
			`could not open file|` +
			`unexpected data beyond EOF in block \d+ of relation) "?(?P<file>(?:base|global|pg_tblspc)/[\w./]+)|` +
			`invalid page in block|page verification failed|missing chunk number|unexpected chunk number|` +
			`invalid memory alloc request size|could not access status of transaction|` +
			`could not locate a valid checkpoint record|` +
			`multixactid \d+ (?:has not been created yet|does no longer exist)|` +
			`contains (?:unexpected zero|corrupted) page|could not read block|compressed (?:pglz|lz4) data is corrupt`),
		codes:    "XX001 XX002",
		Cause:    "Data on the server's disk is damaged.",
		Fix:      "Keep your old backups, and stop deleting them. Find the damaged tables with pg_amcheck, then restore them from a backup.",
		Question: "backup list", Topics: []string{"checksums", "write_durability", "collation"},
	},
	{
		pattern:  message(`cannot execute [\w ]+ in a read-only transaction|cannot execute [\w ]+ during recovery`),
		codes:    "25006",
		Cause:    "The application is connected to a replica, or the database is read-only.",
		Fix:      "Connect to the primary. If this is the primary, check whether its disk is full.",
		Question: "status", Topics: []string{"writes", "size"},
	},
	{
		pattern: message(`not accepting commands|wraparound data loss|must be vacuumed within|` +
			`multixact "members" limit exceeded`),
		Cause:    "The transaction ids are almost used up, so PostgreSQL refuses writes.",
		Fix:      "End the oldest transaction, then run VACUUM in the named database.",
		Question: "vacuum", Topics: []string{"transaction_ids", "autovacuum"},
	},
	{
		pattern:  message(`reached maximum value of sequence "(?P<table>[^"]+)"|(?:smallint|integer|bigint) out of range`),
		codes:    "2200H 22003",
		Cause:    "A number is too large for its column or sequence.",
		Fix:      "If this is an id, change its column and sequence to bigint.",
		Question: "check", Topics: []string{"sequences"},
	},
	{
		pattern: message(`value too long for type|invalid input syntax for|invalid input value for enum|` +
			`division by zero|field value out of range|invalid byte sequence|provided value for the column is too long`),
		codes:    "22 P2000 P2005 P2006 P2007 P2020",
		Cause:    "The application sent a value that does not fit its column or operator.",
		Fix:      "Check the value in the application. If this is new, check the latest release.",
		Question: "timeline", Topics: schemaTopics,
	},
	{
		pattern: message(`prepared statement "[^"]*" (?:already exists|does not exist)`), codes: "42P05 26000",
		Cause:    "A pooler gave one session to several clients, which loses prepared statements.",
		Fix:      "With Prisma, add ?pgbouncer=true to DATABASE_URL. Otherwise, disable prepared statements or use a pooler in session mode.",
		Question: "connections",
	},
	{
		pattern:  message(`cached plan must not change result type`),
		Cause:    "A migration changed the table while the application kept a prepared statement.",
		Fix:      "Restart the application, or let it open new connections.",
		Question: "timeline", Topics: schemaTopics,
	},
	{
		pattern: message(`current transaction is aborted|InFailedSqlTransaction`), codes: "25P02",
		Cause:    "An earlier statement of the same transaction failed.",
		Fix:      "Find the first error in the application's log, and roll the transaction back.",
		Question: "logs",
	},
	{
		pattern: message(`permission denied(?: for (?:table|relation|view|sequence|schema|function|database|type|` +
			`column|materialized view) "?(?P<table>[\w.]+))?|must be (?:owner|superuser)`),
		codes:    "42501 P1010",
		Cause:    "The application's role lacks a right on {table}.",
		Fix:      "GRANT the right to the role. Tables that a migration creates need it, too.",
		Question: "timeline", Topics: schemaTopics,
	},
	{
		pattern: message(`could not (?:access|load|open) (?:file|library|extension control file) "|` +
			`could not load library|extension "[^"]+" is not available`),
		Cause:    "The files of an extension are missing on the server, or do not fit this version of PostgreSQL.",
		Fix:      "Install the extension's package for this version of PostgreSQL.",
		Question: "extensions", Topics: []string{"extension_versions"},
	},
	{
		pattern:  message(`relation "(?P<table>[^"]+)" does not exist|table \W?[\w.]+\W? does not exist`),
		codes:    "42P01 P2021",
		Cause:    "{table} does not exist in the search path of the application.",
		Fix:      "Check for pending migrations, another database, or another schema.",
		Question: "migrate status", Topics: schemaTopics,
	},
	{
		pattern:  message(`column "?(?P<column>[\w.]+)"? (?:of relation "(?P<table>[^"]+)" )?does not exist`),
		codes:    "42703 P2022",
		Cause:    "{column} does not exist in this database.",
		Fix:      "Check for pending migrations, or for a release that is older or newer than the schema.",
		Question: "migrate status", Topics: schemaTopics,
	},
	{
		pattern: message(`requested WAL segment`), codes: "58P01",
		Cause:    "The server has deleted WAL that a replica still needs.",
		Fix:      "Set up the replica again. A replication slot prevents this.",
		Question: "replication", Topics: []string{"replication"},
	},
	{
		pattern:  message(`replication slot "[^"]+" is active`),
		Cause:    "Another subscriber is using this replication slot.",
		Fix:      "Stop one of the subscribers, or give each its own slot.",
		Question: "replication", Topics: []string{"replication"},
	},
	{
		pattern:  message(`collation version mismatch|different collation version|created using collation version`),
		Cause:    "The server's operating system sorts text differently since an upgrade, so indexes of text may be wrong.",
		Fix:      "REINDEX the indexes of text, then run ALTER DATABASE … REFRESH COLLATION VERSION.",
		Question: "check", Topics: []string{"collation"},
	},
	{
		pattern: message(`is being accessed by other users`), codes: "55006",
		Cause:    "Other sessions are still connected to this database.",
		Fix:      "End these sessions first.",
		Question: "connections", Topics: connectionTopics,
	},
	{
		pattern:  message(`cannot truncate a table referenced in a foreign key constraint`),
		Cause:    "Another table refers to this table, so PostgreSQL did not empty it.",
		Fix:      "Use DELETE, or name all of these tables in one TRUNCATE.",
		Question: "tables",
	},
	{
		pattern: message(`RaiseException`), codes: "P0",
		Cause:    "A function or trigger of the application raised this error.",
		Fix:      "Search the migrations for the text of the error.",
		Question: "timeline",
	},
	{
		pattern: message(`stack depth limit exceeded|row is too big|index row size|` +
			`too many (?:columns|parameters|arguments)|bind message has`),
		codes:    "54",
		Cause:    "The statement or row exceeds a limit of PostgreSQL.",
		Fix:      "Split the statement into smaller ones, or store large values in a column without an index.",
		Question: "timeline",
	},
	{
		pattern: message(`syntax error at|` +
			`(?:function|operator|type|schema|index|constraint|trigger|sequence) .{1,100}does not exist|` +
			`there is no unique or exclusion constraint|must appear in the GROUP BY|column reference .{1,80}is ambiguous|` +
			`already exists|objects? depends? on it|is of type .{1,60}but expression|more than one row returned`),
		codes:    "42 2B 0A 21 P2010",
		Cause:    "The statement does not fit the current schema.",
		Fix:      "Check the latest release and the pending migrations.",
		Question: "timeline", Topics: schemaTopics,
	},
	{
		pattern: message(`DrizzleQueryError|Failed query:`),
		Cause:   "Drizzle names only the statement that failed. PostgreSQL's error is in its property cause.",
		Fix:     "Log error.cause in the application, and paste that text.", Question: "logs", Topics: schemaTopics,
	},
}
