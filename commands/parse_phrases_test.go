package commands_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

// People use their own words. dbbot answers a question, but it only suggests a change.
func TestCommandAliasesRunQuestionsButOnlySuggestChanges(t *testing.T) {
	c := AllCommands(Tools{Targets: ShopTargets})
	for line, want := range map[string]string{
		"slow queries orders":         "slow",
		"who blocks orders?":          "locks",
		"who is blocking orders":      "locks",
		"disk":                        "sizes",
		"orders disk usage":           "sizes",
		"backups":                     "backup list",
		"migrations orders":           "migrate status",
		"replica lag":                 "replication",
		"trends orders":               "trend",
		"status orders":               "status",
		"tables events orders":        "tables",
		"describe events orders":      "tables",
		"who am i":                    "whoami",
		"my permissions":              "whoami",
		"help kill":                   "help",
		"connection pool orders":      "connections",
		"locks":                       "locks",
		"show me running queries now": "activity",
		"prod":                        "status",
		"#12":                         "request",
		"migrate up orders prod":      "migrate up",
		"why did request 12 fail":     "request",
		"staging?":                    "status",
		"dbbot locks orders":          "locks",
		"largest tables orders":       "sizes",
		"is the backup running":       "backup list",
		"connections orders at 100%":  "connections",
	} {
		call, err := c.ParseLine(line)
		if err != nil {
			call.Path = "refused"
		}
		if call.Path != want {
			t.Errorf("%q: got %s, %v, want %s", line, call.Path, err, want)
		}
	}
	for line, want := range map[string]string{
		"kill 42 orders":                    "terminate 42 orders",
		"migrate up prod":                   "migrate up orders",
		"terminate 42 staging":              "terminate 42 reporting",
		"apply migrations to production":    "migrate up orders",
		"run prisma migrate deploy on prod": "migrate up orders",
		"did my migration run":              "migrate status orders|migrate status reporting",
		"run the nightly job":               "status",
		"kill query 42 orders":              "cancel 42 orders",
		"rollback orders":                   "migrate down orders",
		"terminate 42":                      "terminate 42 orders|terminate 42 reporting",
		"stauts ordres":                     "status orders",
		"vacuum ordres":                     "vacuum orders",
		"recover 20261101-030000-7f3a":      "backup list",
		"run migrations on orders, please":  "migrate up orders",
	} {
		expectSuggestions(t, c, line, want)
	}
}

