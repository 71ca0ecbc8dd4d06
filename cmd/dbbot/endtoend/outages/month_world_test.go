package outages

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"

	"github.com/jackc/pgx/v5"
)

// month is a team with one database, and processes of dbbot whose clock ticks only when the test says so.
type month struct {
	monthStep // the present one

	t         *testing.T
	world     *worldtest.World
	stateConn *pgx.Conn
	space     *workspace.Server
	server    hosted.Server
	network   proxytest.Proxy // between dbbot and the server
	tool      monthTool
	instances []*worldtest.Instance   // the oldest first
	clock     *worldtest.Conversation // only to backdate alarms
	store     string                  // the folder of backups
	app       *pgx.Conn               // of the application, which logs in as the owner

	gate            monthGate
	gitHub          *emulator.GitHub
	vercel          *emulator.Vercel // nil for statusGate
	commits         []monthCommit    // the oldest first
	builtCount      int              // of the commits
	readStatusCount int              // by the host
	liveIndex       int              // at the last check

	backupsBeforeDue []string          // the manifests that existed when the last backup became due
	savedCustomers   []string          // the rows that this backup has at least
	approvals        []string          // the request and the lead of each approval
	requestEnds      map[string]string // by request, according to the model
	tickCount        int
	questionCount    int
}

func startMonth(t *testing.T, setup monthSetup) *month {
	server := setup.server.start(t)
	w, space := worldtest.NewEmptyWorld(t, programtest.TakeDatabases(t), addAskers)
	w.File = filepath.Join(t.TempDir(), "dbbot.yml")
	m := &month{
		t: t, world: w, stateConn: clustertest.Connect(t, w.State),
		space: space, server: server, tool: setup.tool, gate: setup.gate, store: t.TempDir(),
		requestEnds: map[string]string{},
		monthStep:   monthStep{after: initialModel}, clock: &worldtest.Conversation{T: t, World: w},
		network: proxytest.Start(t, worldtest.AdministratorURL(server)),
		app:     clustertest.Connect(t, server.Cluster.URLWithLogin(server.Owner, hosted.Password, server.Database)),
	}
	m.createProject()

	m.runInit(m.network.URL, []programtest.Reply{{Question: "Set this up?"}}, "--environment", "production",
		"--repository", "file://"+w.Shop.Repository, "--backups", m.store, "--lead", "lee, ben", "--channel", "orders")
	m.adaptConfigToTest()
	m.startHosts()

	w.StartWithStoppedClock(t)
	m.startInstance("")
	if m.gate == checkGate {
		m.addVercelCheck()
	}
	m.tick()
	return m
}

func (m *month) createProject() {
	repository, first := m.t.TempDir(), monthFile{kind: initialFile}
	shop := programtest.Shop{Repository: repository, Dir: filepath.Join(repository, m.tool.folder)}
	shop.WriteFile(m.t, first.name()+m.tool.fileSuffix, first.sql())
	shop.RunGit(m.t, "init", "--quiet", "--initial-branch=main")
	m.world.Shop = shop
	m.commit()

	m.exec(m.app, first.sql(), m.tool.historySQL, m.tool.formatHistoryRow(first),
		"INSERT INTO customers (name) SELECT 'Ada' FROM generate_series(1, 20)")
	for _, table := range m.queryTexts(m.app, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'") {
		m.exec(m.app, "ALTER TABLE "+table+" ENABLE ROW LEVEL SECURITY") // at Supabase, visitors could read it otherwise
	}
}

func (m *month) listVariables() map[string]string {
	vars := m.world.ListInitVariables()
	if m.gitHub != nil {
		vars["GIT_TOKEN"] = monthToken
	}
	if m.vercel != nil {
		vars["VERCEL_TOKEN"] = monthToken
	}
	return vars
}

func (m *month) runInit(address string, replies []programtest.Reply, flags ...string) {
	vars := m.listVariables()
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

func (m *month) waitUntilIdle() {
	m.waitUntil("all commands, runs and messages have ended", func() bool {
		return m.hasEndedInstance() || !m.hasRow(`inbox WHERE settled IS NULL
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
