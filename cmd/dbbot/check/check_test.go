package check

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// createLoginRole creates a role and returns a URL with it.
func createLoginRole(t *testing.T, database, role, options string) string {
	t.Helper()
	clustertest.Exec(t, database, "CREATE ROLE "+role+" LOGIN PASSWORD 'swordfish' "+options)
	return clustertest.URLForRole(t, database, role, "swordfish")
}

func TestCheckReportsEachMisconfigurationWithoutPasswords(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	database := clustertest.NewDatabase(t)
	suffix := strings.ToLower(rand.Text()) // roles belong to the server, which all tests share
	reading, plain := createLoginRole(t, database, "reader_"+suffix, "IN ROLE pg_monitor"), createLoginRole(t, database, "plain_"+suffix, "")
	clustertest.Exec(t, database, "CREATE TABLE notes (text text)", "GRANT INSERT ON notes TO plain_"+suffix)

	nowhere := clustertest.UnusedAddress(t)
	for name, tt := range map[string]struct {
		file     string // empty to use the environment only
		vars     []string
		change   func(*workspace.Config)
		code     int
		wantText []string
	}{
		"no problems": {vars: []string{"DATABASE_URL", reading}, wantText: []string{
			"Slack", "workspace Corner Shop (T0DEMO), as user U0DBBOT", "all required scopes: app_mentions:read",
			"the app-level token works", "as reader_" + suffix + ", primary", "not configured: dbbot keeps its rate limits in memory",
		}},
		"a superuser reads":     {vars: []string{"DATABASE_URL", database}, wantText: []string{" should only read, but is a superuser", "IN ROLE pg_monitor"}},
		"a role that can write": {vars: []string{"DATABASE_URL", plain}, wantText: []string{"warning   the role plain_" + suffix + " should only read, but can write to tables", "cannot read statistics and other sessions", `GRANT pg_monitor TO "plain_`}},
		"a wrong password":      {vars: []string{"DATABASE_URL", clustertest.URLForRole(t, database, "reader_"+suffix, "tuna")}, code: 1, wantText: []string{`critical`, "refused dbbot's password", "Set the password of role", "(failed to connect to"}},
		"no server":             {vars: []string{"DATABASE_URL", "postgres://reader:swordfish@" + nowhere + "/x"}, code: 1, wantText: []string{"x is unreachable: nothing listens at the address in its URL", "→ Start PostgreSQL, or correct host and port", nowhere, "connection refused"}},
		"Redis is down":         {vars: []string{"DATABASE_URL", reading, "REDIS_URL", "redis://:swordfish@" + nowhere + "/0"}, wantText: []string{"Redis", "warning", "Without Redis, each instance"}},
		"Slack knows no token":  {vars: []string{"DATABASE_URL", reading, "SLACK_BOT_TOKEN", "xoxb-unknown"}, code: 1, wantText: []string{"Slack does not accept the token. The token is SLACK_BOT_TOKEN.", "OK        the app-level token works"}},
		"Prisma's URL":          {vars: []string{"DATABASE_URL", reading + programtest.PrismaParameters + "&pgbouncer=true"}, wantText: []string{"as reader_" + suffix + ", primary"}},
		"no tokens yet": {vars: []string{"DATABASE_URL", reading, "SLACK_BOT_TOKEN", "", "SLACK_APP_TOKEN", ""}, code: 1, wantText: []string{
			"SLACK_BOT_TOKEN  critical  is not set", "SLACK_APP_TOKEN  critical  is not set", "as reader_" + suffix + ", primary",
		}},
		"neither token":           {vars: []string{"DATABASE_URL", reading, "SLACK_BOT_TOKEN", "xoxb-unknown", "SLACK_APP_TOKEN", "xapp-unknown"}, code: 1, wantText: []string{"The token is SLACK_BOT_TOKEN.", "The token is SLACK_APP_TOKEN."}},
		"the app token is wrong":  {vars: []string{"DATABASE_URL", reading, "SLACK_APP_TOKEN", "xapp-unknown"}, code: 1, wantText: []string{"workspace Corner Shop", "The token is SLACK_APP_TOKEN."}},
		"Slack is unreachable":    {vars: []string{"DATABASE_URL", reading, "SLACK_API_URL", "http://" + nowhere + "/api/"}, code: 1, wantText: []string{"Slack could not be reached", "SLACK_API_URL is set, so dbbot uses http://" + nowhere + "/api/", "(auth.test: ", "connection refused"}},
		"a scope is missing":      {vars: []string{"DATABASE_URL", reading}, change: func(c *workspace.Config) { c.Apps[0].Scopes = []string{"commands"} }, code: 1, wantText: []string{"missing app_mentions:read, channels:history, channels:read, chat:write"}},
		"another workspace":       {vars: []string{"DATABASE_URL", reading}, file: configtest.SmallFile + "slack: {team: T0ELSE}\n", code: 1, wantText: []string{"T0DEMO", "T0ELSE"}},
		"no folder of migrations": {vars: []string{"DATABASE_URL", reading}, file: configtest.SmallFile + "    migrations: {tool: prisma, dir: nowhere}\n", code: 1, wantText: []string{"does not exist", "nowhere"}},
		"a secret is missing":     {vars: []string{"DATABASE_URL", reading}, file: configtest.SmallFile + "    secrets: [{name: JWT_SECRET, value: \"\"}]\n", wantText: []string{"warning   Secret JWT_SECRET — not set"}},
		"health endpoint is down": {vars: []string{"DATABASE_URL", reading}, file: configtest.SmallFile + "    health: [http://" + nowhere + "/up]\n", wantText: []string{"warning   Health endpoint — http://" + nowhere + "/up: nothing listens there"}},
	} {
		t.Run(name, func(t *testing.T) {
			args := []string{"check"}
			if tt.file != "" {
				args = append(args, "--config", configtest.WriteFile(t, tt.file))
			}
			vars, _ := programtest.StartSlack(t, tt.change)
			code, out, errs := programtest.Run(t, configtest.WithVariables(vars, tt.vars...), args...)
			if code != tt.code {
				t.Errorf("exit %d, want %d", code, tt.code)
			}
			for _, words := range tt.wantText {
				if !strings.Contains(out, words) {
					t.Errorf("the output lacks %q", words)
				}
			}
			if strings.Contains(out+errs, "swordfish") || strings.Contains(out+errs, "tuna") {
				t.Error("a password is printed")
			}
			if t.Failed() {
				t.Logf("\n%s%s", out, errs)
			}
		})
	}
}

