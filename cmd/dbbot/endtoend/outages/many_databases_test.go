package outages

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
)

// databasesPerServer is the number of databases in TestSixtyDatabasesOnOneServerAreAllUpAtStart. The server has PostgreSQL's default number of
// connections.
const databasesPerServer = 60

// At the start, dbbot connects to all databases of one server. None of them counts as down only
// because it has to wait for the others.
func TestSixtyDatabasesOnOneServerAreAllUpAtStart(t *testing.T) {
	testkit.SkipIfShort(t)
	server := clustertest.Start(t, map[string]string{"max_connections": "100"})
	vars, _ := programtest.StartSlack(t, nil)
	file := "http: {listen: 127.0.0.1:0}\ndatabases:\n"
	for n := range databasesPerServer {
		name := fmt.Sprintf("db%02d", n+1)
		clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE "+name)
		vars["URL_"+name] = server.URL(name)
		file += fmt.Sprintf("  - {name: %s, environment: production, url: \"${URL_%[1]s}\"}\n", name)
	}
	begun := time.Now()
	_, log := programtest.StartProcess(t, vars, "serve", "-c", configtest.WriteFile(t, file))
	address := programtest.WaitForLog(t, log, `http=([0-9.:]+)`)
	programtest.WaitForLog(t, log, "msg=ready")
	t.Logf("%d databases of one server: ready after %v", databasesPerServer, time.Since(begun).Round(time.Millisecond))
	if strings.Contains(log.String(), "database: down") {
		t.Errorf("want no database to be reported down, got:\n%s", log)
	}
	if _, metrics := programtest.FetchPage(t, "http://"+address+"/metrics"); strings.Count(metrics, "dbbot_database_up{") != databasesPerServer || strings.Count(metrics, "\"} 1\n") < databasesPerServer {
		t.Errorf("want all databases up, got:\n%s", metrics)
	}
}

// dbbot does not wake a suspended database: in ten minutes without a question, it never connects to the database, whatever
// else it does.
func TestSuspendedDatabaseGetsNoConnectionUntilQuestion(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	w, _ := worldtest.NewEmptyWorld(t, databases)
	text, err := os.ReadFile("../testdata/watch.yml")
	if err != nil {
		t.Fatal(err)
	}
	const name = "sleeper"
	admin := clustertest.Connect(t, databases.Server.URL("postgres"))
	clustertest.Exec(t, databases.Server.URL("postgres"), "DROP DATABASE IF EXISTS "+name, "CREATE DATABASE "+name+" OWNER application")
	var pingCount, wakeCount atomic.Int64
	h := &fleet{
		Conversation: worldtest.NewConversation(t, w),
		server:       proxytest.Proxy{URL: databases.ReaderURL(name)}, state: proxytest.Proxy{URL: w.State},
		config: configtest.WriteFile(t, strings.Replace(string(text), "  - name: orders", "  - {name: "+name+", environment: production, url: \"${SERVER_URL}\", sleeps: true, channel: C0ORDERS}\n  - name: orders", 1)),
	}
	h.prepare = func(a *app.App) {
		a.Health.PingInterval = time.Millisecond // instead of 15 s
		ping := a.Health.Ping
		a.Health.Ping = func(ctx context.Context, database string) error {
			switch database {
			case "orders":
				pingCount.Add(1)
			case name:
				wakeCount.Add(1)
			}
			return ping(ctx, database)
		}
	}
	connections := func() int {
		return programtest.QueryValue[int](t, admin, "SELECT (SELECT sessions FROM pg_stat_database WHERE datname = '"+name+"') + (SELECT count(*) FROM pg_stat_activity WHERE datname = '"+name+"')")
	}
	h.startInstance()
	a := h.instances[0]
	for range 10 { // minutes
		h.clockOffset.Add(int64(time.Minute))
		if err := a.Scheduler.Tick(t.Context()); err != nil {
			t.Error(err)
		}
	}
	clustertest.WaitUntil(t, "the pings of ten minutes are done", func() bool { return pingCount.Load() >= int64(10*time.Minute/app.HealthCheckInterval) })
	if n := connections(); n != 0 || wakeCount.Load() != 0 {
		t.Errorf("%d connections and %d pings without a question, want none", n, wakeCount.Load())
	}
	if view, err := a.Bot.AnswerTerminalQuestion(t.Context(), terminal.User(), "status "+name); err != nil || !strings.Contains(view.FormatText(), "PostgreSQL") {
		t.Errorf("status = %s, %v, want the server's version", view.FormatText(), err)
	}
	clustertest.WaitUntil(t, "the question has connected", func() bool { return connections() > 0 })
}
