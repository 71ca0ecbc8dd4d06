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
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// setupSession is a person with a configured dbbot at a terminal. The four roles for the database do not exist yet.
type setupSession struct {
	*testing.T
	server, adminURL string // URLs of a superuser or of a managed service's admin: for any database, and for the shop's
	shop             programtest.Shop
	app              *app.App
	commands         parse.CommandSet
	requests         int64
}

// configuredRoles are the roles in the configuration.
var configuredRoles = []string{"setup_reader", "setup_migrator", "setup_keeper", "setup_mason"}

func newSetupSession(t *testing.T) *setupSession {
	t.Helper()
	databases := programtest.StartDatabases(t) // the test creates roles, which belong to a whole server
	h := &setupSession{T: t, shop: programtest.NewShop(t, databases)}
	h.server, h.adminURL = databases.Server.URL("postgres"), databases.Server.URL(h.shop.Database)
	as := func(role string) string {
		return databases.Server.URLWithLogin(role, programtest.Password, h.shop.Database)
	}
	h.configure(databases.CreateStateDatabase(t), as(configuredRoles[0]), as(configuredRoles[1]), as(configuredRoles[2]), as(configuredRoles[3]))
	return h
}

// configure creates dbbot with these URLs.
func (s *setupSession) configure(state, reading, migrating, backingUp, restoring string) config.Config {
	s.Helper()
	cfg, err := config.Load("testdata/setup.yml", configtest.NewEnvironment(map[string]string{
		"SHOP_URL": reading, "SHOP_MIGRATE_URL": migrating, "SHOP_BACKUP_URL": backingUp, "SHOP_RESTORE_URL": restoring,
		"SHOP_MIGRATIONS": s.shop.Dir, "SHOP_STORE": s.shop.Store,
		"DBBOT_STATE_URL": state, "DBBOT_AUDIT_KEY": rand.Text() + rand.Text(),
	}), config.Need{})
	if err != nil {
		s.Fatal(err)
	}
	s.app, err = app.NewForTerminal(cfg, terminal.NewLog(s.Output(), cfg.Log))
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(s.app.Close)
	s.commands = commands.All(s.app.NewTools(cfg))
	return cfg
}

// ask answers a question.
func (s *setupSession) ask(words string) answer.View {
	s.Helper()
	view, err := s.app.Bot.AnswerTerminalQuestion(s.Context(), terminal.User(), words)
	if err != nil {
		s.Fatalf("%s: %v", words, err)
	}
	return view
}

// runChange does what an approved request would do.
func (s *setupSession) runChange(words string) string {
	s.Helper()
	call, err := s.commands.ParseLine(words)
	if err != nil {
		s.Fatalf("%s: %v", words, err)
	}
	planned, err := call.Change.Plan(s.Context())
	if err != nil {
		s.Fatalf("planning %s: %s", words, describeError(err))
	}
	s.requests++
	r := approval.Request{ID: approval.RequestID(s.requests), RequestedAt: time.Now().UTC().Truncate(time.Microsecond), DatabaseIdentity: planned.DatabaseIdentity}
	view, err := call.Change.Run(s.Context(), r, planned.Plan, func(string, int64, int64) {})
	if err != nil {
		s.Fatalf("%s: %s\n%s", words, describeError(err), view.FormatText())
	}
	return view.FormatText()
}

func describeError(err error) string {
	explanation := ops.ExplainError(err, "no words for it: "+err.Error())
	return explanation.Message + " " + explanation.Hint
}

// runPrintedSQL runs the SQL in a view with psql as a superuser, and gives each role the password in its URL.
func (s *setupSession) runPrintedSQL(view answer.View) {
	s.Helper()
	for _, part := range view.Parts {
		if part.Code == nil || strings.HasPrefix(part.Code.Text, `\password`) {
			continue
		}
		psql := exec.Command("psql", "--no-psqlrc", "-v", "ON_ERROR_STOP=1", s.adminURL)
		psql.Stdin = strings.NewReader(part.Code.Text)
		if out, err := psql.CombinedOutput(); err != nil {
			s.Fatalf("%v: %s\n%s", err, out, part.Code.Text)
		}
	}
	for _, role := range configuredRoles {
		clustertest.Exec(s, s.adminURL, "DO $$ BEGIN ALTER ROLE "+role+" PASSWORD '"+programtest.Password+"'; EXCEPTION WHEN undefined_object THEN NULL; END $$")
	}
}

