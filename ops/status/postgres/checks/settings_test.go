package checks

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func findSettingsFinding(s postgres.SettingsReport, title string) ops.Finding {
	for _, c := range SettingsFindings(s) {
		if c.Title == title {
			return c
		}
	}
	return ops.Finding{}
}

// Each problem is created and found, and the suggested fix removes it.
func TestUnsafeSettingsAreFoundWithWorkingFixes(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersionOnOwnServer(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		ask := func() postgres.SettingsReport { return r.Settings(t.Context(), "orders") }
		// the tests' servers run with synchronous_commit off
		if got := findSettingsFinding(ask(), "Commits"); got.Severity != ops.Warning {
			t.Errorf("finding = %+v, want a warning", got)
		}
		pgtest.ExecInNewSession(url,
			"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET synchronous_commit = on', current_database()); END $$")
		if got := findSettingsFinding(newTestReader(t, postgres.Database{URL: ops.Secret(url)}).Settings(t.Context(), "orders"),
			"Commits"); got.Severity != ops.OK {
			t.Errorf("finding with the database's own setting = %+v, want OK", got)
		}
		conn := clustertest.Connect(t, url)
		pgtest.ExecInNewSession(url,
			"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET track_activities = off', current_database()); END $$")
		clustertest.Connect(t, url)
		anew := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		got := severitiesByTopic(ActivityFindings(anew.Activity(t.Context(), "orders")))
		if got[LongestRunningTopic.Title] != ops.Unknown || got[IdleInTransactionTopic.Title] != ops.Unknown {
			t.Errorf("severities without track_activities = %v, want unknown for longest and idle", got)
		}
		blind := findSettingsFinding(anew.Settings(t.Context(), "orders"), "Activity")
		if blind.Severity != ops.Warning {
			t.Errorf("finding for the database's setting = %+v, want a warning", blind)
		}
		pgtest.ExecSQL(t, conn, blind.Fix.Verbatim())
		if got := findSettingsFinding(newTestReader(t, postgres.Database{URL: ops.Secret(url)}).Settings(t.Context(), "orders"),
			"Activity"); got.Severity != ops.OK {
			t.Errorf("after %s: finding = %+v, want OK", blind.Fix.Verbatim(), got)
		}
		for title, setting := range map[string]string{
			"Activity": "track_activities = off", "Log": "log_lock_waits = off", "Password hashing": "password_encryption = md5",
		} {
			pgtest.ExecSQL(t, conn, "ALTER SYSTEM SET "+setting, "SELECT pg_reload_conf()")
			found := findSettingsFinding(pgtest.PollUntil(t, ask, func(s postgres.SettingsReport) bool { return findSettingsFinding(s, title).Severity == ops.Warning }), title)
			pgtest.ExecSQL(t, conn, strings.Split(found.Fix.Verbatim(), "\n")...)
			pgtest.PollUntil(t, ask, func(s postgres.SettingsReport) bool { return findSettingsFinding(s, title).Severity == ops.OK })
		}
	})
}

// Changed settings that have not taken effect yet.
func TestSettingsPendingReloadOrRestartAreReported(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersionOnOwnServer(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		ask := func() postgres.SettingsReport { return r.Settings(t.Context(), "orders") }
		for _, title := range []string{"Configuration files", "Restart", "Reload", "WAL"} {
			if got := findSettingsFinding(ask(), title); got.Severity != ops.OK {
				t.Errorf("finding before any change = %+v, want OK", got)
			}
		}
		conn := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, conn, "ALTER SYSTEM SET work_mem = '8MB'")
		if got := findSettingsFinding(ask(), "Reload"); got.Summary != "work_mem differs from its file" {
			t.Errorf("finding = %+v, want that work_mem differs", got)
		}
		pgtest.ExecSQL(t, conn, "ALTER SYSTEM SET random_page_cost = 1.1", "SELECT pg_reload_conf()")
		pgtest.PollUntil(t, ask, func(s postgres.SettingsReport) bool {
			return s.Settings.Value.Find("random_page_cost").Value == "1.1"
		})
		pgtest.ExecSQL(t, conn, "ALTER SYSTEM SET random_page_cost = 2")
		if got := findSettingsFinding(ask(), "Reload"); got.Severity != ops.Warning ||
			got.Summary != "random_page_cost differs from its file" {
			t.Errorf("finding = %+v, want a warning that random_page_cost differs", got)
		}
		// the running value is "pglz" since PostgreSQL 15
		pgtest.ExecSQL(t, conn, "ALTER SYSTEM SET wal_compression = on", "SELECT pg_reload_conf()")
		pgtest.PollUntil(t, ask, func(s postgres.SettingsReport) bool {
			return s.Settings.Value.Find("wal_compression").DiffersFromDefault &&
				findSettingsFinding(s, "Reload").Severity == ops.OK
		})
		pgtest.ExecSQL(t, conn, "ALTER SYSTEM SET wal_compression = off")
		waits := findSettingsFinding(ask(), "Reload")
		if waits.Summary != "wal_compression differs from its file" {
			t.Errorf("finding = %+v, want that wal_compression differs", waits)
		}
		pgtest.ExecSQL(t, conn, waits.Fix.Verbatim())
		pgtest.PollUntil(t, ask, func(s postgres.SettingsReport) bool { return findSettingsFinding(s, "Reload").Severity == ops.OK })
		pgtest.ExecSQL(t, conn, "ALTER SYSTEM SET max_locks_per_transaction = 200", "SELECT pg_reload_conf()")
		s := pgtest.PollUntil(t, ask, func(s postgres.SettingsReport) bool {
			return findSettingsFinding(s, "Restart").Severity == ops.Warning &&
				s.Settings.Value.Find("random_page_cost").Value == "2"
		})
		if got := s.Settings.Value.Find("random_page_cost"); got.FormatValue() != "2" || got.FormatDefault() != "4" || got.File != "postgresql.auto.conf" || !got.DiffersFromDefault {
			t.Errorf("setting = %+v, want 2 from postgresql.auto.conf, with the default 4", got)
		}
	})
}

