package commands_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

// troubleReports has messages that people wrote in public, shortened if they were long: in reports to Supabase, Prisma, Neon, Umami,
// Sidekiq, Medusa, `pgAdmin`, PgBouncer and Concourse, and in stories of outages. Each must lead to a command that shows the cause,
// or to the question which database is meant. For some messages, several commands are right.
var troubleReports = map[string][]string{
	"status": {
		"my database is unresponsive",
		"the database is unhealthy and a restart does not help",
		"our production application is inaccessible for our partners",
		"users cannot log in or refresh their session",
		"all prisma operations begin to fail",
		"the database went into read only mode",
		"even select 1 times out",
		"background jobs pile up",
		"API response times are through the roof",
		"P95 latency at twelve seconds and climbing",
		"pages time out at peak",
		"502s on the leaderboard",
		"the dashboard is frozen",
		"the whole system became unresponsive",
		"HikariPool-1 - Connection is not available, request timed out after 30000ms.",
		"is the database healthy",
		"all good?",
		"we cannot write to the database",
		"disk io is at 100%",
		"when was the last restart",
	},
	"redis":                       {"redis connections", "is the redis memory full?", "NOAUTH Authentication required"},
	"status|locks":                {"production workflows are blocked"},
	"status|timeline|deploy list": {"nothing was deployed and users are complaining", "it worked before the last deploy"},
	"activity": {
		"how old is the oldest transaction",
		"ram is full",
	},
	"activity|status":            {"cpu is at 99 percent all the time on rds", "postgres process is taking too much CPU"},
	"activity|connections|locks": {"23 connections stuck in idle in transaction", "connections remain idle in transaction"},
	"locks|activity":             {"there was a lock on postgres and it did not process new queries"},
	"locks": {
		"someone holds an AccessExclusiveLock on street_edge",
		"an abandoned transaction blocks every reader",
	},
	"connections": {
		"connection counts spike until nobody gets in",
		"active connections maxed out",
	},
	"cause": {
		"Timed out trying to acquire a postgres advisory lock",
		"too many database connections opened",
		"Connection terminated due to connection timeout",
		"The column `orders.note` does not exist in the current database",
		"Error: P3009 migrate found failed migrations in the target database",
		"SequelizeConnectionAcquireTimeoutError: Operation timeout",
		"PG::UnableToSend",
		"NeonDbError: Error connecting to database: fetch failed",
		"ERROR: canceling statement due to lock timeout",
		"ERROR: cached plan must not change result type",
		"terminating connection due to idle-in-transaction timeout",
		"ERROR: canceling statement due to statement timeout",
		"ERROR: could not extend file: No space left on device",
		"Timed out fetching a new connection from the connection pool",
		"ERROR: cannot execute INSERT in a read-only transaction",
		"QueuePool limit of size 5 overflow 10 reached, connection timed out, timeout 30",
		"ERROR: nextval: reached maximum value of sequence \"events_id_seq\" (2147483647)",
		"Can't reach database server at `ep-yellow-lab-pooler.us-east-2.aws.neon.tech`:`5432`",
		"Error: connect ECONNREFUSED 127.0.0.1:5432",
		"server closed the connection unexpectedly",
		"Error: getaddrinfo ENOTFOUND db.abcdefgh.supabase.co",
		"FATAL: password authentication failed for user \"postgres\"",
		"SSL SYSCALL error: EOF detected",
		"FATAL: too many connections for role \"app\"",
		"FATAL: remaining connection slots are reserved for roles with the SUPERUSER attribute",
	},
	"slow|timeline": {"queries got slow over night"},
	"slow": {
		"a 50ms query suddenly takes 30 seconds",
		"which query is eating the database",
		"the nightly job no longer finishes, its query is slow",
	},
	"diagnose": {
		"database unreachable, 522 on all connections",
		"works locally but cannot connect from vercel",
	},
	"replication":    {"pg_wal keeps growing", "an inactive replication slot fills the disk", "the replica is hours behind", "did a failover happen?", "are we on the primary"},
	"sizes":          {"disk at 98 percent capacity", "why does the disk usage grow", "how much free space do we have left", "top 10 tables by size"},
	"migrate status": {"the prisma migration failed on production"},
	"vacuum|bloat":   {"autovacuum cannot keep up", "the table is 300 GB and has 10 GB of data, bloat"},
}

func TestPublicTroubleReportsParseToExpectedCommands(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets, Apps: []command.App{{Name: "web", Target: Orders}}})
	for answers, sentences := range troubleReports {
		for _, line := range sentences {
			call, err := c.ParseLine(line)
			path := call.Path
			if asked, ok := errors.AsType[*ops.Error](err); ok && len(asked.Suggestions) > 0 {
				path = asked.Suggestions[0].Call.Path
			}
			if !slices.Contains(strings.Split(answers, "|"), path) {
				t.Errorf("%q leads to %q, %v; want %s", line, path, err, answers)
			}
		}
	}
}
