package initcmd

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/ask"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/installation"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/plan"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/prompt"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// TestInitRejectsInvalidDatabaseURLAndWritesNothing also checks that init then writes nothing.
func TestInitRejectsInvalidDatabaseURLAndWritesNothing(t *testing.T) {
	t.Parallel()
	for url, wantText := range map[string]string{
		"postgres://ana:geheim@nis@localhost:1/orders":        "Write %40 for @",
		"Host=localhost;Password=geheim":                      "with semicolons",
		"postgres://ana:geheim@localhost:1":                   "has no database name",
		"postgres://${DBBOT_NO_SUCH_USER}@localhost:1/orders": "contains the name of another variable",
	} {
		dir := filepath.Join(t.TempDir(), "new")
		var out bytes.Buffer
		code := programtest.Program.Run(t.Context(), []string{"init", dir, "--backups=/b"}, configtest.NewEnvironment(map[string]string{"DATABASE_URL": url}), &out, &out)
		if _, err := os.Stat(dir); code != int(terminal.ExitUnknown) || !strings.Contains(out.String(), wantText) || strings.Contains(out.String(), "geheim") || err == nil {
			t.Errorf("%s: exit %d, Stat = %v, want 2, no folder and %q without the password:\n%s",
				url, code, err, wantText, &out)
		}
	}
}

// init reports unusable arguments before it asks or writes anything.
func TestInitRejectsMissingPathsAndWritesNothing(t *testing.T) {
	t.Parallel()
	for wantText, args := range map[string][]string{
		"no such file or directory":    {"--migrations", "none"},
		"The file none cannot be read": {"--env-file", "none"},
	} {
		dir := filepath.Join(t.TempDir(), "new")
		code, out, errs := programtest.Run(t, nil, append([]string{"init", dir}, args...)...)
		if _, err := os.Stat(dir); code != int(terminal.ExitUnknown) || !strings.Contains(out+errs, wantText) || err == nil {
			t.Errorf("%v: exit %d, Stat = %v, want 2, no folder and %q:\n%s", args, code, err, wantText, out+errs)
		}
	}
}

// installer is a person who runs init for an application and types answers.
type installer struct {
	vars     map[string]string
	app, dir string
}

