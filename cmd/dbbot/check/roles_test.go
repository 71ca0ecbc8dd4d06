package check

import (
	"context"
	"crypto/rand"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// newcomer is a person with a configured dbbot at a terminal. The four roles for the database do not exist yet.
type newcomer struct {
	*testing.T
	server, super string // URLs of a superuser or of a managed service's admin: for any database, and for the shop's
	shop          programtest.Shop
	app           *app.App
	catalogue     parse.CommandSet
	requests      int64
}

// ofSetup are the roles in the configuration.
var ofSetup = []string{"setup_reader", "setup_migrator", "setup_keeper", "setup_mason"}

func arrive(t *testing.T) *newcomer {
	t.Helper()
	databases := programtest.StartDatabases(t) // the test creates roles, which belong to a whole server
	h := &newcomer{T: t, shop: programtest.NewShop(t, databases)}
	h.server, h.super = databases.Server.URL("postgres"), databases.Server.URL(h.shop.Database)
	as := func(role string) string {
		return databases.Server.URLWithLogin(role, programtest.Password, h.shop.Database)
	}
	h.configure(databases.CreateStateDatabase(t), as(ofSetup[0]), as(ofSetup[1]), as(ofSetup[2]), as(ofSetup[3]))
	return h
}

// configure creates dbbot with these URLs.
func (h *newcomer) configure(state, reading, migrating, backingUp, restoring string) config.Config {
	h.Helper()
	cfg, err := config.Load("testdata/setup.yml", configtest.NewEnvironment(map[string]string{
		"SHOP_URL": reading, "SHOP_MIGRATE_URL": migrating, "SHOP_BACKUP_URL": backingUp, "SHOP_RESTORE_URL": restoring,
		"SHOP_MIGRATIONS": h.shop.Dir, "SHOP_STORE": h.shop.Store,
		"DBBOT_STATE_URL": state, "DBBOT_AUDIT_KEY": rand.Text() + rand.Text(),
	}), config.Need{})
	if err != nil {
		h.Fatal(err)
	}
	h.app, err = app.NewForTerminal(cfg, terminal.NewLog(h.Output(), cfg.Log))
	if err != nil {
		h.Fatal(err)
	}
	h.Cleanup(h.app.Close)
	h.catalogue = commands.All(h.app.NewTools(cfg))
	return cfg
}

// ask answers a question.
func (h *newcomer) ask(words string) answer.View {
	h.Helper()
	view, err := h.app.Bot.AnswerTerminalQuestion(h.Context(), terminal.User(), words)
	if err != nil {
		h.Fatalf("%s: %v", words, err)
	}
	return view
}

// run does what an approved request would do.
func (h *newcomer) run(words string) string {
	h.Helper()
	call, err := h.catalogue.ParseLine(words)
	if err != nil {
		h.Fatalf("%s: %v", words, err)
	}
	planned, err := call.Change.Plan(h.Context())
	if err != nil {
		h.Fatalf("planning %s: %s", words, explained(err))
	}
	h.requests++
	r := approval.Request{ID: approval.RequestID(h.requests), RequestedAt: time.Now().UTC().Truncate(time.Microsecond), DatabaseIdentity: planned.DatabaseIdentity}
	view, err := call.Change.Run(h.Context(), r, planned.Plan, func(string, int64, int64) {})
	if err != nil {
		h.Fatalf("%s: %s\n%s", words, explained(err), view.FormatText())
	}
	return view.FormatText()
}

func explained(err error) string {
	said := ops.ExplainError(err, "no words for it: "+err.Error())
	return said.Message + " " + said.Hint
}

// paste runs the SQL in a view with psql as a superuser, and gives each role the password in its URL.
func (h *newcomer) paste(view answer.View) {
	h.Helper()
	for _, part := range view.Parts {
		if part.Code == nil || strings.HasPrefix(part.Code.Text, `\password`) {
			continue
		}
		psql := exec.Command("psql", "--no-psqlrc", "-v", "ON_ERROR_STOP=1", h.super)
		psql.Stdin = strings.NewReader(part.Code.Text)
		if out, err := psql.CombinedOutput(); err != nil {
			h.Fatalf("%v: %s\n%s", err, out, part.Code.Text)
		}
	}
	for _, role := range ofSetup {
		clustertest.Exec(h, h.super, "DO $$ BEGIN ALTER ROLE "+role+" PASSWORD '"+programtest.Password+"'; EXCEPTION WHEN undefined_object THEN NULL; END $$")
	}
}

// TestRolesOfSetupDoTheirWork runs the SQL of /db setup on a server without dbbot's roles until nothing is missing. Then
// everything must work with exactly these roles.
func TestRolesOfSetupDoTheirWork(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	if _, err := exec.LookPath("psql"); err != nil {
		t.Skip("no psql: what /db setup prints cannot be pasted")
	}
	h := arrive(t)
	first := h.ask("setup shop")
	if first.Severity != ops.Unknown || !strings.Contains(first.FormatText(), `CREATE ROLE "setup_reader" LOGIN;`) {
		t.Fatalf("with no role at all: %s", first.FormatText())
	}
	h.paste(first)
	rest := h.ask("setup shop")
	if rest.Severity != ops.Warning || strings.Contains(rest.FormatText(), "CREATE ROLE setup_reader") {
		t.Fatalf("with the first role: %s", rest.FormatText())
	}
	h.paste(rest)
	if last := h.ask("setup shop"); last.Severity != ops.OK || !strings.Contains(last.FormatText(), "Nothing is missing.") {
		t.Fatalf("after\n%s\nit says\n%s", rest.FormatText(), last.FormatText())
	}

	if text := h.ask("status shop").FormatText(); strings.Contains(text, "unknown") || strings.Contains(text, "GRANT") {
		t.Errorf("status: %s", text)
	}
	checklist := h.ask("check shop").FormatText()
	if strings.Contains(checklist, "unknown") || !strings.Contains(checklist, "dbbot's own rights: OK") {
		t.Errorf("check: %s", checklist)
	}
	h.migratesMore()
	if text := h.run("backup now shop"); !strings.Contains(text, "verified by restoring it") {
		t.Errorf("backup: %s", text)
	}
	h.cancels()
	h.run("restore latest over shop")
	clustertest.Exec(t, h.shop.URL, "INSERT INTO later (note) VALUES ('after the restore')")
	if last, _, _ := strings.Cut(h.ask("setup shop").FormatText(), "Optional"); strings.Contains(last, "GRANT") || strings.Contains(last, "ROLE") { // an extension may be missing that only superusers can create
		t.Errorf("after a restore: %s", last)
	}
}

// migratesMore creates a table that the application and dbbot's other roles can use.
func (h *newcomer) migratesMore() {
	h.Helper()
	h.shop.WriteFile(h, "000004_gift_notes.up.sql", "CREATE TABLE later (id serial PRIMARY KEY, note text);")
	h.run("migrate up 1 shop")
	clustertest.Exec(h, h.shop.URL, "INSERT INTO later (note) VALUES ('by the application')")
	if again := h.ask("setup shop"); again.Severity != ops.OK {
		h.Errorf("after a migration: %s", again.FormatText())
	}
}

// cancels cancels a query of the application.
func (h *newcomer) cancels() {
	h.Helper()
	conn := clustertest.Connect(h, h.shop.URL)
	ended := make(chan error, 1)
	go func() {
		_, err := conn.Exec(context.Background(), "SELECT pg_sleep(600)")
		ended <- err
	}()
	super := clustertest.Connect(h, h.server)
	for running := false; !running; {
		running = programtest.QueryValue[bool](h, super, "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep%' AND state = 'active')")
	}
	h.run("cancel " + strconv.Itoa(int(conn.PgConn().PID())) + " shop")
	if err := <-ended; err == nil {
		h.Error("the query ended by itself")
	}
}
