package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRehearsalOnAnotherServerUsesBranchRowsAndCreatesRoles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	other := clustertest.Start(t, nil)
	t.Run("a branch has rows", func(t *testing.T) { checkRehearsalOnBranch(t, other) })
	t.Run("it has other roles", func(t *testing.T) { checkRehearsalWithOtherRoles(t, other) })
}

// A branch has its own copy of the schema and rows, and a rehearsal there uses both.
func checkRehearsalOnBranch(t *testing.T, branch *privateserver.Cluster) {
	t.Helper()
	url := newShopDatabase(t)
	clustertest.Exec(t, branch.URL("postgres"), "CREATE DATABASE shop")
	clustertest.Exec(t, branch.URL("shop"), shopSQL)
	o := Options{Alias: "orders", URL: ops.Secret(url), ScratchServerURL: ops.Secret(branch.URL("shop"))}
	const backfill = "UPDATE orders SET note = 'y' WHERE id > 0; DO $$ BEGIN IF (SELECT count(*) FROM orders) <> 500 THEN RAISE 'rows'; END IF; END $$"
	got := rehearseFiles(t, o, backfill)
	if !got.Copy.HasRows() || got.Failure != nil || got.Copy.Server != "the server 127.0.0.1" ||
		len(got.listMissing()) > 0 || formatTracedLocks(got)[0] != "public.orders RowExclusive scan" {
		t.Errorf("got %+v %q, want a scan of the branch's rows", got, formatTracedLocks(got))
	}
	if n := clustertest.QueryText(t, branch.URL("shop"), "SELECT count(*)::text FROM orders WHERE note = 'y'"); n != "0" {
		t.Errorf("changed rows in the branch = %s, want 0", n)
	}

	busy := clustertest.Connect(t, branch.URL("shop"))
	got = rehearseFiles(t, o, backfill)
	if got.Copy.HasRows() || len(got.listMissing()) != 1 ||
		got.listMissing()[0] != "the rows of rehearsal_url, because its database is in use or belongs to another role" {
		t.Errorf("in use: %+v, want no rows, and the reason", got)
	}
	if got.Failure != nil ||
		!strings.HasPrefix(got.stopText(), "The copy has no rows, and the file needs those of orders.") {
		t.Errorf("without rows: %+v, want the file not tried", got)
	}
	got = rehearseFiles(t, o, "DO $$ BEGIN RAISE 'rows'; END $$")
	if got.Failure == nil || got.Failure.Certain ||
		got.Failure.Doubt.String() != "The scratch database has no rows, and the statement may need some." {
		t.Errorf("without rows: %+v, want an uncertain failure", got.Failure)
	}
	_ = busy.Close(t.Context())

	clustertest.Exec(t, branch.URL("shop"), "ALTER TABLE orders ADD old int")
	if got = rehearseFiles(t, o, backfill); got.Copy.HasRows() || len(got.listMissing()) > 0 {
		t.Errorf("with another schema: got %+v, want no rows", got)
	}
	if left := listScratchDatabases(t, branch.URL("postgres")); len(left) > 0 {
		t.Errorf("scratch databases = %q, want none", left)
	}
}

// checkRehearsalWithOtherRoles rehearses on a server with other roles. A statement that fails there may succeed on the real server.
func checkRehearsalWithOtherRoles(t *testing.T, other *privateserver.Cluster) {
	t.Helper()
	url, _ := startShopServer(t)
	clustertest.Exec(t, url, "CREATE ROLE app; GRANT SELECT ON orders TO app; CREATE EXTENSION pg_trgm; CREATE INDEX ON customers USING gin (name gin_trgm_ops)")
	away := Options{Alias: "orders", URL: ops.Secret(url), ScratchServerURL: sameServerOptions(t, other.URL("postgres")).SameServerURL}
	got := rehearseFiles(t, away, "GRANT SELECT ON customers TO app")
	if got.Failure != nil || !strings.HasPrefix(got.stopText(), "The copy lacks app, which the real database has.") {
		t.Errorf("role that dbbot may not create: got %+v %+v, want that the file was not tried", got, got.Failure)
	}
	if got := rehearseFiles(t, away, "SELECT 1"); got.Comparison == nil || strings.Join(got.Comparison.UntriedRoles, " ") != "app" {
		t.Errorf("got %+v, want app as an untried role", got.Comparison)
	}
	if got := rehearseFiles(t, away, "GRANT SELECT ON customers TO ap"); got.Failure == nil || !got.Failure.Certain {
		t.Errorf("role that exists nowhere: got %+v, want a certain failure", got)
	}
	got = rehearseFiles(t, away, "CREATE ROLE fresh", "GRANT SELECT ON customers TO fresh")
	if got.Failure != nil || got.Steps[0].Gap.String() == "" ||
		!strings.HasPrefix(got.stopText(), "An earlier file was not rehearsed") {
		t.Errorf("after a skipped file: got %+v, want that the next file was not tried", got)
	}

	clustertest.Exec(t, other.URL("postgres"), "ALTER ROLE keeper CREATEROLE")
	clustertest.Exec(t, url, "CREATE ROLE worker IN ROLE app; CREATE ROLE web; CREATE ROLE unused")
	if got := rehearseFiles(t, away, "GRANT SELECT ON customers TO app, web"); got.Failure != nil ||
		got.stopText() != "" || len(got.listMissing()) > 0 {
		t.Errorf("roles that dbbot may create: got %+v %+v, want success", got, got.Failure)
	}
	const createdSQL = `SELECT string_agg(concat_ws(' ', rolname, rolcanlogin, pg_has_role(oid, 'app', 'USAGE')), ', ' ORDER BY rolname)
		FROM pg_roles WHERE shobj_description(oid, 'pg_authid') IS NOT NULL`
	if got, want := clustertest.QueryText(t, other.URL("postgres"), createdSQL), "app f t, web f f, worker f t"; got != want {
		t.Errorf("created roles = %s, want %s", got, want)
	}
	if got := rehearseFiles(t, sameServerOptions(t, url), "GRANT SELECT ON customers TO app"); got.Failure != nil ||
		got.refusalText() != "" {
		t.Errorf("existing role: got %+v %s, want success", got.Failure, got.refusalText())
	}
}

