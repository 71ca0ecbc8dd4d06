package checks

import (
	"reflect"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestAdaptFixReplacesAlterSystemForProviders(t *testing.T) {
	for _, test := range []struct {
		on   postgres.Server
		fix  ops.Text
		want string
	}{
		{postgres.Server{}, AlterSystem("ssl = on"), "ALTER SYSTEM SET ssl = on;\nSELECT pg_reload_conf();"},
		{postgres.Server{Provider: "Azure"}, AlterSystem("log_lock_waits = on"), "Set log_lock_waits = on in its server parameters."},
		{
			postgres.Server{Provider: "Amazon RDS"},
			ops.Textf("Bring it back. %v", AlterSystem("a = on", "b = 'x y'")),
			"Bring it back. Set a = on and b = 'x y' in its parameter group.",
		},
		{postgres.Server{Provider: "Cloud SQL"}, alterSystemAndRestart("wal_level = replica"), "Set wal_level = replica in its database flags.\nThen restart the server."},
		{postgres.Server{Provider: "Cloud SQL"}, ops.SQL("ALTER ROLE app SET statement_timeout = '60s'"), "ALTER ROLE app SET statement_timeout = '60s';"},
		{postgres.Server{RefusesAlterSystem: true}, ops.SQL("ALTER SYSTEM SET a = on"), "Set a = on in the configuration that starts the server."},
	} {
		if got := AdaptFix(test.on, test.fix).Verbatim(); got != test.want {
			t.Errorf("%+v: got %q, want %q", test.on, got, test.want)
		}
	}
}

// dbbot recognizes a provider by the role that its customers get.
func TestProviderIsDetectedByItsAdminRole(t *testing.T) {
	testkit.SkipIfShort(t)
	hosts := map[string]postgres.Provider{
		"rds_superuser": "Amazon RDS", "azure_pg_admin": "Azure", "cloudsqlsuperuser": "Cloud SQL", "alloydbsuperuser": "AlloyDB",
		"supabase_admin": "Supabase",
	}
	pgtest.ForEachVersionOnOwnServer(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		// on by default since PostgreSQL 19
		pgtest.ExecInNewSession(url, "ALTER SYSTEM SET log_lock_waits = off", "SELECT pg_reload_conf()")
		s := pgtest.PollUntil(t, func() postgres.SettingsReport { return r.Settings(t.Context(), "orders") }, func(s postgres.SettingsReport) bool {
			return findSettingsFinding(s, "Log").Fix.Verbatim() != ""
		})
		if s.Server.Value.Provider != "" ||
			!strings.HasPrefix(findSettingsFinding(s, "Log").Fix.Verbatim(), "ALTER SYSTEM SET log_lock_waits") {
			t.Errorf("server = %+v, finding = %+v, want no provider and ALTER SYSTEM",
				s.Server, findSettingsFinding(s, "Log"))
		}
		plain := newTestReader(t, postgres.Database{URL: ops.Secret(pgtest.CreateRole(t, url, "customer"))})
		for role, host := range hosts {
			pgtest.ExecInNewSession(url, "CREATE ROLE "+role)
			s, hidden := r.Settings(t.Context(), "orders"), plain.Settings(t.Context(), "orders").Files.Fault
			pgtest.ExecInNewSession(url, "DROP ROLE "+role)
			if hidden.Message != "only "+string(host)+" can read it" || hidden.Hint != "" { // no customer could grant that right
				t.Errorf("%s: fault of the files = %+v, want that only the provider can read them", role, hidden)
			}
			if s.Server.Value.Provider != host ||
				findSettingsFinding(s, "Log").Fix.Verbatim() != "Set log_lock_waits = on "+providerSettingsPlace[host]+"." {
				t.Errorf("%s: server = %+v, finding = %+v, want %s and its fix",
					role, s.Server, findSettingsFinding(s, "Log"), host)
			}
		}
	})
}

