package main

import (
	"bytes"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	channel   = "C0ORDERS"
	requester = "U0ANA"
	approver  = "U0LEE"
)

// thisVersion is the test binary, which runs as the program in an installation.
var thisVersion = os.Args[0]

const configTemplate = `
slack: {team: T0DEMO, channel: C0ORDERS}
groups: {leads: {users: [U0LEE]}}
policy:
  - environments: ["*"]
    read: {allow: [everyone]}
    operate: {allow: [everyone]}
    change: {allow: [everyone], approve: {by: [leads], count: 1, within: 30m}}
databases:
  - name: shop
    environment: production
    url: %[1]q
    migrate_url: %[1]q
    restore_url: %[1]q
    migrations: {tool: golang-migrate, dir: migrations, rehearse: false}
    backup: {store: %[2]q}
state: {url: %[3]q}
http: {listen: %[4]q}
`

// installation is a folder with a configuration, its databases and a workspace. Any version of dbbot can run in it.
type installation struct {
	t           *testing.T
	dir         string
	store       string
	databaseURL string
	stateURL    string
	httpAddress string
	env         []string
	slack       *workspace.Server
}

func newEmptyInstallation(t *testing.T) *installation {
	t.Helper()
	i := &installation{
		t:           t,
		dir:         t.TempDir(),
		databaseURL: clustertest.NewDatabase(t),
		stateURL:    clustertest.NewDatabase(t),
		httpAddress: fmt.Sprintf("127.0.0.1:%d", clustertest.FreePort(t)),
	}
	i.store = "file://" + filepath.Join(i.dir, "store")
	i.env = append(os.Environ(),
		programtest.AsProgramVariable+"=yes", "CACHE_DIRECTORY="+t.TempDir(),
		"DBBOT_AUDIT_KEY="+strings.Repeat("a1b2c3d4", 8), "DBBOT_SERVER_URL="+i.databaseURL)
	i.startWorkspace()
	return i
}

func newInstallation(t *testing.T) *installation {
	t.Helper()
	i := newEmptyInstallation(t)
	clustertest.Exec(t, i.databaseURL,
		`CREATE TABLE orders (id int PRIMARY KEY, total numeric, weight float8,
			twice int GENERATED ALWAYS AS (id * 2) STORED)`,
		"INSERT INTO orders SELECT n, n / 7.0, n / 7.0 FROM generate_series(1, 1000) n",
		"ANALYZE")

	i.writeFile("dbbot.yml", fmt.Sprintf(configTemplate, i.databaseURL, i.store, i.stateURL, i.httpAddress))
	i.writeFile("migrations/1_notes.up.sql", "CREATE TABLE notes (id int PRIMARY KEY, body text);")
	i.writeFile("migrations/1_notes.down.sql", "DROP TABLE notes;")
	return i
}

func (i *installation) startWorkspace() {
	i.t.Helper()
	manifest, err := os.ReadFile("../../manifest.yml")
	if err != nil {
		i.t.Fatal(err)
	}
	cfg, err := workspace.Load(workspace.Source{Name: "manifest.yml", Text: manifest}, workspace.DefaultSeed())
	if err != nil {
		i.t.Fatal(err)
	}

	i.slack = workspace.New(cfg)
	site := httptest.NewServer(i.slack.Handler())
	i.t.Cleanup(site.Close)
	i.t.Cleanup(i.slack.Close)

	app := cfg.Apps[0]
	i.env = append(i.env, "SLACK_API_URL="+site.URL+"/api/", "SLACK_BOT_TOKEN="+app.BotToken, "SLACK_APP_TOKEN="+app.AppToken)
}

func (i *installation) writeFile(name, text string) {
	i.t.Helper()
	path := filepath.Join(i.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		i.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		i.t.Fatal(err)
	}
}

func (i *installation) readConfig() string {
	text, err := os.ReadFile(filepath.Join(i.dir, "dbbot.yml"))
	testkit.FailOnError(i.t, err)
	return string(text)
}

func (i *installation) waitForState(what, conditionSQL string) {
	i.t.Helper()
	clustertest.WaitUntil(i.t, what, func() bool {
		return clustertest.QueryText(i.t, i.stateURL, "SELECT EXISTS (SELECT FROM "+conditionSQL+")::text") == "true"
	})
}

func (i *installation) newCommand(program string, args ...string) *exec.Cmd {
	command := exec.CommandContext(i.t.Context(), program, args...)
	command.Dir, command.Env = i.dir, i.env
	if program != thisVersion { // earlier releases give up after two seconds, which a busy machine can need
		command.Env = append(slices.Clone(i.env), "DBBOT_MIN_TIMEOUT=1m")
	}
	return command
}

// run returns the standard output of a command that must succeed.
func (i *installation) run(program string, args ...string) string {
	i.t.Helper()
	return i.runWithExitCodeUpTo(0, program, args...)
}

func (i *installation) runWithExitCodeUpTo(maxExitCode int, program string, args ...string) string {
	i.t.Helper()
	var stdout, stderr bytes.Buffer
	command := i.newCommand(program, args...)
	command.Stdout, command.Stderr = &stdout, &stderr

	err := command.Run()
	if code := command.ProcessState.ExitCode(); code < 0 || code > maxExitCode {
		i.t.Fatalf("%s %q: %v, want an exit code up to %d\n%s%s", filepath.Base(program), args, err, maxExitCode, &stdout, &stderr)
	}
	return stdout.String()
}

// serve runs `dbbot serve` while use runs.
func (i *installation) serve(program string, use func()) {
	i.t.Helper()
	var log bytes.Buffer
	command := i.newCommand(program, "serve")
	command.Stderr = &log
	if err := command.Start(); err != nil {
		i.t.Fatal(err)
	}
	defer func() {
		_ = command.Process.Signal(syscall.SIGTERM) // Wait reports it if the program has ended before
		if err := command.Wait(); err != nil || i.t.Failed() {
			i.t.Errorf("%s serve ended with %v:\n%s", filepath.Base(program), err, &log)
		}
	}()

	clustertest.WaitUntil(i.t, "dbbot is ready", func() bool { return i.newCommand(program, "ready").Run() == nil })
	use()
}