func TestCheckWarnsAboutRoleRightsVersionAndEncryption(t *testing.T) {
	t.Parallel()
	const far = "db.example.com"
	for name, tt := range map[string]struct {
		is       roleAccess
		reading  bool
		wantText []string
	}{
		"correct role":                 {roleAccess{VersionNumber: 150018, CanMonitor: true, IsEncrypted: true, Host: far}, true, nil},
		"unencrypted, remote":          {roleAccess{VersionNumber: 150018, CanMonitor: true, Host: far}, true, []string{"db.example.com is not encrypted"}},
		"unencrypted, local":           {roleAccess{VersionNumber: 150018, CanMonitor: true, Host: "127.0.0.1"}, true, nil},
		"over a socket":                {roleAccess{VersionNumber: 150018, CanMonitor: true, Host: "/run/postgresql"}, true, nil},
		"too old":                      {roleAccess{VersionNumber: 130002, CanMonitor: true}, true, []string{"but not with 13"}},
		"too new":                      {roleAccess{VersionNumber: 200000, CanMonitor: true}, true, []string{"but not with 20"}},
		"default rights of version 14": {roleAccess{VersionNumber: 140001, CanMonitor: true, CanCreate: true}, true, []string{"like every role up to version 14"}},
		"may make tables":              {roleAccess{VersionNumber: 150018, CanMonitor: true, CanCreate: true, Role: "maker"}, true, []string{"maker should only read, but can create tables"}},
		"a superuser":                  {roleAccess{VersionNumber: 150018, IsSuperuser: true, Role: "postgres"}, true, []string{"the role postgres should only read, but is a superuser"}},
		"an owner, for changes":        {roleAccess{VersionNumber: 150018, CanWrite: true}, false, nil},
		"an owner, for reading":        {roleAccess{VersionNumber: 150018, CanWrite: true}, true, []string{"cannot read statistics and other sessions", "can write to tables"}},
	} {
		t.Run(name, func(t *testing.T) {
			got := collectFindings(t, func(_ context.Context, report checkReport) {
				tt.is.reportVersionAndEncryptionProblems(report)
				if tt.reading {
					tt.is.reportReadingRoleRights(report)
				}
			})
			if len(got) != len(tt.wantText) {
				t.Fatalf("findings = %v, want %q", got, tt.wantText)
			}
			for i, words := range tt.wantText {
				if !strings.Contains(got[i].Summary, words) || got[i].Severity != ops.Warning {
					t.Errorf("got %v, want %q", got[i], words)
				}
			}
		})
	}
}