// Neon's storage replaces some parts of PostgreSQL. A server with a database that came from Neon has the same role, but needs
// these parts.
func TestChecklistAcceptsSettingsThatNeonManages(t *testing.T) {
	testkit.SkipIfShort(t)
	ways := []string{"Write durability", "Checksums", "Server TLS", ArchivingTopic.Title}
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecInNewSession(url, "CREATE ROLE neon_superuser")
		t.Cleanup(func() { pgtest.ExecInNewSession(url, "DROP ROLE neon_superuser") })
		read := func() map[string]ops.Finding {
			read := newTestReader(t, postgres.Database{URL: ops.Secret(url)}).Readiness(t.Context(), "orders")
			read.Settings.Value.ListenAddresses, read.Settings.Value.Checksums = "*", false // as at Neon
			all := map[string]ops.Finding{}
			for _, f := range ReadinessFindings(read, checklistDay) {
				all[f.Title] = f
			}
			return all
		}
		for _, title := range ways {
			if f := read()[title]; f.Severity == ops.OK {
				t.Errorf("finding without Neon = %+v, want a problem", f)
			}
		}
		pgtest.ExecInNewSession(url,
			"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET neon.timeline_id = %L', current_database(), 'a454c1a8ec74'); END $$")
		for _, title := range ways {
			if f := read()[title]; f.Severity != ops.OK || !strings.Contains(f.Summary, "Neon") || f.Fix.Verbatim() != "" {
				t.Errorf("finding at Neon = %+v, want OK, naming Neon", f)
			}
		}
	})
}

// Fixes that need access to the machine and its files are left to the provider.
func TestFindingsLeaveMachineFixesToProvider(t *testing.T) {
	server := postgres.Server{Provider: "Amazon RDS"}
	for _, test := range []struct{ in, want ops.Finding }{
		{
			ops.Finding{Topic: checksumsTopic, Severity: ops.Warning, Summary: "off", Why: "x", Fix: ops.Words("Stop the server.")},
			ops.Finding{Topic: checksumsTopic, Severity: ops.OK, Summary: "off: this is up to Amazon RDS, which has the disks"},
		},
		{
			ops.Finding{Topic: tlsTopic, Severity: ops.Warning, Summary: "off", Fix: ops.Words("First put server.crt into its data directory.")},
			ops.Finding{Topic: tlsTopic, Severity: ops.Warning, Summary: "off", Fix: ops.Words("Set ssl = on in its parameter group.")},
		},
		{ops.Finding{Topic: tlsTopic, Severity: ops.OK, Summary: "on"}, ops.Finding{Topic: tlsTopic, Severity: ops.OK, Summary: "on"}},
	} {
		if got := adaptFindings(server, []ops.Finding{test.in})[0]; !reflect.DeepEqual(got, test.want) {
			t.Errorf("got %+v, want %+v", got, test.want)
		}
	}
}

// In containers, the configuration often comes from outside, and ALTER SYSTEM may be switched off.
func TestFixAvoidsAlterSystemIfServerDisablesIt(t *testing.T) {
	t.Parallel()
	for _, b := range pgtest.RequireBinaries(t) {
		if b.Major < 17 {
			continue // these versions cannot switch it off
		}
		c := pgtest.StartOwnServer(t, b, map[string]string{"allow_alter_system": "off"})
		if _, err := clustertest.Connect(t, c.URL("postgres")).Exec(t.Context(), "ALTER SYSTEM SET log_lock_waits = on"); err == nil {
			t.Error("ALTER SYSTEM succeeded, want an error")
		}
		s := newTestReader(t, postgres.Database{URL: ops.Secret(c.URL("postgres"))}).Settings(t.Context(), "orders")
		lacks := "log_lock_waits = on"
		if b.Major >= 19 { // on by default since PostgreSQL 19
			lacks = "log_min_duration_statement = '1s'"
		}
		if got := findSettingsFinding(s, "Log").Fix.Verbatim(); got != "Set "+lacks+" in the configuration that starts the server." {
			t.Errorf("%s: fix = %q, want %q set in the server's configuration", c, got, lacks)
		}
	}
}
