package initcmd

import (
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

// replies returns a reply for each pair of a question and an answer.
func replies(pairs ...string) (all []programtest.Reply) {
	for i := 0; i < len(pairs); i += 2 {
		all = append(all, programtest.Reply{Question: pairs[i], Answer: pairs[i+1]})
	}
	return all
}

func expectParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

func writeProjectFiles(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		programtest.Shop{Dir: root}.WriteFile(t, name, text)
	}
}

func TestInitSetsUpReleasesFromLinkedProjectInCheckout(t *testing.T) {
	databases := programtest.StartDatabases(t) // roles belong to a whole server
	in, _ := newInstaller(t, "")
	vercel := &emulator.Vercel{Token: "the right token", Team: "team_1", Project: "store"}
	site := httptest.NewServer(vercel)
	defer site.Close()

	checkout := programtest.Shop{Repository: in.app}
	writeProjectFiles(t, in.app, map[string]string{
		"apps/web/.env.local":           "DATABASE_URL=" + databases.Server.URL("reporting"),
		"apps/web/.vercel/project.json": `{"projectId": "prj_store", "orgId": "team_1"}`,
		"apps/web/package.json":         `{"scripts": {"build": "prisma migrate deploy && next build"}}`,
	})
	checkout.RunGit(t, "init", "--quiet", "--initial-branch=main")
	checkout.RunGit(t, "remote", "add", "origin", in.app)
	checkout.Commit(t, "The store")
	t.Chdir(in.app)

	output := programtest.RunAtTerminal(t, in.vars, replies(
		"Which environment", "", "Which environment", "dev",
		"Which name", "My Store", "Which name", "dev",
		"store backups", "", "Create the roles", "",
		"To add production", databases.Server.URL("reporting"), "To add production", "psql '"+databases.Server.URL("orders")+"'",
		"Which name", "dev", "Which name", "shop",
		"Which git branch", "", "store backups", "", "Set up the existing roles", "",
		"To add staging", "",
		"Set up releases for the Vercel project in apps/web/.vercel/project.json", "",
		"A Vercel token", vercel.Token,
	), "init", in.dir, "--vercel-api", site.URL)

	expectParts(t, output, "`vercel env pull` writes the variables of development", "lower-case letters",
		"This is the address of dev (development)", "Another database is called dev",
		"“build” in apps/web/package.json runs prisma migrate deploy. This bypasses every approval")
	expectParts(t, in.readFile(t, "dbbot.yml"), "name: dev\n    environment: development", "name: shop\n    environment: production",
		"name: store\n    database: shop\n    vercel: {project: \"prj_store\", team: \"team_1\"}\n    release: after migrations")
	expectParts(t, in.readFile(t, "credentials/VERCEL_TOKEN"), vercel.Token)
}

func TestInitTakesSafeDefaultsIfInputEnds(t *testing.T) {
	t.Parallel()
	in, _ := newInstaller(t, programtest.StartDatabases(t).Server.URL("orders"))
	programtest.RunAtTerminal(t, in.vars, nil, "init", in.dir, "--migrations", in.app)

	text := in.readFile(t, "dbbot.yml")
	expectParts(t, text, "name: orders\n    environment: production")
	if strings.Contains(text, "apps:") || strings.Contains(text, "query") || !programtest.FileExists(filepath.Join(in.dir, rolesFile)) {
		t.Errorf("want no application, no queries and a script for the roles, got:\n%s", text)
	}
}

func TestInitRenamesDatabaseOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	in, _ := newInstaller(t, programtest.StartDatabases(t).Server.URL("orders"))
	in.runInit(t, "\nyes\n")
	before := in.readFile(t, "dbbot.yml")
	rename := func(name string, answers ...string) string {
		return programtest.RunAtTerminal(t, in.vars, replies(answers...), "init", in.dir, "--migrations", in.app, "--name", name)
	}

	expectParts(t, in.runInit(t, "\n", "name", "shop", "environment", "staging"),
		"orders keeps its name. To rename it, run this at a terminal", "orders stays in the environment production")
	rename("shop", "Rename orders to shop? [y/N]", "")
	if got := in.readFile(t, "dbbot.yml"); got != before {
		t.Errorf("want no change without a yes, got:\n%s", got)
	}

	rename("shop", "Rename orders to shop?", "yes")
	if got, want := in.readFile(t, "dbbot.yml"), strings.Replace(before, "name: orders", "name: shop", 1); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}

	in.runInit(t, "yes\n", "backups", filepath.Join(in.dir, "backups"))
	expectParts(t, rename("store"), "shop keeps its name. Its backups are stored under that name")
}

