package guides

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

// The test needs real time, because the tasks have different intervals. With -v, it prints the figures of the manual.
func TestIdleCostStaysWithinFreeTransferOfNeon(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const warmUp, period, periodsPerHour = 90 * time.Second, 15 * time.Minute, 4
	const freeBytesPerHour = 5 << 30 / (31 * 24)

	server := hosted.StartOwn(t)
	createPrismaTables(t, server)
	admin := clustertest.Connect(t, server.SuperuserURL())
	network := clustertest.NewNetwork(t, server.SuperuserURL(), 70*time.Millisecond)
	serveAfterInitWithoutDueBackup(t, network.URL)

	const statementsSQL = "SELECT sum(calls)::int FROM pg_stat_statements"
	ops.Sleep(t.Context(), warmUp)
	statements, bytes, connections := programtest.QueryValue[int](t, admin, statementsSQL), network.ServerBytes(), network.Connections()
	sentBytes := network.ClientBytes()

	ops.Sleep(t.Context(), period)
	statements = (programtest.QueryValue[int](t, admin, statementsSQL) - statements) * periodsPerHour
	bytes, connections = (network.ServerBytes()-bytes)*periodsPerHour, (network.Connections()-connections)*periodsPerHour
	sentBytes = (network.ClientBytes() - sentBytes) * periodsPerHour

	t.Logf("an hour: %d statements, %d connections, %d bytes from the server, %d to it", statements, connections, bytes, sentBytes)
	if bytes == 0 || bytes > freeBytesPerHour {
		t.Errorf("want checks that need at most %d bytes an hour", freeBytesPerHour)
	}
}

func serveAfterInitWithoutDueBackup(t *testing.T, url string) {
	t.Helper()
	repository, dir := t.TempDir(), t.TempDir()
	shop := programtest.Shop{Repository: repository, Dir: filepath.Join(repository, "prisma/migrations")}
	shop.WriteFile(t, worldtest.FirstPrismaName+"/migration.sql", worldtest.FirstPrismaMigration)
	shop.RunGit(t, "init", "--quiet", "--initial-branch=main")
	shop.Commit(t, "Add the first tables")

	vars, _ := programtest.StartSlack(t, nil)
	vars["DIRECT_URL"], vars["DBBOT_STATE_URL"] = url, clustertest.NewDatabase(t)
	programtest.RunAtTerminal(t, vars, []programtest.Reply{{Question: "Set this up?"}},
		"init", dir, "--repository", "file://"+repository, "--query", "everyone", "--name", "shop", "--environment", "production",
		"--backups", t.TempDir(), "--lead", "lee, mia", "--channel", "orders")

	path := filepath.Join(dir, "dbbot.yml")
	written, err := os.ReadFile(path)
	testkit.FailOnError(t, err)
	schedule := time.Now().UTC().Add(12*time.Hour).Format("4 15") + " * * *"
	programtest.WriteFile(t, path, strings.Replace(string(written), "0 3 * * *", schedule, 1)+`http: {listen: "127.0.0.1:0"}`)

	if code, _, errs := programtest.Run(t, vars, "backup", "now", "shop", "-c", path); code != 0 {
		t.Fatal("an empty store would get its first backup during the measurement: ", errs)
	}

	_, log := programtest.StartProcess(t, vars, "serve", "-c", path)
	programtest.WaitForLog(t, log, `(msg=ready)`)
}
