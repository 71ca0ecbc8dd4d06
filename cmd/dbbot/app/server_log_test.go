package app

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// loggedError matches an error in a server's log, with the beginning of its statement.
var loggedError = regexp.MustCompile(`(ERROR|FATAL): .*\n(?:.*(?:DETAIL|HINT|CONTEXT|STATEMENT): .{0,200})?`)

// The server has the extension pg_stat_statements, but has not loaded it. Prisma has run in orders, and never in reporting.
func TestQuestionsCauseNoErrorsInServerLog(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	var log programtest.LockedBuffer
	databases := programtest.CreateDatabases(t, clustertest.StartWithLog(t, map[string]string{"log_min_messages": "error"}, &log))
	shop := programtest.NewPrismaShop(t, databases)
	clustertest.Exec(t, databases.OwnerURL("orders"),
		"CREATE TABLE orders (id serial PRIMARY KEY)",
		`CREATE TABLE _prisma_migrations (id text PRIMARY KEY, checksum text, migration_name text, logs text,
			started_at timestamptz, finished_at timestamptz, rolled_back_at timestamptz, applied_steps_count int)`)

	questions := []string{"tables orders orders", "explain orders SELECT * FROM orders"}
	for _, about := range commands.All(commands.Tools{}).Commands() {
		if about.Risk == ops.RiskRead {
			questions = append(questions, commandtest.AdaptExample(about))
		}
	}

	for role, readerURL := range map[string]func(string) string{"pg_monitor": databases.ReaderURL, "owner": databases.OwnerURL} {
		config := "databases:\n"
		for _, name := range []string{"orders", "reporting"} {
			config += fmt.Sprintf("  - {name: %s, environment: production, url: %q, migrate_url: %q, migrations: {tool: prisma, dir: %q}}\n",
				name, readerURL(name), databases.OwnerURL(name), shop.Dir)
		}
		path := configtest.WriteFile(t, config)
		if _, out, errs := programtest.Run(t, nil, "ask", "-c", path, "ping"); !strings.Contains(out, "PostgreSQL 1") {
			t.Fatalf("%s: ping = %s%s, want the server's version", role, out, errs)
		}

		for _, question := range append(questions, "status") {
			programtest.Run(t, nil, "ask", "-c", path, question)
		}
	}

	clustertest.Exec(t, databases.OwnerURL("orders"), "DO $$ BEGIN RAISE LOG 'all questions are answered'; END $$")
	programtest.WaitForLog(t, &log, "all questions are answered")
	if got := loggedError.FindAllString(log.String(), -1); got != nil {
		t.Errorf("the server has logged %d errors, want none:\n%s", len(got), strings.Join(got, "\n"))
	}
}
