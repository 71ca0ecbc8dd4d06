package apply

import (
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Settings that one file leaves in its session affect neither the next file nor the history.
func TestSessionSettingsDoNotLeakIntoNextMigrationFile(t *testing.T) {
	t.Parallel()
	server := clustertest.Start(t, nil)
	for mode, more := range map[string]string{"transaction": "", "alone": "VACUUM;", "as written": "BEGIN; COMMIT;"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			url := createDatabase(t, server, "settings_"+mode[:2])
			role := "nobody_" + mode[:2]
			clustertest.Exec(t, url, "CREATE ROLE "+role, "CREATE SCHEMA other", "GRANT ALL ON SCHEMA other TO "+role)
			f := writeFolder(t, planner.GolangMigrate, fileContents{
				"1_a.up.sql": "SET search_path = other; SET ROLE " + role + "; SET lock_timeout = 1; SET default_transaction_isolation = 'serializable'; CREATE TABLE there (); " + more,
				"2_b.up.sql": "CREATE TABLE here AS SELECT current_user::text AS who, current_setting('search_path') AS path, current_setting('lock_timeout') AS patience, current_setting('transaction_isolation') AS isolation, to_regclass('ghost')::text AS ghost;",
			})
			if mode == "transaction" {
				f = writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": "CREATE TEMP TABLE ghost (); LISTEN x; SET search_path = other; SET ROLE " + role + "; SET lock_timeout = 1; CREATE TABLE there ();", "2_b.up.sql": readUpSQL(t, f, "2_b")})
			}
			c := openConn(t, url, f.Tool, 1)
			steps := planSteps(t, c, f, planAllUp)
			if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Run(t.Context(), steps, func(string, int64, int64) {}); err != nil {
				t.Fatal(formatErrorChain(err))
			}
			want := clustertest.QueryText(t, url, `SELECT concat_ws(' ', current_user, current_setting('search_path'), '2s', 'read committed')`)
			if got := clustertest.QueryText(t, url, "SELECT concat_ws(' ', who, path, patience, isolation, ghost) FROM public.here"); got != want {
				t.Errorf("settings of the second file = %s, want %s", got, want)
			}
			if got := clustertest.QueryText(t, url, "SELECT concat(to_regclass('other.there'), ' ', (SELECT tableowner FROM pg_tables WHERE tablename = 'there'))"); got != "other.there "+role {
				t.Errorf("table of the first file = %s, want other.there of %s", got, role)
			}
		})
	}
}

func readUpSQL(tb testing.TB, f planner.Folder, name string) string {
	tb.Helper()
	set, err := f.Load()
	if err != nil {
		tb.Fatal(err)
	}
	for _, m := range set.Migrations {
		if m.Name == name {
			return string(m.Up.SQL)
		}
	}
	tb.Fatalf("found no migration %s", name)
	return ""
}

func TestSelfTerminatingStatementReportsWhichChangesRemain(t *testing.T) {
	t.Parallel()
	const terminateSelfSQL = "SELECT pg_terminate_backend(pg_backend_pid());"
	for name, test := range map[string]struct{ sql, state, wantText string }{
		"transaction": {"CREATE TABLE a (); " + terminateSelfSQL, "1", "No changes of 0002_next remain."},
		"alone":       {"CREATE TABLE a (); VACUUM orders; " + terminateSelfSQL, "2 dirty", "2 statements of 0002_next were applied and remain."},
		"as written":  {"BEGIN; CREATE TABLE a (); COMMIT; " + terminateSelfSQL, "2 dirty", "were applied and remain."},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := clustertest.NewDatabase(t)
			f := writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": test.sql})
			report, err := runMigrations(t, url, 1, f, planAllUp)
			if err == nil || !strings.Contains(err.Error(), test.wantText) || len(report.FinishedSteps) != 1 || report.Failure == nil || report.Failure.Code != pgerrcode.AdminShutdown {
				t.Errorf("got %+v, %v, want a terminated session after one step, with %q", report.Failure, err, test.wantText)
			}
			if got := readVersion(t, url); got != test.state {
				t.Errorf("history = %s, want %v", got, test.state)
			}
			waitUntilUnlocked(t, url)
		})
	}
}