// runInit runs `dbbot init` with one line for each answer, and returns its output.
func (in installer) runInit(t *testing.T, answers string, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if err := os.MkdirAll(filepath.Dir(in.dir), 0o755); err != nil {
		t.Fatal(err)
	}
	command := Command{Dir: in.dir, App: "shopbot", Migrations: in.app}
	for i := 0; i < len(args); i += 2 {
		*map[string]*string{
			"name": &command.Name, "backups": &command.Backups, "environment": &command.Environment,
			"lead": &command.Lead, "query": &command.Query,
		}[args[i]] = args[i+1]
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // in case it starts dbbot by mistake
	defer cancel()
	err := command.Run(ctx, &terminal.Process{Env: configtest.NewEnvironment(in.vars), Stdin: strings.NewReader(answers), Stdout: &out, Stderr: &out})
	terminal.PrintError(&out, err)
	return out.String()
}

func newInstaller(t *testing.T, super string) (installer, map[string]string) {
	t.Helper()
	slack, _ := programtest.StartSlack(t, nil)
	n := installer{map[string]string{"SLACK_API_URL": slack["SLACK_API_URL"], "DIRECT_URL": super}, t.TempDir(), filepath.Join(t.TempDir(), "conf")}
	if err := os.Chmod(filepath.Dir(filepath.Dir(n.dir)), 0o755); err != nil { // root's dbbot runs the PostgreSQL server as another user
		t.Fatal(err)
	}
	migrations := filepath.Join(n.app, "prisma", "migrations", "1_init")
	if err := errors.Join(os.MkdirAll(migrations, 0o700), os.WriteFile(filepath.Join(migrations, "migration.sql"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	return n, slack
}

func (in installer) expectRun(t *testing.T, code int, wantText string, args ...string) {
	t.Helper()
	got, out, errs := programtest.Run(t, map[string]string{"SLACK_API_URL": in.vars["SLACK_API_URL"]}, append(args, "-c", filepath.Join(in.dir, "dbbot.yml"))...)
	if got != code || !strings.Contains(out+errs, wantText) {
		t.Errorf("%v: exit %d, want %d and %q\n%s%s", args, got, code, wantText, out, errs)
	}
}

func (in installer) readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(in.dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// One run leads from an address to a configuration without problems. Later runs add what was left out.
func TestInitCreatesWorkingConfigurationAndExtendsItLater(t *testing.T) {
	t.Parallel()
	server := clustertest.Start(t, nil) // roles belong to a whole server
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE orders")
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE reporting")
	n, slack := newInstaller(t, server.URL("orders"))
	output := n.runInit(t, "no\n\nyes\n"+slack["SLACK_APP_TOKEN"]+"\nxoxb-wrong\n"+slack["SLACK_BOT_TOKEN"]+"\nnobody at all\nana, 2\norders\nno\n")
	for _, part := range []string{"DIRECT_URL", "Create the roles dbbot, dbbot_migrate in orders now", "manifest_json=%7B", "shopbot", "does not accept the token", "No name matches “nobody at all”", "/invite @shopbot", "dbbot serve -c "} {
		if !strings.Contains(output, part) {
			t.Errorf("want %q in:\n%s", part, output)
		}
	}
	if _, ending, _ := strings.Cut(output, "\nVerdict: "); ending == "" || strings.Contains(ending, "\n\n") {
		t.Errorf("want one verdict, in the last paragraph of:\n%s", output)
	}
	n.expectRun(t, 0, "the policy allows them", "check")
	n.expectRun(t, 0, "Nothing is missing", "ask", "setup", "orders")
	before, key := n.readFile(t, "dbbot.yml"), n.readFile(t, "credentials/DBBOT_AUDIT_KEY")
	if !strings.Contains(before, "slack: {channel: C0ORDERS}") || strings.Contains(before, "backup") {
		t.Errorf("want a configuration with the channel and without backups, got:\n%s", before)
	}
	canCreate := clustertest.QueryText(t, server.URL("orders"), "SELECT rolcreatedb::text FROM pg_roles WHERE rolname = 'dbbot_migrate'")
	if !strings.Contains(before, "rehearse: rows") || canCreate != "true" {
		t.Errorf("want rehearsals and a role that may create their databases, got CREATEDB = %s and:\n%s", canCreate, before)
	}

	if again := n.runInit(t, "\nno\n"); strings.Contains(again, "To create the Slack app") || strings.Contains(again, "Create the roles") || n.readFile(t, "dbbot.yml") != before {
		t.Errorf("want a second run to repeat and change nothing, got:\n%s", again)
	}
	n.runInit(t, "yes\nno\n", "backups", filepath.Join(n.dir, "backups"))
	n.expectRun(t, 0, "Nothing is missing", "ask", "setup", "orders")
	n.vars["DATABASE_URL"], n.vars["DIRECT_URL"] = strings.Replace(n.vars["DIRECT_URL"], "/orders", "/reporting", 1), ""
	added := n.runInit(t, "\nyes\nno\n", "name", "reports", "environment", "staging")
	n.expectRun(t, 0, "Nothing is missing", "ask", "setup", "reports")
	after := n.readFile(t, "dbbot.yml")
	if !strings.Contains(after, "url: ${REPORTS_DATABASE_URL}") || strings.Count(after, "backup:") != 1 || n.readFile(t, "credentials/DBBOT_AUDIT_KEY") != key {
		t.Errorf("want a second database, one backup and the same key, got:\n%s\noutput:\n%s", after, added)
	}
}

// If the user may not create roles, init writes SQL for somebody who may. The SQL also works without psql.
func TestInitWritesRoleScriptIfUserDeclinesToCreateRoles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super := programtest.StartDatabases(t).Server.URL("orders") // roles belong to a whole server
	n, _ := newInstaller(t, super)
	delete(n.vars, "DIRECT_URL")
	if output := n.runInit(t, "DATABASE_URL=\""+super+"\"\n\nno\n"); !strings.Contains(output, "provider's SQL editor") {
		t.Errorf("want advice about the SQL editor, got:\n%s", output)
	}
	sql := n.readFile(t, plan.RolesFile)
	if strings.Contains(sql, "\\") || !strings.Contains(sql, "SCRAM-SHA-256$") {
		t.Errorf("want SQL with hashed passwords and without psql commands, got:\n%s", sql)
	}
	clustertest.Exec(t, super, sql)
	n.expectRun(t, 0, "Nothing is missing", "ask", "setup", "orders")
}

// Existing tables of dbbot only work with their own key, so init asks for it.
func TestInitAsksForAuditKeyOfExistingTables(t *testing.T) {
	t.Parallel()
	super := clustertest.NewDatabase(t)
	n, _ := newInstaller(t, super)
	key, err := audit.NewKey(programtest.AuditKey)
	if err != nil {
		t.Fatal(err)
	}
	store, err := storage.Open(t.Context(), storage.Options{URL: ops.Secret(super), AuditKey: key})
	if err != nil {
		t.Fatal(err)
	}
	if err := store.RecordAuditEntry(t.Context(), audit.Entry{Event: "one", Database: "orders"}); err != nil {
		t.Fatal(err)
	}
	store.Close()
	output := n.runInit(t, "\n")
	if !strings.Contains(output, "needs its own key") || programtest.FileExists(n.dir) {
		t.Errorf("want a refusal and no folder without the key, got:\n%s", output)
	}
	if words := strings.Join(strings.Fields(output), " "); !strings.Contains(words, "deletes all its records") {
		t.Errorf("want a hint that names what its command deletes, got:\n%s", output)
	}
	n.runInit(t, "\n0123456789abcdef0123456789abcdee\n"+programtest.AuditKey+"\n")
	if got := strings.TrimSpace(n.readFile(t, "credentials/DBBOT_AUDIT_KEY")); got != programtest.AuditKey {
		t.Errorf("stored key = %s, want %s", got, programtest.AuditKey)
	}
}

// init does not write a configuration that dbbot would refuse.
func TestInitDoesNotWriteInvalidConfiguration(t *testing.T) {
	t.Parallel()
	n, _ := newInstaller(t, clustertest.NewDatabase(t))
	for _, flag := range [][]string{{"name", "Shop DB"}, {"environment", "Production"}, {"backups", `C:\backups`}} {
		if output := n.runInit(t, "\n", flag...); programtest.FileExists(n.dir) || !strings.Contains(output, "databases[0].") {
			t.Errorf("%s: want an error about the database and no folder, got:\n%s", flag, output)
		}
	}
}

// In a monorepo, the address may be in the file of a package above, below or beside the current folder.
func TestInitFindsDatabaseURLInMonorepo(t *testing.T) {
	const web, admin = "DATABASE_URL=postgres://a:b@web.example/shop", "DATABASE_URL=postgres://a:b@admin.example/shop"
	for _, test := range []struct {
		name, dir, answer, want string
		files                   map[string]string
	}{
		{"at the top", "packages/db", "", "web.example", map[string]string{".env": web}},
		{"in another package", ".", "", "web.example", map[string]string{"apps/web/.env.local": web}},
		{"beside the migrations", "apps/web", "", "admin.example", map[string]string{"packages/db/.env": admin, "apps/docs/.env": web}},
		{"one of several", "packages/db", "2\n", "web.example", map[string]string{"apps/admin/.env": admin, "apps/web/.env": web}},
		{"only an example", ".", "", "", map[string]string{"apps/web/.env.example": web, "apps/web/node_modules/.env": web}},
	} {
		root := t.TempDir()
		err := errors.Join(os.Mkdir(filepath.Join(root, ".git"), 0o700), os.MkdirAll(filepath.Join(root, test.dir), 0o700))
		for name, text := range test.files {
			path := filepath.Join(root, name)
			err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Chdir(filepath.Join(root, test.dir))
		var out bytes.Buffer
		p := &terminal.Process{Env: configtest.NewEnvironment(nil), Stdin: strings.NewReader(test.answer), Stdout: &out, Stderr: &out}
		addresses := ask.NewAddresses(installation.New(t.TempDir(), p, false), prompt.New(t.Context(), p))
		address, err := addresses.FindOwner(t.Context(), "packages/db/drizzle", "")
		if found := err == nil && address.Host == test.want; found != (test.want != "") {
			t.Errorf("%s: address = %+v, %v, want the host %q:\n%s", test.name, address, err, test.want, &out)
		}
	}
}
