package errorcause

// poolKinds are errors of pools, poolers and their transactions. Sources: Prisma, pg-pool, postgres.js, drizzle-orm,
// PgBouncer's src and Supavisor's lib/supavisor/errors.
var poolKinds = []Kind{
	{
		pattern: message(`MaxClientsInSessionMode`, `EMAXCONNSESSION`, `max clients reached`),
		Title:   "Supabase's pooler is full in session mode",
		Remark:  "In this mode, each client keeps a server connection, also while it is idle.",
		Fix:     "Use transaction mode for the application: port 6543. Keep port 5432 for migrations.",
		Check:   CheckFreeConnections, Question: "connections", Refusal: PoolerLimitReached,
	},
	{
		pattern: message(`max_client_conn`, `EMAXCONN\b`, `max client connections reached`, `no more connections allowed`),
		Title:   "The pooler has reached its limit of clients",
		Remark:  "This is the pooler's own limit, not that of PostgreSQL.",
		Fix: "Give each instance of the application a smaller pool, and create it only once. Or raise the pooler's " +
			"limit.",
		Check: CheckFreeConnections, Question: "connections", Refusal: PoolerLimitReached,
	},
	{
		pattern: message(`query_wait_timeout`, `ECHECKOUTTIMEOUT`, `unable to check out (?:a )?(?:connection|process)`),
		Title:   "The pooler had no free server connection",
		Causes:  "Long transactions or slow statements keep them busy, or its pool is too small.",
		Fix:     "Keep transactions short. If they are short already, enlarge the pooler's pool.",
		Check:   CheckBusySessions, Question: "activity", Refusal: PoolerLimitReached,
	},
	{
		pattern: message(`too many connections for role(?: <role>)?`),
		Title:   "All connections that {role} may have were in use",
		Fix:     "Give the application a smaller pool or the pooled URL, or raise the role's `CONNECTION LIMIT`.",
		Check:   CheckConnectionLimits, Question: "connections", Refusal: RoleLimitReached,
	},
	{
		pattern: message(`too many connections for database`),
		Title:   "All connections that the database allows were in use",
		Fix:     "Give the application a smaller pool or the pooled URL, or raise the database's `CONNECTION LIMIT`.",
		Check:   CheckConnectionLimits, Question: "connections", Refusal: DatabaseLimitReached,
	},
	{
		pattern: message(
			`too many clients already`, `remaining connection slots are reserved`, `too many database connections`),
		codes: "53300 P2037",
		Title: "All connections of the server were in use",
		Fix:   "Give the application the provider's pooled URL, and create its client only once.",
		Check: CheckConnectionLimits, Question: "connections",
	},
	{
		pattern: message(
			`server[ _]login (?:has been failing|failed)`, `server_login_retry`, `\(server down\)`,
			`pgbouncer cannot connect to server`),
		Title:  "The pooler cannot reach its server",
		Causes: "The server is down, or the pooler has a wrong address or password.",
		Fix:    "Check the pooler's log.",
		Check:  CheckReachable, Question: "diagnose", Refusal: PoolerWithoutServer,
	},
	{
		pattern: message(`timed out fetching a new connection`),
		codes:   "P2024",
		Title:   "Prisma's connection pool had no free connection",
		Causes:  "Slow or blocked statements keep its connections busy, or the pool is too small.",
		Fix: "Make slow statements faster. If there are none, raise `connection_limit` in the application's " +
			"DATABASE_URL.",
		Check: CheckBusySessions, Question: "slow",
	},
	{
		pattern: message(
			`timeout exceeded when trying to connect`, `timeout acquiring a connection`, `queuepool limit`,
			`connection pool timeout`, `ConnectionAcquireTimeoutError`),
		Title:  "The application's connection pool had no free connection",
		Causes: "Statements are slow or blocked, the code does not release its clients, or the pool is too small.",
		Fix:    "Release each client in a `finally` block. If the code does that, raise the pool's `max`.",
		Check:  CheckBusySessions, Question: "slow",
	},
	{
		pattern: message(`unable to start a transaction in the given time`),
		Title:   "Prisma got no connection for a transaction in time",
		Causes:  "Its pool was busy for longer than `maxWait`, or the database was waking up.",
		Fix:     "Raise `maxWait` (2 s by default) in the options of `$transaction`, or enlarge the pool.",
		Check:   CheckBusySessions, Question: "activity",
	},
	{
		pattern: message(`on an expired transaction`),
		Title:   "A transaction took longer than Prisma's timeout",
		Causes:  "It waited for a lock, a slow statement or another service.",
		Fix: "Move calls to other services out of the transaction, or raise `timeout` (5 s by default) in the options " +
			"of `$transaction`.",
		Check: CheckBlockers, Question: "slow",
	},
	{
		pattern: message(`transaction not found`, `transaction already closed`, `transaction API error`),
		codes:   "P2028",
		Title:   "Prisma's transaction had already ended",
		Causes:  "It took longer than its timeout, or a query in it lacks `await`.",
		Fix: "Put `await` before every query in the transaction. Then shorten it, or raise `timeout` in the options of " +
			"`$transaction`.",
		Check: CheckBlockers, Question: "slow",
	},
	{
		pattern: message(`prepared statement (?:<statement> )?(?:already exists|does not exist)`),
		codes:   "42P05 26000",
		Title:   "A prepared statement belongs to another session",
		Remark:  "A pooler in transaction mode gives one session to several clients.",
		Fix: "With Prisma, add `pgbouncer=true` to DATABASE_URL. With postgres.js or Drizzle on it, set `prepare: " +
			"false`.",
	},
	{
		pattern: message(
			`pool after calling end`, `called end on pool more than once`, `CONNECTION_ENDED`, `CONNECTION_DESTROYED`,
			`client was closed and is not queryable`),
		Title: "The application used a pool that it had already closed",
		Fix:   "Remove `end()` from request handlers. Requests share the pool, so it must stay open.",
	},
	{
		pattern: message(`no transactions support in neon-http`, `transactions are not supported in HTTP mode`),
		Title:   "Neon's HTTP driver cannot run transactions",
		Remark:  "It keeps no session between statements.",
		Fix:     "Use `db.batch`, or the WebSocket driver `drizzle-orm/neon-serverless` with a `Pool`.",
	},
}
