package app

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

const (
	problemChannel = "C0ORDERS"
	problemUser    = "U0ANA"
)

const problemConfig = `
slack: {team: T0DEMO, channel: C0ORDERS, sockets: 1}
groups:
  engineers: {users: [U0ANA]}
  leads: {users: [U0LEE]}
policy:
  - environments: [production]
    read: {allow: [everyone]}
    operate: {allow: [engineers]}
    change: {allow: [engineers], approve: {by: [leads], count: 1}}
    destroy: {allow: [engineers]}
status: {restart_watch: 1s}
state: {url: "${STATE_URL}"}
http: {listen: "127.0.0.1:0", agents: "http://localhost/"}
log: {format: text}
databases:
  - name: shop
    environment: production
    url: ${READER_URL}
    migrate_url: ${OWNER_URL}
`

// problemServers write durably, because otherwise every status would begin with that finding.
var problemServers = clustertest.Pool{
	Settings: map[string]string{
		"fsync":              "on",
		"full_page_writes":   "on",
		"max_connections":    "100",
		"autovacuum_naptime": "1d", // it would repair the age of transaction ids
	},
	Fill: func(t testing.TB, server *privateserver.Cluster) { programtest.CreateDatabases(t, server) },
}

// world is dbbot with one database, whose owner is no superuser. No other test uses its server meanwhile.
type world struct {
	t    *testing.T
	kind problem.Kind
	row  problemRow

	servers   programtest.Databases
	shop      programtest.Shop // its owner has the name of its database
	stateConn *pgx.Conn

	slack         *workspace.Server
	slackAppID    string
	neon          *emulator.Neon
	vercel        *emulator.Vercel
	isServiceDown atomic.Bool

	config     string
	vars       map[string]string
	app        *App
	stop       func()
	agentToken string
}

func newWorld(t *testing.T, kind problem.Kind, row problemRow) *world {
	w := &world{t: t, kind: kind, row: row, config: problemConfig}
	w.servers = programtest.Databases{Server: problemServers.TakeServer(t)}
	for _, line := range row.settings {
		w.config += "    " + line + "\n"
	}

	w.vars, w.slack = programtest.StartSlack(t, func(c *workspace.Config) {
		w.slackAppID = c.Apps[0].ID
		c.Limits.MessagesPerSecond = -1
	})
	w.createShop()

	stateURL := w.servers.CreateStateDatabase(t)
	w.stateConn = clustertest.Connect(t, stateURL)
	maps.Copy(w.vars, map[string]string{
		"STATE_URL": stateURL, "DBBOT_AUDIT_KEY": rand.Text() + rand.Text(),
		"READER_URL": w.servers.ReaderURL(w.shop.Database), "OWNER_URL": w.shop.URL,
		"REPOSITORY": w.shop.Repository, "STORE": w.shop.Store,
	})

	if row.prepare != nil {
		row.prepare(w)
	}
	return w
}

func (w *world) createShop() {
	const tableSQL = "CREATE TABLE goods (id bigint PRIMARY KEY, name text);"

	name := "shop_" + strings.ToLower(rand.Text())
	repository := w.t.TempDir()
	w.shop = programtest.Shop{
		Database: name, URL: w.servers.Server.URLWithLogin(name, programtest.Password, name),
		Repository: repository, Dir: filepath.Join(repository, "db"), Store: w.t.TempDir(),
	}
	w.shop.WriteFile(w.t, "1_goods.up.sql", tableSQL)

	w.execOnServer(
		"CREATE ROLE {shop} LOGIN CREATEDB PASSWORD '"+clustertest.SCRAMVerifier(programtest.Password)+"'",
		clustertest.CopyDatabaseSQL(w.servers.Server, "template1", name)+" OWNER {shop}")
	w.exec(tableSQL,
		"CREATE TABLE schema_migrations (version bigint PRIMARY KEY, dirty boolean NOT NULL)",
		"INSERT INTO schema_migrations VALUES (1, false)",
		"GRANT SELECT ON schema_migrations TO reader")
}

// start returns after dbbot's first checks. They are not due again right after a restart.
func (w *world) start() {
	t := w.t
	file := filepath.Join(t.TempDir(), "dbbot.yml")
	programtest.WriteFile(t, file, w.config)
	cfg, err := config.Load(file, configtest.NewEnvironment(w.vars), config.Need{Slack: true})
	testkit.FailOnError(t, err)

	log := &programtest.LockedBuffer{}
	a, err := NewForSlack(cfg, terminal.NewLog(log, cfg.Log))
	testkit.FailOnError(t, err)
	a.reader.StatusTTL = 0
	listener, err := Listen(cfg.HTTP.Listen)
	testkit.FailOnError(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- a.Serve(ctx, listener) }()

	w.app = a
	w.stop = sync.OnceFunc(func() {
		cancel()
		testkit.FailOnError(t, <-ended)
	})
	t.Cleanup(w.stop)

	programtest.WaitForLog(t, log, "msg=working")
	clustertest.WaitUntil(t, "Slack is connected", func() bool { return a.Slack.ConnectionState().OpenSockets > 0 })
	w.stopTicks()
}