// A role without rights cannot create what only a superuser may create.
func TestObjectsMissingInScratchDatabaseAreListed(t *testing.T) {
	t.Parallel()
	url := newShopDatabase(t)
	clustertest.Exec(t, url, "CREATE EXTENSION pg_stat_statements", "CREATE EXTENSION dblink", "CREATE VIEW slow AS SELECT query FROM pg_stat_statements", "CREATE FUNCTION far() RETURNS text LANGUAGE sql AS $$ SELECT 'dblink' $$")
	got := rehearseFiles(t, sameServerOptions(t, url), "ALTER TABLE orders ADD x int", "ALTER TABLE nowhere ADD x int")
	missing := strings.Join(got.listMissing(), "; ")
	for _, want := range []string{"the extension pg_stat_statements", "the extension dblink", `CREATE VIEW public.slow AS (relation "public.pg_stat_statements" does not exist)`, "function far(), which acts outside the database"} {
		if !strings.Contains(missing, want) {
			t.Errorf("want %q among the missing objects, got %s", want, missing)
		}
	}
	if got.Failure == nil || got.Failure.Certain ||
		got.Failure.Doubt.String() != "The scratch database lacks some objects of the real one." ||
		len(formatTracedLocks(got)) != 1 {
		t.Errorf("got %+v, want an uncertain failure after one statement", got)
	}
}

// A proxy that gives each client a session of its own works like the server itself. One that shares sessions is named
// in the error.
func TestRehearsalWorksThroughSessionPoolerButRefusesTransactionPooler(t *testing.T) {
	url := newShopDatabase(t)
	o := sameServerOptions(t, url)
	for name, through := range map[string]func(string) string{
		"a front door":     func(u string) string { return clustertest.StartManagedProxy(t, u) },
		"a session pooler": func(u string) string { return clustertest.StartPgBouncer(t, u, "session") },
	} {
		o := Options{Alias: "orders", URL: ops.Secret(through(o.URL.Reveal())), SameServerURL: ops.Secret(through(o.SameServerURL.Reveal()))}
		got := rehearseFiles(t, o, "ALTER TABLE orders ADD COLUMN paid boolean", "SHOW lock_timeout; DO $$ BEGIN IF current_setting('lock_timeout') <> '1s' THEN RAISE 'no bound'; END IF; END $$")
		if got.refusalText()+got.stopText() != "" || got.Failure != nil ||
			formatTracedLocks(got)[0] != "public.orders AccessExclusive" || len(got.listMissing()) > 0 {
			t.Errorf("%s: got %+v %+v, want a complete trace", name, got, got.Failure)
		}
	}
	o.SameServerURL = ops.Secret(clustertest.StartPgBouncer(t, o.SameServerURL.Reveal(), "transaction"))
	got := rehearseFiles(t, o, "SELECT 1")
	if !strings.HasPrefix(
		got.refusalText(),
		"The restore_url of the rehearsal server uses a pooler that gives each transaction another session",
	) {
		t.Errorf("got %+v, want a refusal because of the pooler", got)
	}
	if left := listScratchDatabases(t, url); len(left) > 0 {
		t.Errorf("scratch databases = %q, want none", left)
	}
}
