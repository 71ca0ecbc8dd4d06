package checks

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

var checklistDay = utcDate(2026, time.December, 18)

// readChecklist reads and judges a database, and returns the findings by their titles.
func readChecklist(t *testing.T, r *postgres.Reader) map[string]ops.Finding {
	t.Helper()
	read := r.Readiness(t.Context(), "orders")
	if read.Down != nil {
		t.Fatalf("database is down: %s, %v, want a checklist", read.Down.Message, read.Down.Cause)
	}
	all := map[string]ops.Finding{}
	for _, c := range ReadinessFindings(read, checklistDay) {
		if _, twice := all[c.Title]; twice || c.Summary == "" || c.Severity == ops.NoSeverity || (c.Severity == ops.Warning || c.Severity == ops.Critical) && (c.Why == "" || c.Fix.Verbatim() == "") {
			t.Errorf("finding = %+v, want it once, with severity and summary, and reason and fix for a problem", c)
		}
		all[c.Title] = c
	}
	return all
}

// schemaFaults are problems that a test can create in a database, with the finding of the checklist and the fix.
var schemaFaults = []struct {
	title     string
	make      string
	result    ops.Severity
	wantText  string // in the summary or in the fix
	repairSQL string // runs in addition to the fix, or instead of a fix with a gap
	own       bool   // whether to run the fix itself
}{
	{"Row security", "CREATE TABLE notes (id int PRIMARY KEY); CREATE POLICY p ON notes USING (true)", ops.Critical, "ALTER TABLE public.notes ENABLE ROW LEVEL SECURITY;", "", true},
	{
		"Open tables", "CREATE TABLE memos (id int PRIMARY KEY); ALTER TABLE memos ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON memos USING (true); GRANT ALL ON memos TO PUBLIC",
		ops.Warning, "REVOKE ALL ON public.memos FROM PUBLIC;", "", true,
	},
	{
		"Open tables", `CREATE ROLE anon; CREATE TABLE "Wide Open" (id int PRIMARY KEY); GRANT SELECT ON "Wide Open" TO PUBLIC; GRANT INSERT ON "Wide Open" TO anon`,
		ops.Critical, `REVOKE ALL ON public."Wide Open" FROM PUBLIC, anon;`, "DROP ROLE anon", true,
	},
	{
		"Views and row security", "CREATE TABLE secret (id int PRIMARY KEY); ALTER TABLE secret ENABLE ROW LEVEL SECURITY; CREATE VIEW peek AS SELECT * FROM secret; GRANT SELECT ON peek TO pg_monitor",
		ops.Warning, "policies hide: public.peek", "REVOKE SELECT ON peek FROM pg_monitor", false,
	},
	{
		"Functions with their owner's rights", `CREATE SCHEMA "Lib"; CREATE TABLE "Lib".loans (n int PRIMARY KEY); SET search_path = "Lib";
			CREATE FUNCTION lend(a int, b text) RETURNS bigint LANGUAGE sql SECURITY DEFINER AS 'SELECT count(*) FROM loans';
			CREATE PROCEDURE take(INOUT n int) LANGUAGE plpgsql SECURITY DEFINER AS 'BEGIN INSERT INTO loans VALUES (n); END'; RESET search_path`,
		ops.Warning, `"Lib".lend(integer,text)`, `CALL "Lib".take(1); SELECT 1 / "Lib".lend(1, 'x')`, true, // the functions still find the other objects of their schema
	},
	{
		"Functions with their owner's rights", `CREATE SCHEMA dbbot_log; CREATE FUNCTION dbbot_log.recent() RETURNS int LANGUAGE sql
			SECURITY DEFINER SET search_path = pg_catalog AS 'SELECT 1'`,
		ops.Warning, "ALTER ROUTINE dbbot_log.recent() SET search_path = pg_catalog, pg_temp;", "DROP SCHEMA dbbot_log CASCADE", true,
	},
	{"Schemas open to everybody", "CREATE SCHEMA commons; GRANT CREATE ON SCHEMA commons TO PUBLIC", ops.Warning, "REVOKE CREATE ON SCHEMA commons FROM PUBLIC;", "", true},
	{"Primary keys", "CREATE TABLE loose (id int, UNIQUE (id))", ops.Warning, "public.loose", "ALTER TABLE loose ADD PRIMARY KEY (id)", false},
	{"Constraints", `ALTER TABLE orders ADD CONSTRAINT "no note" CHECK (id > 0) NOT VALID`, ops.Warning, `ALTER TABLE public.orders VALIDATE CONSTRAINT "no note";`, "", true},
	{
		"Invalid indexes", "CREATE INDEX half ON orders (note); UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'half'::regclass",
		ops.Warning, "REINDEX INDEX CONCURRENTLY public.half;", "", true,
	},
	{"Sequences", "CREATE TABLE items (id serial PRIMARY KEY); SELECT setval('items_id_seq', 2000000000)", ops.Critical, "ALTER TABLE public.items ALTER COLUMN id TYPE bigint;", "", true},
	{
		"Sequences", "CREATE SEQUENCE wide; CREATE TABLE parts (id int PRIMARY KEY DEFAULT nextval('wide')); SELECT setval('wide', 1700000000)",
		ops.Warning, "ALTER TABLE public.parts ALTER COLUMN id TYPE bigint;", "", true,
	},
	{"Superusers", "CREATE ROLE second SUPERUSER LOGIN", ops.Warning, "ALTER ROLE second NOSUPERUSER;", "DROP ROLE second", true},
	{"Superusers", "CREATE ROLE shell LOGIN IN ROLE pg_execute_server_program", ops.Warning, "shell can run programs", "DROP ROLE shell", true},
	{
		"Superusers", "CREATE ROLE crew IN ROLE pg_write_server_files; CREATE ROLE shell LOGIN IN ROLE crew", ops.Warning, "REVOKE pg_write_server_files FROM crew;",
		"DROP ROLE shell; DROP ROLE crew", true,
	},
	{"Password expiry", `CREATE ROLE "old one" LOGIN VALID UNTIL '2020-01-01'`, ops.Warning, `"old one"`, `DROP ROLE "old one"`, true},
	{"Password expiry", "CREATE ROLE soon LOGIN; DO $$ BEGIN EXECUTE format('ALTER ROLE soon VALID UNTIL %L', now() + '3 days'); END $$", ops.Warning, "within two weeks that of soon", "DROP ROLE soon", false},
	{"Statement statistics", "DROP EXTENSION pg_stat_statements", ops.Warning, "not created", "", true},
	{"Transaction ids", ageDatabaseSQL, ops.Critical, "run VACUUM. Leave out FREEZE, because it takes longer", "VACUUM", false},
}