// stopTicks leaves all checks to runChecks. A parallel one could store a reading from before a repair.
func (w *world) stopTicks() {
	const sql = "UPDATE dbbot.schedules SET last = now() + interval '1 day' WHERE key = 'tick' AND expression = 'done'"

	clustertest.WaitUntil(w.t, "the first checks have ended", func() bool {
		tag, err := w.stateConn.Exec(w.t.Context(), sql)
		testkit.FailOnError(w.t, err)
		return tag.RowsAffected() == 1
	})
}

// runChecks does what dbbot does in the background, as if all delays had passed.
func (w *world) runChecks() {
	ctx := w.t.Context()
	state, err := w.app.Scheduler.StateDB()
	testkit.FailOnError(w.t, err)
	testkit.FailOnError(w.t, state.UpdateAlarms(ctx, skipAlarmDelays))
	w.execOnState("DELETE FROM dbbot.task_records WHERE kind = 'last_runs'")

	w.app.Health.PingDatabase(ctx, "shop")
	if down := w.app.Health.UnreachableDatabases(); len(down) > 0 {
		w.app.Scheduler.RaiseAlarmsOrPostStateDBOutage(ctx, down)
	}
	if err := w.app.Scheduler.Tick(ctx); err != nil {
		w.t.Log(err) // many problems make a task fail
	}
}

func skipAlarmDelays(state alarm.State, now time.Time) storage.AlarmUpdate {
	longAgo := now.Add(-time.Hour)
	for i := range state.Pending {
		state.Pending[i].FirstSeenAt = longAgo
	}
	for i := range state.Tasks {
		state.Tasks[i].FailingSince = longAgo
	}

	for _, incident := range state.Open {
		for i, a := range incident.Alarms {
			incident.Alarms[i].LastSeenAt = longAgo
			if a.GoodSince != nil {
				incident.Alarms[i].GoodSince = &longAgo
			}
		}
	}
	return storage.AlarmUpdate{State: state}
}

func (w *world) hasAlarm() bool {
	state, err := w.app.State.DeferredStore().ReadAlarmState(w.t.Context())
	testkit.FailOnError(w.t, err)
	return slices.ContainsFunc(state.OpenAlarms("shop"), func(a alarm.Alarm) bool { return a.Kind == w.kind })
}

func (w *world) waitForState(condition string) {
	clustertest.WaitUntil(w.t, condition, func() bool {
		return programtest.QueryValue[bool](w.t, w.stateConn, "SELECT "+condition)
	})
}

func (w *world) waitUntilIdle() {
	w.waitForState(`NOT EXISTS (SELECT FROM dbbot.requests WHERE state IN ('approved', 'running'))
		AND NOT EXISTS (SELECT FROM dbbot.messages WHERE sent < wanted AND NOT lost)`)
}

func (w *world) typeCommand(line string) {
	_, err := w.slack.Slash(w.t.Context(), problemUser, problemChannel, "/db "+line)
	testkit.FailOnError(w.t, err)
}

// request returns when the request has ended, or waits for a decision.
func (w *world) request(line string) {
	count := programtest.QueryValue[int](w.t, w.stateConn, "SELECT count(*) FROM dbbot.requests")
	w.typeCommand(line)
	w.waitForState(fmt.Sprintf("count(*) > %d FROM dbbot.requests", count))
	w.waitUntilIdle()
}

// decide presses a button of the open request as a lead.
func (w *world) decide(actionID string) {
	for _, message := range w.slack.Messages(problemChannel, "") {
		if strings.Contains(string(message.Blocks), `"action_id":"`+actionID+`"`) {
			_, err := w.slack.Click(w.t.Context(), "U0LEE", problemChannel, message.TS, actionID)
			testkit.FailOnError(w.t, err)
		}
	}

	w.waitForState("NOT EXISTS (SELECT FROM dbbot.requests WHERE state = 'pending')")
	w.waitUntilIdle()
}

func (w *world) exec(statements ...string) { clustertest.Exec(w.t, w.shop.URL, statements...) }

// execOnServer runs statements as a superuser. {shop} stands for the database, and for its owner.
func (w *world) execOnServer(statements ...string) {
	addName := strings.NewReplacer("{shop}", w.shop.Database).Replace
	clustertest.Exec(w.t, w.servers.Server.URL("postgres"), ops.Map(statements, addName)...)
}

func (w *world) execOnState(sql string) {
	_, err := w.stateConn.Exec(w.t.Context(), sql)
	testkit.FailOnError(w.t, err)
}

// serve answers with failureStatus while isServiceDown is set.
func (w *world) serve(service http.Handler, failureStatus int) (address string) {
	site := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if w.isServiceDown.Load() {
			out.WriteHeader(failureStatus)
			return
		}
		service.ServeHTTP(out, r)
	}))
	w.t.Cleanup(site.Close)
	return site.URL
}
