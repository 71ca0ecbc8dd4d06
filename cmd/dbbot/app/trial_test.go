package app

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestPlanNeedsOnlyTheApplicationsFolderAndWritesNothing(t *testing.T) {
	shop := programtest.NewPrismaShop(t, programtest.TakeDatabases(t))
	const objectsSQL = "SELECT concat((SELECT count(*) FROM pg_class), ' ', (SELECT count(*) FROM pg_namespace))"
	url := strings.TrimSuffix(shop.URL, programtest.PrismaParameters)
	before := clustertest.QueryText(t, url, objectsSQL)

	variables := []string{"DATABASE_URL", "export POSTGRES_URL", "DIRECT_URL", "POSTGRES_PRISMA_URL"}
	questions := []string{"--details migrate plan", "Migrate Plan", "pending migrations", "migrate history"}
	for i, tt := range []struct {
		files []string
		code  int
		want  []string
	}{
		{[]string{"db/migrations/1_notes.up.sql"}, 0, []string{
			"CREATE TABLE notes", "writes nothing to the server", "db/migrations", "on a temporary server",
		}},
		{[]string{"packages/db/prisma/migrations/20260101000000_notes/migration.sql"}, 0, []string{"CREATE TABLE notes"}},
		{[]string{"a/migrations/1_notes.up.sql", "b/migrations/1_notes.up.sql"}, 2, []string{"a/migrations", "in one of them"}},
		{nil, 2, []string{"in your application's folder"}},
	} {
		t.Chdir(t.TempDir())
		programtest.WriteFile(t, ".env", variables[i]+"=\""+shop.URL+"\"\r\n")
		for _, file := range tt.files {
			testkit.FailOnError(t, os.MkdirAll(filepath.Dir(file), 0o700))
			programtest.WriteFile(t, file, "CREATE TABLE notes (id bigint PRIMARY KEY);")
		}

		arguments := "ask --env-file .env " + questions[i]
		code, out, errs := programtest.Run(t, nil, strings.Fields(arguments)...)
		if tt.code == 0 {
			expectEnding(t, out, "OK")
		}
		if count := strings.Count(out, "CREATE TABLE notes"); count > 1 {
			t.Errorf("%s: the SQL appears %d times, want once:\n%s", arguments, count, out)
		}
		for _, want := range tt.want {
			if code != tt.code || !strings.Contains(out+errs, want) {
				t.Errorf("%v: exit %d, want %d and %q:\n%s%s", tt.files, code, tt.code, want, errs, out)
			}
		}
	}

	if after := clustertest.QueryText(t, url, objectsSQL); after != before {
		t.Errorf("relations and schemas = %s, want %s as before", after, before)
	}
}

// enterProject creates a checkout with the files, and changes into one of its folders.
func enterProject(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	testkit.FailOnError(t, os.Mkdir(".git", 0o700))
	testkit.FailOnError(t, os.MkdirAll(dir, 0o700))

	for path, text := range files {
		testkit.FailOnError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		programtest.WriteFile(t, path, text)
	}
	t.Chdir(dir)
}

// expectAnswer returns the standard output.
func expectAnswer(t *testing.T, arguments string, wantCode int, want ...string) string {
	t.Helper()
	code, out, errs := programtest.Run(t, nil, strings.Fields("ask "+arguments)...)

	lacksText := func(text string) bool { return !strings.Contains(errs+out, text) }
	if code != wantCode || slices.ContainsFunc(want, lacksText) || strings.Contains(errs+out, "geheim") {
		t.Errorf("%s: exit %d, want %d, %q and no password:\n%s%s", arguments, code, wantCode, want, errs, out)
	}
	return out
}

const otherVariables = `
REDIS_URL=https://cache.example
SLACK_BOT_TOKEN=${NOT_SET}
SLACK_API_URL=https://chat.example/hook
SENTRY_AUTH_TOKEN=op://shop/sentry/token
GIT_TOKEN_FILE=/no/such/file
`

