package endtoend

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func TestFirstWeekAfterInitWorksOnEachKindOfServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, start := range map[string]func(testing.TB) hosted.Server{
		"own": hosted.StartOwn, "neon": hosted.StartNeon, "supabase": hosted.StartSupabase,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			production := start(t)
			createPrismaTables(t, production)
			playAfterInit(t, "story.txt", hosted.NeonColdStart, production, startStaging(t, production, start))
		})
	}
}

func TestTeamMigratesAndBacksUpADistantDatabaseThatStartsCold(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	production := hosted.StartNeon(t)
	createPrismaTables(t, production)
	staging := production.StartNeonBranch(t, "staging")
	production.Network.SetRoundTripTime(150 * time.Millisecond)
	staging.Network.SetRoundTripTime(150 * time.Millisecond)

	findings := playAfterInit(t, "distance.txt", 5*time.Second, production, staging)

	if strings.Count(findings, postgres.DistanceAdvice) != 2 {
		t.Errorf("dbbot check:\n%s\nwant the advice of a nearer region for both databases", findings)
	}
}

// startStaging returns a branch of production at Neon, and elsewhere a second server with the same tables.
func startStaging(t *testing.T, production hosted.Server, start func(testing.TB) hosted.Server) hosted.Server {
	if production.Network != nil {
		return production.StartNeonBranch(t, "staging")
	}

	staging := start(t)
	createPrismaTables(t, staging)
	return staging
}

// administratorURL returns the address of the team's role that may create roles.
func administratorURL(server hosted.Server) string {
	if server.Owner == "app" {
		return server.SuperuserURL()
	}
	return server.OwnerURL()
}

// suspendNeonBranches lets the next program of dbbot meet a cold start.
func suspendNeonBranches(coldStart time.Duration, servers ...hosted.Server) {
	for _, server := range servers {
		if server.Network != nil {
			server.Network.Suspend(coldStart)
		}
	}
}

// listInitVariables returns the variables that an operator sets before dbbot init.
func (w *world) listInitVariables() map[string]string {
	vars := map[string]string{}
	for _, name := range []string{"SLACK_API_URL", "SLACK_BOT_TOKEN", "SLACK_APP_TOKEN", "DBBOT_STATE_URL", "DBBOT_AUDIT_KEY"} {
		vars[name], _ = w.env(name)
	}
	return vars
}

// playAfterInit sets both databases up with dbbot init, plays a story, and returns what dbbot check prints afterwards.
func playAfterInit(t *testing.T, story string, coldStart time.Duration, production, staging hosted.Server) string {
	w, _ := emptyWorld(t, programtest.TakeDatabases(t))
	w.EmulatedServices.Env = nil
	w.shop = programtest.Shop{Dir: t.TempDir(), URL: production.OwnerURL()}
	w.shop.WriteFile(t, firstPrismaName+"/migration.sql", firstPrismaMigration)

	dir, vars := t.TempDir(), w.listInitVariables()
	setUp := func(server hosted.Server, replies []programtest.Reply, flags ...string) {
		suspendNeonBranches(coldStart, production, staging)
		vars["DIRECT_URL"] = administratorURL(server)
		args := append([]string{"init", dir, "--migrations", w.shop.Dir, "--query", "everyone"}, flags...)
		t.Log(programtest.RunAtTerminal(t, vars, replies, args...))
		if server.Cluster.Binaries.Major < 16 && server.Superuser == "supabase_admin" { // there, an extension of Supabase allows it
			clustertest.Exec(t, server.SuperuserURL(), "ALTER ROLE dbbot_query BYPASSRLS")
		}
	}
	setUp(production, []programtest.Reply{{Question: "Create the role"}},
		"--name", "shop", "--environment", "production", "--backups", t.TempDir(), "--lead", "lee, mia", "--channel", "orders")
	setUp(staging, []programtest.Reply{{Question: "store backups"}, {Question: "Create the role"}},
		"--name", "shop-staging", "--environment", "staging", "--hide", "Customer.phone")

	written, err := os.ReadFile(filepath.Join(dir, "dbbot.yml"))
	if err != nil {
		t.Fatal(err)
	}
	w.file = filepath.Join(dir, "free_port.yml") // another program of this machine may use the default port
	programtest.WriteFile(t, w.file, string(written)+`http: {listen: "127.0.0.1:0"}`)

	suspendNeonBranches(coldStart, production, staging)
	w.startWithStoppedClock(t)
	w.serve(t, w.openListener(t, "U0ANA"), 2)
	c := newConversation(t, w)
	c.suspendDatabases = func() { suspendNeonBranches(coldStart, production, staging) }
	c.playFile("testdata/first_week/" + story)
	c.expectNoMoreMessages()

	suspendNeonBranches(coldStart, production, staging)
	code, findings, errs := programtest.Run(t, vars, "check", "-c", w.file)
	if code != 0 || strings.Count(findings, "  warning  ") != strings.Count(findings, "  warning   not encrypted") {
		t.Errorf("dbbot check: exit %d, want no warning except about encryption:\n%s%s", code, findings, errs)
	}
	return findings
}

const (
	firstPrismaName      = "20260101000000_init"
	firstPrismaMigration = `CREATE TABLE "Customer" ("id" serial PRIMARY KEY, "name" text NOT NULL, "phone" text);`

	prismaHistorySQL = `CREATE TABLE _prisma_migrations (id varchar(36) PRIMARY KEY, checksum varchar(64) NOT NULL,
		finished_at timestamptz, migration_name varchar(255) NOT NULL, logs text, rolled_back_at timestamptz,
		started_at timestamptz NOT NULL DEFAULT now(), applied_steps_count int NOT NULL DEFAULT 0)`
)

// formatPrismaHistoryRow returns the statement with which Prisma records a migration.
func formatPrismaHistoryRow(name, sql string) string {
	return fmt.Sprintf("INSERT INTO _prisma_migrations VALUES (gen_random_uuid(), '%x', now(), '%s', NULL, NULL, now(), 1)",
		sha256.Sum256([]byte(sql)), name)
}

// createPrismaTables runs the first migration as Prisma does. At Supabase, teams turn row security on for every table.
func createPrismaTables(t *testing.T, server hosted.Server) {
	t.Helper()
	clustertest.Exec(t, server.OwnerURL(), firstPrismaMigration,
		`INSERT INTO "Customer" (name, phone) SELECT 'Customer ' || n, n::text FROM generate_series(1, 20) n`,
		prismaHistorySQL, formatPrismaHistoryRow(firstPrismaName, firstPrismaMigration))
	if server.Superuser == "supabase_admin" {
		clustertest.Exec(t, server.OwnerURL(), `ALTER TABLE "Customer" ENABLE ROW LEVEL SECURITY`,
			"ALTER TABLE _prisma_migrations ENABLE ROW LEVEL SECURITY")
	}
}