// TestCheckOutputEscapesControlCharactersAndRedactsPasswords checks that texts from servers cannot control the terminal.
func TestCheckOutputEscapesControlCharactersAndRedactsPasswords(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p := &terminal.Process{Stdout: &out}
	evil := "role\nSlack  ok\u202e postgres://u:swordfish@h/d"
	if err := printFindings(p, []ops.Finding{{Topic: ops.Topic{Title: "orders"}, Severity: ops.Warning, Summary: evil, Fix: ops.Words("GRANT " + evil[:14]), Why: evil}}); err != nil {
		t.Error(err)
	}
	if got := out.String(); strings.Count(got, "\n") != 3 || strings.Contains(got, "\u202e") || strings.Contains(got, "swordfish") {
		t.Errorf("output = %q, want 3 lines without control characters and password", got)
	}
}

func TestCheckPrintsEachLineOfFixOnItsOwn(t *testing.T) {
	t.Parallel()
	const next = "\n              "
	for want, fix := range map[string]ops.Text{
		"→ Run:" + next + "SELECT 1;" + next + "Or wait.\n": ops.Textf("Run:\n%v\nOr wait.", ops.SQL("SELECT 1")),
		"→ SELECT 1;" + next + "SELECT 2;\n":                ops.SQL("SELECT 1", "SELECT 2"),
		`→ TABLE "a\u000ab";` + "\n":                        ops.SQL("TABLE \"a\nb\""),
	} {
		var out bytes.Buffer
		err := printFindings(&terminal.Process{Stdout: &out}, []ops.Finding{{Fix: fix}})
		if err != nil || !strings.HasSuffix(out.String(), want) {
			t.Errorf("got %q, %v, want the end %q", out.String(), err, want)
		}
	}
}

// The findings about Redis name the server and its problems. None is worse than a warning.
func TestCheckReportsRedisVersionAndEvictionPolicy(t *testing.T) {
	t.Parallel()
	program, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("redis-server is not installed")
	}
	folder := t.TempDir()
	socket := filepath.Join(folder, "redis.sock")
	server := exec.CommandContext(t.Context(), program, "--port", "0", "--unixsocket", socket, "--dir", folder, "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	cfg := config.Config{}
	cfg.Redis.URL = ops.Secret("unix://" + socket)
	var all []ops.Finding
	for deadline := time.Now().Add(programtest.WaitTimeout); len(all) == 0 || strings.Contains(all[0].Summary, "Without Redis, each instance"); {
		if time.Now().After(deadline) {
			t.Fatalf("findings = %+v, want a connection to Redis", all)
		}
		all = collectFindings(t, installationChecker{cfg}.checkRedis)
	}
	if !strings.HasPrefix(all[0].Summary, "Server — Redis ") || !strings.Contains(formatFindings(all), "warning: Eviction — allkeys-lru, 0 keys evicted") || strings.Contains(formatFindings(all), "OK: Memory — ") {
		t.Errorf("want the server, a warning about eviction and no finding about memory, got:\n%s", formatFindings(all))
	}
}

// `dbbot check` finds a folder that the migration tool would refuse.
func TestCheckReportsMigrationFilesThatToolIgnores(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"prisma/1_a/migration.sql": "critical: The folder has no golang-migrate migrations. Found migrations of prisma",
		"1_a.UP.sql":               "critical: The folder has no golang-migrate migrations. golang-migrate ignores ",
		"1_a.up.sql":               "",
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, filepath.FromSlash(file))
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		folder := planner.Folder{Tool: planner.GolangMigrate, Dir: dir}
		if text := formatFindings(collectFindings(t, func(_ context.Context, report checkReport) { checkMigrationFiles(report, folder) })); !strings.Contains(text, want) || strings.Contains(text, "golang-migrate migrations") != (want != "") {
			t.Errorf("%s: want %q, got:\n%s", file, want, text)
		}
	}
}
