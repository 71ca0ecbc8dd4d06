package outages

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"

	"github.com/jackc/pgx/v5"
)

// month is a team with one database, and a process of dbbot whose clock ticks only when the test says so.
type month struct {
	monthStep // the present one

	t         *testing.T
	world     *worldtest.World
	stateConn *pgx.Conn
	space     *workspace.Server
	server    hosted.Server
	network   clustertest.Proxy // between dbbot and the server
	tool      monthTool
	instance  *worldtest.Instance
	store     string    // the folder of backups
	app       *pgx.Conn // of the application, which logs in as the owner

	backupsBeforeDue []string // the manifests that existed when the last backup became due
	approvals        []string // the request and the lead of each approval
	questionCount    int
}

func startMonth(t *testing.T, server hosted.Server, tool monthTool) *month {
	w, space := worldtest.NewEmptyWorld(t, programtest.TakeDatabases(t), addAskers)
	w.File = filepath.Join(t.TempDir(), "dbbot.yml")
	m := &month{
		t: t, world: w, stateConn: clustertest.Connect(t, w.State),
		space: space, server: server, tool: tool, store: t.TempDir(),
		network: clustertest.NewProxy(t, worldtest.AdministratorURL(server)),
		app:     clustertest.Connect(t, server.Cluster.URLWithLogin(server.Owner, hosted.Password, server.Database)),
	}
	m.createProject()

	m.runInit(m.network.URL, []programtest.Reply{{Question: "Create the role"}}, "--environment", "production",
		"--repository", "file://"+w.Shop.Repository, "--backups", m.store, "--lead", "lee, ben", "--channel", "orders")
	m.adaptConfigToTest()

	w.StartWithStoppedClock(t)
	m.startInstance("")
	m.tick()
	return m
}

func (m *month) createProject() {
	repository, first := m.t.TempDir(), monthFile{kind: initialFile}
	shop := programtest.Shop{Repository: repository, Dir: filepath.Join(repository, m.tool.folder)}
	shop.WriteFile(m.t, first.name()+m.tool.fileSuffix, first.sql())
	shop.RunGit(m.t, "init", "--quiet", "--initial-branch=main")
	shop.Commit(m.t, "Add customers")
	m.world.Shop = shop

	m.exec(m.app, first.sql(), m.tool.historySQL, m.tool.formatHistoryRow(first),
		"INSERT INTO customers (name) SELECT 'Ada' FROM generate_series(1, 20)")
	for _, table := range m.queryTexts(m.app, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'") {
		m.exec(m.app, "ALTER TABLE "+table+" ENABLE ROW LEVEL SECURITY") // at Supabase, visitors could read it otherwise
	}
}

func (m *month) runInit(address string, replies []programtest.Reply, flags ...string) {
	vars := m.world.ListInitVariables()
	vars["DIRECT_URL"] = address
	args := append([]string{"init", filepath.Dir(m.world.File), "--name", "shop"}, flags...)
	fmt.Fprintln(m.world.Log, programtest.RunAtTerminal(m.t, vars, replies, args...))
}

// adaptConfigToTest allows for a taken port, a server that has just started, and a Neon that its host name does not reveal.
func (m *month) adaptConfigToTest() {
	m.editConfig("\npolicy:", "\nhttp: {listen: \"127.0.0.1:0\"}\nstatus: {restart_watch: 1s}\npolicy:")
	if m.isSleeping() {
		m.editConfig("- name: shop\n", "- name: shop\n    sleeps: true\n")
	}

	distantHour := time.Now().UTC().Add(12 * time.Hour).Hour() // so that only events make a backup due
	m.editConfig("0 3 * * *", fmt.Sprintf("0 %d * * *", distantHour))
}

// isSleeping reports whether dbbot reads the database only if a person, a commit or a backup gives it a reason.
func (m *month) isSleeping() bool { return m.server.Network != nil }

func (m *month) editConfig(old, replacement string) {
	text, err := os.ReadFile(m.world.File)
	if !strings.Contains(string(text), old) {
		m.fail(fmt.Sprintf("want %q in the configuration (%v):\n%s", old, err, text))
	}
	programtest.WriteFile(m.t, m.world.File, strings.ReplaceAll(string(text), old, replacement))
}

