package postgres

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

var checklistDay = utcDate(2026, time.December, 18)

// readChecklist reads and judges a database, and returns the findings by their titles.
func readChecklist(t *testing.T, r *Reader) map[string]ops.Finding {
	t.Helper()
	read := r.Readiness(t.Context(), "orders")
	if read.Down != nil {
		t.Fatalf("database is down: %s, %v, want a checklist", read.Down.Message, read.Down.Cause)
	}
	all := map[string]ops.Finding{}
	for _, c := range read.Findings(checklistDay) {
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
		r := newTestReader(t, Database{URL: ops.Secret(reading)})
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

func TestEncryptionIsDerivedFromSSLModeAndHost(t *testing.T) {
	for url, want := range map[string]Encryption{
		"postgres://db.example.com/x?sslmode=disable":              NotEncrypted,
		"postgres://a.example.com,b.example.com/x?sslmode=disable": NotEncrypted,
		"postgres://db.example.com/x":                              MaybeEncrypted,
		"postgres://db.example.com/x?sslmode=allow":                MaybeEncrypted,
		"postgres://db.example.com/x?sslmode=require":              NotVerified,
		"postgres://db.example.com/x?sslmode=verify-ca":            NameNotVerified,
		"postgres://db.example.com/x?sslmode=verify-full":          FullyVerified,
		"postgres://127.0.0.1/x":                                   SameMachine,
		"postgres:///x?host=/var/run/postgresql":                   SameMachine,
	} {
		config, err := pgconn.ParseConfig(url)
		if err != nil {
			t.Fatal(err)
		}
		if got := encryptionOf(config); got != want {
			t.Errorf("%s: encryption = %s, want %s", url, got, want)
		}
	}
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
	for n := oldestVersion; n <= newestVersion; n++ {
		if _, known := releases[n]; !known {
			t.Errorf("releases has no entry for %d, want one", n)
		}
	}
}
