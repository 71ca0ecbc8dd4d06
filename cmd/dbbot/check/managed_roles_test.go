package check

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// On a managed service without a superuser, the admin runs exactly the SQL that /db setup prints. Then backups,
// verifications, restores and migrations work, and /db setup has named everything that does not.
func TestSetupOnAManagedService(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	if _, err := exec.LookPath("psql"); err != nil {
		t.Skip("no psql: what /db setup prints cannot be pasted")
	}
	databases := programtest.StartDatabases(t)
	clustertest.Exec(t, databases.Server.URL("postgres"), "CREATE DATABASE managed")
	admin, app := clustertest.CreateManagedRoles(t, databases.Server.URL("managed"))
	clustertest.Exec(t, databases.Server.URL("managed"), // from PostgreSQL 16 on, an admin may only grant rights that it may pass on; without this, the reading role sees less
		"DO $$ BEGIN EXECUTE format('GRANT pg_monitor, pg_signal_backend TO %I WITH ADMIN OPTION', (SELECT datdba::regrole::text FROM pg_database WHERE datname = current_database())); END $$")
	admin, app = clustertest.StartManagedProxy(t, admin), clustertest.StartManagedProxy(t, app)
	h := &newcomer{T: t, super: admin, shop: programtest.Shop{Database: "managed", Dir: t.TempDir(), Store: t.TempDir(), URL: app}}
	programtest.CopyDemoMigrations(t, h.shop.Dir)
	programtest.FillShop(t, app, h.shop.Dir)
	clustertest.Exec(t, app, "SELECT lo_from_bytea(4242, 'a picture')", "CREATE TABLE notes (id int PRIMARY KEY)", "INSERT INTO notes VALUES (1)", "ALTER TABLE notes ENABLE ROW LEVEL SECURITY")

	state, as := databases.CreateStateDatabase(t), func(role string) string { return clustertest.URLForRole(t, admin, role, programtest.Password) }
	h.configure(state, as(ofSetup[0]), app, as(ofSetup[2]), as(ofSetup[3]))
	h.paste(h.ask("setup shop")) // no role exists yet that could read the database
	if advice := h.ask("setup shop").FormatText(); !strings.Contains(advice, " into backup_url") || !strings.Contains(advice, " into restore_url") || strings.Contains(advice, "migrate_url") {
		t.Fatalf("whom to take for what: %s", advice)
	}
	cfg := h.configure(state, as(ofSetup[0]), app, admin, admin)
	script := h.ask("setup shop")
	h.paste(script)
	last := h.ask("setup shop").FormatText()
	if !strings.Contains(last, "Nothing is missing.") || strings.Contains(last, "GRANT") || !strings.Contains(last, "CREATE EXTENSION pg_stat_statements; Without it, /db slow") {
		t.Errorf("after\n%s\nit says\n%s", script.FormatText(), last)
	}
	h.checks(cfg, "OK: ready", "OK: can be restored")

	h.migratesMore()
	if text := h.run("backup now shop"); !strings.Contains(text, "verified by restoring it") {
		t.Errorf("backup: %s", text)
	}
	h.run("restore latest into managed_copy shop")
	h.run("restore latest over shop")
	clustertest.Exec(t, app, "INSERT INTO later (note) VALUES ('after the restore')", "INSERT INTO notes VALUES (2)", "SELECT lo_get(4242)")

	// If an admin cannot grant a right, /db setup says so and explains the alternative.
	clustertest.Exec(t, app, "ALTER TABLE notes FORCE ROW LEVEL SECURITY")
	if text := h.ask("setup shop").FormatText(); !strings.Contains(text, "BYPASSRLS; Without it, dbbot cannot take backups") {
		t.Errorf("with forced row security: %s", text)
	}
	h.checks(cfg, "critical: Row security would hide rows of 1 table")
}

// checks runs `dbbot check`, and expects these words and no other problems.
func (h *newcomer) checks(cfg config.Config, want ...string) {
	h.Helper()
	c, d := installationChecker{cfg}, cfg.Database("shop")
	found := found(h.T, func(ctx context.Context, on checkReport) {
		c.checkMigrationAccess(ctx, on, d)
		c.checkCanTakeBackups(ctx, on, d)
		c.checkMissingRights(ctx, on, d)
	})
	all := said(found)
	for _, words := range want {
		if !strings.Contains(all, words) {
			h.Errorf("%q is not said", words)
		}
		all = strings.Replace(all, words, "", 1)
	}
	if strings.Contains(all, "critical") {
		h.Error("something else is wrong")
	}
	if h.Failed() {
		h.Log(said(found))
	}
}