func TestMissingPrivilegesAreNamedInMigrationErrors(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := createDatabase(t, clustertest.Start(t, nil), "orders")
	clustertest.Exec(t, url, "CREATE ROLE weak LOGIN PASSWORD 'swordfish'", "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
	weak := clustertest.URLForRole(t, url, "weak", "swordfish")
	f := writeFolder(t, planner.GolangMigrate, threeMigrations)
	report, err := runMigrations(t, weak, 1, f, planAllUp)
	if err == nil || !strings.Contains(err.Error(), "permission denied for schema public") || !report.Failure.NothingRemains {
		t.Errorf("got %+v, %v, want a denied permission that leaves nothing", report.Failure, err)
	}
	if _, err := runMigrations(t, url, 2, f, planAllUp); err != nil {
		t.Fatal(err)
	}
	c := openConn(t, weak, f.Tool, 3)
	if _, err := c.ReadHistory(t.Context()); err == nil || !strings.Contains(err.Error(), "role weak may not read the migration history") {
		t.Errorf("got %v, want an error that the role may not read the history", err)
	}
	clustertest.Exec(t, url, "REVOKE EXECUTE ON FUNCTION pg_control_system() FROM PUBLIC") // only in this database
	if _, err := Open(t.Context(), testOptions(weak, f.Tool, 4)); err == nil || !strings.Contains(err.Error(), "no permission to identify the server of orders") {
		t.Errorf("got %v, want an error that the role may not identify the server", err)
	}
}

func TestMigrationConnectionErrorsAreExplainedWithoutPassword(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	for name, test := range map[string]struct{ url, wantText string }{
		"a password": {clustertest.URLForRole(t, url, "nobody_here", "swordfish"), "refused dbbot's password"},
		"a database": {url[:strings.LastIndex(url, "/")] + "/nothere?sslmode=disable", "has no database of the configured name"},
		"a schema":   {url + "&search_path=nothere", "search path of orders has no existing schema"},
		"nobody":     {"postgres://a:swordfish@" + clustertest.UnusedAddress(t) + "/x?sslmode=disable", "nothing listens at the address"},
		"no URL":     {"postgres://a:sword fish@%zz/", "The migrate_url of orders "},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Open(t.Context(), Options{Alias: "orders", URL: ops.Secret(test.url), Tool: planner.Prisma})
			if err == nil || !strings.Contains(err.Error(), test.wantText) || strings.Contains(err.Error(), "swordfish") {
				t.Errorf("got %v, want %q without the password", err, test.wantText)
			}
		})
	}
}

// A file that releases all locks of its session, or writes into the tool's table, does not lead to a wrong state.
func TestMigrationLocksAndHistoryAreRestoredAfterFileChangesThem(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{
		"1_a.up.sql": "SELECT pg_advisory_unlock_all();", "2_b.up.sql": "DISCARD ALL;",
		"3_c.up.sql": "CREATE TABLE held AS SELECT count(*) AS n FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid();",
		"4_d.up.sql": "CREATE TABLE d (); INSERT INTO schema_migrations VALUES (99, false);", "5_e.up.sql": "CREATE TABLE e ();",
	})
	report, err := runMigrations(t, url, 1, f, func(v planner.Status) ([]planner.Step, error) { return v.PlanUp(4, "") })
	if err != nil || len(report.FinishedSteps) != 4 {
		t.Fatal(formatErrorChain(err))
	}
	if got := clustertest.QueryText(t, url, "SELECT n::text FROM held"); got != "3" {
		t.Errorf("held locks = %s, want 3", got)
	}
	if got := readVersion(t, url); got != "4" {
		t.Errorf("history = %s, want 4", got)
	}
	c := openConn(t, url, f.Tool, 2)
	steps := planSteps(t, c, f, planAllUp)
	if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
		t.Fatal(err)
	}
	for name, interfere := range map[string]string{"another version": "UPDATE schema_migrations SET version = 3", "dirty": "UPDATE schema_migrations SET dirty = true"} {
		clustertest.Exec(t, url, interfere)
		if _, err := c.Run(t.Context(), steps, func(string, int64, int64) {}); err == nil || !strings.Contains(err.Error(), "has changed since this was planned") {
			t.Errorf("%s: got %v, want an error about the outdated plan", name, err)
		}
	}
}

// Between two steps of a run somebody changes the tool's table without a lock.
func TestMigrationRunStopsIfHistoryChangesBetweenSteps(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		tool      planner.Tool
		folder    fileContents
		interfere string
		after     string
	}{
		{planner.GolangMigrate, threeMigrations, "UPDATE schema_migrations SET version = 3", "SELECT version || dirty::text FROM schema_migrations"},
		{planner.GolangMigrate, fileContents{"1_a.up.sql": "SELECT 1", "2_b.up.sql": "VACUUM"}, "UPDATE schema_migrations SET version = 3", "SELECT version || dirty::text FROM schema_migrations"},
		{planner.Prisma, prismaFiles, "INSERT INTO _prisma_migrations (id, checksum, migration_name, finished_at) VALUES ('x', 'y', '20260102000000_total', now())", "SELECT '3false' WHERE 2 = (SELECT count(*) FROM _prisma_migrations)"},
		{
			planner.Supabase,
			fileContents{"1_a.sql": "SELECT 1", "2_b.sql": "SELECT 2"},
			"INSERT INTO supabase_migrations.schema_migrations (version) VALUES ('2')", "SELECT '3false' WHERE 2 = (SELECT count(*) FROM supabase_migrations.schema_migrations)",
		},
	} {
		url, f := clustertest.NewDatabase(t), writeFolder(t, test.tool, test.folder)
		ctx := onFirstCrashPoint(t.Context(), "migrated", func() { clustertest.Exec(t, url, test.interfere) })
		report, err := runMigrationsWithContext(ctx, t, url, 1, f, planAllUp)
		if err == nil || len(report.FinishedSteps) != 1 || !strings.Contains(err.Error(), "the migration history has changed since this was planned. ") {
			t.Errorf("%s: got %+v, %v, want an error about the outdated plan", test.tool, report.Failure, err)
		}
		if got := clustertest.QueryText(t, url, test.after); got != "3false" {
			t.Errorf("%s: history = %s, want 3false", test.tool, got)
		}
	}
}