// A database that has outgrown the cache of a new server, and a configuration file with which the server cannot start.
func TestSettingsReportFlagsSmallCacheAndInvalidConfigFile(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := clustertest.Start(t, map[string]string{"shared_buffers": "2MB", "autovacuum": "on", "wal_level": "minimal", "max_wal_senders": "0"})
	url := c.URL("postgres")
	r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
	ask := func() postgres.SettingsReport { return r.Settings(t.Context(), "orders") }
	if got := findSettingsFinding(ask(), "Memory"); got.Severity != ops.OK {
		t.Errorf("memory of a small database = %+v, want OK", got)
	}
	if got := findSettingsFinding(ask(), "Autovacuum"); got.Severity != ops.OK {
		t.Errorf("autovacuum = %+v, want OK", got)
	}
	if got := findSettingsFinding(ask(), "WAL"); got.Severity != ops.Warning {
		t.Errorf("wal_level minimal: finding = %+v, want a warning", got)
	}
	clustertest.Exec(t, url, "ALTER SYSTEM SET log_lock_waits = on", "SELECT pg_reload_conf()")
	unlogged := pgtest.PollUntil(t, ask, func(s postgres.SettingsReport) bool {
		return strings.HasPrefix(findSettingsFinding(s, "Log").Summary, "slow statements are neither")
	})
	clustertest.Exec(t, url, strings.Split(findSettingsFinding(unlogged, "Log").Fix.Verbatim(), "\n")...)
	pgtest.PollUntil(t, ask, func(s postgres.SettingsReport) bool { return findSettingsFinding(s, "Log").Severity == ops.OK })
	clustertest.Exec(t, url, "ALTER SYSTEM SET track_counts = off", "SELECT pg_reload_conf()")
	pgtest.PollUntil(t, ask, func(s postgres.SettingsReport) bool {
		return findSettingsFinding(s, "Autovacuum").Severity == ops.Critical
	})
	clustertest.Exec(t, url, "CREATE TABLE parcels AS SELECT n, repeat('x', 500) AS note FROM generate_series(1, 20000) n")
	if got := findSettingsFinding(ask(), "Memory"); got.Severity != ops.Warning ||
		!strings.HasPrefix(got.Summary, "shared_buffers is 2MB for a database of") {
		t.Errorf("memory of a large database = %+v, want a warning about shared_buffers", got)
	}
	clustertest.Exec(t, url, "CREATE ROLE onlooker LOGIN PASSWORD 'swordfish'", "GRANT pg_monitor TO onlooker", "ALTER ROLE onlooker SET app.api_key = 'swordfish'")
	seen := newTestReader(t, postgres.Database{URL: ops.Secret(clustertest.URLForRole(t, url, "onlooker", "swordfish"))}).Settings(t.Context(), "orders")
	if got := findSettingsFinding(seen, "Configuration files"); got.Severity != ops.Unknown ||
		!strings.HasPrefix(got.Fix.Verbatim(), `GRANT SELECT ON pg_file_settings TO "onlooker";`) {
		t.Errorf("finding with only pg_monitor = %+v, want unknown with the GRANT", got)
	}
	if own := seen.Settings.Value.RoleSettings; len(own) != 1 || own[0].Value != "" || !own[0].Secret || own[0].Role != "onlooker" {
		t.Errorf("role settings = %+v, want one secret without its value", own)
	}
	lines := strings.Split(seen.Files.Fault.Hint, "\n")
	clustertest.Exec(t, url, lines...)
	if got := findSettingsFinding(newTestReader(t, postgres.Database{URL: ops.Secret(clustertest.URLForRole(t, url, "onlooker", "swordfish"))}).Settings(t.Context(), "orders"), "Configuration files"); got.Severity != ops.OK {
		t.Errorf("finding after the grants = %+v, want OK", got)
	}
	clustertest.Exec(t, url, `COPY (SELECT 'fsnc = on') TO PROGRAM 'cat >> postgresql.conf'`)
	if got := findSettingsFinding(ask(), "Configuration files"); got.Severity != ops.Critical ||
		!strings.Contains(got.Summary, "postgresql.conf, line ") || !strings.Contains(got.Summary, "fsnc") {
		t.Errorf("finding = %+v, want critical with the mistyped line", got)
	}
}