func TestInitTurnsOnQueriesOnlyAfterYes(t *testing.T) {
	t.Parallel()
	databases := programtest.StartDatabases(t)
	clustertest.Exec(t, databases.OwnerURL("orders"), "CREATE TABLE users (id int, email text, password_hash text)")
	in, slack := newInstaller(t, databases.Server.URL("orders"))
	in.runInit(t, "\nyes\n"+slack["SLACK_APP_TOKEN"]+"\n"+slack["SLACK_BOT_TOKEN"]+"\nlee, mia\norders\n")
	before := in.readFile(t, "dbbot.yml")
	run := func(answers ...string) string {
		skipped := replies("store backups", "", "To add staging", "", "To set up releases", "")
		return programtest.RunAtTerminal(t, in.vars, append(skipped, replies(answers...)...), "init", in.dir, "--migrations", in.app)
	}

	expectParts(t, run("Turn on /db query for orders?", "", "Try the real services", "y"), "The live check changes no data", "To start it")
	roleCount := clustertest.QueryText(t, databases.Server.URL("orders"), "SELECT count(*)::text FROM pg_roles WHERE rolname = 'dbbot_query'")
	if got := in.readFile(t, "dbbot.yml"); got != before || roleCount != "0" {
		t.Errorf("want no change without a yes, got %s roles and:\n%s", roleCount, got)
	}

	clustertest.Exec(t, databases.Server.URL("orders"), "CREATE ROLE dbbot_query")
	expectParts(t, run("Turn on /db query", "y", "Who can read rows?", "leads", "Which others", "", "Give it a new password?", "no"),
		"/db query stays off")
	if got := in.readFile(t, "dbbot.yml"); got != before {
		t.Errorf("want no change without a role, got:\n%s", got)
	}
	clustertest.Exec(t, databases.Server.URL("orders"), "DROP ROLE dbbot_query")

	output := run("Turn on /db query", "y", "Who can read rows?", "leads", "Which others", "email", "Which others", "*.email")
	expectParts(t, output, "Write each column as table.column", "Hidden: users.email, users.password_hash.", "the role dbbot_query can only read")
	expectParts(t, in.readFile(t, "dbbot.yml"), "query_url: ${QUERY_URL}", "\n    query: {allow: [leads]}\n")

	const readableSQL = "SELECT string_agg(column_name::text, ',') FROM information_schema.columns WHERE table_name = 'users'"
	if got := clustertest.QueryText(t, strings.TrimSpace(in.readFile(t, "credentials/QUERY_URL")), readableSQL); got != "id" {
		t.Errorf("readable columns = %s, want id", got)
	}
}

func TestInitFindsMigrationsThatBuildRuns(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ scripts, buildCommand, want string }{
		{`"build": "drizzle-kit migrate && next build"`, "", "build: drizzle-kit migrate"},
		{`"build": "next build", "vercel-build": "npx prisma db push && npm run build"`, "", "vercel-build: prisma db push"},
		{`"build": "pnpm db:push && next build", "db:push": "drizzle-kit push"`, "", "build: drizzle-kit push"},
		{`"build": "next build", "prebuild": "prisma migrate deploy"`, "", "build: prisma migrate deploy"},
		{`"postinstall": "prisma generate; prisma migrate deploy"`, "", "postinstall: prisma migrate deploy"},
		{`"migrate": "prisma migrate deploy"`, "yarn migrate && next build", "buildCommand: prisma migrate deploy"},
		{`"build": "prisma generate && next build", "db:push": "prisma db push"`, "", ""},
		{`"build": "prisma migrate deploy && next build", "vercel-build": "next build"`, "", ""},
		{`"build": "turbo run build"`, "", ""},
		{`not JSON`, "", ""},
	} {
		root := t.TempDir()
		writeProjectFiles(t, root, map[string]string{
			"package.json":                `{"scripts": {` + test.scripts + `}}`,
			"vercel.json":                 `{"buildCommand": "` + test.buildCommand + `"}`,
			"node_modules/x/package.json": `{"scripts": {"build": "prisma db push"}}`,
		})
		got := ""
		for _, found := range findBuildMigrations(root, listPackages(root)) {
			got += found.script + ": " + found.command
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", test.scripts, got, test.want)
		}
	}
}

func TestInitInsertsRuleAtEndOfPolicyEntry(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		index int
		want  string // with the rule x: 1
	}{
		{0, "policy:\n  - environments:\n      - production\n    read: {}\n    x: 1\n\n  # others\n  - environments: [a]\nslack: {}\n"},
		{1, "policy:\n- environments: [a]\n- environments: [b]\n  x: 1\n# people\ngroups: {}\n"},
		{0, "policy: [{environments: [a]}]\n"},
	} {
		text := strings.NewReplacer("\n    x: 1", "", "\n  x: 1", "").Replace(test.want)
		if got := insertPolicyRule(text, test.index, "x: 1"); got != test.want {
			t.Errorf("got:\n%s\nwant:\n%s", got, test.want)
		}
	}
}

func TestInitRenamesOnlyDatabaseAndItsReferences(t *testing.T) {
	t.Parallel()
	const text = "databases:\n  - name: NAME # ours\n  - {name: shop-2}\napps:\n  - {name: shop, database: \"NAME\"}\n"
	got := renameDatabase(strings.ReplaceAll(text, "NAME", "shop"), "shop", "2nd")
	if want := strings.ReplaceAll(text, "NAME", "2nd"); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
