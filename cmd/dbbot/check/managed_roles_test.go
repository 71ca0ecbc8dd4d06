package check

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// On a managed service without a superuser, the admin runs exactly the SQL that /db setup prints. Then backups,
// verifications, restores and migrations work, and /db setup has named everything that does not.
func TestSetupSQLWorksOnManagedServiceWithoutSuperuser(t *testing.T) {
	testkit.SkipIfShort(t)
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
	h := &setupSession{T: t, adminURL: admin, shop: programtest.Shop{Database: "managed", Dir: t.TempDir(), Store: t.TempDir(), URL: app}}
	programtest.CopyDemoMigrations(t, h.shop.Dir)
	programtest.FillShop(t, app, h.shop.Dir)
	clustertest.Exec(t, app, "SELECT lo_from_bytea(4242, 'a picture')", "CREATE TABLE notes (id int PRIMARY KEY)", "INSERT INTO notes VALUES (1)", "ALTER TABLE notes ENABLE ROW LEVEL SECURITY")

	state, as := databases.CreateStateDatabase(t), func(role string) string { return clustertest.URLForRole(t, admin, role, programtest.Password) }
	h.configure(state, as(configuredRoles[0]), app, as(configuredRoles[2]), as(configuredRoles[3]))
	h.runPrintedSQL(h.ask("setup shop")) // no role exists yet that could read the database
	if advice := h.ask("setup shop").FormatText(); !strings.Contains(advice, " into backup_url") || !strings.Contains(advice, " into restore_url") || strings.Contains(advice, "migrate_url") {
		t.Fatalf("want advice for backup_url and restore_url only, got: %s", advice)
	}
	cfg := h.configure(state, as(configuredRoles[0]), app, admin, admin)
	script := h.ask("setup shop")
	h.runPrintedSQL(script)
	last := h.ask("setup shop").FormatText()
	if !strings.Contains(last, "Nothing is missing.") || strings.Contains(last, "GRANT") || !strings.Contains(last, "CREATE EXTENSION pg_stat_statements; -- Without it, /db slow") {
		t.Errorf("want only the extension to be missing after\n%s\ngot\n%s", script.FormatText(), last)
	}
	h.expectCheckFindings(cfg, "OK: ready", "OK: can be restored")

	h.expectMigrationWorks()
	if text := h.runChange("backup now shop"); !strings.Contains(text, "verified by restoring it") {
		t.Errorf("want a backup that was verified by restoring, got: %s", text)
	}
	h.runChange("restore latest into managed_copy shop")
	h.runChange("restore latest over shop")
	clustertest.Exec(t, app, "INSERT INTO later (note) VALUES ('after the restore')", "INSERT INTO notes VALUES (2)", "SELECT lo_get(4242)")

	// If an admin cannot grant a right, /db setup says so and explains the alternative.
	clustertest.Exec(t, app, "ALTER TABLE notes FORCE ROW LEVEL SECURITY")
	if text := h.ask("setup shop").FormatText(); !strings.Contains(text, "BYPASSRLS; -- Without it, dbbot cannot take backups") {
		t.Errorf("want advice about BYPASSRLS for forced row security, got: %s", text)
	}
	h.expectCheckFindings(cfg, "critical: Row security would hide rows of 1 table")
}

// expectCheckFindings runs `dbbot check`, and expects these words and no other problems.
func (s *setupSession) expectCheckFindings(cfg config.Config, want ...string) {
	s.Helper()
	c, d := installationChecker{cfg}, cfg.Database("shop")
	findings := collectFindings(s.T, func(ctx context.Context, report checkReport) {
		c.checkMigrationAccess(ctx, report, d, services.MigrationFolders(cfg)[d.Name])
		c.checkCanTakeBackups(ctx, report, d, nil)
		c.checkMissingRights(ctx, report, d)
	})
	all := formatFindings(findings)
	for _, words := range want {
		if !strings.Contains(all, words) {
			s.Errorf("the findings lack %q", words)
		}
		all = strings.Replace(all, words, "", 1)
	}
	if strings.Contains(all, "critical") {
		s.Error("the findings have another critical one")
	}
	if s.Failed() {
		s.Log(formatFindings(findings))
	}
}