// TestRolesFromSetupSQLCanMigrateBackUpAndRestore runs the SQL of /db setup on a server without dbbot's roles until nothing is missing. Then
// everything must work with exactly these roles.
func TestRolesFromSetupSQLCanMigrateBackUpAndRestore(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	if _, err := exec.LookPath("psql"); err != nil {
		t.Skip("no psql: what /db setup prints cannot be pasted")
	}
	h := newSetupSession(t)
	first := h.ask("setup shop")
	if first.Severity != ops.Unknown || !strings.Contains(first.FormatText(), `CREATE ROLE "setup_reader" LOGIN;`) {
		t.Fatalf("want an unknown result that creates the reading role, got: %s", first.FormatText())
	}
	h.runPrintedSQL(first)
	rest := h.ask("setup shop")
	if rest.Severity != ops.Warning || strings.Contains(rest.FormatText(), "CREATE ROLE setup_reader") {
		t.Fatalf("want a warning that creates only the other roles, got: %s", rest.FormatText())
	}
	h.runPrintedSQL(rest)
	if last := h.ask("setup shop"); last.Severity != ops.OK || !strings.Contains(last.FormatText(), "Nothing is missing.") {
		t.Fatalf("want nothing to be missing after\n%s\ngot\n%s", rest.FormatText(), last.FormatText())
	}

	if text := h.ask("status shop").FormatText(); strings.Contains(text, "unknown") || strings.Contains(text, "GRANT") {
		t.Errorf("want a status without missing rights, got: %s", text)
	}
	checklist := h.ask("check shop").FormatText()
	if strings.Contains(checklist, "unknown") || !strings.Contains(checklist, "dbbot's own rights: OK") {
		t.Errorf("want a checklist without missing rights, got: %s", checklist)
	}
	h.expectMigrationWorks()
	if text := h.runChange("backup now shop"); !strings.Contains(text, "verified by restoring it") {
		t.Errorf("want a backup that was verified by restoring, got: %s", text)
	}
	h.expectCancelWorks()
	h.runChange("restore latest over shop")
	clustertest.Exec(t, h.shop.URL, "INSERT INTO later (note) VALUES ('after the restore')")
	if last, _, _ := strings.Cut(h.ask("setup shop").FormatText(), "Optional"); strings.Contains(last, "GRANT") || strings.Contains(last, "ROLE") { // an extension may be missing that only superusers can create
		t.Errorf("want no missing rights after a restore, got: %s", last)
	}
}

// expectMigrationWorks creates a table that the application and dbbot's other roles can use.
func (s *setupSession) expectMigrationWorks() {
	s.Helper()
	s.shop.WriteFile(s, "000004_gift_notes.up.sql", "CREATE TABLE later (id serial PRIMARY KEY, note text);")
	s.runChange("migrate up 1 shop")
	clustertest.Exec(s, s.shop.URL, "INSERT INTO later (note) VALUES ('by the application')")
	if again := s.ask("setup shop"); again.Severity != ops.OK {
		s.Errorf("want no missing rights after a migration, got: %s", again.FormatText())
	}
}

// expectCancelWorks cancels a query of the application.
func (s *setupSession) expectCancelWorks() {
	s.Helper()
	conn := clustertest.Connect(s, s.shop.URL)
	ended := make(chan error, 1)
	go func() {
		_, err := conn.Exec(context.Background(), "SELECT pg_sleep(600)")
		ended <- err
	}()
	super := clustertest.Connect(s, s.server)
	for running := false; !running; {
		running = programtest.QueryValue[bool](s, super, "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep%' AND state = 'active')")
	}
	s.runChange("cancel " + strconv.Itoa(int(conn.PgConn().PID())) + " shop")
	if err := <-ended; err == nil {
		s.Error("the query succeeded, want it cancelled")
	}
}