func TestTrialWorksFromAnyFolderDespiteOtherVariables(t *testing.T) {
	url := programtest.TakeDatabases(t).Server.URL("reporting")
	clustertest.Exec(t, url, "DELETE FROM schema_migrations")
	enterProject(t, "apps/docs", map[string]string{
		"apps/api/.env.local":                   "PG_URL=" + url + otherVariables,
		"packages/db/migrations/1_notes.up.sql": "CREATE TABLE notes (id bigint PRIMARY KEY, title text);",
		"packages/db/migrations/2_title.up.sql": "ALTER TABLE notes DROP COLUMN title;",
	})
	const source, folder = "PG_URL of ../api/.env.local", "../../packages/db/migrations"

	for _, flag := range []string{"", "--env-file ../api/.env.local "} {
		expectAnswer(t, flag+"migrate status", 1, "reporting at 127.0.0.1:", source, folder, "2 migrations are pending")
	}
	expectAnswer(t, "--env-file ../api/.env.local redis", 1, "Redis URL")

	_, status, _ := programtest.Run(t, nil, "ask", "status")
	if !strings.Contains(status, "2 pending ("+folder+")") || strings.Contains(status, "migrations pending") {
		t.Errorf("status:\n%s\nwant the pending migrations as a figure, and not as a warning", status)
	}

	clustertest.Exec(t, url, "INSERT INTO schema_migrations VALUES (2, false)")
	linted := expectAnswer(t, "migrate plan", 2, "newest 2 migrations", "2_title", "drop-column")
	expectEnding(t, linted, "critical. Nothing is pending")
	if out := expectAnswer(t, "--json migrate plan", 2, "Nothing is pending"); out != "" {
		t.Errorf("output for scripts = %q, want none", out)
	}
}

func TestTrialConnectsToNoneOfSeveralAddresses(t *testing.T) {
	var connections atomic.Int32
	server := httptest.NewUnstartedServer(nil)
	server.Config.ConnState = func(net.Conn, http.ConnState) { connections.Add(1) }
	server.Start()
	defer server.Close()

	host := server.Listener.Addr().String()
	enterProject(t, ".", map[string]string{
		".env":                     "DATABASE_URL=postgres://app:geheim@" + host + "/shop",
		"apps/admin/.env":          "POSTGRES_URL=postgres://app:geheim@" + host + "/admin",
		"migrations/1_init.up.sql": "SELECT 1;",
	})

	for _, question := range []string{"migrate plan", "status"} {
		expectAnswer(t, question, 2, "shop at "+host+", DATABASE_URL of .env",
			"admin at "+host+", POSTGRES_URL of apps/admin/.env", "--env-file .env")
	}
	if count := connections.Load(); count > 0 {
		t.Errorf("connections = %d, want none", count)
	}
}

func TestTrialWithoutAddressSaysWhereToGetOneAndLintsTheFiles(t *testing.T) {
	enterProject(t, ".", map[string]string{
		".env":                 "NEXT_PUBLIC_SUPABASE_URL=http://127.0.0.1:54321",
		"supabase/config.toml": `project_id = "shop"`,
		"supabase/migrations/20260101000000_notes.sql": "CREATE TABLE notes (id bigint PRIMARY KEY);",
	})

	expectAnswer(t, "migrate plan", 2, "no database address", "press Connect", "20260101000000_notes")
	expectAnswer(t, "--env-file .env migrate plan", 2, ".env has no database address", "Without --env-file")
	if out := expectAnswer(t, "status", 2, "press Connect"); out != "" {
		t.Errorf("output of status = %q, want none", out)
	}

	programtest.WriteFile(t, ".env", "DATABASE_URL=mysql://app:geheim@127.0.0.1/shop")
	expectAnswer(t, "migrate plan", 2, "DATABASE_URL of .env is not an address of PostgreSQL")
}

func TestTrialAvoidsPoolerButNeverChangesDatabase(t *testing.T) {
	for _, tt := range []struct{ url, direct, want string }{
		{"postgres://app:a@ep-one-pooler.eu.aws.neon.tech/shop", "", "@ep-one.eu.aws.neon.tech"},
		{"postgres://app:a@db.example.com:6432/shop", "postgres://app:a@db.example.com:5433/shop", ":5433/shop"},
		{"postgres://app:a@db.example.com:6432/shop", "postgres://app:a@db.example.com:5433/other", ":6432/shop"},
		{"postgres://app:a@localhost/shop", "postgres://app:a@db.example.com/shop", "@localhost"},
		{"postgres://app:a@localhost/shop?schema=sales", "", "schema=sales"},
	} {
		env := func(name string) (string, bool) {
			value := map[string]string{"DATABASE_URL": tt.url, "DIRECT_URL": tt.direct}[name]
			return value, value != ""
		}
		if got := findDirectURL(ops.Secret(tt.url), env).Reveal(); !strings.Contains(got, tt.want) {
			t.Errorf("%+v: address = %s", tt, got)
		}
	}
}
