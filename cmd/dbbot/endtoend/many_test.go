package endtoend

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
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// ofOneServer is the number of databases in TestManyDatabasesOfOneServer. The server has PostgreSQL's default number of
// connections.
const ofOneServer = 60

// At the start, dbbot connects to all databases of one server. With the real timeouts, none of them counts as down only
// because it has to wait for the others.
func TestManyDatabasesOfOneServer(t *testing.T) {
	clustertest.SkipIfShort(t)
	server := clustertest.Start(t, map[string]string{"max_connections": "100"})
	vars, _ := programtest.StartSlack(t, nil)
	vars[programtest.AsProgramVariable] = programtest.WithRealTimeouts
	file := "http: {listen: 127.0.0.1:0}\ndatabases:\n"
	for n := range ofOneServer {
		name := fmt.Sprintf("db%02d", n+1)
		clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE "+name)
		vars["URL_"+name] = server.URL(name)
		file += fmt.Sprintf("  - {name: %s, environment: production, url: \"${URL_%[1]s}\"}\n", name)
	}
	begun := time.Now()
	_, log := programtest.StartProcess(t, vars, "serve", "-c", configtest.WriteFile(t, file))
	address := programtest.WaitForLog(t, log, `http=([0-9.:]+)`)
	programtest.WaitForLog(t, log, "msg=ready")
	t.Logf("%d databases of one server: ready after %v", ofOneServer, time.Since(begun).Round(time.Millisecond))
	if strings.Contains(log.String(), "database: down") {
		t.Errorf("called down:\n%s", log)
	}
	if _, figures := programtest.FetchPage(t, "http://"+address+"/metrics"); strings.Count(figures, "dbbot_database_up{") != ofOneServer || strings.Count(figures, "\"} 1\n") < ofOneServer {
		t.Errorf("not all are up:\n%s", figures)
	}
}

// dbbot does not wake a suspended database: in ten minutes without a question, it never connects to the database, whatever
// else it does.
func TestADatabaseThatSleepsIsLeftAlone(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	w, _ := emptyWorld(t, databases)
	text, err := os.ReadFile("testdata/watch.yml")
	if err != nil {
		t.Fatal(err)
	}
	const name = "sleeper"
	admin := clustertest.Connect(t, databases.Server.URL("postgres"))
	clustertest.Exec(t, databases.Server.URL("postgres"), "DROP DATABASE IF EXISTS "+name, "CREATE DATABASE "+name+" OWNER application")
	var looks, disturbed atomic.Int64
	h := &fleet{
		conversation: &conversation{t: t, world: w, channel: "C0ORDERS", people: map[string]*listener{}, line: t.Name()},
		server:       clustertest.Proxy{URL: databases.ReaderURL(name)}, state: clustertest.Proxy{URL: w.state},
		config: configtest.WriteFile(t, strings.Replace(string(text), "  - name: orders", "  - {name: "+name+", environment: production, url: \"${SERVER_URL}\", sleeps: true, channel: C0ORDERS}\n  - name: orders", 1)),
	}
	h.prepare = func(a *app.App) {
		a.Health.PingInterval = time.Millisecond // instead of 15 s
		ping := a.Health.Ping
		a.Health.Ping = func(ctx context.Context, database string) error {
			switch database {
			case "orders":
				looks.Add(1)
			case name:
				disturbed.Add(1)
			}
			return ping(ctx, database)
		}
	}
	connections := func() int {
		return programtest.QueryValue[int](t, admin, "SELECT (SELECT sessions FROM pg_stat_database WHERE datname = '"+name+"') + (SELECT count(*) FROM pg_stat_activity WHERE datname = '"+name+"')")
	}
	h.serve()
	a := h.replicas[0]
	for range 10 { // minutes
		h.passed.Add(int64(time.Minute))
		if err := a.Scheduler.Tick(t.Context()); err != nil {
			t.Error(err)
		}
	}
	clustertest.WaitUntil(t, "as many looks as in ten minutes", func() bool { return looks.Load() >= int64(10*time.Minute/app.HealthCheckInterval) })
	if n := connections(); n != 0 || disturbed.Load() != 0 {
		t.Errorf("%d connections without a question, %d signs of life asked for", n, disturbed.Load())
	}
	if view, err := a.Bot.AnswerTerminalQuestion(t.Context(), terminal.User(), "status "+name); err != nil || !strings.Contains(view.FormatText(), "PostgreSQL") {
		t.Errorf("%s, %v", view.FormatText(), err)
	}
	clustertest.WaitUntil(t, "the question has connected", func() bool { return connections() > 0 })
}