// sqlLinesOf returns the lines of a fix that are SQL, without the explanations.
func sqlLinesOf(fix string) []string {
	return slices.DeleteFunc(strings.Split(fix, "\n"), func(line string) bool { return !strings.HasSuffix(line, ";") })
}

func TestChecklistFindsSchemaFaultsWithWorkingFixes(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersionOnOwnServer(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
		reading := pgtest.CreateRole(t, url, "watcher")
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_monitor TO watcher",
			"ALTER DEFAULT PRIVILEGES GRANT SELECT ON SEQUENCES TO watcher")
		r := newTestReader(t, postgres.Database{URL: ops.Secret(reading)})
		for _, f := range schemaFaults {
			t.Run(f.title, func(t *testing.T) {
				super := clustertest.Connect(t, url)
				if c := readChecklist(t, r)[f.title]; c.Severity != ops.OK {
					t.Errorf("finding before the fault = %+v, want OK", c)
				}
				pgtest.ExecSQL(t, super, f.make)
				found := readChecklist(t, r)[f.title]
				if found.Severity != f.result || !strings.Contains(found.Summary+found.Fix.Verbatim(), f.wantText) {
					t.Errorf("finding = %+v, want %s with %q", found, f.result, f.wantText)
				}
				if f.own {
					pgtest.ExecSQL(t, super, sqlLinesOf(found.Fix.Verbatim())...)
				}
				if f.repairSQL != "" {
					pgtest.ExecSQL(t, super, f.repairSQL)
				}
				if c := readChecklist(t, r)[f.title]; c.Severity != ops.OK {
					t.Errorf("finding after the fix = %+v, want OK", c)
				}
			})
		}
	})
}

