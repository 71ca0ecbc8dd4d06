package guides

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/status/postgres"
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

// playAfterInit sets both databases up with dbbot init, plays a story, and returns what dbbot check prints afterwards.
func playAfterInit(t *testing.T, story string, coldStart time.Duration, production, staging hosted.Server) string {
	w, _ := worldtest.NewEmptyWorld(t, programtest.TakeDatabases(t))
	w.EmulatedServices.Env = nil
	w.Shop = programtest.Shop{Dir: t.TempDir(), URL: production.OwnerURL()}
	w.Shop.WriteFile(t, worldtest.FirstPrismaName+"/migration.sql", worldtest.FirstPrismaMigration)

	dir, vars := t.TempDir(), w.ListInitVariables()
	setUp := func(server hosted.Server, replies []programtest.Reply, flags ...string) {
		worldtest.SuspendNeonBranches(coldStart, production, staging)
		vars["DIRECT_URL"] = worldtest.AdministratorURL(server)
		args := append([]string{"init", dir, "--migrations", w.Shop.Dir, "--query", "everyone"}, flags...)
		t.Log(programtest.RunAtTerminal(t, vars, replies, args...))
		if server.Cluster.Binaries.Major < 16 && server.Superuser == "supabase_admin" { // there, an extension of Supabase allows it
			clustertest.Exec(t, server.SuperuserURL(), "ALTER ROLE dbbot_query BYPASSRLS")
		}
	}
	setUp(production, []programtest.Reply{{Question: "Set this up?"}},
		"--name", "shop", "--environment", "production", "--backups", t.TempDir(), "--lead", "lee, mia", "--channel", "orders")
	setUp(staging, []programtest.Reply{{Question: "store backups"}, {Question: "Set this up?"}},
		"--name", "shop-staging", "--environment", "staging", "--hide", "Customer.phone")

	written, err := os.ReadFile(filepath.Join(dir, "dbbot.yml"))
	if err != nil {
		t.Fatal(err)
	}
	w.File = filepath.Join(dir, "free_port.yml") // another program of this machine may use the default port
	programtest.WriteFile(t, w.File, string(written)+`http: {listen: "127.0.0.1:0"}`)

	worldtest.SuspendNeonBranches(coldStart, production, staging)
	w.StartWithStoppedClock(t)
	w.Serve(t, w.OpenListener(t, "U0ANA"), 2)
	c := worldtest.NewConversation(t, w)
	c.SuspendDatabases = func() { worldtest.SuspendNeonBranches(coldStart, production, staging) }
	c.PlayFile("testdata/first_week/" + story)
	c.ExpectNoMoreMessages()

	worldtest.SuspendNeonBranches(coldStart, production, staging)
	code, findings, errs := programtest.Run(t, vars, "check", "-c", w.File)
	if code != 0 || strings.Count(findings, "  warning  ") != strings.Count(findings, "  warning   not encrypted") {
		t.Errorf("dbbot check: exit %d, want no warning except about encryption:\n%s%s", code, findings, errs)
	}
	return findings
}

// createPrismaTables runs the first migration as Prisma does. At Supabase, teams turn row security on for every table.
func createPrismaTables(t *testing.T, server hosted.Server) {
	t.Helper()
	clustertest.Exec(t, server.OwnerURL(), worldtest.FirstPrismaMigration,
		`INSERT INTO "Customer" (name, phone) SELECT 'Customer ' || n, n::text FROM generate_series(1, 20) n`,
		worldtest.PrismaHistorySQL,
		worldtest.FormatPrismaHistoryRow(worldtest.FirstPrismaName, worldtest.FirstPrismaMigration))
	if server.Superuser == "supabase_admin" {
		clustertest.Exec(t, server.OwnerURL(), `ALTER TABLE "Customer" ENABLE ROW LEVEL SECURITY`,
			"ALTER TABLE _prisma_migrations ENABLE ROW LEVEL SECURITY")
	}
}