// startInstance starts a process that kills itself at crashPoint, unless that is empty.
func (m *month) startInstance(crashPoint string) {
	m.waitUntil("the sockets of the last process are closed", func() bool { return len(m.space.Sockets()) == 0 })
	m.exec(m.stateConn, // the claims of a killed process would last for up to two minutes
		"UPDATE dbbot.schedules SET expression = 'done' WHERE key = 'tick'",
		"UPDATE dbbot.messages SET leased = NULL, due = now() - interval '1 minute' WHERE sent < wanted")

	process := exec.Command(os.Args[0], "serve", "--config", m.world.File)
	process.Env = []string{programtest.AsProgramVariable + "=1", programtest.CrashPointVariable + "=" + crashPoint, "TZ=UTC"}
	for _, name := range []string{"PATH", "TMPDIR", "CACHE_DIRECTORY", "GORACE"} {
		process.Env = append(process.Env, name+"="+os.Getenv(name))
	}
	for name, value := range m.world.ListInitVariables() {
		process.Env = append(process.Env, name+"="+value)
	}
	m.instance = worldtest.StartInstanceProcess(m.t, process, m.world.Log)

	m.waitUntil("dbbot is connected", func() bool { return len(m.space.Sockets()) > 0 || !m.instance.IsRunning() })
	if !m.instance.IsRunning() {
		m.fail("dbbot has not started")
	}
}

// tick lets a minute begin. It repeats the notification, because a new process may not listen yet.
func (m *month) tick() {
	if m.after.lacksBackup { // however slow the machine is, only an event makes the retry due
		m.exec(m.stateConn, "UPDATE dbbot.requests SET ended = now() WHERE state = 'failed' AND id = "+m.findLastRequest("backup now"))
	}

	m.exec(m.stateConn, "UPDATE dbbot.schedules SET last = '-infinity' WHERE key = 'tick'")
	m.waitUntil("the tick has ended", func() bool {
		m.exec(m.stateConn, "SELECT pg_notify('dbbot_work', 'tick 0') FROM dbbot.schedules WHERE key = 'tick' AND last = '-infinity'")
		return !m.instance.IsRunning() ||
			m.hasRow("schedules WHERE key = 'tick' AND expression = 'done' AND last > '-infinity'")
	})
}

func (m *month) waitUntilIdle() {
	m.waitUntil("all commands, runs and messages have ended", func() bool {
		return !m.instance.IsRunning() || !m.hasRow(`inbox WHERE settled IS NULL
			UNION ALL SELECT FROM dbbot.requests WHERE state IN ('approved', 'running')
			UNION ALL SELECT FROM dbbot.messages WHERE sent < wanted AND NOT lost`)
	})
}

func (m *month) waitUntil(condition string, isTrue func() bool) {
	if !clustertest.Poll(m.t.Context(), programtest.WaitTimeout, isTrue) {
		m.fail("timeout while waiting until " + condition)
	}
}

// hasRow takes a table of the state database with a condition.
func (m *month) hasRow(source string) bool {
	return programtest.QueryValue[bool](m.t, m.stateConn, "SELECT EXISTS (SELECT FROM dbbot."+source+")")
}

func (m *month) queryTexts(conn *pgx.Conn, sql string) []string {
	return programtest.QueryValue[[]string](m.t, conn, "SELECT ARRAY("+sql+")::text[]")
}

func (m *month) exec(conn *pgx.Conn, statements ...string) {
	m.t.Helper()
	_, err := conn.Exec(m.t.Context(), strings.Join(statements, ";\n"))
	testkit.FailOnError(m.t, err)
}

func (m *month) fail(problem string) {
	var channel strings.Builder
	for _, message := range m.listMessages() {
		fmt.Fprintf(&channel, "--- %s\n%s\n", message.TS, programtest.MessageText(message))
	}
	m.t.Fatalf("%s\n\nThe channel ends with:\n%s\ndbbot's log ends with:\n%s",
		problem, worldtest.LastLines(channel.String(), 50), worldtest.LastLines(m.world.Log.String(), 30))
}