func TestCheckVersionFlagsOutdatedAndUnsupportedReleases(t *testing.T) {
	for _, tt := range []struct {
		version  string
		now      time.Time
		want     ops.Severity
		wantText string
	}{
		{"15.20 (Debian 15.20-0+deb12u1)", checklistDay, ops.OK, "supported until November 2027"},
		{"15.21", checklistDay, ops.OK, "15.21"},
		{"15.18", checklistDay, ops.Warning, "15.20"},
		{"14.25", checklistDay, ops.Critical, "no support since November 2026"},
		{"15.20", utcDate(2027, time.July, 1), ops.Warning, "November 2027"},
		{"19.0", checklistDay, ops.OK, "supported until November 2031"},
		{"20.0", checklistDay, ops.Unknown, "December 2026"},
		{"18beta1", checklistDay, ops.Warning, "PostgreSQL 18beta1 is a test version"},
		{"19rc1 (Debian 19~rc1-1)", checklistDay, ops.Warning, "PostgreSQL 19rc1 is a test version"},
		{"20beta1", checklistDay, ops.Unknown, "December 2026"},
		{"19devel", checklistDay, ops.Unknown, "December 2026"},
		{"9.6.24", checklistDay, ops.Unknown, "December 2026"},
	} {
		if c := checkVersion(tt.version, tt.now); c.Severity != tt.want || !strings.Contains(c.Summary, tt.wantText) {
			t.Errorf("%s: finding = %+v, want %s with %q", tt.version, c, tt.want, tt.wantText)
		}
	}
	for n := postgres.OldestVersion; n <= postgres.NewestVersion; n++ {
		if _, known := releases[n]; !known {
			t.Errorf("releases has no entry for %d, want one", n)
		}
	}
}

func TestChecklistJudgesDurabilityArchivingAndTLS(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	well := map[string]string{"fsync": "on", "full_page_writes": "on", "archive_mode": "on", "archive_command": "true"}
	ill := map[string]string{"archive_mode": "on", "archive_command": "false"}
	for _, settings := range []map[string]string{well, ill} {
		c := clustertest.Start(t, settings)
		url := c.URL("postgres")
		super := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, super, "CREATE TABLE t (id int PRIMARY KEY)", "SELECT pg_switch_wal()")
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		for tried := false; !tried; { // archiving starts by itself
			if err := super.QueryRow(t.Context(), "SELECT archived_count + failed_count > 0 FROM pg_stat_archiver").Scan(&tried); err != nil {
				t.Fatal(err)
			}
		}
		all := readChecklist(t, r)
		expectFinding(t, all, "Statement statistics", ops.Warning, "Add pg_stat_statements to shared_preload_libraries")
		if settings["fsync"] == "on" {
			expectFinding(t, all, "Write durability", ops.OK, "")
			expectFinding(t, all, "Archiving", ops.OK, "WAL is archived")
			checkEnablingTLS(t, super, r)
			continue
		}
		// where the tests' servers have these settings
		expectFinding(t, all, "Write durability", ops.Critical,
			"Set fsync = on and full_page_writes = on on the server's command line")
		expectFinding(t, all, "Archiving", ops.Critical, "no WAL has ever reached the archive")
	}
}

// checkEnablingTLS turns TLS on as the fix says, with a certificate that the server creates for itself.
func checkEnablingTLS(t *testing.T, super *pgx.Conn, r *postgres.Reader) {
	t.Helper()
	read := r.Readiness(t.Context(), "orders")
	if c := checkTLS(read.Settings.Value); c.Severity != ops.OK || !strings.Contains(c.Summary, "its own machine") {
		t.Errorf("TLS off on loopback: finding = %+v, want OK", c)
	}
	read.Settings.Value.ListenAddresses = "127.0.0.1, 10.0.0.7"
	open := checkTLS(read.Settings.Value)
	if open.Severity != ops.Warning {
		t.Errorf("TLS off on a network: finding = %+v, want a warning", open)
	}
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("no openssl: TLS is not turned on")
	}
	pgtest.ExecSQL(t, super, `COPY (SELECT 1) TO PROGRAM 'openssl req -new -x509 -days 2 -nodes -subj /CN=localhost -out server.crt -keyout server.key 2> /dev/null && chmod 600 server.key'`)
	pgtest.ExecSQL(t, super, sqlLinesOf(open.Fix.Verbatim())...)
	for on := false; !on; { // the server needs a moment to reload its configuration
		on = strings.HasPrefix(readChecklist(t, r)["Server TLS"].Summary, "on")
	}
}

// expectFinding checks the severity of one finding, and that its summary or fix contains some words.
func expectFinding(t *testing.T, all map[string]ops.Finding, title string, result ops.Severity, words string) ops.Finding {
	t.Helper()
	c, there := all[title]
	if !there || c.Severity != result || !strings.Contains(c.Summary+" "+c.Fix.Verbatim(), words) {
		t.Errorf("%s = %+v, want %s with %q", title, c, result, words)
	}
	return c
}

// The checklist is the same while all tables are locked.
func TestChecklistIsUnchangedDuringExclusiveLock(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		before := readChecklist(t, r)
		locker := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, locker, "BEGIN", "LOCK TABLE orders, schema_migrations IN ACCESS EXCLUSIVE MODE")
		for title, c := range readChecklist(t, r) {
			if c.Severity != before[title].Severity {
				t.Errorf("%s during the lock = %+v, want %+v", title, c, before[title])
			}
		}
	})
}