// ordinarySentences has lines that people type, by the command or the beginning of the refusal to which they lead.
var ordinarySentences = map[string][]string{
	"status": {
		"500s everywhere", "500 errors", "all requests time out", "anything wrong with the database?", "checkout is stuck", "everything hangs", "high cpu", "is it the database?", "is it us?",
		"is the db ok", "jobs are slow", "load is high", "pages load slowly", "queries are hanging", "queries hang",
		"requests time out", "the api is slow since 10 minutes",
		"the app hangs", "the app is stuck", "the db is dying", "the job queue is slow", "the migration is stuck", "we get timeouts", "why are requests timing out", "nothing works", "it’s broken",
		"the website is not loading", "site dwn", "upstream request timeout", "400 bad request", "alter table hangs", "customers complain", "costumers cant pay", "help everything is on fire", "we are getting 502s", "502 bad gateway", "service unavailable", "api latency spike", "login fails", "is there a problem with the db", "ResourceRequest timed out",
		"connection pool exhausted", "pool timeout",
		"500", "we keep getting 500 from the api", "5xx spike", "504: GATEWAY_TIMEOUT", "tiemouts", "evrything is brokn", "db dwon",
		"nothing loads", "can not log in", "429 too many requests",
	},
	"cause": {
		"P2025", "FUNCTION_INVOCATION_FAILED", "XX000", "Compute time quota exceeded", "P3018 a migration failed to apply",
		"TypeError: connections is not iterable\n    at GET (/var/task/route.js:1:20)", `{"code":"PGRST999","message":"no table sizes"}`,
		"Tenant or user not found", "SequelizeConnectionError",
		"ERROR: 57014",
		"requested WAL segment has already been removed",
		"ERROR: canceling statement due to conflict with recovery",
		"Error: connect ECONNREFUSED 127.0.0.1:5432",
		"Error: Connection terminated unexpectedly",
		"could not connect to server: Connection refused",
		"P1002",
		"28P01",
		"getaddrinfo EAI_AGAIN",
		"Error: self-signed certificate in certificate chain",
		`database "shop" does not exist`,
		"Error: timeout exceeded when trying to connect",
		"FATAL: the database system is in recovery mode",
		"KnexTimeoutError: Knex: Timeout acquiring a connection. The pool is probably full.",
		"PrismaClientKnownRequestError: Timed out fetching a new connection from the connection pool. (Current connection pool timeout: 10, connection limit: 5) P2024",
		"invalid page in block 0 of relation base/1/2",
		"ERROR: cannot execute INSERT in a read-only transaction",
		`ERROR:  database is not accepting commands that assign new XIDs to avoid wraparound data loss in database "shop"`,
		"sqlstate 53300",
		"deadlock detected",
		"40001",
		"P2034",
		"ERROR: could not serialize access due to concurrent update",
		`error: relation "users" does not exist`,
		"invalid input syntax for type integer",
		`column "total" is of type integer but expression is of type text`,
		`null value in column "email" of relation "users" violates not-null constraint`,
		"value too long for type character varying(255)",
		"division by zero",
		"23505",
		"42P01",
		`ERROR: could not extend file "base/16384/16397": No space left on device`,
		"ERROR: permission denied for table orders",
		"password authentication failed for user app",
	},
	"connections": {
		"out of connections", "too many conections", "who is connected", "connexions leak", "leaking connections", "how many connections do we have",
	},
	"sizes":       {"disk 95% full", "running out of disk", "top 10 tables"},
	"locks":       {"are there any locks", "alter table users is blocked", "is something blocking", "who is blocking", "database is locked", "lock not available", "idle in transaction"},
	"activity":    {"cpu is at 100%", "database cpu 100%", "memory is full", "OOM killed"},
	"slow":        {"queries got slower after the deploy", "it is slow", "create index is taking forever", "databse is slwo"},
	"replication": {"replication is behind", "replicaton lagg"},
	"backup list": {
		"restore last night’s backup", "is the backup good", "bakup failed",
	},
	"restore": {
		"get data back", "undelete", "I accidentally dropped the users table", "ran an update without where", "customers are gone", "i deleted everything", "someone dropped a table", "how do i restore a backup", "oops deleted production data",
	},
	"restore 60m":                      {"i deleted rows by mistake an hour ago"},
	"restore orders":                   {"orders missing", "who deleted the orders", "i truncated orders by accident", "we lost all orders"},
	"restore yesterday orders":         {"restore yesterday's orders", "restore orders from yesterday"},
	"restore last-release orders":      {"restore orders from before the release", "bring back orders as it was before our last deploy"},
	"restore last-release over orders": {"restore before the release over orders"},
	"status orders":                    {"is prod ok", "is production ok?"},
	"locks orders":                     {"what is blocking orders"},
	"tables users orders":              {"tables users orders", "tables orders users", "describe the users table in orders", `\d users orders`},
	"tables customers orders":          {"tables customers orders", "how many rows does customers have in orders"},
	"tables orders":                    {"list all tables in orders"},
	"migrate plan orders":              {"migrate up orders --dry-run", "migrate --dry-run orders", "dry run orders"},
	"Which database?":                  {"migration failed", "the migration hangs", "error: Dirty database version 16", "Drift detected"},
	"Which application": {
		"the deploy broke the site", "what changed today",
		"TypeError: Cannot read properties of undefined (reading 'id')", "Module not found: Can't resolve 'pg'", "Unhandled promise rejection", "build failed",
	},
	"No application is": {"deploy list api"},
}

// Messages from incidents, public reports and error logs lead to the cause, or to the question which database is meant.
func TestEverydaySentencesLeadToExpectedCommands(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets})
	for want, lines := range ordinarySentences {
		for _, line := range lines {
			call, err := c.ParseLine(line)
			if err == nil && call.Path == want && want == command.CauseInfo.Path {
				continue // its argument is a part of the line
			}
			if err == nil && command.FormatCall(call.Call) != want || err != nil && !strings.HasPrefix(err.Error(), want) {
				t.Errorf("%q: %s, %v, want %s", line, command.FormatCall(call.Call), err, want)
			}
		}
	}
}

// The words before the reason select the suggested change. The reason has no influence.
func TestAppendedReasonDoesNotAffectSuggestedChange(t *testing.T) {
	_, err := AllCommands(Tools{Targets: ShopTargets}).ParseLine("kill 42 orders -- FATAL: sorry, too many clients already")
	asked, ok := errors.AsType[*ops.Error](err)
	if !ok || len(asked.Suggestions) != 1 || command.FormatCall(asked.Suggestions[0].Call) != "terminate 42 orders" {
		t.Errorf("error = %+v, want the suggestion terminate 42 orders", asked)
	}
}
